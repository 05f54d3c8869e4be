/** One mistake gets one cause, and a plan that cures it and is no larger. Each plan is typed in a fresh lab. */

import { describe, expect, test } from "vitest";
import { createLab } from "../../../src/library/create-lab.ts";
import { CHECK } from "../../../src/questions/check.ts";
import { printAssessment } from "../../../src/questions/plan/text.ts";
import { answer } from "../../../src/questions/question.ts";
import { presetAsRules } from "../../properties/transform/rewrites.ts";
import { runsAll, withFurther } from "../../support/sample.ts";
import { block, k3sInCloud } from "../labs.ts";
import { checkSource, subjectOfSource, withPlan } from "./judge.ts";
import { judgeSlip, slipLab } from "./slips.ts";

/** n1 is public, and n2 is behind gw. The commands of `lines` start at line 11. */
const twoSites = (router: string, lines: string[], { address = "203.0.113.2", mtu = 1500 } = {}) => `---
segments: { wan: { subnet: 203.0.113.0/24, mtu: ${mtu} }, lan: { subnet: 10.2.0.0/24 } }
machines:
  client: { wan: 203.0.113.99 }
  n1: { wan: 203.0.113.11, docker: true }
  gw: { lan: 10.2.0.1, wan: 203.0.113.2, ${router} }
  n2: { lan: 10.2.0.12, docker: true }
---

${block([
  ...lines,
  "n1$ docker swarm init >/dev/null; docker swarm join-token -q worker",
  "<token>",
  `n2$ docker swarm join --advertise-addr ${address} --token <token> 203.0.113.11:2377`,
  `n1$ docker service create -d --name web -p 8080:80 --mode global whoami`,
  "lab$ wait 20s",
])}`;

const forward = (protocol: string, port: number, to = "10.2.0.12") =>
  `gw$ iptables -t nat -A PREROUTING -i eth1 -p ${protocol} --dport ${port} -j DNAT --to ${to}`;
const GOSSIP = [forward("tcp", 7946), forward("udp", 7946)];

function checked(source: string) {
  const found = checkSource(source);
  let text = "";
  const out = (part: string) => void (text += part);
  printAssessment(found as never, false, { out, red: String, green: String } as never);
  const plan = found.plan!;
  return {
    plan,
    reasons: found.reasons!,
    text: text.replace(/\s+/g, " "),
    repaired: () => createLab({ source: withPlan(source, plan.commands) }),
  };
}

test.each(
  withFurther([["target", forward("udp", 4789, "10.2.0.112")]], [["protocol", forward("tcp", 4789)]]),
)("a forward with the wrong %s is corrected for the other node only", (_, line) => {
  const { plan, reasons, text, repaired } = checked(twoSites("nat: linux", [line, ...GOSSIP]));
  expect([plan.disruptions, reasons.map((one) => one.line)]).toEqual([[], [11]]);
  expect(text).toContain("A smaller change works too, but it opens 4789/udp of n2 to everybody.");
  const lab = repaired();
  expect(lab.shell("gw", "iptables -t nat -S PREROUTING").stdout.match(/.*4789.*/g)).toEqual([
    "-A PREROUTING -s 203.0.113.11/32 -i eth1 -p udp -m udp --dport 4789 -j DNAT --to-destination 10.2.0.12",
  ]);
  expect(lab.shell("client", "curl -sm 2 203.0.113.11:8080 && curl -sm 2 203.0.113.11:8080").status).toBe(0);
});

test("a ban that also holds a node stays in its place", () => {
  const rules = [
    "-i lo -j ACCEPT",
    "-m conntrack --ctstate ESTABLISHED -j ACCEPT",
    "-s 203.0.113.0/24 -j DROP",
    "-p tcp --dport 22 -j ACCEPT",
    "-s 203.0.113.2 -j ACCEPT",
  ];
  const lines = [
    ...GOSSIP,
    forward("udp", 4789),
    ...rules.map((rule) => `n1$ iptables -A INPUT ${rule}`),
    "n1$ nc -lk 22 &",
  ];
  const { plan, repaired } = checked(twoSites("nat: linux", lines));
  expect([plan.status, repaired().shell("client", "nc -zw 2 203.0.113.11 22").status]).toEqual([
    "verified",
    1,
  ]);
});

if (runsAll())
  test("one-to-one NAT without its SNAT gets one plan, with the preset and with its rules", () => {
    const lines = [
      "gw$ ip addr add 203.0.113.3/24 dev eth1",
      "gw$ iptables -t nat -A PREROUTING -d 203.0.113.3 -j DNAT --to 10.2.0.12",
    ];
    const source = twoSites("nat: linux", lines, { address: "203.0.113.3" });
    const [preset, typed] = [source, presetAsRules(source.split("\n")).join("\n")].map(
      (one) => checked(one).plan,
    );
    expect(preset.commands).toEqual(typed.commands);
    expect([preset.disruptions, preset.commands[0].command]).toEqual([
      [],
      expect.stringContaining("SNAT --to-source 203.0.113.3"),
    ]);
  });

