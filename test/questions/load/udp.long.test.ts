/** UDP failovers: which flows fail, the entry that is named, and whether its command cures them. */
import { expect, test } from "vitest";
import { LOAD } from "../../../src/questions/load/question.ts";
import { failuresText } from "../../../src/questions/load/wording.ts";
import type { Given } from "../../../src/questions/options.ts";
import { answer } from "../../../src/questions/question.ts";
import {
  behindEdge,
  CONNMARK,
  DNAT,
  DNAT6,
  GATEWAY,
  IPVS,
  KUBERNETES,
  LOCAL,
  MASQUERADE,
  RANDOM,
  type Service,
  SNAT,
  swarm,
} from "./udp-labs.ts";

const load = ({ start, options }: Service, more: Given = {}) =>
  answer(LOAD, { live: start() }, { duration: "24s", rate: 4, timeout: "500ms", ...options, ...more });

const CUT = "2s lab$ cut fibre edge";
const STOP_A = "2s a$ pkill whoami";
const DRAIN_A = [STOP_A, "2s edge$ ipvsadm -e -u 203.0.113.1:53 -r 10.1.0.10 -m -w 0"];

const STALE: [string, Service, string[], string, RegExp][] = [
  ["a second uplink", SNAT, [CUT], "edge", /conntrack entry .* keeps the source 198.51.100.2, .* 192.0.2.2/],
  [
    "a changed port forward",
    DNAT,
    [STOP_A, "8s edge$ iptables -t nat -R PREROUTING 1 -i eth1 -j DNAT --to 10.1.0.11"],
    "edge",
    /keeps the destination 10.1.0.10:53, .* 10.1.0.11:53/,
  ],
  [
    "the same over IPv6",
    DNAT6,
    [STOP_A, "2s edge$ ip6tables -t nat -R PREROUTING 1 -i eth1 -p udp -j DNAT --to 2001:db8:2::11"],
    "edge",
    /keeps the destination \[2001:db8:2::10\]:53/,
  ],
  [
    "a rarely chosen server",
    RANDOM,
    [STOP_A, "2s edge$ iptables -t nat -D PREROUTING 1"],
    "edge",
    /10.1.0.10:53/,
  ],
  [
    "a changed rule of the client itself",
    LOCAL,
    [STOP_A, "2s edge$ iptables -t nat -R OUTPUT 1 -d 10.9.9.9 -j DNAT --to 10.1.0.11"],
    "edge",
    /keeps the destination 10.1.0.10:53/,
  ],
  [
    "a new mark for new connections",
    CONNMARK,
    [
      "2s inet$ ip link set eth0 down",
      "2s edge$ iptables -t mangle -R PREROUTING 1 -i eth0 -m connmark --mark 0 -j CONNMARK --set-mark 2",
    ],
    "edge",
    /keeps the mark 1, which selects the next hop 198.51.100.1, .* mark 2 and 192.0.2.1/,
  ],
  [
    "a removed task",
    swarm(),
    ["2s n1$ docker service scale -d echo=4"],
    "n1",
    /IPVS connection on n1\/ingress_sbox .* a deleted entry .* 300 s.*start-first.*expire_nodest_conn=1/,
  ],
];

test.each(STALE)(
  "after %s, the advised command revives the old flows",
  (_, service, at, machine, message) => {
    const stuck = load(service, { at, maxOutage: "1m" });
    expect(stuck).toMatchObject({
      verdict: "false",
      outages: [{ recovered: false }],
      oldFlowCause: { machine, message: expect.stringMatching(message) },
    });
    expect(stuck.outages[0].flows?.new?.endMs ?? 0).toBeLessThan(10_000);
    const advice = stuck.oldFlowCause!.message.split(/To remove it|Then run/)[1];
    const prompt = advice.endsWith("console") ? "lab" : machine;
    const cure = [...advice.matchAll(/`(.*?)`/g)].map(([, command]) => `14s ${prompt}$ ${command}`);
    const cured = load(service, { at: [...at, ...cure], maxOutage: "15s" });
    expect(cured).toMatchObject({ verdict: "true", outages: [{ recovered: true }] });
    expect(cured).not.toHaveProperty("oldFlowCause");
  },
);

test("old flows move to a gateway's new address", () => {
  const at = ["2s gw$ ip addr del 203.0.113.1/24 dev eth1; ip addr add 203.0.113.2/24 dev eth1"];
  expect(load(GATEWAY, { at, maxOutage: "1s" })).toMatchObject({ verdict: "true", outages: [] });
});

