/** Changes one piece of kernel state in a healthy cluster, and expects `check` to name its machine, also on dumps. */

import { expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { diagnoseCommand } from "../../src/inspect/command/observation.ts";
import { commandsOf } from "../../src/inspect/fix/remedy.ts";
import { type DumpFile, labFileOfDumps } from "../../src/lab/file/dumps.ts";
import type { LiveLab } from "../../src/lab/live/live-lab.ts";
import { block, COLLECT } from "../lab/import/round-trip/collect.ts";
import { runsAll, withFurther } from "../support/sample.ts";
import { runLab } from "./mutants/clusters.ts";
import { dumpedLab } from "./mutants/judge.ts";

const collected = (live: LiveLab): DumpFile[] =>
  [...live.lab.machines.keys()].map((name) => ({ name, text: live.shell(name, COLLECT).stdout }));

function imported(files: readonly DumpFile[], edit = (text: string) => text): LiveLab {
  const dumps = files.map(({ name, text }) => ({ name, text: edit(text) }));
  return runLab(labFileOfDumps(dumps), new Map(dumps.map(({ name, text }) => [name, text])));
}

const dumpsOf = (live: LiveLab, edit?: (text: string) => string): LiveLab => imported(collected(live), edit);

function mutate(live: LiveLab, line: string): LiveLab {
  const { status, text } = live.shell("n2", line);
  expect({ status, text }).toMatchObject({ status: 0 });
  return live;
}

function expectCause({ lab }: LiveLab, message: RegExp) {
  const { verdict, findings } = checkLab(lab);
  expect(findings.map(({ cause }) => `${cause.machine}: ${cause.message}`)).toContainEqual(
    expect.stringMatching(new RegExp(`^n2: .*${message.source}`)),
  );
  expect(findings.filter(({ cause }) => cause.machine !== "n2")).toEqual([]);
  expect(verdict).toBe("false");
  return findings;
}

const swarm = (options = "") =>
  runLab(`---
segments: { lan: { subnet: 192.168.10.0/24 } }
images: { syslog: { udp-echo: 514 }, app: { http: 80, udp-echo: 514 } }
machines:
  n1: { lan: 192.168.10.11, docker: true }
  n2: { lan: 192.168.10.12, docker: true }
---${block([
    "n1$ docker swarm init",
    "n1$ docker swarm join-token -q worker",
    "<token>",
    "n2$ docker swarm join --token <token> 192.168.10.11:2377",
    `n1$ docker network create -d overlay ${options} app`,
    "n1$ docker service create -d --name api --network app --replicas 2 -p 8001:80 whoami",
    "lab$ wait 10s",
    "n1$ docker service create -d --name shop --network app --replicas 2 -p 8002:80 whoami",
    "n1$ docker service create -d --name db --network app --endpoint-mode dnsrr whoami",
    "lab$ wait 20s",
  ])}`);

const LB = "nsenter --net=$(ls -d /var/run/docker/netns/lb_*)";
const INGRESS = "nsenter --net=/var/run/docker/netns/ingress_sbox";
/** Marks differ between nodes. api has the VIP 10.0.1.2, so the other VIP is that of shop. */
const mark = (at: string, grep: string) =>
  `$(printf %d $(${at} iptables -t mangle -S | grep MARK | grep ${grep} | sed 's/.*xmark //; s,/.*,,'))`;
const [API, SHOP] = [mark(LB, "10.0.1.2/"), mark(LB, "-v 10.0.1.2/")];
const copyServer = (at: string, from: string, to: string) =>
  `${at} ipvsadm -a -f ${to} -m -r $(${at} ipvsadm -Sn | grep -m 1 -- "-a -f ${from}" | cut -d ' ' -f 5)`;

const HEALTHY = collected(swarm());

test("a healthy swarm passes, and so do its dumps", () => {
  for (const { lab } of [imported(HEALTHY), swarm()])
    expect(checkLab(lab)).toMatchObject({ verdict: "true", findings: [], warnings: [] });
});

test("finds a task of another service behind a port, and its fix works", () => {
  const line = copyServer(INGRESS, mark(INGRESS, "8002"), mark(INGRESS, "8001"));
  const message = /port 8001\/tcp of api to .*shop/;
  const live = mutate(swarm(), line);
  expectCause(dumpsOf(live), message);
  const [{ cause }] = expectCause(live, message);
  for (const { command } of commandsOf(cause.remedies[0])) mutate(live, command);
  expect(checkLab(live.lab).verdict).toBe("true");
});

test("finds a rule in a load balancer", () => {
  expectCause(dumpsOf(mutate(swarm(), `${LB} iptables -A INPUT -d 10.0.1.2 -j DROP`)), /drops/);
});

const IN_TASK =
  "nsenter --net=$(docker inspect -f '{{.NetworkSettings.SandboxKey}}' $(docker ps -qf name=api))";
const CALL_API = "docker exec $(docker ps -qf name=api) curl -sS -m 3 api";

test.each([
  [copyServer(LB, SHOP, API), /outside that service/],
  [`${LB} iptables -t nat -F POSTROUTING`, /lacks a rule .* SNAT/],
])("a request and check have the same cause after %s", (line, message) => {
  const live = mutate(swarm(), line);
  const { faults } = diagnoseCommand(live.lab, () => ({
    machine: "n2",
    text: CALL_API,
    result: live.shell("n2", CALL_API),
  }));
  expect(faults.map((one) => one.message)).toEqual([expectCause(live, message)[0].cause.message]);
});

function applyFixOfDumps(live: LiveLab, message: RegExp): void {
  const { cause } = expectCause(dumpsOf(live), message).find((one) => message.test(one.cause.message))!;
  for (const { machine, command } of commandsOf(cause.remedies[0]))
    expect(live.shell(machine, command).status).toBe(0);
}

test("the fix for a published port admits every client", () => {
  const live = mutate(swarm(), "iptables -I DOCKER-USER -p tcp --dport 8001 -j DROP");
  applyFixOfDumps(live, /drops 8001/);
  live.shell("n1", "ip addr add 192.168.10.77/24 dev eth0");
  expect(live.shell("n1", "curl -m 3 --interface 192.168.10.77 192.168.10.12:8001").status).toBe(0);
});

test.each(
  withFurther(
    [
      ["iptables -I DOCKER-USER -j DROP", /drops 8001/],
      [`${INGRESS} ip link set eth1 down`, /eth1 of n2\/ingress_sbox is down/],
    ],
    [
      [
        "nft add table inet f; nft add chain inet f fw '{ type filter hook forward priority 0; policy drop; }'",
        /drops 8001/,
      ],
      ["iptables -t raw -A PREROUTING -s 172.16.0.0/12 -j DROP", /drops replies from 8001/],
      ["ip addr flush dev docker_gwbridge", /docker_gwbridge on n2 has lost its address 172.18.0.1\/16/],
    ],
  ),
)("the fix for %s restores requests and replies", (line, message) => {
  const live = mutate(swarm(), line);
  applyFixOfDumps(live, message);
  expect(live.shell("n1", "curl -m 3 192.168.10.12:8001").status).toBe(0);
});

test("the fix for cleartext on an encrypted overlay restores the sender's encryption", () => {
  const live = mutate(swarm("--opt encrypted"), "iptables -t mangle -F OUTPUT");
  expectCause(live, /cleartext.*mangle OUTPUT/);
  applyFixOfDumps(live, /cleartext.*mangle OUTPUT/);
  const rules = (node: string) => live.shell(node, "iptables -t mangle -S OUTPUT; iptables -S INPUT").stdout;
  expect(rules("n2")).toBe(rules("n1"));
  expect(checkLab(live.lab).verdict).toBe("true");
});

test.each([
  [1, "false"],
  [0.05, "undecided"],
])("a dumped netem qdisc with the loss %d makes the check %s", (loss, verdict) => {
  const qdiscs = [
    { kind: "netem", dev: "docker_gwbridge", root: true, options: { "loss-random": { loss } } },
  ];
  const withNetem = (text: string) =>
    text
      .replace(/@section qdisc\n.*\n/, "")
      .replace("@section sockets", `@section qdisc\n${JSON.stringify(qdiscs)}\n$&`);
  const result = checkLab(imported(HEALTHY, withNetem).lab);
  expect(result.verdict).toBe(verdict);
  expect(JSON.stringify([result.findings.map(({ cause }) => cause.message), result.doubts])).toContain(
    "netem",
  );
});

test("the fix for a flushed FORWARD chain also restores an idle docker0", () => {
  const live = mutate(swarm(), "iptables -P FORWARD DROP");
  const rules = () => live.shell("n2", "iptables -S FORWARD | sort").stdout;
  const before = rules();
  applyFixOfDumps(mutate(live, "iptables -F FORWARD"), /lacks \d+ rules/);
  expect(rules()).toBe(before);
  expect(before).toContain("docker0");
});

test("dumps show that a node has lost its IPsec states", () => {
  const [{ advice }] = expectCause(
    dumpsOf(mutate(swarm("--opt encrypted"), "ip xfrm state flush")),
    /IPsec state/,
  );
  expect(advice).toContain("split gossip");
});

const TWO_PORTS = "docker run -d -p 7001:80 -h one whoami; docker run -d -p 7002:80 -h two whoami; sleep 2";

if (runsAll())
  test("finds a published port that reaches another container", () => {
    const rule = "-R DOCKER 3 ! -i docker0 -p tcp --dport 7001 -j DNAT --to 172.17.0.3:80";
    const live = mutate(swarm(), `${TWO_PORTS}; iptables -t nat ${rule}`);
    expectCause(live, /but it belongs to/);
    applyFixOfDumps(live, /but it belongs to/);
    expect(live.shell("n1", "curl -m 3 192.168.10.12:7001").stdout).toContain("Hostname: one");
    expect(checkLab(live.lab).verdict).toBe("true");
  });

test("the fix for published ports admits only the requests that called them", () => {
  const live = mutate(swarm(), `${TWO_PORTS}; iptables -I DOCKER-USER -p tcp --dport 80 -j DROP`);
  applyFixOfDumps(live, /the published port 700[12]/);
  for (const port of [7001, 7002]) expect(live.shell("n1", `curl -m 3 192.168.10.12:${port}`).status).toBe(0);
  mutate(live, "docker run -d -p 7003:80 whoami; sleep 2");
  expect(live.shell("n1", "curl -m 3 192.168.10.12:7003").status).toBe(28);
});

test.each([
  ["! -s 192.168.10.11", "undecided"],
  ["-s 198.51.100.7", "true"],
])("a published port that drops the sources %s is named", (match, expected) => {
  const { lab } = mutate(swarm(), `iptables -I DOCKER-USER -p tcp --dport 8001 ${match} -j DROP`);
  const { verdict, notes, warnings } = checkLab(lab);
  expect([verdict, [...notes, ...warnings][0]]).toEqual([
    expected,
    expect.stringContaining("clients of 8001/tcp by"),
  ]);
});

const SEND = "while true; do echo x | nc -u -w 1 -p 5000 192.168.10.12 514; sleep 1; done >/tmp/replies &";
const PUBLISH = "docker service create -d --name echo -p 514:514/udp syslog; sleep 15";

test.each([
  [
    "IPVS",
    [PUBLISH, SEND, "sleep 2; docker service update -d --force echo; sleep 30"],
    /task that was removed/,
  ],
  ["conntrack", [SEND, PUBLISH], /older than the DNAT rule/],
])("finds a UDP flow that %s holds on a backend that is gone", (_, lines, message) => {
  const live = swarm();
  for (const line of lines) live.shell("n1", line);
  expectCause(live, message);
  applyFixOfDumps(live, message);
  const replies = () => live.shell("n1", "sleep 5; wc -c </tmp/replies").stdout;
  expect(replies()).not.toBe(replies());
});

if (runsAll())
  test("the IPVS entry of a UDP client that has stopped is no fault in dumps", () => {
    const live = swarm();
    const once = "echo x | nc -u -w 1 192.168.10.12 514";
    for (const line of [PUBLISH, once, "docker service update -d --force echo; sleep 60"])
      live.shell("n1", line);
    expect(checkLab(dumpsOf(live).lab)).toMatchObject({
      verdict: "true",
      warnings: [expect.stringContaining("idle")],
    });
    const withoutConntrack = dumpsOf(live, (text) => text.replace(/ idle$/gm, " unknown"));
    expect(checkLab(withoutConntrack.lab)).toMatchObject({ verdict: "undecided", findings: [] });
  });

const CALL_N1 = "docker exec $(docker ps -qf name=api) curl -sS -m 3 192.168.10.11:8001";

test.each([
  [
    "iptables -I DOCKER-USER -i eth0 -j DROP; iptables -I DOCKER-USER -p tcp -m multiport --dports 8001,8002 -d 172.18.0.2 -j ACCEPT",
    /drops replies/,
  ],
  [`${IN_TASK} ip link set eth2 down`, /eth2 of n2\/ctr-api.* is down/],
])("a task must reach the ports of other nodes, also after %s", (line, message) => {
  const live = mutate(swarm(), line);
  expect(live.shell("n2", CALL_N1).status).not.toBe(0);
  applyFixOfDumps(live, message);
  expect(live.shell("n2", CALL_N1).status).toBe(0);
});

test("a firewall that keeps containers from the nodes gets a warning", () => {
  const line =
    "iptables -I DOCKER-USER -i docker_gwbridge -d 192.168.0.0/16 -m conntrack --ctstate NEW -j DROP";
  expect(checkLab(mutate(swarm(), line).lab)).toMatchObject({
    verdict: "true",
    warnings: [expect.stringContaining("n2 keeps its containers from 8001/tcp of n1")],
  });
});

test("a route that takes a container's address elsewhere is the cause, and not the firewall behind it", () => {
  const live = mutate(swarm(), "docker run -d -p 7001:80 whoami; sleep 2");
  mutate(live, "ip link add vpn0 type dummy; ip link set vpn0 up; ip route add 172.17.0.0/24 dev vpn0");
  applyFixOfDumps(live, /routes 172.17.0.0\/24 to vpn0/);
  expect(live.shell("n1", "curl -m 3 192.168.10.12:7001").status).toBe(0);
});

test("the rules of an internal network are restored if Docker has printed `<no value>` for its options", () => {
  const run = "docker run -d --network inner whoami";
  const live = mutate(swarm(), `docker network create --internal inner; ${run}; ${run}; sleep 2`);
  mutate(live, "iptables -P FORWARD DROP; iptables -F FORWARD");
  const dumps = dumpsOf(live, (text) =>
    text.replace(/ = =true = =$/m, " =<no value> =true =<no value> =<no value>"),
  );
  const [{ cause }] = expectCause(dumps, /lacks/);
  expect(commandsOf(cause.remedies[0]).map(({ command }) => command)).toContainEqual(
    expect.stringMatching(/-i (br-\w+) -o \1 -j ACCEPT/),
  );
});

test("a task that is in only a part of a dump leaves the check undecided", () => {
  const withoutTask = (text: string) => text.replace(/@netns \S+\/[0-9a-f]{12}\n[\s\S]*?(?=@netns)/, "");
  expect(checkLab(imported(HEALTHY, withoutTask).lab)).toMatchObject({ verdict: "undecided", findings: [] });
});

test("dumps of an encrypted overlay pass, unless a node drops ESP", () => {
  const live = swarm("--opt encrypted");
  const files = collected(live);
  expect(checkLab(imported(files).lab)).toMatchObject({ verdict: "true", warnings: [] });
  const older = imported(files, (text) => text.replace(/@section xfrm-spi\n[^@]*/, ""));
  expect(checkLab(older.lab)).toMatchObject({
    verdict: "true",
    warnings: [expect.stringContaining("substitute keys")],
  });
  const otherKeys = (text: string) =>
    text.includes("@machine n2") ? text.replace(/(\.11 \S+\.12 0x)\w+/g, (_, start) => `${start}1`) : text;
  expectCause(imported(files, otherKeys), /lacks the IPsec key that n1 uses/);
  expectCause(dumpsOf(mutate(live, "iptables -I INPUT -p esp -j DROP")), /(ESP|esp)/);
});

test("the file of an ended container is no gap in a dump", () => {
  const leftover =
    "@netns /var/run/docker/netns/0904b1d62ef3\n@missing addr ip failed\n@missing link ip failed\n";
  const { lab } = imported(HEALTHY, (text) => text.replace("\n@docker\n", `\n${leftover}@docker\n`));
  expect(checkLab(lab).verdict).toBe("true");
});

const cluster = (queue = "1M") =>
  runLab(`---
segments: { lan: { subnet: 10.1.0.0/24, queue: ${queue} } }
kubernetes: { proxy: iptables }
machines:
  n1: { lan: 10.1.0.11, kubernetes: true }
  n2: { lan: 10.1.0.12, kubernetes: true }
  n3: { lan: 10.1.0.13, kubernetes: true }
---${block([
    ...["api", "shop"].flatMap((name) => [
      `n1$ kubectl create deployment ${name} --image whoami --replicas 3`,
      `n1$ kubectl expose deployment ${name} --port 80`,
    ]),
    "lab$ wait 20s",
  ])}`);

test("dumps show a lost route of flannel, although its packets leave for a router without a dump", () => {
  const source = `---
segments: { lan: { subnet: 192.168.10.0/24 }, far: { subnet: 192.168.20.0/24 } }
machines:
  router: { lan: 192.168.10.1, far: 192.168.20.1, forward: true }
  n1: { lan: 192.168.10.11, kubernetes: true }
  n2: { far: 192.168.20.12, kubernetes: true }
---${block(["n1$ kubectl create deployment api --image whoami --replicas 2", "n1$ kubectl expose deployment api --port 80", "lab$ wait 20s"])}`;
  const live = mutate(runLab(source), "ip route del 10.244.0.0/24");
  const dumps = dumpedLab(["n1", "n2"], (machine, line) => live.shell(machine, line));
  expectCause(dumps, /lacks flannel's route/);
});

test("probes that overflow a queue are repeated", () => {
  expect(checkLab(cluster("2k").lab)).toMatchObject({ verdict: "true", findings: [] });
});

test("finds a Service that leads to a pod of another one", () => {
  const live = cluster();
  const rules = live.shell("n2", "iptables -t nat -S").stdout;
  const [, chain] = /-A (KUBE-SVC-\w+) .*default\/api ->/.exec(rules)!;
  const [, other] = /default\/shop ->.* -j (KUBE-SEP-\w+)/.exec(rules)!;
  mutate(live, `iptables -t nat -I ${chain} 2 -m statistic --mode random --probability 0.1 -j ${other}`);
  expectCause(dumpsOf(live), /default\/api to .*outside that Service/);
});

test("a port that one task closes is a fault, and one that all close is a warning", () => {
  const live = swarm();
  live.shell("n1", "docker service create -d --name both --network app --mode global app; sleep 15");
  const close = `${IN_TASK.replace("api", "both")} iptables -A INPUT -p udp --dport 514 -j DROP`;
  expectCause(mutate(live, close), /drops 514\/udp/);
  live.shell("n1", close);
  expect(checkLab(live.lab)).toMatchObject({
    verdict: "true",
    warnings: [expect.stringContaining("close 514/udp")],
  });
});

test("a pod that redirects its requests needs a sidecar that listens", () => {
  const live = cluster();
  const redirect =
    "ip netns exec $(ls /run/netns | head -1) iptables -t nat -I OUTPUT -p tcp -j REDIRECT --to-ports";
  expectCause(mutate(live, `${redirect} 15001`), /15001/);
  expect(checkLab(mutate(live, `${redirect} 80`).lab).findings).toEqual([]);
});
