/** A rule that an orchestrator has lost is a cause if, and only if, restoring it repairs the request. */
import { describe, expect, test } from "vitest";
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { createLab } from "../../../src/index.ts";
import { sampled } from "../../support/sample.ts";
import { deletionsOf, docker, dumpsOf, judge, kubernetes, sourceOf, start } from "./deletions.ts";

const WIPE = "for t in filter nat; do iptables -t $t -F; done";

const CASES = [
  ["Docker", docker("docker-20.10"), /FORWARD -i br-\w+ ! -o/, WIPE],
  ["Docker", docker("docker-28"), /DOCKER-INGRESS .* DNAT/, `${WIPE}; iptables -t nat -X`],
  ["Docker", docker("docker-29"), /DOCKER-CT -o br-/, "iptables -F"],
  ["flanneld", kubernetes("iptables"), /-j FLANNEL-FWD/, WIPE],
  ["kube-proxy", kubernetes("nftables"), /nat-prerouting/, "nft flush table ip kube-proxy"],
] as const;

describe.each(CASES)("%s, %#", (program, setup, rule, flush) => {
  // The programs take turns between a lab and its dumps.
  const turn = CASES.findIndex((one) => one[1] === setup);
  test.each(sampled(["lab", "dumps"], 2, turn))(
    "a deletion and a flush are named and repaired: %s",
    (kind) => {
      const healthy = start(setup, []);
      const dumps = kind === "dumps" ? dumpsOf(healthy) : undefined;
      const live = start(setup, [deletionsOf(healthy).find((command) => rule.test(command))!], dumps);
      const message = expect.stringContaining(`n1 lacks a rule that ${program} writes`);
      expect([...new Set(checkLab(live.lab).findings.map(({ cause }) => cause.message))]).toEqual([message]);
      expect(judge(live, setup)).toEqual({ message, isRepaired: true });
      // A dump without its DNAT rules does not show their ports.
      const rest = { ...setup, requests: setup.requests.slice(dumps && program === "Docker" ? 3 : 0) };
      expect(judge(start(setup, [flush], dumps), rest)).toEqual({
        message: expect.stringMatching(/^n1 lacks \d+ rules/),
        isRepaired: true,
      });
    },
  );
});

const SETUP = docker("docker-28");

test("a missing rule that does not repair the request is no cause", () => {
  const live = start(SETUP, ["iptables -D DOCKER-FORWARD -i docker0 -j ACCEPT"]);
  expect(checkLab(live.lab).findings).toEqual([]);
  live.shell("n1", "iptables -I DOCKER-USER -d 192.168.7.50 -j DROP");
  expect(judge(live, SETUP)!.message).toContain("DOCKER-USER");
});

test("the options of a dumped network are no lost rules", () => {
  const options = [
    "--internal",
    ...["enable_icc=false", "enable_ip_masquerade=false", "gateway_mode_ipv4=routed"].map(
      (option) => `-o com.docker.network.bridge.${option}`,
    ),
  ];
  const commands = options.map(
    (option, i) =>
      `docker network create ${option} net${i}; for c in a b; do docker run -d --network net${i} whoami; done`,
  );
  expect(checkLab(start(SETUP, [], dumpsOf(start(SETUP, commands))).lab).findings).toEqual([]);
});

test("a daemon that leaves iptables alone lacks no rules", () => {
  const off = `echo '{"iptables": false}' > /etc/docker/daemon.json; systemctl stop docker; ${WIPE}`;
  const clean = "iptables -X; iptables -t nat -X; iptables -P FORWARD ACCEPT; systemctl start docker";
  const setup = { ...SETUP, commands: [off, clean, ...SETUP.commands] };
  const live = start(setup, []);
  for (const one of [start(setup, [], dumpsOf(live)), live]) {
    expect(
      checkLab(one.lab).findings.filter(({ cause }) => !cause.message.includes("does not masquerade")),
    ).toEqual([]);
    expect(judge(one, setup)!.message).toContain("does not masquerade");
  }
});

const explain = (changes: string[], command: string) =>
  createLab({ source: sourceOf(SETUP, changes), run: false }).explain("n1", command);

test("explain restores the rule for a container that has already exited", () => {
  const { causes, fix } = explain(
    ["iptables -D DOCKER-FORWARD -i docker0 -j ACCEPT"],
    "docker run --rm nicolaka/netshoot ping -c 1 -W 1 192.168.7.50",
  );
  expect(causes).toMatchObject([
    { certainty: "confirmed", message: expect.stringContaining("Docker writes") },
  ]);
  expect(fix).toMatchObject({
    verified: true,
    commands: [{ command: "iptables -I DOCKER-FORWARD 5 -i docker0 -j ACCEPT" }],
  });
});

test("explain names the option that defines host.docker.internal", () => {
  const { causes } = explain([], "docker exec box curl -sS -m 30 host.docker.internal");
  expect(causes[0].message).toContain("--add-host host.docker.internal:host-gateway");
});

test("a rule of the user that precedes flannel's is the cause, although none is missing", () => {
  const setup = kubernetes("iptables");
  const { message } = judge(start(setup, ["iptables -I FORWARD -j REJECT"]), setup)!;
  expect(message).toContain("does not forward the packets of the pod network 10.244.0.0/16");
});
