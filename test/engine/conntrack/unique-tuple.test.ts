/** The ports that source NAT selects when the wanted one is taken, and clashes between unconfirmed entries. */
import { expect, test } from "vitest";
import { NF_ACCEPT, NF_DROP } from "../../../src/engine/core/hooks.ts";
import {
  type Conn,
  TCP_CONNTRACK_CLOSE,
  TCP_CONNTRACK_LAST_ACK,
  TCP_CONNTRACK_SYN_SENT,
  TCP_CONNTRACK_TIME_WAIT,
} from "../../../src/engine/netfilter/conntrack/conn.ts";
import { confirmNew, initConntrack } from "../../../src/engine/netfilter/conntrack/conntrack-core.ts";
import { conntrackOf } from "../../../src/engine/netfilter/conntrack/conntrack-net.ts";
import { TcpTrack } from "../../../src/engine/netfilter/conntrack/track.ts";
import { bindToRange } from "../../../src/engine/netfilter/nat/nat-binding.ts";
import {
  NF_NAT_MANIP_SRC,
  NF_NAT_RANGE_MAP_IPS,
  NF_NAT_RANGE_PROTO_SPECIFIED,
} from "../../../src/engine/netfilter/nat/nat-range.ts";
import { NAT_PLAIN } from "../../../src/engine/netfilter/nat/nat-target.ts";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { makeBox } from "../netfilter/lab.ts";

const FLOW = {
  proto: 17,
  src: 1,
  sport: 5000,
  dst: 900,
  dport: 0x800,
  seq: 100,
  to: 999,
  ports: [] as number[],
};

function gateway(reusesClosed = false) {
  const { ns, kernel, pool, sim } = makeBox();
  const ct = conntrackOf(ns);
  const bind = (change: Partial<typeof FLOW>): Conn => {
    const {
      proto,
      src,
      sport,
      dst,
      dport,
      seq,
      to,
      ports: [minPort = 0, maxPort = minPort],
    } = { ...FLOW, ...change };
    ct.tuple.set(proto, src, dst, sport, dport);
    ct.inner.copy(ct.tuple);
    ct.inner.invert();
    const conn = initConntrack(ct, false)!;
    ct.refresh(conn, 30);
    if (proto === 6) {
      conn.tcp = Object.assign(new TcpTrack(), { state: TCP_CONNTRACK_SYN_SENT });
      conn.tcp.orig.end = seq;
    }
    const flags = NF_NAT_RANGE_MAP_IPS | (minPort && NF_NAT_RANGE_PROTO_SPECIFIED);
    bindToRange(
      ct,
      conn,
      { flags, minAddr: to, maxAddr: to, minPort, maxPort },
      NF_NAT_MANIP_SRC,
      NAT_PLAIN,
      kernel.prng,
      reusesClosed,
    );
    return conn;
  };
  const confirm = (conn: Conn): number => confirmNew(ct, conn, pool.alloc(0));
  const open = (change: Partial<typeof FLOW>): Conn => {
    const conn = bind(change);
    confirm(conn);
    return conn;
  };
  return { ct, sim, bind, confirm, open };
}

test.each([
  [511, 1, 511],
  [512, 600, 1023],
  [1023, 600, 1023],
  [1024, 1024, 65535],
])("port %i is replaced by one from %i to %i", (sport, low, high) => {
  const { ct, open } = gateway();
  const [first, ...ports] = Array.from({ length: 40 }, (_, i) => open({ src: i + 1, sport }).replDport);
  expect([first, new Set(ports).size, ct.natPortCount]).toEqual([sport, 39, high - low + 1]);
  expect(ports.filter((port) => port < low || port > high)).toEqual([]);
});

test.each([
  [1, 65536, 2],
  [50, 1, 1],
])("protocol %i has %i identifiers, so two clients get %i entries", (proto, identifiers, entries) => {
  const { ct, open } = gateway();
  for (const src of [1, 2]) open({ proto, src, sport: 0 });
  expect([ct.natPortCount, ct.count]).toEqual([identifiers, entries]);
});

test("the search in a full range ends after 128, 64, 32, 16 and 8 attempts", () => {
  const { ct, open } = gateway();
  for (let sport = 1; sport <= 200; sport++) open({ sport, ports: [1, 200] });
  expect(open({ ports: [1, 200] }).isConfirmed).toBe(false);
  expect(ct.stats).toMatchObject({ found: 248, insertFailed: 1, drop: 1 });
});

test("a source keeps its mapping for other servers while any of its entries lives", () => {
  const { ct, open } = gateway();
  const to = (dst: number): Conn => open({ dst, ports: [10_000, 60_000] });
  const conns = [1, 2, 3, 4].map(to);
  for (const i of [1, 3, 0]) ct.kill(conns[i]);
  conns.push(to(5));
  expect(new Set(conns.map(({ replDport }) => replDport)).size).toBe(1);
  ct.cleanup(() => true);
  expect(to(6).replDport).not.toBe(conns[0].replDport);
});

test.each([
  [true, TCP_CONNTRACK_TIME_WAIT, 101, 1, true],
  [true, TCP_CONNTRACK_CLOSE, 101, 1, true],
  [true, TCP_CONNTRACK_LAST_ACK, 101, 1, false],
  [true, TCP_CONNTRACK_TIME_WAIT, 100, 1, false],
  [true, TCP_CONNTRACK_TIME_WAIT, 101, FLOW.to, false],
  [false, TCP_CONNTRACK_TIME_WAIT, 101, 1, false],
])(
  "reuse %s, state %i, sequence number %i, old source %i: the port is taken over: %s",
  (reuses, state, seq, src, expected) => {
    const { open } = gateway(reuses);
    const old = open({ proto: 6, src, sport: 7, ports: [7] });
    old.tcp!.state = state;
    expect([open({ proto: 6, src: 2, seq, ports: [7] }).isConfirmed, old.isDying]).toEqual([
      expected,
      expected,
    ]);
  },
);

test.each([
  [{}, NF_ACCEPT, 1],
  [{ to: 998 }, NF_ACCEPT, 2],
  [{ ports: [7] }, NF_ACCEPT, 2],
  [{ src: 2 }, NF_DROP, 1],
  [{ sport: 1, ports: [5000] }, NF_DROP, 1],
])(
  "a racing datagram with %j gets the verdict %i, and leaves %i entries for a second",
  (change, verdict, entries) => {
    const { ct, sim, bind, confirm } = gateway();
    expect([bind({}), bind(change)].map(confirm)).toEqual([NF_ACCEPT, verdict]);
    expect([ct.count, ct.stats.clashResolve]).toEqual([entries, Number(verdict === NF_ACCEPT)]);
    sim.runUntil(SEC);
    expect(ct.count).toBe(1);
  },
);

test("entries leave the table at their timeouts, also after these have changed", () => {
  const { ct, sim, open } = gateway();
  const conns = Array.from({ length: 60 }, (_, i) => open({ sport: 2000 + i }));
  const ends = conns.map(() => 30);
  for (let second = 0; second < 130; second++) {
    sim.runUntil(second * SEC);
    expect(conns.map(({ isHashed }) => isHashed)).toEqual(ends.map((end) => end > second));
    for (const i of [(second * 7) % 60, (second * 11) % 60].filter((one) => ends[one] > second)) {
      ends[i] = second + 1 + ((i * 13 + second) % 70);
      ct.refresh(conns[i], ends[i] - second);
    }
  }
});
