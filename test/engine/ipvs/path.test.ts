/**
 * Tests the IPVS packet path by sending frames through a director between clients and backends. The expected
 * results were observed on a real kernel with test/oracle/ipvs.
 */
import { afterEach, describe, expect, it } from "vitest";
import { type StationPacket, stationFrames } from "../../oracle/ipvs/frames.ts";
import { MeshSide } from "../../oracle/ipvs/mesh-side.ts";
import { network, VIP } from "../../oracle/ipvs/topologies.ts";
import { fromHex, get16, ipText, tcpFlagBits } from "../../oracle/packet.ts";

const TCP = 6;
const UDP = 17;
const SEC = 1e9;

const MARK = "-A PREROUTING -p tcp -m tcp --dport 9000 -j MARK --set-mark 0x100";

/** A frame that the director transmitted on one of its NICs. */
interface OutputFrame {
  readonly nic: number;
  readonly src: string;
  readonly dst: string;
  readonly protocol: number;
  readonly ttl: number;
  readonly bytes: Uint8Array;
}

type ClientPacket = Omit<StationPacket, "id" | "nic" | "station" | "dst">;

class Bench {
  private readonly side: MeshSide;
  private id = 1;

  constructor(
    commands: readonly string[],
    sysctl: Readonly<Record<string, string>> = {},
    sets: readonly string[] = [],
  ) {
    this.side = new MeshSide({
      name: "path",
      seed: 1,
      nics: 5,
      ip: [...network(), ...sets],
      sysctl: [
        ["net.ipv4.ip_forward", "1"],
        ...Object.entries(sysctl).map(([name, value]) => [`net.ipv4.${name}`, value] as const),
      ],
      restore: `*mangle\n${MARK}\nCOMMIT\n`,
      services: [],
      steps: [],
    });
    for (const command of commands) this.run(command);
  }

  run(command: string): string {
    const answer = this.side.step({ kind: "run", run: command });
    const { status, out } = answer as { status: number; out: string };
    expect(status, `${command}: ${out}`).toBe(0);
    return out;
  }

  /** Sends a TCP packet of the flow with source port `sport`. */
  tcp(sport: number, flags: string, more: object = {}): OutputFrame[] {
    return this.send(String(sport), { protocol: TCP, src: "10.1.0.10", sport, dport: 9000, flags, ...more });
  }

  udp(sport: number, dport: number, more: object = {}): OutputFrame[] {
    return this.send(String(sport), { protocol: UDP, src: "10.1.0.10", sport, dport, flags: "", ...more });
  }

  /** Makes the backend reply to the flow's last packet. */
  reply(sport: number, flags = "A"): OutputFrame[] {
    return outs(
      this.side.step({ kind: "reply", flow: String(sport), at: "b", flags: tcpFlagBits(flags), note: "" }),
    );
  }

  /** Makes the backend or client send an ICMP error about the last packet that it received. */
  icmp(sport: number, at: "b" | "c", type: number, code: number, damaged = false): OutputFrame[] {
    return outs(this.side.step({ kind: "icmp", flow: String(sport), at, type, code, damaged }));
  }

  wait(seconds: number): void {
    this.side.live.lab.wait(seconds * SEC);
  }

  /** Returns each connection as `PROTO STATE DESTINATION` with its remaining seconds. */
  conns(): [string, number][] {
    const rows = this.run("ipvsadm -Lnc").trim().split("\n").slice(2);
    return rows.map((row) => {
      const [protocol, expire, state, , , to] = row.split(/\s+/);
      const [minutes, seconds] = expire.split(":").map(Number);
      return [`${protocol} ${state} ${to}`, minutes * 60 + seconds];
    });
  }

  close(): void {
    expect(this.side.close()).toBe(0);
  }

  private send(flow: string, packet: ClientPacket): OutputFrame[] {
    const station = Number(packet.src.split(".")[3]) + 6;
    const frames = stationFrames({ id: this.id++, nic: 0, station, dst: VIP, ...packet });
    return outs(this.side.step({ kind: "send", flow, nic: 0, frames, note: "" }));
  }
}

