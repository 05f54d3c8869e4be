/** The outcome, summary and symptom of a connection, for each fate of its packets. */

import { expect, test } from "vitest";
import type { StateEvent } from "../../../src/engine/core/state-history.ts";
import { PacketTrace } from "../../../src/engine/core/trace.ts";
import type { PacketDrop } from "../../../src/engine/trace/packet-fate.ts";
import { IPPROTO_ICMPV6, IPPROTO_TCP } from "../../../src/engine/wire/ipv4.ts";
import type { Observed } from "../../../src/inspect/diagnosis/diagnoser.ts";
import { observe } from "../../../src/inspect/diagnosis/diagnoser.ts";
import {
  connectionId,
  connectionOf,
  connectionsOf,
  expectsReply,
  hasFlag,
  isProxiedArp,
} from "../../../src/inspect/failure/connections.ts";
import { fault } from "../../../src/inspect/failure/failure.ts";
import { dnatTargets } from "../../../src/inspect/failure/nat-rules.ts";
import { objectAt, translatorAt } from "../../../src/inspect/failure/object.ts";
import type { MarkedPacket, Verdict } from "../../../src/inspect/failure/outcome.ts";
import { hasUnexpectedSource, isDuplicate, verdictOfFailed } from "../../../src/inspect/failure/outcome.ts";
import { connectionSymptom } from "../../../src/inspect/failure/symptom.ts";
import { unanswered } from "../../../src/inspect/probe/probe.ts";
import { connectionLine, tcpConnections } from "../../../src/report/summary.ts";
import { changed, hostOf, startLab } from "../../support/labs.ts";
import { curl, datagram, failureOf, PAIR, ping, ROUTED, serve } from "../cause-table.ts";
import {
  captured,
  dropped,
  inNamespace,
  NO_SOCKET,
  vanished,
  withEnds,
  withPath,
} from "../diagnosis/captured.ts";

const live = startLab(ROUTED, serve("b"));
const [web, closed, udp, echo] = captured(live, curl("b"), curl("b:81"), datagram("b 9"), ping("b")).observed;
const failure = failureOf(live, curl("b"));
const [syn, synAck, ack] = web.packets;
const [get, response] = web.packets.filter(({ summary }) => summary.tcp!.dataBytes > 0);
const fin = web.packets.find(({ summary }) => hasFlag(summary, "F"))!;
const [reset, [query, icmp]] = [closed.packets[1], udp.packets];
/** Returns a RST that has ended the open connection of its receiver, or that has not. */
function resetOf(aborted: PacketTrace["aborted"]): MarkedPacket {
  const trace = Object.assign(new PacketTrace(), { aborted, isFromTcp: true });
  trace.records.push(...reset.path.trace.records);
  return withPath(reset, { trace });
}
const delivered = withPath(query, { end: null, arrived: true });
const rejected = (packet: MarkedPacket, machine = "b", netns = "host") =>
  dropped(packet, { ...NO_SOCKET, place: { machine, netns, name: "eth0" } });
const foreign = rejected(withEnds(synAck, { sport: 81 }), "a");
const withState = (kind: StateEvent["kind"]) => dropped(get, { ...NO_SOCKET, state: { kind } as StateEvent });
const observed = (packets: MarkedPacket[]): Observed =>
  observe(live.lab, failure.recorder, connectionOf(packets));
const textOf = ({ outcome, keyPacket }: Verdict): string => `${outcome} ${keyPacket}`;

