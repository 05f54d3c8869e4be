/** Tests the data of a report: the location, cause and path of each failed request. */

import { expect, test } from "vitest";
import { pageDocument } from "../../src/report/document.ts";
import { dropOf, dropRule } from "../../src/report/drop.ts";
import type { Report } from "../../src/report/model.ts";
import { decisionsAt } from "../../src/report/page/view.ts";
import { pageVerdict } from "../../src/report/page-verdict.ts";
import { officesLab, reportOf, SWARM, swarmLab } from "./labs.ts";

/**
 * Returns `OUTCOME LOCATION MESSAGE` for each finding, with `reply` before the location if the reply was
 * dropped.
 */
function findings({ findings: found, captures }: Report): string[] {
  return found.map(({ capture, connection }) => {
    const { connections, packets, map } = captures[capture] ?? {};
    const { outcome, keyPacket } = connections?.[connection] ?? {};
    const packet = packets?.[keyPacket ?? -1];
    if (packet === undefined) return "nothing recorded";
    const drop = dropOf(packet);
    if (drop === null) return `${outcome}: ${packet.label}`;
    const location = `${drop.machine}/${drop.netns}/${map.devices[packet.endDevice].name}`;
    return `${outcome} ${packet.isReply ? "reply " : ""}${location} ${drop.message}`;
  });
}

test.each([
  ["```sh a.sh\n# comment\n```\n# The `real` title\n", "The real title"],
  ["````text\n```\n# comment\n```\n````\n~~~text\n# comment\n~~~\n", "t.md"],
])("the title of %j is %s", (body, title) => {
  const source = officesLab([]).replace("seed: 3", "# comment").replace("# Two offices\n", body);
  expect(reportOf(source).title).toBe(title);
});

const CURL = "desk$ curl -m 2 10.1.0.10";

test.each([
  ["lasts", [CURL.replace("-m 2", "-m 1")], "To find the cause and a fix, run:"],
  [
    "is repaired later",
    ["r1$ iptables -F"],
    "To find the cause and a fix, end the lab file at line 19, and run:",
  ],
])("the report says how to run explain for a fault that %s", (_, later, text) => {
  const { commands } = reportOf(officesLab(["r1$ iptables -A FORWARD -j DROP", CURL, ...later]));
  expect(commands[2].hint).toEqual({ text, args: [["t.md"], ["--from", "desk"], ["curl -m 2 10.1.0.10"]] });
});

test.each([
  ["a request that succeeds", [CURL], []],
  ["a traceroute", ["desk$ traceroute -n 10.1.0.10"], []],
  [
    "a closed port",
    ["desk$ curl 10.1.0.10:99"],
    ["refused web/host/eth0 no socket is listening on that port"],
  ],
  [
    "a REJECT rule",
    ["r1$ iptables -A FORWARD -p tcp --dport 80 -j REJECT", CURL],
    [
      "refused r1/host/eth1 rule 1 of filter FORWARD: -p tcp -m tcp --dport 80 -j REJECT --reject-with icmp-port-unreachable",
    ],
  ],
  [
    "an unused address on the local segment",
    ["desk$ curl 10.2.0.77"],
    ["refused desk/host/eth0 no ARP reply from 10.2.0.77"],
  ],
  [
    "a client that times out before ARP does",
    ["desk$ curl -m 1 10.2.0.77"],
    ["unanswered: ARP, Request who-has 10.2.0.77 tell 10.2.0.50, length 28"],
  ],
  [
    "a DROP rule in OUTPUT",
    ["desk$ iptables -A OUTPUT -p tcp -j DROP", CURL],
    ["unanswered desk/host/eth0 rule 1 of filter OUTPUT: -p tcp -j DROP"],
  ],
  [
    "a missing return route",
    ["web$ ip route del default", CURL],
    ["unanswered reply web/host/docker0 no route to the destination"],
  ],
  [
    "a path MTU black hole",
    ["r1$ iptables -A OUTPUT -p icmp -j DROP", "desk$ curl -m 4 '10.1.0.10/data?size=5000'"],
    ["stalled reply r1/host/eth0 fragmentation needed: packet exceeds MTU 1400 on eth1 and DF is set"],
  ],
  [
    "a fragmented datagram to a closed port",
    ["desk$ seq 900 | nc -u -w1 10.1.0.10 98"],
    ["refused web/host/eth0 no socket is listening on that port"],
  ],
  ["a missing route", ["desk$ ip route del default", CURL], ["nothing recorded"]],
])("lists the findings for %s", (_, commands, expected) => {
  expect(findings(reportOf(officesLab(commands)))).toEqual(expected);
});