function outs(answer: ReturnType<MeshSide["step"]>): OutputFrame[] {
  return (answer as readonly (readonly [number, string])[]).map(([nic, hex]) => {
    const bytes = fromHex(hex);
    return {
      nic,
      src: ipText(bytes, 26),
      dst: ipText(bytes, 30),
      protocol: bytes[23],
      ttl: bytes[22],
      bytes,
    };
  });
}

const nics = (list: readonly OutputFrame[]) => list.map(({ nic }) => nic);

const TWO = [
  "ipvsadm -A -f 256 -s rr",
  "ipvsadm -a -f 256 -r 10.0.1.2:0 -m",
  "ipvsadm -a -f 256 -r 10.0.2.2:0 -m",
];

let bench: Bench;
afterEach(() => bench.close());

describe("a NAT service matched by firewall mark", () => {
  it("rotates flows over the backends, newest first, and replies from the virtual IP", () => {
    bench = new Bench(TWO);
    expect([1, 2, 3].map((port) => nics(bench.tcp(port, "S"))[0])).toEqual([2, 1, 2]);
    const [request] = bench.tcp(1, "A");
    expect([request.src, request.dst, request.ttl]).toEqual(["10.1.0.10", "10.0.2.2", 63]);
    const [reply] = bench.reply(1, "SA");
    expect([reply.nic, reply.src, reply.dst, reply.ttl]).toEqual([0, "10.1.0.1", "10.1.0.10", 63]);
    expect(get16(reply.bytes, 34)).toBe(9000);
  });

  it("reports connections, packets and bytes after the estimator has run", () => {
    bench = new Bench(TWO);
    bench.tcp(1, "S");
    bench.reply(1, "SA");
    bench.tcp(1, "A");
    const stats = () =>
      bench.run("ipvsadm -Ln --stats").split("\n")[3].trim().split(/\s+/).slice(-5).map(Number);
    expect(stats()).toEqual([0, 0, 0, 0, 0]);
    bench.wait(2.1);
    expect(stats()).toEqual([1, 2, 1, 80, 40]);
  });

  it("tracks TCP states and timeouts, and counts active and inactive connections", () => {
    bench = new Bench(TWO);
    const counts = () => bench.run("ipvsadm -Ln | grep 10.0.2.2").trim().split(/\s+/).slice(-2).map(Number);
    bench.tcp(1, "S");
    expect(bench.conns()).toEqual([["TCP SYN_RECV 10.0.2.2:9000", 59]]);
    expect(counts()).toEqual([1, 0]);
    bench.reply(1, "SA");
    bench.tcp(1, "A");
    expect(bench.conns()).toEqual([["TCP ESTABLISHED 10.0.2.2:9000", 899]]);
    bench.reply(1, "FA");
    expect(bench.conns()).toEqual([["TCP FIN_WAIT 10.0.2.2:9000", 119]]);
    expect(counts()).toEqual([0, 1]);
    bench.tcp(1, "FA");
    expect(bench.conns()).toEqual([["TCP TIME_WAIT 10.0.2.2:9000", 119]]);
    bench.wait(121);
    expect(bench.conns()).toEqual([]);
    expect(counts()).toEqual([0, 0]);
  });

  it("passes a non-SYN packet without a connection to the local stack", () => {
    bench = new Bench(TWO);
    const [reset] = bench.tcp(1, "A");
    expect([reset.nic, reset.src, reset.bytes[47] & 4]).toEqual([0, "10.1.0.1", 4]);
    expect(bench.conns()).toEqual([]);
  });

  it("keeps the connections of a backend with weight 0 but schedules no new ones", () => {
    bench = new Bench(TWO);
    expect(nics(bench.tcp(1, "S"))).toEqual([2]);
    bench.run("ipvsadm -e -f 256 -r 10.0.2.2:0 -m -w 0");
    expect(nics(bench.tcp(1, "A"))).toEqual([2]);
    expect([2, 3].map((port) => nics(bench.tcp(port, "S"))[0])).toEqual([1, 1]);
  });

  it("sends port unreachable when no backend is available", () => {
    bench = new Bench(["ipvsadm -A -f 256 -s rr"]);
    const [error] = bench.tcp(1, "S");
    expect([error.nic, error.protocol, error.bytes[34], error.bytes[35]]).toEqual([0, 1, 3, 3]);
    expect(bench.conns()).toEqual([]);
  });
});