test.each<[string, MarkedPacket[], verdict: string, ofFailed?: string]>([
  ["a reply comes from another port", [syn, foreign], "unanswered 1"],
  [
    "the reset for such a reply is refused",
    [syn, foreign, dropped({ ...reset, isReply: false }), icmp],
    "unanswered 1",
  ],
  ["a SYN after such a reply is refused", [syn, foreign, dropped(syn), resetOf("handshake")], "unanswered 1"],
  ["a second SYN is refused", [syn, dropped(syn), resetOf("handshake")], "refused 1"],
  ["a SYN that arrived is reset", [syn, reset], "refused 1"],
  ["a reply vanishes", [syn, vanished(synAck), syn], "unanswered 1"],
  ["the client rejects the reply", [syn, rejected(synAck, "a")], "answered -1"],
  ["another namespace rejects the reply", [syn, rejected(inNamespace(synAck, "web"), "a")], "unanswered 1"],
  ["a reply ends in the client's own namespace", [syn, { ...vanished(syn), isReply: true }], "answered -1"],
  ["a reply is older than the capture", [vanished(synAck, 3)], "answered -1"],
  ["the close follows data that never arrived", [syn, synAck, fin, dropped(response)], "stalled 3"],
  ["data meets an expired entry", [syn, synAck, withState("expired"), response], "stalled 2"],
  ["data meets a full table", [syn, synAck, withState("refused"), response], "answered -1"],
  ["only an ICMP error is lost", [syn, synAck, dropped(icmp)], "answered -1"],
  ["the router rejects data", [syn, synAck, rejected(get, "r"), response], "stalled 2"],
  ["the server rejects data", [syn, synAck, rejected(get), response], "answered -1"],
  [
    "a container of the router rejects data",
    [syn, synAck, rejected(get, "r", "web"), response],
    "answered -1",
  ],
  ["the router rejects an ACK", [syn, synAck, rejected(ack, "r")], "answered -1", "stalled 2"],
  [
    "the router rejects the close",
    [syn, synAck, rejected(fin, "r"), rejected(resetOf(null), "r")],
    "answered -1",
  ],
  ["data gets no response", [syn, synAck, get], "answered -1", "stalled 2"],
  ["a reset follows lost data", [syn, synAck, dropped(get), resetOf("connection")], "reset 2"],
  ["that reset finds a closed socket", [syn, synAck, dropped(get), resetOf(null)], "lossy 2"],
  [
    "a reset follows a retransmission",
    [syn, synAck, dropped(get), get, resetOf("connection")],
    "reset -1",
    "reset 2",
  ],
  ["the server resets the connection", [syn, synAck, get, resetOf("connection")], "reset -1", "reset 2"],
  ["the client has given up before the reset", [syn, resetOf(null)], "unanswered 1"],
  [
    "that reset is lost too",
    [syn, synAck, dropped(get), dropped(resetOf(null)), { ...icmp, isReply: false }],
    "stalled 2",
  ],
  ["a datagram arrives", [delivered], "one-way -1"],
  ["a datagram is rejected silently", [query], "one-way -1", "unanswered 0"],
  ["a DNS query arrives", [withEnds(delivered, { dport: 53 }), delivered], "unanswered 1"],
  ["a ping arrives", [echo.packets[0]], "unanswered 0"],
])("%s", (_, packets, verdict, ofFailed = verdict) => {
  const one = observed(packets);
  expect([one, verdictOfFailed(one.packets, one)].map(textOf)).toEqual([verdict, ofFailed]);
});

test("only acknowledged data or a SYN can be a duplicate", () => {
  expect([syn, ack, get].map((one) => isDuplicate([synAck, one], one))).toEqual([true, false, false]);
});

test("an ICMP error may have any source", () => {
  expect([foreign, dropped(icmp)].map((one) => hasUnexpectedSource(web.connection, one))).toEqual([
    true,
    false,
  ]);
});

test.each([
  [1023, 1024, true],
  [1024, 1024, false],
  [1023, 1023, false],
])("a first segment from port %i to %i is a reply: %s", (sport, dport, isReply) => {
  expect([ack, syn].map((one) => connectionOf([withEnds(one, { sport, dport })]).packets[0].isReply)).toEqual(
    [isReply, false],
  );
});

test.each([
  [128, 1, true],
  [129, 1, false],
  [135, 1, true],
  [135, 0, false],
])("ICMPv6 type %i from the address %i expects a reply: %s", (type, saddr, expected) => {
  const packet = withEnds(echo.packets[0], { proto: IPPROTO_ICMPV6, saddr });
  expect(
    expectsReply({ ...packet, summary: { ...packet.summary, icmp: { ...packet.summary.icmp!, type } } }),
  ).toBe(expected);
});

test("an ARP reply belongs to the host that asked, and expects nothing", () => {
  const { recorder } = failureOf(startLab(PAIR), ping("b"));
  const { packets } = connectionsOf(recorder).find(({ protocol }) => protocol === "arp")!;
  expect(
    packets.map((one) => [connectionId(connectionOf([one])), expectsReply(one), isProxiedArp(recorder, one)]),
  ).toEqual([
    ["arp 10.1.0.10 -> 10.1.0.20", true, false],
    ["arp 10.1.0.10 -> 10.1.0.20", false, false],
  ]);
});