test("a drained real server gets no command, because its removal would last", () => {
  const { message } = load(IPVS, { at: DRAIN_A }).oldFlowCause!;
  expect(message).toMatch(/IPVS connection .* keeps the real server 10.1.0.10:53.* weight 0$/);
});

test("a real server that was removed and added again stays in the table", () => {
  const server = "-u 203.0.113.1:53 -r 10.1.0.10";
  const at = [`2s edge$ ipvsadm -C; ipvsadm -A -u 203.0.113.1:53; ipvsadm -a ${server} -m`];
  const { message } = load(IPVS, { at, duration: "10s" }).oldFlowCause!;
  expect(message.match(/`.*?`/g)).toEqual(["`sysctl -w net.ipv4.vs.expire_nodest_conn=1`"]);
});

test("an entry from a moment without tasks is blamed for its source, and not for the choice of a task", () => {
  const sandbox = "nsenter --net=/var/run/docker/netns/ingress_sbox";
  const service = swarm(`n1$ ${sandbox} sysctl -w net.ipv4.vs.expire_nodest_conn=1`);
  const at = ["2s n1$ docker service scale -d echo=0", "10s n1$ docker service scale -d echo=4"];
  expect(load(service, { at, duration: "30s" }).oldFlowCause?.message).toMatch(
    /keeps the source .*conntrack -D/,
  );
});

test("keepalived's drained server names inhibit_on_failure", () => {
  const real = (host: number): string =>
    `real_server 10.1.0.${host} 53 {\\ninhibit_on_failure\\nTCP_CHECK {\\nconnect_port 80\\n}\\n}\\n`;
  const config = `virtual_server 203.0.113.1 53 {\\ndelay_loop 1\\nlb_algo rr\\nlb_kind NAT\\nprotocol UDP\\n${real(10)}${real(11)}}\\n`;
  const service = behindEdge(
    "203.0.113.1:53",
    ...["a", "b"].map((name) => `${name}$ whoami --port 80 --udp 53 >/dev/null 2>&1 &`),
    `edge$ printf '${config}' >/k.conf; keepalived -f /k.conf`,
  );
  expect(load(service, { at: [STOP_A] }).oldFlowCause?.message).toMatch(/weight 0.*inhibit_on_failure$/);
});

test("a command that leaves the old flow down is not printed", () => {
  const moved = "iptables -t nat -R PREROUTING 1 -i eth1 -j DNAT --to 10.1.0.11";
  const block = "iptables -A FORWARD -i eth0 -s 10.1.0.11 -p udp -j DROP";
  const { outages } = load(DNAT, { at: [STOP_A, `2s edge$ ${moved}; ${block}`], duration: "10s" });
  expect(JSON.stringify(outages)).not.toContain("conntrack -D");
});

test("--keep-alive finds the entry without any new flow, also after another fault", () => {
  const [, service, at] = STALE[1];
  const result = load(service, { at: [at[0], at[1].replace("$ ", "$ sleep 3; ")], keepAlive: true });
  expect(result.connections).toBe(4);
  expect(result.outages[0].flows).toEqual({
    old: { failed: 88, endMs: 24_000, failsAtEnd: true, sockets: 4 },
  });
  expect(result.outages[0].causes.map(({ code }) => code)).toEqual(["nat-no-mapping", "no-listener"]);
});

test("each fault is named once, and the text says which flows fail until the end", () => {
  const at = [STOP_A, "4s edge$ iptables -t nat -R PREROUTING 1 -i eth1 -j DNAT --to 10.1.0.11"];
  const [stuck] = load(DNAT, { at, rate: 10 }).outages;
  expect(failuresText(stuck)).toMatch(/old flows \(4 sockets\) until the end and on new flows until 4\.\d s/);
  const [cured] = load(DNAT, { at: [...at, "10s edge$ conntrack -D -p udp"], rate: 10 }).outages;
  expect(failuresText(cured)).not.toContain("the end");
  for (const { causes } of [stuck, cured])
    expect(causes.map(({ code }) => code)).toEqual(["nat-no-mapping", "no-listener"]);
});

