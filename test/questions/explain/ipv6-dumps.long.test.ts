/** IPv6 requests on dumps, and Docker's lost ip6tables rules. */

import { describe, expect, it } from "vitest";
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { createLab } from "../../../src/index.ts";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import type { SurroundingOptions } from "../../../src/lab/import/surroundings.ts";
import { withSurroundings } from "../../../src/questions/dump-request.ts";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { block, COLLECT } from "../../lab/import/round-trip/collect.ts";

const sourceOf = (lines: string[], docker = "false", profile = "docker-28") => `---
profile: ${profile}
segments:
  lan: { subnet: 10.1.0.0/24, subnet6: "2001:db8:1::/64" }
  wan: { subnet: 203.0.113.0/24, subnet6: "2001:db8:2::/64" }
machines:
  srv: { lan: { address: 10.1.0.9, address6: "2001:db8:1::9" }, docker: ${docker} }
  gw: { lan: { address: 10.1.0.1, address6: "2001:db8:1::1" }, wan: { address: 203.0.113.1, address6: "2001:db8:2::1" }, forward: true }
  c: { wan: { address: 203.0.113.7, address6: "2001:db8:2::7" } }
---${block(["c$ whoami --port 80 &", ...lines.map((line) => `srv$ ${line}`), "lab$ wait 3s"])}`;

const dumpOf = (source: string) =>
  loadDumps([{ name: "srv.dump", text: createLab({ source }).shell("srv", COLLECT).stdout }], null);

const onDump = (source: string, command: string, options: SurroundingOptions = {}, machine = "outside") =>
  explainRequest(withSurroundings(dumpOf(source), machine, command, options), { machine, command });

const CURL = "curl -sS -m 5 'http://[2001:db8:1::9]/'";
const host = (...lines: string[]) => sourceOf(["whoami --port 80 &", ...lines]);
const commandsOf = ({ fix }: ReturnType<typeof onDump>) =>
  fix?.commands.map(({ command }) => command).join("\n");

describe("--source", () => {
  it.each(["2001:db8:1::77", "2001:db8:9::77"])("sends from %s", (source) => {
    const lab = host(`ip6tables -A INPUT -p tcp -s ${source} -j DROP`);
    const result = onDump(lab, CURL, { source });
    expect(result).toMatchObject({ verdict: "false", fix: { verified: true } });
    expect(commandsOf(result)).toContain(`-s ${source}`);
    expect(onDump(lab, CURL, { source: `${source}8` }).verdict).toBe("true");
  });

  it.each([
    ["10.7.0.1", CURL, "one family"],
    ["2001:db8:9::1", "curl 10.1.0.9", "one family"],
    ["fe80::1", CURL, "unicast"],
    ["2001:db8:1::9", CURL, "--from srv"],
  ])("rejects %s", (source, command, message) => {
    expect(() => onDump(host(), command, { source })).toThrow(message);
  });
});

it("keeps the invented client's address out of a fix", () => {
  const result = onDump(host("ip6tables -A INPUT -p tcp --dport 80 -j DROP"), CURL);
  expect(commandsOf(result)).toMatch(/^ip6tables /);
  expect(commandsOf(result)).not.toContain(" -s ");
});

it("gives a command on the host a stand-in for its IPv6 server", () => {
  const result = onDump(
    host("ip6tables -A INPUT -p tcp --sport 81 -j DROP"),
    "curl -m 5 'http://[2001:db8:9::5]:81/'",
    {},
    "srv",
  );
  expect(result.causes[0]?.message).toContain("drops replies from 81/tcp");
});

describe("blocked neighbour discovery", () => {
  const POLICY = ["ip6tables -A INPUT -p tcp --dport 80 -j ACCEPT", "ip6tables -P INPUT DROP"];
  const NFT =
    "nft 'add table inet f; add chain inet f i { type filter hook input priority 0; policy drop; }; add rule inet f i tcp dport 80 accept'";

  it.each([
    [POLICY, {}],
    [POLICY, { source: "2001:db8:9::77" }],
    [["ip6tables -A OUTPUT -p icmpv6 -j DROP"], {}],
    [["ip6tables -A INPUT -p icmpv6 --icmpv6-type 136 -j DROP"], { source: "2001:db8:9::77" }],
    [[NFT], {}],
  ])("is the cause with %j %j", (lines, options) => {
    const result = onDump(host(...lines), CURL, options);
    expect(result).toMatchObject({ verdict: "false", fix: { verified: true } });
    expect(result.causes[0].message).toContain("drops neighbour discovery");
    expect(commandsOf(result)).toMatch(/neighbou?r-solicit/);
  });

  it("depends on the source if routers may solicit", () => {
    const lab = host(
      "ip6tables -A INPUT -s fe80::/10 -j ACCEPT",
      "ip6tables -A INPUT -s 2001:db8:1::1 -j ACCEPT",
      ...POLICY,
    );
    expect(onDump(lab, CURL).verdict).toBe("undecided");
    expect(onDump(lab, CURL, { source: "2001:db8:9::77" }).verdict).toBe("true");
    expect(onDump(lab, CURL, { source: "2001:db8:1::77" }).verdict).toBe("false");
  });
});