test.each(
  withFurther(
    [
      ["a join that a wrong target has stopped", 1],
      ["a missing source NAT", 32],
    ],
    [
      ["one-to-one NAT in the wrong chain", 2],
      ["the forward of a published port", 28],
    ],
  ),
)("%s has one cause, and a plan for the router", (_, seed) => {
  expect(judgeSlip(slipLab(seed))).toMatchObject({
    grade: "small",
    causes: [expect.stringMatching(/gw\d/)],
    steps: expect.stringMatching(/^On gw/),
  });
});

test.each([
  ["", true],
  ["fragments: drop,", false],
])("with `%s` on the router, the smaller MTU is optional: %s", (key, isOptional) => {
  const router = `nat: { like: home, ${key} open: { 7946/tcp: n2, 7946/udp: n2 } }`;
  const { plan, text } = checked(twoSites(router, [], { mtu: 1492 }));
  expect(plan.disruptions).not.toEqual([]);
  expect(plan.steps.some((one) => one.isOptional)).toBe(isOptional);
  expect(
    /restarts nothing.* lab\$ set gw open=4789.* Optional.* interrupts .* applies both parts/.test(text),
  ).toBe(isOptional);
});

test("a plan omits the smaller MTU and its cause if check passes without them", () => {
  const { plan, reasons, repaired } = checked(k3sInCloud([]));
  expect(reasons.map(({ code }) => code)).toEqual(["node-address"]);
  expect(plan.steps.filter(({ title }) => title.includes("MTU"))).toEqual([]);
  expect(repaired().check().ok).toBe(true);
});

test("the smaller MTU is optional also beside another outage", () => {
  const router = "nat: { like: home, open: { 7946/tcp: n2, 7946/udp: n2, 4789/udp: n2 } }";
  const { plan, text } = checked(twoSites(router, [], { mtu: 1492, address: "10.2.0.12" }));
  const optional = plan.steps.filter(({ isOptional }) => isOptional);
  expect(optional.map(({ title }) => title).join()).toContain("mtu=1492");
  expect([plan.isOutageOptional, text]).toEqual([
    undefined,
    expect.stringMatching(/The optional steps .* only avoid fragments/),
  ]);
});

describe("a swarm in one site", () => {
  const oneSite = (router: string, lines: string[], join = "") => `---
segments: { wan: { subnet: 203.0.113.0/24 }, lan: { subnet: 10.1.0.0/24 }, back: { subnet: 10.9.0.0/24 } }
machines:
  client: { wan: 203.0.113.99 }
  gw: { lan: 10.1.0.1, wan: 203.0.113.1, ${router} }
  n1: { lan: 10.1.0.11, back: 10.9.0.11, docker: true }
  n2: { lan: 10.1.0.12, back: 10.9.0.12, docker: true }
---
${block([
  "n1$ docker swarm init --advertise-addr 10.1.0.11 >/dev/null; docker swarm join-token -q worker",
  "<token>",
  `n2$ docker swarm join --advertise-addr 10.1.0.12 ${join} --token <token> 10.1.0.11:2377`,
  "n1$ docker service create -d --name web -p 8080:80 --constraint node.hostname==n2 whoami",
  ...lines,
  "lab$ wait 20s",
])}`;

  test("gets a forward although another node runs the task", () => {
    const { repaired, text } = checked(oneSite("nat: home", []));
    expect(repaired().shell("client", "curl -sm 2 203.0.113.1:8080").status).toBe(0);
    expect(text).toContain("it opens 8080/tcp of n2 to other hosts of 203.0.113.0/24, the internet.");
  });

  const banned = (match: string) =>
    checked(
      oneSite(
        "forward: true",
        ["-s 203.0.113.66", match].map((one) => `n1$ iptables -I DOCKER-USER ${one} -j DROP`),
      ),
    );

  test("keeps a ban behind a closed range of ports, and the rest of that range", () => {
    const lab = banned("-p tcp --dport 8000:8100").repaired();
    lab.shell("client", "ip addr add 203.0.113.66/24 dev eth0");
    lab.shell("n1", "docker service create --name other -p 8050:80 whoami");
    const calls = ["10.1.0.11 8080", "-s 203.0.113.66 10.1.0.11 8080", "10.1.0.11 8050"];
    expect(calls.map((one) => lab.shell("client", `nc -zw 2 ${one}`).status)).toEqual([0, 1, 1]);
  });

  test("gets no plan that opens a whole DROP rule", () => {
    const { plan, text } = banned("-d 172.18.0.0/16 -p tcp --syn");
    expect(plan.commands).toEqual([]);
    expect(text).toContain("rule 1 of filter DOCKER-USER");
  });

  test.each(["7946/tcp", "2377/tcp", "4789/udp", "7946/udp"])(
    "names a service that publishes %s",
    (label) => {
      const service = `n1$ docker service create -d --name taker -p ${label.replace("/", ":80/")} whoami`;
      const { reasons, text } = checked(oneSite("forward: true", [service]));
      expect(reasons[0].message).toContain(`The service taker publishes ${label}`);
      expect(text).not.toContain("advertises");
    },
  );

  test("has a cause if a node listens at another address than it advertises", () => {
    // The search for a plan would try every design in vain.
    const { live, results } = subjectOfSource(oneSite("forward: true", [], "--listen-addr 10.9.0.12"));
    expect(answer(CHECK, { live, results }, {}).reasons![0].message).toContain("n2");
  });
});