test.each([[[]], [["4s edge$ ip addr add 198.51.100.7/24 dev eth1"]]])(
  "a reply in flight does not explain the later datagrams: %j",
  (more) => {
    const at = ["2s edge$ ip route del default metric 20", "3s edge$ ip addr del 198.51.100.2/24 dev eth1"];
    const [{ causeCounts, causes, failed }] = load(MASQUERADE, { at: [...at, ...more], rate: 10 }).outages;
    expect(causes[0].code).toBe("no-route");
    expect(causeCounts![0].failed).toBeGreaterThanOrEqual(failed - 1);
  },
);

test("MASQUERADE that moves to another uplink loses one datagram of each old flow, and no firewall is blamed", () => {
  const [{ causes }] = load(MASQUERADE, { at: [CUT] }).outages;
  expect(causes).toMatchObject([{ code: "nat-expired", message: expect.stringContaining("MASQUERADE") }]);
});

test("a lost entrance is named as a UDP server", () => {
  const { obstacles } = load(DNAT, { at: ["2s lab$ crash edge"], duration: "10s" });
  expect(obstacles).toEqual([expect.stringMatching(/^203.0.113.1:53\/udp leads only to edge/)]);
});

test("--allow-service accepts the replies of another service", () => {
  const service = swarm("n1$ docker service create -d --name spare echo", "lab$ wait 5s");
  const at = [
    "1s n1$ docker service rm echo",
    "4s n1$ docker service update -d --publish-add 514:514/udp spare",
  ];
  expect(load(service, { at }).outages[0].kinds).toHaveProperty("other service");
  expect(load(service, { at, allowService: ["spare"] }).outages[0].kinds).not.toHaveProperty("other service");
});

test("an IPVS connection that expires has an outage of its timeout", () => {
  const { outages } = load(IPVS, { at: ["2s edge$ ipvsadm -d -u 203.0.113.1:53 -r 10.1.0.10"], rate: 20 });
  expect(outages).toMatchObject([
    { recovered: true, causeCounts: [{ code: "no-backend", machine: "edge" }] },
  ]);
  expect(Object.keys(outages[0].flows!)).toEqual(["old"]);
  expect(Math.abs(outages[0].endMs - outages[0].startMs - 12_000)).toBeLessThanOrEqual(800);
});

test.each<[string, Service, string]>([
  ["MASQUERADE on a second uplink", MASQUERADE, CUT],
  ["a flushed gateway", GATEWAY, "2s lab$ nat gw flush"],
  [
    "a removed task, if IPVS expires its connections",
    swarm(`n1$ nsenter --net=/var/run/docker/netns/ingress_sbox sysctl -w net.ipv4.vs.expire_nodest_conn=1`),
    "2s n1$ docker service scale -d echo=4",
  ],
  ["a removed pod", KUBERNETES, "2s n1$ kubectl scale deployment echo --replicas 1"],
])("old flows survive %s", (_, service, command) => {
  expect(load(service, { at: [command], maxOutage: "3s" })).toMatchObject({ verdict: "true", obstacles: [] });
});

test.each<[string, Service, string[], string]>([
  ["the server is still in the list", IPVS, [STOP_A], "no-backend"],
  ["a rule still chooses the server", RANDOM, [STOP_A], "no-listener"],
  ["new flows fail too", SNAT, [CUT, "2s lab$ crash server"], "link-down"],
])("no entry is blamed if %s", (_, service, at, code) => {
  const { outages, obstacles } = load(service, { at });
  expect(outages.flatMap(({ causes }) => causes).map((one) => one.code)).toContain(code);
  expect(JSON.stringify([outages, obstacles])).not.toContain("stale");
});

test.each<[string, Service, number]>([
  ["a random rule", RANDOM, 2],
  ["the routing mesh", swarm(), 5],
  ["kube-proxy", KUBERNETES, 3],
])("the old flows reach each backend behind %s", (_, service, count) => {
  const { backends, failed } = load(service, { keepAlive: true, duration: "3s" });
  expect([backends.length, failed]).toEqual([count, 0]);
});

test("an old flow that seldom sends has one outage, and a note", () => {
  const result = load(IPVS, { at: DRAIN_A, rate: 0.5, duration: "60s", maxOutage: "20s" });
  expect(result).toMatchObject({ verdict: "false", outages: [{ recovered: false }] });
  expect(result.notes.join()).toContain("each old flow sends only every 8.0 s");
});