test("a request whose close alone was dropped has not failed, and its duplicates arrive", () => {
  const source = SWARM.replace("curl -s", "curl -m 2").replace("/24,", "/24, latency: 5ms,");
  const report = reportOf(source);
  expect(findings(report).map((text) => text.split(" ")[0])).toEqual(["unanswered"]);
  const repeats = report.captures[0].packets.filter(
    ({ isReply, mark }) => isReply && mark === "retransmission",
  );
  expect(new Set(repeats.map(({ journey }) => journey.fate.kind))).toEqual(new Set(["arrived"]));
});

const loop = (count: number, command: string): string =>
  `desk$ for i in $(seq ${count}); do ${command}; done`;
const DEAD_RESOLVER = "desk$ echo nameserver 10.1.0.10 > /etc/resolv.conf";

test.each([
  ["a loop", [loop(5, "curl 10.1.0.10:99")], 5],
  ["a loop and a repeated command", [loop(3, "curl 10.1.0.10:99"), loop(3, "curl 10.1.0.10:99")], 6],
  ["a loop in which half fail", [loop(4, "curl 10.1.0.10:$((80 + i % 2))")], 2],
  ["a loop without a route", ["desk$ ip route del default", loop(205, "curl 10.1.0.10")], 205],
  ["a request with several DNS queries", [DEAD_RESOLVER, "desk$ curl shop.example"], 1],
  ["a loop without DNS", [DEAD_RESOLVER, loop(3, "curl shop.example")], 3],
  ["a loop without an ARP reply", [loop(3, "curl 10.2.0.77")], 3],
])("counts the failed requests of %s", (_, commands, expected) => {
  expect(reportOf(officesLab(commands)).findings.reduce((sum, { count }) => sum + count, 0)).toBe(expected);
});

test("an address that every node has is named after the node that the request reached", () => {
  const service = ["n1$ docker service create -d -p 80:80 --mode global whoami", "lab$ wait 5s"];
  const requests = [
    "n1$ ping -c1 172.18.0.2",
    "n2$ ping -c1 172.18.0.2",
    "pc$ ip route add 172.18.0.0/16 dev eth0",
    "pc$ ping -c1 172.18.0.2",
  ];
  const [{ connections }] = reportOf(swarmLab([...service, ...requests])).captures;
  const names = connections
    .filter(({ target }) => target.startsWith("172.18.0.2"))
    .filter(({ protocol }) => protocol === "icmp")
    .map(({ targetName }) => targetName);
  expect(names).toEqual(["n1/ingress_sbox", "n2/ingress_sbox", ""]);
});

test("the DNS queries of a restarting dockerd are background traffic", () => {
  const commands = [
    "n1$ docker service create -d --name web --mode global redis",
    "lab$ wait 10s",
    "n2$ systemctl restart docker",
    "lab$ wait 5s",
  ];
  const report = reportOf(swarmLab(commands).replace("seed: 5", "seed: 5\nprofile: docker-28"));
  expect(report.captures[0].connections.some(({ target }) => target.endsWith(":53"))).toBe(true);
  expect(findings(report)).toEqual([]);
});

test("data that is lost while its receiver closes does not stall the connection", () => {
  const lab = `---
seed: 2
segments: { lan: { subnet: 10.1.0.0/24, latency: 20ms, loss: 2% } }
machines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }
---
\`\`\`console
b$ iperf3 -s -1 > /dev/null &
a$ iperf3 -c 10.1.0.2 -n 1M > /dev/null
\`\`\`
`;
  const { captures, commands } = reportOf(lab);
  expect(commands.map(({ status }) => status)).toEqual([0, 0]);
  expect(new Set(captures[0].connections.map(({ outcome }) => outcome))).toEqual(
    new Set(["answered", "lossy"]),
  );
});