describe("Docker's ip6tables rules", () => {
  const docker = (lines: string[], options = "", publish = "80:80", profile?: string) =>
    sourceOf(
      [
        "docker swarm init --advertise-addr 10.1.0.9 >/dev/null",
        `docker network create --ipv6 --subnet fd00:5::/64 ${options} six >/dev/null`,
        `docker run -d --name web --network six -p ${publish} whoami >/dev/null`,
        ...lines,
      ],
      "true",
      profile,
    );
  const ROUTED = "-o com.docker.network.bridge.gateway_mode_ipv6=routed";
  const findingsOf = (source: string) =>
    [loadLabFile("lab.md", source), dumpOf(source)].map((loaded) => {
      const run = new LabFileRun(loaded, { traces: false, recordRun: false });
      run.run();
      return checkLab(run.live.lab)
        .findings.map(({ cause }) => cause.message)
        .join();
    });
  const LOST = /lacks .* that Docker writes in .*ip6tables/;

  it("explains a flushed filter table", () => {
    const source = docker(["ip6tables -F"]);
    for (const result of [createLab({ source, run: false }).explain("c", CURL), onDump(source, CURL)]) {
      expect(result.causes[0]?.message).toMatch(LOST);
      expect(result.fix?.verified).toBe(true);
    }
  });

  it("explains a flushed nat table to a container that has exited", () => {
    const lab = createLab({ source: docker(["ip6tables -t nat -F"]), run: false });
    const { causes, fix } = lab.explain(
      "srv",
      "docker run --rm --network six alpine wget -T 3 -qO- 'http://[2001:db8:2::7]/'",
    );
    expect(causes[0].message).toMatch(LOST);
    expect(fix?.verified).toBe(true);
  });

  it("explains a flushed nat table in a dump", () => {
    const command = "curl -m 3 'http://[2001:db8:2::7]/'";
    const loaded = dumpOf(docker(["ip6tables -t nat -F"]));
    const netns = loaded.spec.machines[0].imported!.namespaces.find(({ name }) => name.includes("web"))!.name;
    const { causes, fix } = explainRequest(withSurroundings(loaded, "srv", command), {
      machine: "srv",
      netns,
      command,
    });
    expect(causes[0]?.message).toMatch(LOST);
    expect(fix?.verified).toBe(true);
  });

  it("checks a flushed node", () => {
    expect(findingsOf(docker(["ip6tables -F"]))).toEqual([
      expect.stringMatching(LOST),
      expect.stringMatching(LOST),
    ]);
    expect(findingsOf(docker(["ip6tables -t nat -F"]))[0]).toMatch(LOST);
  });

  it.each([
    ["defaults", docker([])],
    ["a routed network", docker([], ROUTED)],
    ["an internal network", docker([], "--internal")],
    ["no masquerading", docker([], "-o com.docker.network.bridge.enable_ip_masquerade=false")],
    ["Docker 20.10", docker([], "", "80:80", "docker-20.10")],
    [
      "ip6tables off",
      docker([]).replace(
        "srv$ docker swarm",
        `srv$ echo '{"ip6tables": false}' >/etc/docker/daemon.json\nsrv$ ip6tables -F; ip6tables -X; ip6tables -t nat -F; ip6tables -t nat -X; systemctl restart docker\n$&`,
      ),
    ],
  ])("finds nothing with %s", (_, source) => {
    expect(findingsOf(source)).toEqual(["", ""]);
  });

  it("does not miss the rules of a port that is published over IPv4 only", () => {
    const source = docker(["ip6tables -t nat -F"], "", "0.0.0.0:80:80");
    for (const result of [createLab({ source, run: false }).explain("c", CURL), onDump(source, CURL)])
      expect(JSON.stringify(result)).not.toMatch(LOST);
  });
});
