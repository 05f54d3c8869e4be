/** Tests loss detection, undo and pacing against a peer that is played by hand. The round trip is 100 ms. */
import { expect, test } from "vitest";
import { qdiscSet } from "../../../src/engine/ctl/qdisc.ts";
import { ROOT } from "../../../src/engine/sched/qdisc.ts";
import { tcpTimes } from "../../../src/engine/tcp/tcp-chrono.ts";
import { tcpSetCongestionControl } from "../../../src/engine/tcp/tcp-cong-select.ts";
import {
  TCP_CA_CWR,
  TCP_CA_LOSS,
  TCP_CA_OPEN,
  TCP_INFINITE_SSTHRESH,
} from "../../../src/engine/tcp/tcp-sock.ts";
import { TCP_ACK } from "../../../src/engine/wire/tcp.ts";
import { bytesOf, Peer } from "./peer.ts";

/** Returns a peer one round trip after the server has started to send. */
function afterFirstFlight(segments = 10): Peer {
  const peer = new Peer().connect().write(segments).wait(100);
  peer.take();
  return peer;
}

/** Returns the ms until the next segment. A timer ends up to two ticks late. */
function silenceMs(peer: Peer): number {
  peer.take();
  let ms = 0;
  for (; peer.received.length === 0 && ms < 5000; ms++) peer.wait(1);
  return ms;
}

const setRoot = (peer: Peer, spec: Parameters<typeof qdiscSet>[3]) =>
  qdiscSet(peer.lab.serverDev, "replace", { parent: ROOT, handle: 0 }, spec);

test.each([
  ["a cumulative ACK", (peer: Peer) => peer.ack(0, [6, 7]).ack(1, [6, 7]), 7],
  ["a SACK", (peer: Peer) => peer.ack(0, [8, 9]).ack(0, [3, 4], [8, 9]), 6],
  ["a retransmission", (peer: Peer) => peer.ack(0, [1, 9]).wait(100).ack(9), 3],
])("`reordering` after %s fills a hole", (_, play, reordering) => {
  expect(play(afterFirstFlight()).sk.reordering).toBe(reordering);
});

test("a SACK grows the window only on a path that reorders", () => {
  const peer = afterFirstFlight(50).ack(0, [5, 6]);
  expect(peer.sk.sndCwnd).toBe(10);
  expect(peer.ack(1, [5, 6]).ack(1, [5, 7]).sk.sndCwnd).toBe(12);
});

test("the loss probe and the reordering timer add 2 ms, and round up to ticks", () => {
  const probeMs = silenceMs(new Peer().connect().write(4));
  expect(probeMs).toBeGreaterThan(210);
  expect(probeMs).toBeLessThanOrEqual(220);
  const reorderMs = silenceMs(afterFirstFlight().ack(0, [1, 2]));
  expect(reorderMs).toBeGreaterThan(30);
  expect(reorderMs).toBeLessThanOrEqual(40);
});

test.each([
  [2, []],
  [3, [0]],
])("after %i SACKed segments, %j is retransmitted at once", (count, segments) => {
  expect(
    afterFirstFlight()
      .ack(0, [1, 1 + count])
      .take(),
  ).toEqual(segments);
});

test.each([
  [1, 0],
  [100, 5],
])("an ACK %i ms after a retransmission marks %i older segments as lost", (ms, lost) => {
  expect(afterFirstFlight().ack(0, [1, 5]).wait(ms).ack(5).sk.lostOut).toBe(lost);
});

test("without SACK there is no loss probe, and the first segment starts the retransmission timer", () => {
  const peer = new Peer().connect();
  peer.sk.sackOk = false;
  expect(peer.write(2).wait(290).take()).toEqual([0, 1]);
  expect(peer.write(1).wait(40).take()).toEqual([2, 0]);
});

test("a D-SACK for the only retransmission restores slow start", () => {
  const peer = afterFirstFlight().ack(0, [1, 5]);
  expect(peer.take()).toEqual([0]);
  expect(peer.ack(10).sk).toMatchObject({ sndSsthresh: 7 });
  expect(peer.wait(100).ack(10, [0, 1]).sk).toMatchObject({
    sndCwnd: 10,
    sndSsthresh: TCP_INFINITE_SSTHRESH,
  });
});