test("a request through the routing mesh is followed into the tunnel, where a rule drops it", () => {
  const report = reportOf(SWARM);
  expect(findings(report)).toEqual([
    "unanswered n2/host/eth0 rule 1 of filter INPUT: -p udp -m udp --dport 4789 -j DROP",
  ]);
  const [{ connection, command }] = report.findings;
  const { connections, packets, map, frames } = report.captures[0];
  expect(report.commands[command].text).toBe("curl -m 2 192.168.5.1");
  const packet = packets[connections[connection].keyPacket];
  const { steps, journey } = packet;
  const captured = steps.filter(({ frame }) => frame >= 0);
  expect(captured.map(({ device }) => map.devices[device].name).join(" ")).toMatch(
    /^eth0 eth0 docker_gwbridge veth\w+ eth1 eth0 veth0 vxlan0 eth0 eth0$/,
  );
  expect(captured.map(({ frame }) => frames.device[frame])).toEqual(captured.map(({ device }) => device));
  expect(journey.fate).toMatchObject({ kind: "dropped", machine: "n2", chain: "INPUT", rule: 1 });
  expect(dropRule(packet)?.packets).toBe(1);
  const walked = steps.flatMap((_, step) => decisionsAt(packet, step));
  expect(walked).toEqual(journey.hops.flatMap(({ decisions }) => decisions));
  const atIngress = decisionsAt(packet, steps.indexOf(captured[1]));
  expect(atIngress.map(({ text }) => text)).toContain(
    "nat PREROUTING -> DOCKER-INGRESS #1 DNAT to 172.18.0.2:80",
  );
  expect(frames.text[steps.at(-1)!.frame]).toContain("VXLAN");
  const { isReply } =
    packets[
      connections.find(({ outcome, isBackground }) => outcome === "answered" && !isBackground)!.packets[1]
    ];
  expect(isReply).toBe(true);
});

test("a long run keeps some of its connections and counts all of them", () => {
  const [{ requests, connections }] = reportOf(
    officesLab(["desk$ for i in $(seq 400); do curl -s 10.1.0.10; done"]),
  ).captures;
  const shown = connections.filter(({ isBackground }) => !isBackground).length;
  expect({ requests, isSampled: shown > 100 && shown < 400 }).toEqual({ requests: 400, isSampled: true });
});

test("text from the lab cannot inject markup into the document", () => {
  const markup = "</script><script>alert(1)</script><!--\u2028";
  const verdict = pageVerdict({ verdict: "true", doubts: [], notes: [markup] }, markup);
  const report = { ...reportOf(officesLab([])), title: markup, verdict };
  const html = pageDocument(
    { name: "report", title: report.title, data: report, fallback: "" },
    { script: "", style: "", scriptHash: "sha256-x" },
  );
  expect(html.match(/<script/g)).toHaveLength(2);
  expect(html.slice(html.indexOf("<body>"))).not.toContain("\u2028");
  const json = /id="report">([^<]*)</.exec(html)![1];
  expect(JSON.parse(json)).toEqual(report);
});

test("the packets that a long connection omits are no missing segments", () => {
  const lab = `---
segments: { lan: { subnet: 10.0.0.0/24 } }
machines: { a: { lan: 10.0.0.1 }, b: { lan: 10.0.0.2 } }
---
\`\`\`console
b$ whoami --port 80 &
a$ curl -so /dev/null 'b/data?size=500000'
lab$ wait 1s
\`\`\`
`;
  const { packets } = reportOf(lab, true).captures[0];
  expect(packets.length).toBeLessThan(210);
  expect(packets.filter(({ label }) => label.includes("FIN"))).not.toEqual([]);
  expect(packets.filter(({ mark }) => mark !== "")).toEqual([]);
});

test("the loss of a long download is counted against all its packets, and the timeline marks what it omits", () => {
  const lab = officesLab(["lab$ set middle loss=1%", "desk$ curl -s -o /dev/null 'web/data?size=3000000'"]);
  const [whole, streamed] = [false, true].map((isStreamed) => reportOf(lab, isStreamed));
  const figures = ({ findings }: Report) =>
    findings[0].symptom.headline.replaceAll(",", "").match(/\d+/g)!.map(Number);
  expect(streamed.findings[0].symptom.headline).toMatch(/^\d+ of about [\d,]+ packets were lost$/);
  expect(figures(streamed)[0]).toBe(figures(whole)[0]);
  expect(figures(streamed)[1] / figures(whole)[1]).toBeCloseTo(1, 0);
  const omissions = ({ captures }: Report) => captures[0].packets.filter((one) => one.followsOmission).length;
  expect(omissions(streamed)).toBeGreaterThan(omissions(whole));
  expect(omissions(whole)).toBeGreaterThan(0);
});
