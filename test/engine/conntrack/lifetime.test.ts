/** How long entries of each protocol live, which one a full table evicts, and how a race for one entry ends. */
import { expect, test } from "vitest";
import { NF_INET_LOCAL_OUT, NF_INET_POST_ROUTING } from "../../../src/engine/core/hooks.ts";
import { IP_CT_ESTABLISHED, IP_CT_NEW } from "../../../src/engine/core/skb.ts";
import { IPS_ASSURED, IPS_FIXED_TIMEOUT } from "../../../src/engine/netfilter/conntrack/conn.ts";
import { CT_DELETED } from "../../../src/engine/netfilter/conntrack/conn-history.ts";
import { ctOf } from "../../../src/engine/netfilter/conntrack/conntrack.ts";
import { nfConntrackIn } from "../../../src/engine/netfilter/conntrack/conntrack-core.ts";
import { nfNatSetupInfo } from "../../../src/engine/netfilter/nat/nat.ts";
import { NF_NAT_MANIP_DST, NF_NAT_RANGE_MAP_IPS } from "../../../src/engine/netfilter/nat/nat-range.ts";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { traceLines } from "../../../src/engine/trace/comment.ts";
import { hex } from "../../oracle/families/router.ts";
import {
  ACK,
  ip,
  ipPacket,
  type Lab,
  makeLab,
  oldest,
  pass,
  RST,
  SYN,
  tcpBytes,
  track,
  udpBytes,
} from "./packets.ts";

const [A, B] = ["10.0.0.1", "10.0.0.2"];
const HOOKS = [NF_INET_LOCAL_OUT, NF_INET_POST_ROUTING] as const;

const datagram = (lab: Lab, port: number, src = A, dst = B) =>
  ipPacket(lab, 17, src, dst, udpBytes(port, port, hex("")));
const send = (lab: Lab, port: number, src = A, dst = B) =>
  track(lab, datagram(lab, port, src, dst))?.conn ?? null;
const ports = ({ ct }: Lab): number[] => [...ct.list].map(({ origSport }) => origSport);

// `>` is a request, `<` a reply, and `.` a second.
test.each([
  [17, "0001000100080000", "><>", 30, "udp_timeout", false],
  [17, "0001000100080000", "...><..>", 30, "udp_timeout", false],
  [17, "0001000100080000", "><...>", 120, "udp_timeout_stream", true],
  [17, "0001000100080000", ">...>", 30, "udp_timeout", false],
  [136, "0001000100000001", "><", 30, "udp_timeout", false],
  [136, "0001000100000001", "><>", 120, "udp_timeout_stream", true],
  [47, "00000800", "><", 30, "gre_timeout", false],
  [47, "00000800", "><>", 180, "gre_timeout_stream", true],
  [47, "0001880b", ">", 30, "gre_timeout", false],
  [1, "0800000000010001", ">", 30, "icmp_timeout", false],
  [99, "", "><>", 600, "generic_timeout", false],
  [33, "0001000105000000010000000000000100000000", ">", 240, "dccp_timeout_request", false],
  [132, "00010001000000070000000004000004", ">", 30, "sctp_timeout_heartbeat_sent", false],
])(
  "protocol %i with the header %s lives after %s for %i s, by %s",
  (protocol, header, steps, seconds, setting, isAssured) => {
    const lab = makeLab();
    for (const step of steps) {
      const [src, dst] = step === ">" ? [A, B] : [B, A];
      if (step === ".") lab.wait(1);
      else track(lab, ipPacket(lab, protocol, src, dst, hex(header)), HOOKS);
    }
    const { status, timeoutNs } = oldest(lab)!;
    expect([(timeoutNs - lab.sim.now) / SEC, (status & IPS_ASSURED) !== 0]).toEqual([seconds, isAssured]);
    lab.wait(seconds);
    expect(lab.ct.count).toBe(0);
    expect(lab.ns.history.events()).toMatchObject([
      { value: seconds, setting: `net.netfilter.nf_conntrack_${setting}` },
    ]);
  },
);