test("each needless retransmission widens the reordering window, until 16 real losses have passed", () => {
  const peer = afterFirstFlight().ack(0, [2, 3]).ack(10);
  let next = 10;
  const overtake = (isLost: boolean): number => {
    const ms = silenceMs(
      peer
        .write(2)
        .wait(100)
        .ack(next, [next + 1, next + 2]),
    );
    peer.wait(isLost ? 100 : 1).ack(next + 2);
    if (!isLost) peer.wait(99).ack(next + 2, [next, next + 1]);
    next += 2;
    return Math.floor(ms / 25);
  };
  expect(Array.from({ length: 6 }, () => overtake(false))).toEqual([1, 2, 3, 4, 4, 4]);
  expect(Array.from({ length: 17 }, () => overtake(true)).slice(-2)).toEqual([4, 1]);
});

test("after a partial undo, RACK waits for the other segments that it had given up", () => {
  const peer = new Peer().connect(bytesOf(0x0101080a, 7, 0)).write(9);
  const { sndUna, mssCache } = peer.sk;
  const stamp = bytesOf(0x0101080a, 7, peer.sk.timestamp());
  const sack = bytesOf(0x0101050a, sndUna + 8 * mssCache, sndUna + 9 * mssCache);
  peer.wait(100).inject(TCP_ACK, 1, sndUna, [...stamp, ...sack]);
  expect(peer.wait(50).sk).toMatchObject({ lostOut: 8, totalRetrans: 1 });
  peer.inject(TCP_ACK, 1, sndUna + mssCache, [...stamp, ...sack]);
  expect(peer.sk).toMatchObject({ lostOut: 0, totalRetrans: 1, sndSsthresh: TCP_INFINITE_SSTHRESH });
});

test("F-RTO sends new data after a timeout, and undoes it if old data still arrives", () => {
  const peer = afterFirstFlight(30).wait(500);
  expect(peer.take()).toEqual([10, 0]);
  expect(peer.ack(1).take()).toEqual([11, 12]);
  expect(peer.sk.caState).toBe(TCP_CA_LOSS);
  expect(peer.ack(2).sk).toMatchObject({
    caState: TCP_CA_OPEN,
    sndSsthresh: TCP_INFINITE_SSTHRESH,
    totalRetrans: 1,
  });
});

test("data that the peer has SACKed and discarded is sent again", () => {
  expect(afterFirstFlight(3).ack(0, [1, 3]).ack(1).wait(80).take()).toEqual([1]);
});

test.each([
  [0, 900],
  [5000, 7],
])("with an ACK %i bytes ahead, the timestamp to echo is %i", (ahead, echoed) => {
  const peer = new Peer().connect(bytesOf(0x0101080a, 7, 0));
  peer.inject(TCP_ACK, 1, peer.sk.sndNxt + ahead, bytesOf(0x0101080a, 900, 0));
  expect(peer.sk.tsRecent).toBe(echoed);
});

test("a full local qdisc reduces the window, and its data stays unsent", () => {
  const peer = afterFirstFlight(14);
  setRoot(peer, { kind: "pfifo", limit: 0 });
  expect(peer.ack(4).sk.caState).toBe(TCP_CA_CWR);
  setRoot(peer, { kind: "pfifo", limit: 10 });
  expect(peer.ack(10).take()).toEqual([10, 11, 12, 13]);
  expect(peer.sk.totalRetrans).toBe(0);
});

test.each([
  ["cubic", () => {}, 0],
  // Twice the window of 20 segments in each round trip, and 2.89 times the initial one.
  ["cubic with fq", (peer: Peer) => setRoot(peer, { kind: "fq", options: {} }), 5],
  ["cubic with fq nopacing", (peer: Peer) => setRoot(peer, { kind: "fq", options: { pacing: false } }), 0],
  ["bbr", (peer: Peer) => tcpSetCongestionControl(peer.sk, "bbr"), 7],
])("%s sends its first flight at once, and spaces the pairs of the second", (_, configure, gapMs) => {
  const peer = new Peer().connect();
  configure(peer);
  expect(peer.write(50).take()).toHaveLength(10);
  const { received } = peer.wait(100).ack(10).wait(90);
  expect((received[6].atNs - received[4].atNs) / 1e6).toBeCloseTo(gapMs, 1);
});

test("a sender's time is split by what it waited for", () => {
  const peer = afterFirstFlight().ack(0, [1, 10]).wait(100).ack(10).wait(1000);
  expect(tcpTimes(peer.sk)).toMatchObject({ busyNs: 200e6, recoveryNs: 100e6, timeoutNs: 0 });
  const waitedMs = silenceMs(peer.write(1));
  expect(Math.ceil(tcpTimes(peer.sk).timeoutNs / 1e6)).toBe(waitedMs);
  peer.inject(TCP_ACK, 1, peer.sk.sndNxt, [], 0);
  expect(tcpTimes(peer.write(1).wait(50).sk).rwndLimitedNs).toBe(50e6);
});
