/** Single rules of Linux's TCP, each beside a control. The expected segments follow from the function in the title. */

import { describe, expect, test } from "vitest";
import { linux612Init } from "../../../src/engine/linux-6-12.ts";
import { netfilterInit } from "../../../src/engine/netfilter/ip-tables.ts";
import { TCP_CLOSE, TCP_CLOSE_WAIT, TCP_ESTABLISHED } from "../../../src/engine/socket/sock.ts";
import {
  tcpAccept,
  tcpBind,
  tcpConnect,
  tcpNewSock,
  tcpRecvmsg,
  tcpShutdown,
} from "../../../src/engine/tcp/tcp.ts";
import { SEND_SHUTDOWN } from "../../../src/engine/tcp/tcp-sock.ts";
import { ip } from "./lab.ts";
import { type Fields, Peer } from "./peer.ts";

describe.each(["6.1", "6.12"])("Linux %s", (version) => {
  const isNew = version === "6.12";

  function newPeer(sysctls: Record<string, string> = {}): Peer {
    const peer = new Peer();
    netfilterInit(peer.ns);
    if (isNew) linux612Init(peer.ns);
    for (const [name, value] of Object.entries(sysctls)) peer.ns.sysctl.set(`net.ipv4.${name}`, value);
    return peer.wait(1);
  }

  /** Runs a passive open, and forgets its segments. */
  function accepted(handshake: (peer: Peer) => void, sysctls?: Record<string, string>): Peer {
    const peer = newPeer(sysctls);
    const listener = peer.listen();
    handshake(peer);
    peer.sk = tcpAccept(listener)!;
    peer.answers();
    return peer;
  }

  const opened = (fields: Fields = {}, sysctls?: Record<string, string>): Peer =>
    accepted((peer) => peer.send("S", fields).wait(100).send(".", fields), sysctls);

  /** Sends data from `seq` to before `end`, and returns the answer. */
  const data = (peer: Peer, seq: number, end: number, flags = "."): string[] =>
    peer.send(flags, { seq, length: end - seq }).answers();

  describe("tcp_cwnd_test", () => {
    const closeAfter = (segments: number): Peer => {
      const peer = opened().write(segments);
      tcpShutdown(peer.sk, SEND_SHUTDOWN);
      return peer;
    };

    test("only 6.1 sends the last segment beyond a full window", () => {
      const peer = closeAfter(11);
      const last = ["FP. 10001:11001 ack 1"];
      expect(peer.answers().slice(10)).toEqual(isNew ? [] : last);
      expect(peer.wait(100).ack(2).answers()).toEqual(isNew ? last : []);
    });

    test("a FIN without data needs room too", () => {
      expect(closeAfter(10).answers().slice(10)).toEqual(isNew ? [] : ["F. ack 1"]);
      expect(closeAfter(9).answers().slice(9)).toEqual(["F. ack 1"]);
    });
  });

  describe("tcp_synack_rtt_meas and tcp_init_metrics", () => {
    const timesOf = ({ sk }: Peer) => ({ rttMs: sk.srttUs / 8000, rtoMs: sk.rtoNs / 1e6 });

    test("a single SYN-ACK gives a sample", () => {
      expect(timesOf(opened())).toEqual({ rttMs: 100, rtoMs: 300 });
    });

    test("a SYN-ACK that answers a second SYN gives none, so the RTO is 3 s", () => {
      const peer = accepted((one) => one.send("S").wait(900).send("S").wait(100).send("."));
      expect(timesOf(peer)).toEqual({ rttMs: 0, rtoMs: 3000 });
    });

    test("its echoed timestamp gives one", () => {
      const peer = accepted((one) => {
        one.send("S", { tsVal: 1 }).wait(900).send("S", { tsVal: 901 }).wait(100);
        one.send(".", { tsVal: 1001, tsEcr: one.synTsVals[1] });
      });
      expect(timesOf(peer)).toEqual({ rttMs: 100, rtoMs: 300 });
    });

    test("the answer to a second SYN does not double the request's timeout", () => {
      const peer = newPeer();
      peer.listen();
      expect(peer.send("S").wait(900).send("S").wait(950).answers()).toHaveLength(2);
      expect(peer.wait(150).answers()).toEqual(["S. ack 1"]);
    });

    test("a SYN cookie without timestamps gives no sample", () => {
      expect(timesOf(opened({}, { tcp_syncookies: "2" }))).toEqual({ rttMs: 0, rtoMs: 3000 });
    });
  });

  describe("tcp_init_transfer and tcp_try_undo_spurious_syn", () => {
    const firstFlight = (peer: Peer): number => peer.write(20).answers().length;

    test.each([
      ["two timeouts", 3300, 2, 1],
      ["one timeout", 1500, 1, 10],
      ["two timeouts, if the first SYN-ACK was only late", 3300, 0, 10],
    ])("the server's first flight after %s", (_, ms, echoed, segments) => {
      const peer = accepted((one) => {
        one.send("S", { tsVal: 1 }).wait(ms);
        one.send(".", { tsVal: 2, tsEcr: one.synTsVals[echoed] });
      });
      expect(firstFlight(peer)).toBe(segments);
    });

    test("a repeated SYN counts only together with a timeout", () => {
      const afterTimeout = accepted((one) => one.send("S").wait(1500).send("S").send("."));
      const withoutTimeout = accepted((one) =>
        one.send("S").wait(600).send("S").wait(600).send("S").send("."),
      );
      expect([afterTimeout, withoutTimeout].map(firstFlight)).toEqual([1, 10]);
    });

    test.each([
      ["the third SYN", 2, 1],
      ["the first SYN", 0, 10],
    ])("the client's first flight after an echo of %s", (_, echoed, segments) => {
      const peer = newPeer();
      peer.sk = tcpNewSock(peer.ns);
      tcpBind(peer.sk, 0, 80);
      tcpConnect(peer.sk, ip("192.168.200.1"), 40000);
      peer.wait(isNew ? 2300 : 3300).send("S.", { tsVal: 1, tsEcr: peer.synTsVals[echoed] });
      expect(peer.answers()).toEqual([...Array(3).fill("S ecr 0"), ". ack 1 ecr 1"]);
      expect(firstFlight(peer)).toBe(segments);
    });
  });

  describe("tcp_ack_update_window", () => {
    test.each([
      ["restarts slow start after a pause", 5000, "1", 10],
      ["keeps the window after a short pause", 100, "1", 20],
      ["keeps it without tcp_slow_start_after_idle", 5000, "0", 20],
    ])("a window update %s", (_, ms, afterIdle, segments) => {
      const peer = opened({}, { tcp_slow_start_after_idle: afterIdle }).write(50);
      peer.wait(100).send(".", { ack: 10001, window: 0 }).wait(ms).answers();
      expect(peer.send(".", { ack: 10001 }).answers()).toHaveLength(segments);
    });

    test.each([
      ["the same window is a duplicate", 60000, ["1:1001"]],
      ["another window is none", 59000, []],
    ])("an ACK with a new sequence number and %s", (_, window, resent) => {
      const peer = opened({}, { tcp_sack: "0" }).write(5).wait(100);
      peer.send(".", { length: 100 }).answers();
      for (let n = 0; n < 3; n++) peer.send(".", { seq: 101, window });
      expect(peer.answers()).toEqual(resent.map((range) => `. ${range} ack 101`));
    });

    test("only 6.12 lets a duplicate ACK close the window", () => {
      expect(opened().send(".", { window: 0 }).write(1).answers()).toEqual(isNew ? [] : ["P. 1:1001 ack 1"]);
      expect(opened().send(".", { window: 1 }).write(1).answers()).toEqual(["P. 1:1001 ack 1"]);
    });

    test("a larger window lifts the limit of half a window from the MSS", () => {
      const peer = opened({ window: 1000 });
      expect(peer.sk.mssCache).toBe(500);
      expect(peer.send(".").write(1).answers()).toEqual(["P. 1:1001 ack 1"]);
    });
  });

  test.each([
    ["with PSH is acknowledged when it is read", "P.", [". ack 21001"]],
    ["without PSH waits for the timer", ".", []],
  ])("tcp_measure_rcv_mss: a full segment %s", (_, flags, answer) => {
    const peer = opened();
    // These use up the quick ACKs of a new connection.
    for (let seq = 1; seq < 20000; seq += 1000) {
      data(peer, seq, seq + 1000);
      tcpRecvmsg(peer.sk, 1000);
    }
    peer.wait(50).answers();
    peer.sk.quick = 0;
    peer.sk.rcvSsthresh = peer.sk.windowClamp;
    expect(data(peer, 20001, 21001, flags)).toEqual([]);
    tcpRecvmsg(peer.sk, 1000);
    expect(peer.answers()).toEqual(answer);
  });

  test.each([
    ["takes the data and FIN of a segment with an old ACK", 1, ". ack 102"],
    ["challenges an ACK from before its first byte", 0, ". ack 1"],
  ])("tcp_rcv_state_process: a closing socket %s", (_, ack, answer) => {
    const peer = opened().write(1);
    tcpShutdown(peer.sk, SEND_SHUTDOWN);
    peer.send(".", { ack: 1002 }).answers();
    expect(peer.send("F.", { ack, length: 100 }).answers()).toEqual([answer]);
  });

  test.each([
    ["an old ACK sets the timestamp to echo", 1, ". ack 101 ecr 50"],
    ["an ACK that is too old does not", 0, ". ack 1 ecr 20"],
  ])("tcp_ack: %s", (_, ack, answer) => {
    const peer = opened({ tsVal: 10 }).write(1);
    peer.send(".", { ack: 1001, tsVal: 20 }).answers();
    expect(peer.send(".", { ack, length: 100, tsVal: 50 }).answers()).toEqual([answer]);
  });

  /** Returns a connection that has these ranges behind a hole. */
  function withHoles(...ranges: [number, number][]): Peer {
    const peer = opened();
    for (const [seq, end] of ranges) data(peer, seq, end);
    return peer;
  }

  test.each([
    ["overlaps the end of a range", 251, 351, "ack 1 sack 251:301 201:351 401:501"],
    ["overlaps the start of a range", 151, 251, "ack 1 sack 201:251 151:301 401:501"],
    ["extends a range from its start", 201, 351, "ack 1 sack 201:301 201:351 401:501"],
    ["covers a range", 151, 351, "ack 1 sack 201:301 151:351 401:501"],
    ["overlaps two ranges", 251, 451, "ack 1 sack 251:301 201:501"],
    ["repeats the older range", 201, 301, "ack 1 sack 201:301 201:301 401:501"],
    ["only touches a range", 301, 351, "ack 1 sack 201:351 401:501"],
    ["fills the hole and part of a range", 1, 251, "ack 301 sack 201:251 401:501"],
    ["fills the hole and covers a range", 1, 351, "ack 351 sack 201:301 401:501"],
    ["fills exactly the hole", 1, 201, "ack 301 sack 401:501"],
  ])("tcp_data_queue_ofo and tcp_ofo_queue: a segment %s", (_, seq, end, answer) => {
    expect(data(withHoles([201, 301], [401, 501]), seq, end)).toEqual([`. ${answer}`]);
  });

  test("tcp_dsack_extend: one D-SACK covers adjacent duplicates, whose bytes are read once", () => {
    const peer = withHoles([101, 201], [201, 301]);
    expect(data(peer, 151, 251)).toEqual([". ack 1 sack 151:251 101:301"]);
    expect(data(peer, 1, 401)).toEqual([". ack 401 sack 101:301"]);
    expect(tcpRecvmsg(peer.sk, 1000)).toHaveLength(400);
    expect(peer.lab.pool.outstanding).toBe(0);
  });

  test.each([
    ["a FIN cancels the D-SACK of its segment", "F.", ". ack 202"],
    ["the same data without a FIN gets it", ".", ". ack 201 sack 51:101"],
  ])("tcp_fin: %s", (_, flags, answer) => {
    const peer = withHoles([1, 101]).send(flags, { seq: 51, length: 150 });
    expect(peer.wait(250).answers()).toEqual([answer]);
  });

  describe("tcp_data_queue", () => {
    /** Sends segments of up to `length` bytes, which nobody reads, until the server stops taking them. */
    function filled(length: number): Peer {
      const peer = opened({}, { tcp_rmem: "4096 8192 8192" });
      const { sk } = peer;
      for (let n = 0; n < 40; n++)
        peer.send(".", { seq: sk.rcvNxt, length: Math.min(length, sk.receiveWindow()) }).wait(250);
      expect(length > 1 ? sk.receiveWindow() === 0 : sk.rmemAlloc > sk.rcvBuf).toBe(true);
      peer.answers();
      return peer;
    }

    test.each([
      ["a closed window", 1400],
      ["a full buffer", 1],
    ])("only in 6.12, and only without data, a FIN passes %s", (_, length) => {
      const peer = filled(length);
      const seq = peer.sk.rcvNxt;
      expect(peer.send("F.", { seq, length: 1 }).sk.state).toBe(TCP_ESTABLISHED);
      peer.answers();
      expect(peer.send("F.", { seq }).sk.state).toBe(isNew ? TCP_CLOSE_WAIT : TCP_ESTABLISHED);
      const refusal = length === 1 ? [] : [`. ack ${seq} win 0`];
      expect(peer.wait(250).answers()).toEqual(isNew ? [`. ack ${seq + 1} win 0`] : refusal);
    });
  });

  test.each([
    ["at the end of the highest SACK block is valid", 501, TCP_CLOSE, []],
    ["one byte further is challenged", 502, TCP_ESTABLISHED, [". ack 1 sack 201:301 401:501"]],
    ["at the end of a lower block is challenged", 301, TCP_ESTABLISHED, [". ack 1 sack 201:301 401:501"]],
  ])("tcp_validate_incoming: a RST %s", (_, seq, state, answer) => {
    const peer = withHoles([401, 501], [201, 301]);
    expect(peer.send("R", { seq }).answers()).toEqual(answer);
    expect(peer.sk.state).toBe(state);
  });

  describe("tcp_check_req", () => {
    const CHALLENGE = ". ack 1 ecr 10";

    test.each([
      ["in the window gets an ACK", "R", { seq: 2 }, [CHALLENGE], true],
      ["in the window gets an ACK, whatever it acknowledges", "R.", { seq: 2, ack: 9 }, [CHALLENGE], true],
      ["beyond the window is ignored", "R", { seq: 100000 }, [], true],
      ["with an old timestamp is ignored", "R", { tsVal: 5 }, [], true],
      ["that is exact ends the request", "R", {}, [], false],
      ["that is exact ends the request, whatever it acknowledges", "R.", { ack: 9 }, [], false],
    ])("a RST %s", (_, flags, fields, answer, stays) => {
      const peer = newPeer();
      const listener = peer.listen();
      peer.send("S", { tsVal: 10 }).answers();
      expect(peer.send(flags, { tsVal: 20, ...fields }).answers()).toEqual(answer);
      peer.send(".", { tsVal: 30 });
      expect(tcpAccept(listener) !== null).toBe(stays);
    });

    test("a request sends one challenge in 500 ms", () => {
      const peer = newPeer();
      peer.listen();
      peer.send("S", { tsVal: 10 }).answers();
      const answers = [0, 499, 1].map((ms) => peer.wait(ms).send("R", { seq: 2 }).answers());
      expect(answers).toEqual([[CHALLENGE], [], [CHALLENGE]]);
    });
  });
});