describe("a deleted backend", () => {
  it("keeps its connections but drops their packets until it is added again", () => {
    bench = new Bench(TWO);
    bench.tcp(1, "S");
    bench.run("ipvsadm -d -f 256 -r 10.0.2.2:0");
    expect(bench.tcp(1, "A")).toEqual([]);
    expect(bench.conns().map(([text]) => text)).toEqual(["TCP SYN_RECV 10.0.2.2:9000"]);
    bench.run("ipvsadm -a -f 256 -r 10.0.2.2:0 -m");
    expect(nics(bench.tcp(1, "A"))).toEqual([2]);
    expect(bench.run("ipvsadm -Ln | grep 10.0.2.2").trim().split(/\s+/).at(-2)).toBe("1");
  });

  it("loses its connections one tick later with expire_nodest_conn", () => {
    bench = new Bench(TWO, { "vs.expire_nodest_conn": "1" });
    bench.tcp(1, "S");
    bench.run("ipvsadm -d -f 256 -r 10.0.2.2:0");
    expect(bench.conns()).toEqual([]);
    expect(nics(bench.tcp(1, "S"))).toEqual([1]);
  });

  it("keeps its counters only if it is added again within two minutes", () => {
    bench = new Bench(TWO);
    const conns = () => bench.run("ipvsadm -Ln --stats | grep 10.0.2.2").trim().split(/\s+/)[2];
    bench.tcp(1, "S");
    bench.reply(1, "RA");
    bench.wait(12);
    for (const [away, count] of [
      [60, "1"],
      [400, "0"],
    ] as const) {
      bench.run("ipvsadm -d -f 256 -r 10.0.2.2:0");
      bench.wait(away);
      bench.run("ipvsadm -a -f 256 -r 10.0.2.2:0 -m");
      bench.wait(2.1);
      expect(conns()).toBe(count);
    }
  });
});

describe("errors", () => {
  it("translates a backend's ICMP error to quote the client's packet", () => {
    bench = new Bench(TWO);
    bench.tcp(1, "S");
    const [error] = bench.icmp(1, "b", 3, 3);
    expect([error.nic, error.src, error.dst]).toEqual([0, "10.1.0.1", "10.1.0.10"]);
    expect([ipText(error.bytes, 54), ipText(error.bytes, 58), get16(error.bytes, 64)]).toEqual([
      "10.1.0.10",
      "10.1.0.1",
      9000,
    ]);
  });

  it("translates a client's ICMP error to quote the backend's packet", () => {
    bench = new Bench(TWO);
    bench.tcp(1, "S");
    bench.reply(1, "SA");
    const [error] = bench.icmp(1, "c", 3, 4);
    expect([error.nic, error.dst]).toEqual([2, "10.0.2.2"]);
    expect([ipText(error.bytes, 54), get16(error.bytes, 62)]).toEqual(["10.0.2.2", 9000]);
  });

  it("drops an ICMP error with a bad checksum in both directions", () => {
    bench = new Bench(TWO);
    bench.tcp(1, "S");
    expect(bench.icmp(1, "b", 3, 3, true)).toEqual([]);
    bench.reply(1, "SA");
    expect(bench.icmp(1, "c", 3, 4, true)).toEqual([]);
  });

  it("sends time exceeded, quoting the untranslated packet, when the TTL expires", () => {
    bench = new Bench(TWO);
    const [error] = bench.tcp(1, "S", { ttl: 1 });
    expect([error.nic, error.protocol, error.bytes[34], error.bytes[35]]).toEqual([0, 1, 11, 0]);
    expect([ipText(error.bytes, 58), get16(error.bytes, 64)]).toEqual(["10.1.0.1", 9000]);
  });

  it("sends fragmentation needed for an oversized DF packet, and fragments one without DF", () => {
    bench = new Bench(TWO, {}, ["link set eth2 mtu 1000", "link set eth1 mtu 1000"]);
    bench.tcp(1, "S");
    const [error] = bench.tcp(1, "PA", { size: 1200, df: true });
    expect([error.nic, error.bytes[34], error.bytes[35], get16(error.bytes, 40)]).toEqual([0, 3, 4, 1000]);
    const fragments = bench.tcp(1, "PA", { size: 1200 });
    expect(fragments.map(({ nic, bytes }) => [nic, get16(bytes, 20) & 0x2000])).toEqual([
      [2, 0x2000],
      [2, 0],
    ]);
  });
});