if (runsAll())
  test("explain moves a readdressed manager, although the gate rejects the return to its old address", () => {
    const source = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { n1: { lan: 10.1.0.11, docker: true }, n2: { lan: 10.1.0.12, docker: true } }
---
${block([
  "n1$ docker swarm init; systemctl stop docker",
  "n1$ ip addr del 10.1.0.11/24 dev eth0; ip addr add 10.1.0.21/24 dev eth0; systemctl start docker",
  "lab$ wait 20s",
  "n1$ docker swarm join-token -q worker",
  "<token>",
  "n2$ docker swarm join --token <token> 10.1.0.21:2377",
  "n1$ docker network create -d overlay --attachable app",
  "n1$ docker service create -d --name web --network app --constraint node.hostname==n2 whoami",
  "n1$ docker run -d --name box --network app nicolaka/netshoot sleep 1d",
  "lab$ wait 30s",
])}`;
    const { causes, fix } = createLab({ source, run: false }).explain("n1", "docker exec box curl -m 5 web");
    expect([causes.map(({ code }) => code), fix?.verified]).toEqual([["node-address"], true]);
  });

test("a Service that takes a node's public address is no reason to obtain a public server", () => {
  const { text } = checked(`---
kubernetes: { control-plane: n1, proxy: ipvs, flannel: wireguard }
segments: { a: { subnet: 10.1.0.0/24 }, b: { subnet: 10.2.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines:
  cloud: { a: 10.1.0.1, wan: 203.0.113.2, nat: { public: { n1: 203.0.113.11 } } }
  home: { b: 10.2.0.1, wan: 203.0.113.3, nat: home }
  n1: { a: 10.1.0.11, kubernetes: { public-ip: 203.0.113.11 } }
  n2: { b: 10.2.0.11, kubernetes: { public-ip: 203.0.113.3 } }
---
${block([
  "n1$ kubectl create deployment web --image traefik/whoami",
  "n1$ kubectl expose deployment web --port 80 --external-ip 203.0.113.11",
])}`);
  expect(text).toContain("1. The Service default/web has the external address 203.0.113.11");
  expect(text).not.toContain("No plan can work");
});

describe("a swarm in two routed sites", () => {
  const routed = (before: string[], after: string[]) => `---
segments: { one: { subnet: 10.1.0.0/24 }, two: { subnet: 10.2.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines:
  g1: { one: 10.1.0.1, wan: 203.0.113.1, forward: true, gateway: 203.0.113.2 }
  g2: { two: 10.2.0.1, wan: 203.0.113.2, forward: true, gateway: 203.0.113.1 }
  n1: { one: 10.1.0.11, docker: true }
  n2: { two: 10.2.0.12, docker: true }
  client: { one: 10.1.0.99 }
---

${block([
  ...before,
  "n1$ docker swarm init >/dev/null; docker swarm join-token -q worker",
  "<token>",
  "n2$ docker swarm join --token <token> 10.1.0.11:2377",
  "n1$ docker service create -d --name web -p 8080:80 --mode global whoami",
  "lab$ wait 20s",
  ...after,
])}`;
  const ipsec = (own: number, other: number) => {
    const [out, back] = [
      `src 203.0.113.${own} dst 203.0.113.${other}`,
      `src 203.0.113.${other} dst 203.0.113.${own}`,
    ];
    const key = `mode tunnel aead 'rfc4106(gcm(aes))' 0x${"5a".repeat(20)} 128`;
    return [
      `state add ${out} proto esp spi 0x10${own} ${key}`,
      `state add ${back} proto esp spi 0x10${other} ${key}`,
      `policy add src 10.${own}.0.0/24 dst 10.${other}.0.0/24 dir out tmpl ${out} proto esp mode tunnel`,
      `policy add src 10.${other}.0.0/24 dst 10.${own}.0.0/24 dir fwd tmpl ${back} proto esp mode tunnel`,
      `policy add src 10.${other}.0.0/24 dst 10.${own}.0.0/24 dir in tmpl ${back} proto esp mode tunnel`,
    ].map((line) => `g${own}$ ip xfrm ${line}`);
  };

  test("gets an exception from a MASQUERADE before IPsec, although the client then shows its own address", () => {
    const masquerade = "g1$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE";
    const { plan } = checked(routed([...ipsec(1, 2), ...ipsec(2, 1), masquerade], []));
    const commands = plan.commands.map(({ command }) => command).join("\n");
    expect(commands).toContain("-s 10.1.0.0/24 -d 10.2.0.0/24 -j ACCEPT");
    expect(commands).not.toContain("swarm leave");
  });

  test("loses the worker's address on the manager, which only the manager itself called", () => {
    const { plan } = checked(routed([], ["n1$ ip addr add 10.2.0.12/32 dev lo"]));
    expect(plan.commands[0]).toEqual({ machine: "n1", command: "ip addr del 10.2.0.12/32 dev lo" });
  });
});
