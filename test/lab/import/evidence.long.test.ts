/** `explain` on dumps: it names what the dumps show, and nothing that the import invented or lacks. */

import { describe, expect, it } from "vitest";
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { createLab } from "../../../src/index.ts";
import { type DumpFile, loadDumps } from "../../../src/lab/file/dumps.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { withSurroundings } from "../../../src/questions/dump-request.ts";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { swarm, web } from "../../questions/explain/reported/sites.ts";
import { withFurther } from "../../support/sample.ts";
import { block, COLLECT, snapshotsOf } from "./round-trip/collect.ts";
import { judgeSnapshot } from "./round-trip/judge.ts";

function explain(files: readonly DumpFile[], from: string, command: string, options = {}) {
  const [machine, netns] = from.split("/");
  const loaded = withSurroundings(loadDumps(files, null), machine, command, options);
  const result = explainRequest(loaded, { machine, netns, command });
  const said = [
    ...result.causes.map((cause) => `${cause.code} on ${cause.machine}`),
    ...result.doubts.map(({ what, remedy }) => `${what}: ${remedy}`),
  ];
  return { ...result, answer: `${result.verdict} ${said.join()}`.trim() };
}

describe("a Docker host", () => {
  const source = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { n1: { lan: 10.1.0.10, docker: true } }
---${block([
    "n1$ docker run -d --name web --hostname web -p 8080:80 whoami",
    "n1$ docker run -d --name wrong -p 8081:81 whoami",
    "n1$ for port in 22 23 24 26; do whoami --port $port & done",
    "n1$ ip link add wg0 type wireguard; ip addr add 10.9.0.1/24 dev wg0; ip link set wg0 up",
    "n1$ iptables -A INPUT -p tcp --dport 23 ! -s 192.0.2.7 -j DROP",
    "n1$ iptables -A INPUT -p tcp --dport 24 -j DROP",
    "n1$ iptables -A INPUT -p tcp --dport 26 ! -i wg0 -j DROP",
    "lab$ wait 2s",
  ])}`;
  const text = createLab({ source }).shell("n1", COLLECT).stdout;
  const host = (from: string | RegExp = "", to = "") => [{ name: "n1.dump", text: text.replace(from, to) }];
  const call = (port: number, address = "10.1.0.10") => `nc -z -w 2 ${address} ${port}`;

  it.each([
    ["outside", call(22), {}, /^true$/],
    ["outside", call(25), {}, /^false no-listener on n1$/],
    ["outside", call(24), {}, /^false firewall on n1$/],
    ["outside", call(23), {}, /^undecided .* but not for 192.0.2.7,.*`tcpdump -ni any port 23` on n1/],
    ["outside", call(23), { source: "192.0.2.7" }, /^true$/],
    // One cause is the withheld correction, which would shut out 192.0.2.7.
    ["outside", call(23), { source: "192.0.2.8" }, /^false firewall on n1,firewall on n1$/],
    ["outside", call(26, "10.9.0.1"), {}, /^undecided /],
    ["outside", call(26, "10.9.0.1"), { entrance: "wg0" }, /^true$/],
    ["outside", call(22, "203.0.113.5"), {}, /^undecided no dump has the address/],
    ["outside", call(22, "203.0.113.5"), { publicAddress: "203.0.113.5" }, /^true$/],
    ["outside", call(24, "203.0.113.5"), { publicAddress: "203.0.113.5" }, /^false firewall on n1$/],
    ["outside", "curl -m 2 https://10.1.0.10:8080", {}, /^undecided .* depends on the server/],
    ["n1/ctr-web", call(5432, "10.1.0.77"), {}, /^undecided the packet for 10.1.0.77:5432 leaves n1/],
    ["n1/ctr-web", "ping -c 1 db", {}, /^undecided .*DNS lookup/],
    ["n1/ctr-web", call(80, "db"), {}, /^undecided .*DNS lookup/],
    ["n1/ctr-web", "curl db", {}, /^undecided .*`getent hosts NAME` in n1\/ctr-web/],
    ["n1/ctr-web", "curl -m 5 172.17.0.99", {}, /^false no-neighbour on n1$/],
    ["n1", "curl 127.0.0.1:8080 | grep 'Hostname: web'", {}, /^true$/],
    ["n1", "curl 127.0.0.1:8081", {}, /^false no-listener on n1$/],
    ["n1", "cat body", {}, /^undecided .* no files/],
  ])("%s: %s %j", (from, command, options, expected) => {
    expect(explain(host(), from, command, options).answer).toMatch(expected);
  });

  it("finds and fixes a fault in the reply of a remote server", () => {
    const files = host("eth0.forwarding = 1", "eth0.forwarding = 0");
    const { answer, fix } = explain(files, "n1/ctr-web", "curl -m 3 203.0.113.80:8000");
    expect([answer, fix?.verified]).toEqual(["false forwarding-off on n1", true]);
  });

  it.each([
    ["a container that was not collected", /@netns \/var[\s\S]*(?=@docker)/, "", "outside", call(8080)],
    ["a proxy", /"whoami"/g, '"haproxy"', "outside", "curl 10.1.0.10:8080"],
    ["an IPv6 server", "0.0.0.0:22 ", "[::1]:22 ", "n1", call(22, "localhost")],
    [
      "a rule for a user",
      /-A INPUT .* 24 .*/,
      "-A OUTPUT -m owner ! --uid-owner 33 -j DROP",
      "n1",
      call(80, "192.0.2.1"),
    ],
  ])("is undecided about %s", (_, from, to, client, command) => {
    expect(explain(host(from, to), client, command)).toMatchObject({ verdict: "undecided", causes: [] });
  });

  it("names a lost MASQUERADE rule, unless the network may be a routed one", () => {
    const answer = (lost: RegExp) => explain(host(lost), "n1/ctr-web", call(80, "203.0.113.80")).answer;
    expect(answer(/.*docker0 -j MASQUERADE\n/)).toBe("false firewall on n1");
    expect(answer(/.*docker0 -j (MASQUERADE|RETURN)\n/g)).toBe("false firewall on n1");
    // Older dumps lack the network's options, so only its other rules show that it masquerades.
    const withOptions = /.*docker0 -j (MASQUERADE|RETURN)\n|@section bridges\n[^@]*/g;
    expect(answer(withOptions)).toMatch(/^undecided .*is not masqueraded/);
  });

  it("names a lost rule for a request from outside", () => {
    const files = host(/.*-A DOCKER .*--dport 80 -j ACCEPT\n/);
    expect(explain(files, "outside", call(8080)).causes[0].message).toContain(
      "lacks a rule that Docker writes",
    );
  });

  it.each(["sockets", "iptables"])("does not take missing %s for none", (section) => {
    const files = host(new RegExp(`@section ${section}\n[^@]*`), `@missing ${section} it failed\n`);
    expect(explain(files, "outside", call(25)).answer).toMatch(new RegExp(`^undecided .*${section}`));
  });

  it.each([
    [{ source: "any" }, "expected one unicast"],
    [{ source: "10.1.0.10" }, "use --from n1"],
    [{ entrance: "eth9" }, "no host has a device"],
    [{ publicAddress: "192.0.2.1=10.7.0.1" }, "no host has the address"],
  ])("rejects %j", (options, message) => {
    expect(() => explain(host(), "outside", call(22), options)).toThrow(message);
  });
});

describe("the round trip from a lab to its dumps", () => {
  it.each(
    withFurther(
      [["kube-nodes-behind-nat", ["broken: undecided", "healthy: undecided"]]],
      [
        [
          "vxlan-port-closed",
          ["broken: same cause", "broken: undecided", "healthy: works", "healthy: undecided"],
        ],
      ],
    ),
  )("%s", (name, expected) => {
    const results = snapshotsOf(name).flatMap(judgeSnapshot);
    expect([...new Set(results.map(({ result }) => result))]).toEqual(expected);
  });
});

describe("a healthy swarm", () => {
  const source = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { n1: { lan: 10.1.0.10, docker: true }, n2: { lan: 10.1.0.11, docker: true } }
---${block([
    "n1$ ip route add 10.2.0.0/24 dev eth0",
    "n2$ ip addr flush dev eth0; ip addr add 10.2.0.11/24 dev eth0; ip route replace default dev eth0",
    ...swarm("10.1.0.10", "n2"),
    ...web("n2"),
  ])}`;
  const lab = createLab({ source });
  const files = ["n1", "n2"].map((name) => ({ name, text: lab.shell(name, COLLECT).stdout }));

  it("has no finding although the import splits a link with two subnets", () => {
    const { live } = new LabFileRun(loadDumps(files, null), { traces: true, recordRun: false });
    expect(checkLab(live.lab)).toMatchObject({ verdict: "undecided", findings: [] });
  });

  it("accepts connections to the ports of dockerd", () => {
    expect(explain(files.slice(0, 1), "outside", "nc -z -w 2 10.1.0.10 2377").answer).toBe("true");
  });
});