describe("other services", () => {
  it("a UDP flow keeps its backend for five minutes, except with one-packet scheduling", () => {
    bench = new Bench([
      "ipvsadm -A -u 10.1.0.1:53 -s rr",
      "ipvsadm -a -u 10.1.0.1:53 -r 10.0.1.2:53 -m",
      "ipvsadm -a -u 10.1.0.1:53 -r 10.0.2.2:53 -m",
    ]);
    expect([0, 1, 2].map(() => nics(bench.udp(7, 53))[0])).toEqual([2, 2, 2]);
    expect(bench.conns()).toEqual([["UDP UDP 10.0.2.2:53", 299]]);
    bench.run("ipvsadm -E -u 10.1.0.1:53 -s rr -o");
    expect([0, 1, 2].map(() => nics(bench.udp(8, 53))[0])).toEqual([1, 2, 1]);
    expect(bench.conns()).toHaveLength(1);
  });

  it("a persistent client keeps its backend, and its template lives while it is in use", () => {
    bench = new Bench(["ipvsadm -A -f 256 -s rr -p 50", ...TWO.slice(1)]);
    expect([1, 2, 3].map((port) => nics(bench.tcp(port, "S"))[0])).toEqual([2, 2, 2]);
    const template = () => bench.conns().find(([text]) => text.startsWith("IP "));
    expect(template()).toEqual(["IP NONE 10.0.2.2:0", 49]);
    bench.reply(1, "SA");
    bench.tcp(1, "A");
    expect(template()![0]).toBe("IP ASSURED 10.0.2.2:0");
    bench.wait(55);
    expect(template()![1]).toBeGreaterThan(50);
  });

  it("expire_quiescent_template replaces the template of a backend with weight 0", () => {
    bench = new Bench(["ipvsadm -A -f 256 -s nq -p 300", ...TWO.slice(1)], {
      "vs.expire_quiescent_template": "1",
    });
    expect(nics(bench.tcp(1, "S"))).toEqual([2]);
    bench.run("ipvsadm -e -f 256 -r 10.0.2.2:0 -m -w 0");
    expect(nics(bench.tcp(2, "S"))).toEqual([1]);
    bench.run("ipvsadm -a -f 256 -r 10.0.3.2:0 -m -w 5");
    expect(nics(bench.tcp(3, "S"))).toEqual([1]);
    expect(nics(bench.tcp(1, "A"))).toEqual([2]);
  });

  it("the director's own error about a directly routed flow counts as a reply", () => {
    bench = new Bench(["ipvsadm -A -u 10.1.0.1:53 -s rr", "ipvsadm -a -u 10.1.0.1:53 -r 10.0.1.2:53 -g"]);
    expect(nics(bench.udp(7, 53))).toEqual([1]);
    const [error] = bench.udp(7, 53, { ttl: 1 });
    expect([error.nic, error.src, error.bytes[34]]).toEqual([0, "10.1.0.1", 11]);
    bench.wait(2.1);
    expect(bench.run("ipvsadm -Ln --stats | tail -1").trim().split(/\s+/).slice(2)).toEqual([
      "1",
      "2",
      "1",
      "64",
      "60",
    ]);
  });
});