test.each([
  ["a name server", "dnsmasq --no-resolv", 53, "edge:53"],
  ["a server that quotes nothing", "socat -U UDP-RECVFROM:7000,fork FILE:/etc/hosts &", 7000, "edge:7000"],
  ["a server with a socket for each peer", "socat UDP-LISTEN:7000,fork PIPE &", 7000, "edge:7000"],
])("any reply of %s is a success", (_, command, port, at) => {
  const result = load(behindEdge(`203.0.113.1:${port}`, `edge$ ${command}`), { duration: "3s" });
  expect(result).toMatchObject({ failed: 0, backends: [{ at, requests: 12 }] });
});

test("a reply that is later than the timeout counts for no other request", () => {
  const service = { ...DNAT, options: { ...DNAT.options, rate: 1000, duration: "1s", timeout: "8ms" } };
  expect(load(service)).toMatchObject({ failsFromStart: true, failed: 1000, responseMs: expect.any(Number) });
});

test.each([
  ["no socket", "true", "refused"],
  ["a silent server", "socat -u UDP-RECV:514 /dev/null &", "response timeout"],
])("%s fails from the start, and the answer names servers that reply", (_, command, kind) => {
  const result = load(behindEdge("203.0.113.1:514", `edge$ ${command}`), { at: ["3s edge$ true"] });
  expect(result).toMatchObject({ verdict: "false", failsFromStart: true });
  expect(result.violations).toEqual([expect.stringMatching(`514/udp .*\\(${kind}.*udp-echo.*whoami --udp`)]);
});

test("a refusal on an old flow is diagnosed before the cluster changes", () => {
  const { outages } = load(KUBERNETES, {
    at: ["2s n1$ kubectl rollout restart deployment echo"],
    rate: 20,
    timeout: "2s",
    keepAlive: true,
    duration: "12s",
  });
  const messages = outages.flatMap(({ causes }) => causes).map(({ message }) => message);
  expect(messages[0]).toContain("is terminating");
  expect(messages.filter((text) => !/is terminating|stale conntrack entry/.test(text))).toEqual([]);
});

test("an entry that differs but works is not blamed for a fault that a command has just removed", () => {
  const at = [
    "2s server$ iptables -A INPUT -j DROP",
    "6s server$ iptables -F",
    "6s edge$ iptables -t nat -R POSTROUTING 1 -o eth1 -j SNAT --to 192.0.2.2",
  ];
  const { outages } = load(SNAT, { at, timeout: "2s", keepAlive: true });
  expect(outages).toMatchObject([{ recovered: true }]);
  expect(JSON.stringify(outages)).not.toContain("stale");
});

test("a client that is off sends nothing later, and its old flows start again", () => {
  const { outages } = load(SNAT, { at: ["2s lab$ crash client", "4s lab$ boot client"], timeout: "2s" });
  expect(outages).toMatchObject([
    { startMs: 2000, endMs: 4000, recovered: true, kinds: { "client down": 8 } },
  ]);
});

test("a datagram that is lost just before a repair is not diagnosed in the repaired lab", () => {
  const at = [
    "2s a$ iptables -A OUTPUT -p icmp -j DROP; pkill whoami",
    "8s a$ sleep 1; whoami --udp 53 >/dev/null 2>&1 &",
  ];
  const { outages } = load(DNAT, { at, timeout: "2s" });
  const messages = outages.flatMap(({ causes }) => causes.map(({ message }) => message));
  expect([...new Set(messages.map((text) => text.split(". ")[0]))]).toEqual([
    "Nothing listens on 53/udp of a",
  ]);
});

test("new flows cover the client's whole port range", () => {
  const narrow = behindEdge(
    "203.0.113.1:514",
    "edge$ whoami --udp 514 >/dev/null 2>&1 &",
    "edge$ iptables -A INPUT -p udp --sport 32768:35590 -j REJECT",
  );
  const { outages } = load(narrow, { rate: 40, duration: "10s" });
  expect(Math.abs(outages[0].flows!.new!.failed - 20)).toBeLessThanOrEqual(2);
});

test("a client with few ports opens new flows only as fast as their entries expire", () => {
  const start = () => {
    const live = SNAT.start();
    live.shell("client", "sysctl -w net.ipv4.ip_local_port_range='40000 40039'");
    return live;
  };
  const { outages, notes, oldFlowCause } = load(
    { ...SNAT, start },
    { rate: 20, at: ["12s lab$ cut fibre edge"] },
  );
  expect([Object.keys(outages[0].flows!), oldFlowCause?.code]).toEqual([["old"], "nat-no-mapping"]);
  expect(notes.join()).toContain("only 1.50 requests per second use new flows");
});