test.each<[string, MarkedPacket[]]>([
  ["no reply: the reply came from 10.2.0.20:81, which the client did not call", [syn, foreign]],
  ["no reply: the request was last seen at b/host/eth0", [vanished(syn), syn]],
  ["no reply: the reply was dropped: a reason", [syn, dropped(synAck)]],
  ["refused by a RST with TTL 64 -> 63", [syn, reset, withEnds(foreign, { ttl: 9 })]],
  ["back 64 -> 63", [syn, withEnds(response, { ttl: 9 }), withEnds(foreign, { ttl: 9 }), synAck]],
  [
    "back 64 -> 63; 2 packets dropped: a reason",
    [syn, dropped(synAck), dropped(synAck), dropped(icmp), response],
  ],
])("a summary ends with `%s`", (ending, packets) => {
  expect(connectionLine(observed(packets), live.lab.spec)).toBe(
    `a -> 10.2.0.20:80 (b) -> b 10.2.0.20:80: 1 hop, 4 interfaces, TTL 64 -> 63, ${ending}`,
  );
});

test("the summaries include a command's connection to a control port", () => {
  const { recorder } = failureOf(live, "a$ nc -z b 7946; nc -z b 81");
  expect(
    tcpConnections(live.lab, {
      recorder,
      hasAllInterfaces: true,
      stoppedNs: null,
      pending: () => new Map(),
    }).map(({ connection }) => connection.dport),
  ).toEqual([7946, 81]);
});

test.each<[Partial<PacketDrop>, string]>([
  [{}, "was dropped by the firewall on b"],
  [{ cause: "CABLE_LOSS" }, "was lost on the link after b"],
  [{ cause: "PKT_TOO_BIG" }, "exceeded the MTU at b"],
  [{ cause: "MTU" }, "exceeded the MTU of the link after b"],
  [{ cause: "TTL_EXPIRED" }, "exceeded its TTL at b"],
  [{ cause: "NO_SOCKET" }, "was dropped at b"],
  [{ cause: "OTHERHOST" }, "arrived at b, but there was no reply"],
  [{ cause: "TCP_INVALID", byReceiver: true }, "was rejected at b"],
  [NO_SOCKET, "arrived at b, but nothing listens on port 80 there"],
])("after %j, the request %s", (drop, text) => {
  expect(connectionSymptom({ ...failure, outcome: "unanswered", packet: dropped(syn, drop) }).headline).toBe(
    `The request ${text}`,
  );
});

test("a lost ICMP error does not count as a loss", () => {
  const packets = [dropped(syn), dropped(icmp)];
  expect(connectionSymptom({ ...failure, outcome: "lossy", packets, packet: packets[0] }).headline).toMatch(
    /^1 of 2 packets/,
  );
});

test.each<[string, MarkedPacket[], number | undefined]>([
  ["returns", [syn, icmp, rejected(synAck, "a")], undefined],
  ["never arrives", [vanished(syn), synAck], 0],
  ["gets only an ICMP error", [syn, icmp], 0],
  ["has a reply that ends at the router", [syn, rejected(vanished(synAck, 2), "r")], 1],
  ["has a reply that ends in a container", [syn, inNamespace(synAck, "web")], 1],
  ["has a reply that the client's firewall drops", [syn, dropped(synAck)], 1],
  ["has a reply from another port", [syn, foreign], 1],
])("the key packet of a probe that %s", (_, packets, keyPacket) => {
  const probe = {
    from: hostOf(live.lab, "a"),
    address: web.connection.address,
    proto: IPPROTO_TCP,
    port: 80,
  };
  expect(unanswered(probe, observed(packets))?.keyPacket).toBe(keyPacket);
});

test("a drop without a device is placed in its namespace", () => {
  const found = captured(live).faultOf(observed([dropped(syn)]), () =>
    fault("unknown", objectAt("b", "unknown"), ""),
  );
  expect(found.evidence.at(-1)).toBe("dropped at b: a reason");
});

test("without a rule, a conntrack entry has translated a packet", () => {
  expect(translatorAt(failure.request.hops[1], "DNAT")).toEqual(objectAt("r", "conntrack", 80));
});

test("the DNAT targets of a packet are the addresses in the rules for its port", () => {
  const rules = [
    "tcp --dport 80 -i eth0 -j DNAT --to 10.7.0.1",
    "tcp --dport 80 -j DNAT --to :81",
    "tcp -j DNAT --to 10.7.0.2",
    "tcp --dport 81 -j DNAT --to 10.7.0.3",
    "udp --dport 80 -j DNAT --to 10.7.0.4",
  ];
  const targets = changed(
    live.lab,
    rules.map((rule) => `r$ iptables -t nat -A PREROUTING -p ${rule}`),
    () =>
      ["tcp", "udp"].map((protocol) => dnatTargets(hostOf(live.lab, "r"), failure.request.hops[1], protocol)),
  );
  expect(targets).toEqual([["10.7.0.1"], ["10.7.0.4"]]);
});