test("an entry's own timeout ends it on time, and a fixed one is not renewed", () => {
  const lab = makeLab();
  lab.wait(1);
  const [first, second] = [1, 2].map((port) => send(lab, port)!);
  lab.ct.setTimeout(first, 3 * SEC);
  lab.ct.setTimeout(second, 5 * SEC);
  second.status |= IPS_FIXED_TIMEOUT;
  send(lab, 2);
  const counts = [1, 1, 1, 1].map((seconds) => {
    lab.wait(seconds);
    return lab.ct.count;
  });
  expect(counts).toEqual([2, 1, 1, 0]);
  expect(lab.ns.history.events()).toMatchObject(
    [2, 4].map((value) => ({ value, setting: expect.stringContaining("this entry") })),
  );
});

test("an entry is gone at its timeout, even if the collector has not run yet", () => {
  const lab = makeLab();
  const conns = [1, 2, 3, 4].map((port) => send(lab, port)!);
  for (const conn of conns) lab.ct.setTimeout(conn, SEC / 2);
  for (const conn of conns) conn.status |= IPS_ASSURED;
  lab.ct.limits.buckets = 1;
  lab.wait(0.5);
  const renewed = send(lab, 1)!;
  expect(renewed.id).not.toBe(conns[0].id);
  renewed.status |= IPS_ASSURED;
  expect([lab.ct.end(conns[2], CT_DELETED), lab.ct.end(conns[2], CT_DELETED)]).toEqual([true, false]);
  expect([lab.ct.earlyDrop(), lab.ct.count, lab.ct.stats.earlyDrop]).toEqual([true, 2, 0]);
  expect(lab.ns.history.events().map(({ kind }) => kind)).toEqual(["expired", "expired", "expired"]);
});

test("a full table evicts an entry that is not assured, or else refuses the packet", () => {
  const lab = makeLab();
  lab.ct.limits.max = 3;
  lab.ct.limits.buckets = 1;
  for (const port of [1, 2, 3, 4]) send(lab, port)!.status |= port === 2 ? 0 : IPS_ASSURED;
  expect(ports(lab)).toEqual([1, 3, 4]);
  lab.pool.tracers++;
  const refused = datagram(lab, 5);
  const { records } = refused.trace!;
  expect(pass(lab, refused)).toBeNull();
  expect(JSON.stringify(traceLines(records))).toMatch(/nf_conntrack_max.*CONNTRACK_FULL/);
  expect(lab.ct.stats).toMatchObject({ earlyDrop: 1, drop: 1 });
  expect(lab.ns.history.events().at(-1)).toMatchObject({ kind: "refused", value: 3, original: { sport: 5 } });
});

test("each of many entries is found after its neighbours have been removed", () => {
  const lab = makeLab();
  const conns = Array.from({ length: 250 }, (_, i) => send(lab, i + 1)!.pin());
  expect(lab.ct.cleanup(({ origSport }) => origSport % 3 !== 0)).toBe(167);
  expect(conns.filter((conn) => lab.ct.table.has(conn))).toHaveLength(83);
  expect(conns.filter((conn, i) => send(lab, i + 1, B, A)!.id === conn.id)).toHaveLength(83);
});

test.each([
  [false, IP_CT_NEW],
  [true, IP_CT_ESTABLISHED],
])("the loser of a race for a UDP entry takes the winner's state (answered: %s)", (isAnswered, ctInfo) => {
  const lab = makeLab();
  const loser = pass(lab, datagram(lab, 1), [NF_INET_LOCAL_OUT])!;
  const winner = send(lab, 1)!;
  if (isAnswered) send(lab, 1, B, A);
  expect(track(lab, loser, [NF_INET_POST_ROUTING])).toMatchObject({ conn: { id: winner.id }, info: ctInfo });
});