test.each<[string, Service]>([
  ["IPVS", IPVS],
  ["the routing mesh", swarm()],
  ["kube-proxy", KUBERNETES],
])("each backend behind %s has equally many old flows", (_, service) => {
  const { backends } = load(service, { keepAlive: true, rate: 20, duration: "3s" });
  expect(new Set(backends.map(({ requests }) => requests)).size).toBe(1);
});

test.each([
  ["--address=/#/10.0.0.1", "", "dns REFUSED"],
  ["", "", null],
  ["", "--address=/#/10.0.0.1", null],
])("a name server that changes from `%s` to `%s` has the failure %s", (first, second, kind) => {
  const server = behindEdge("203.0.113.1:53", `edge$ dnsmasq --no-resolv ${first}`);
  const { outages } = load(server, {
    duration: "9s",
    at: [`2.1s edge$ pkill dnsmasq; dnsmasq --no-resolv ${second}`],
  });
  expect(outages.map(({ kinds, causes }) => [Object.keys(kinds), causes[0].code])).toEqual(
    kind ? [[[kind], "dns"]] : [],
  );
});

test.each([
  ["edge$ true", []],
  ["edge$ ip addr flush dev eth0", ["dns REFUSED"]],
  ["edge$ pkill dnsmasq; dnsmasq --no-resolv --server=10.1.0.11", []],
])("a resolver whose upstream server refuses has, after `%s`, the failures %j", (command, kinds) => {
  const server = behindEdge(
    "203.0.113.1:53",
    "a$ dnsmasq --no-resolv",
    "b$ dnsmasq --no-resolv",
    "edge$ dnsmasq --no-resolv --server=10.1.0.10",
  );
  const { outages, notes } = load(server, { duration: "9s", at: [`2.1s ${command}`] });
  expect(outages.flatMap((one) => Object.keys(one.kinds))).toEqual(kinds);
  expect(notes.join()).toContain("every successful request got the DNS error REFUSED");
});

test.each([
  ["--local=/net/", true],
  ["--local=/local/", false],
  ["", false],
])("a resolver with `%s` answers the test's name itself, which a note says: %s", (option, isNoted) => {
  const server = behindEdge(
    "203.0.113.1:53",
    "a$ dnsmasq --no-resolv --address=/#/",
    `edge$ dnsmasq --no-resolv --server=10.1.0.10 ${option}`,
  );
  const { notes } = load(server, { duration: "2s" });
  expect(notes.join().includes("got the DNS error NXDOMAIN")).toBe(isNoted);
});

test.each([
  ["", "true"],
  ["--server=10.1.0.10", "undecided"],
])("a load that only gets refusals from a name server with `%s` is %s", (option, verdict) => {
  const server = behindEdge(
    "203.0.113.1:53",
    "a$ dnsmasq --no-resolv",
    `edge$ dnsmasq --no-resolv ${option}`,
  );
  expect(load(server, { duration: "2s", maxFailed: 0 }).verdict).toBe(verdict);
});

test("a forwarder that answers for `local` itself fails with its upstream server", () => {
  const server = behindEdge(
    "203.0.113.1:53",
    "a$ dnsmasq --no-resolv --address=/#/10.0.0.1",
    "edge$ dnsmasq --no-resolv --server=10.1.0.10 --local=/local/",
  );
  expect(load(server, { duration: "8s", maxOutage: "1s", at: ["1s lab$ crash a"] }).verdict).toBe("false");
});

test("a cluster's own name server is asked for its domain, so it needs no upstream server", () => {
  const { failed, notes } = load(KUBERNETES, { to: "10.96.0.10:53/udp", duration: "2s" });
  expect([failed, notes.join()]).toEqual([0, expect.stringContaining("NXDOMAIN")]);
});

test("a known cause of a dead server comes without the advice to start one", () => {
  const { violations } = load(behindEdge("203.0.113.1:514", "edge$ iptables -A INPUT -j DROP"));
  expect(violations).toEqual(["203.0.113.1:514/udp fails from the start (response timeout)"]);
});

test("a restart of dockerd at the entrance ends the old flows, and its time is stated", () => {
  const result = load(swarm(), { at: ["2s n1$ systemctl restart docker"], rate: 10, duration: "40s" });
  expect(result.outages[0].flows!.old).toMatchObject({ failsAtEnd: true, sockets: 5 });
  expect(result.conditions.assumedStart).toEqual({ daemon: "dockerd", ns: 2e9 });
});