test("a loser with another DNAT gets its reply for one second, and leaves requests to the winner", () => {
  const lab = makeLab();
  const servers = ["10.0.0.8", "10.0.0.9"];
  const packets = servers.map((server) => {
    const skb = datagram(lab, 1);
    nfConntrackIn(lab.ct, skb, NF_INET_LOCAL_OUT);
    const range = {
      flags: NF_NAT_RANGE_MAP_IPS,
      minAddr: ip(server),
      maxAddr: ip(server),
      minPort: 0,
      maxPort: 0,
    };
    nfNatSetupInfo(lab.ns, skb, ctOf(skb)!, range, NF_NAT_MANIP_DST);
    return skb;
  });
  const [winner, loser] = packets.map((skb) => track(lab, skb, [NF_INET_POST_ROUTING])!.conn!.id);
  expect(send(lab, 1, servers[1], A)!.id).toBe(loser);
  lab.ct.cleanup(({ id }) => id === winner);
  expect(send(lab, 1)!.id).not.toBe(loser);
  lab.wait(1);
  expect([lab.ct.count, lab.ns.history.events().length]).toEqual([1, 1]);
});

test("a packet whose entry was removed on its way is dropped", () => {
  const lab = makeLab();
  const skb = pass(lab, datagram(lab, 1), [NF_INET_LOCAL_OUT])!;
  expect([1, 2].map(() => lab.ct.end(ctOf(skb)!, CT_DELETED))).toEqual([true, false]);
  expect(pass(lab, skb, [NF_INET_POST_ROUTING])).toBeNull();
  expect([lab.ct.count, lab.ct.stats.insertFailed, lab.ns.history.events()]).toEqual([0, 1, []]);
});

test("a small table with the usual buckets refuses new flows, as Linux 6.12 did 25 of 25", () => {
  const lab = makeLab();
  lab.ct.limits.max = 40;
  for (let port = 1; port <= 1040; port++) track(lab, datagram(lab, port), HOOKS);
  expect(lab.ct.stats.drop).toBeGreaterThan(970);
  expect(lab.ct.stats.earlyDrop).toBeGreaterThan(0);
});

test("lasting connections do not stop the evictions of a table that fills its buckets", () => {
  const lab = makeLab();
  lab.ct.limits.max = 512;
  lab.ct.limits.buckets = 512;
  for (let port = 1; port <= 1000; port++) send(lab, port)!.status |= port <= 70 ? IPS_ASSURED : 0;
  expect(lab.ct.stats).toMatchObject({ earlyDrop: 488, drop: 0 });
  expect(ports(lab).filter((port) => port <= 70)).toHaveLength(70);
});

test("entries end at their own times, also if a timeout was shortened", () => {
  const lab = makeLab();
  for (const [port, seconds] of [
    [1, 9],
    [2, 4],
    [3, 6],
    [4, 20],
    [4, 2],
  ]) {
    lab.ct.udpTimeout = seconds;
    send(lab, port);
  }
  const left = Array.from({ length: 9 }, () => {
    lab.wait(1);
    return ports(lab).join("");
  });
  expect(left).toEqual(["1234", "123", "123", "13", "13", "1", "1", "1", ""]);
});

test("the history has the time of the timeout, and omits a connection that was closed", () => {
  const lab = makeLab();
  lab.ct.setTimeout(send(lab, 1)!, SEC / 4);
  for (const [flags, seq] of [
    [SYN, 0],
    [RST, 1],
  ]) {
    track(lab, ipPacket(lab, 6, A, B, tcpBytes(1, 2, { flags, seq })));
    if (flags === SYN) track(lab, ipPacket(lab, 6, B, A, tcpBytes(2, 1, { flags: SYN | ACK, ack: 1 })));
  }
  lab.wait(20);
  expect([lab.ct.count, lab.ns.history.events()]).toMatchObject([0, [{ atNs: SEC / 4 }]]);
});
