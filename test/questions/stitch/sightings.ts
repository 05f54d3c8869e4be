/**
 * Builds the captures of any number of machines. A script has one packet between each two semicolons, as in
 * `syn c> >r src=3.1 r> >s`.
 *
 * - The first word names one of {@link KINDS}. With `<` before it, the server sends it.
 * - `NAME>` and `>NAME` add an outgoing and an incoming frame to a file, and `NAME` one without a direction. Each takes 1 ms.
 * - `KEY=VALUE` changes one of the {@link DEFAULTS} for the rest of the path. `2.1` stands for 10.0.2.1.
 * - `+N` and `-N` move the time by N seconds.
 */
import { type FrameToWrite, writePcapng } from "../../../src/pcap.ts";
import type { Source } from "../../../src/questions/stitch/frames.ts";
import { type Stitched, stitch } from "../../../src/questions/stitch/stitch.ts";
import { failureHeadline } from "../../../src/questions/stitch/wording.ts";
import { bytesSource } from "./captures.ts";

const [ICMP, TCP, UDP] = [1, 6, 17];
const DEFAULTS = {
  version: 4,
  src: 2.1,
  dst: 3.2,
  ttl: 64,
  id: 0,
  proto: TCP,
  /** The offset of a fragment in bytes, and its MF flag. */
  offset: 0,
  more: 0,
  /** 1 damages the IP checksum. */
  bad: 0,
  sport: 40_000,
  dport: 80,
  seq: 1,
  ack: 1,
  flags: 16,
  window: 9999,
  stamp: 0,
  /** The length of the payload, and its first two words of 16 bits. */
  len: 0,
  word0: 0,
  word1: 0,
  /** An ICMP error quotes a packet in the opposite direction, to `about` or else to the error's sender. */
  type: 0,
  code: 0,
  quoted: TCP,
  about: 0,
  arp: 0,
  /** Any other value than 0 puts the packet into VXLAN. */
  vni: 0,
  osrc: 9.1,
  odst: 9.2,
  ottl: 64,
  /** Replaces the packet type of a cooked frame, or the first byte of an Ethernet frame. */
  cast: 0,
  snap: Infinity,
};
type Fields = typeof DEFAULTS;
const REVERSED = { src: 3.2, dst: 2.1, sport: 80, dport: 40_000, osrc: 9.2, odst: 9.1 };
const KINDS: Record<string, Partial<Fields>> = {
  syn: { flags: 2, seq: 0, ack: 0 },
  synack: { flags: 18, seq: 0 },
  ack: {},
  data: { len: 100 },
  fin: { flags: 17 },
  rst: { flags: 4 },
  udp: { proto: UDP, len: 8 },
  ping: { proto: ICMP, type: 8 },
  pong: { proto: ICMP },
  error: { proto: ICMP, type: 3, code: 3 },
  whohas: { arp: 1, vni: 7 },
  isat: { arp: 2, vni: 7 },
};

const u16 = (...values: number[]): string =>
  values.map((value) => String.fromCharCode(value >> 8, value & 255)).join("");
const address = (host: number): string =>
  u16(0xa00) + String.fromCharCode(...`${host}`.split(".").map(Number));
const MAC = u16(0x200, 0, 9);
const etherType = ({ arp, version }: Fields): string => u16(arp ? 0x806 : version === 6 ? 0x86dd : 0x800);

function transport(one: Fields): string {
  const { proto, sport, dport, len, type, stamp } = one;
  const data = u16(one.word0, one.word1).padEnd(len, "x").slice(0, len);
  if (proto === UDP) return u16(sport, dport, 8 + len, 0) + data;
  if (proto === ICMP) {
    const header = u16((type << 8) | one.code, 0, 1, one.seq);
    if (type === 0 || type === 8) return header;
    const ends = { src: one.dst, dst: one.about || one.src, sport: dport, dport: sport };
    return header + network({ ...DEFAULTS, ...ends, proto: one.quoted }).slice(0, 28);
  }
  const options = stamp === 0 ? "" : u16(0x101, 0x80a, 0, stamp, 0, 0);
  return (
    u16(sport, dport, 1, one.seq, 1, one.ack, ((20 + options.length) << 10) | one.flags, one.window, 0, 0) +
    options +
    data
  );
}

function network(one: Fields, payload = transport(one)): string {
  const { ttl, proto } = one;
  const ends = [one.src, one.dst].map(address);
  if (one.arp) return u16(1, 0x800, 0x604, one.arp) + MAC + ends.join(MAC);
  if (one.version === 6)
    return (
      u16(0x6000, 0, payload.length, (proto << 8) | ttl) +
      ends.map((end) => u16(0xfd00, 0, 0, 0, 0, 0) + end).join("") +
      payload
    );
  return (
    u16(
      0x4500,
      20 + payload.length,
      one.id,
      (one.more << 13) | (one.offset / 8),
      (ttl << 8) | proto,
      one.bad,
    ) +
    ends.join("") +
    payload
  );
}

const LINK_TYPES = { raw: 101, ethernet: 1, cooked: 113 };
type Link = keyof typeof LINK_TYPES;

function frameOf(one: Fields, link: Link, isOutgoing: boolean): Buffer {
  const outer =
    one.vni === 0 ? one : { ...DEFAULTS, proto: UDP, src: one.osrc, dst: one.odst, ttl: one.ottl };
  const vxlan = u16(0x800, 0, 0, one.vni << 8) + MAC + MAC + etherType(one) + network(one);
  const packet =
    one.vni === 0 ? network(one) : network(outer, u16(50_000, 4789, 8 + vxlan.length, 0) + vxlan);
  const headers = {
    raw: "",
    ethernet: u16(one.cast << 8, 0, 8) + MAC + etherType(outer),
    cooked: u16(isOutgoing ? 4 : one.cast, 1, 6) + MAC + u16(0) + etherType(outer),
  };
  return Buffer.from(headers[link] + packet, "latin1");
}

/** The files are in the order of their first mention. */
export function sighted(script: string, link: Link = "raw"): Source[] {
  const files = new Map<string, FrameToWrite[]>();
  let nowMs = 100_000;
  for (const [i, line] of script.split("; ").entries()) {
    const [kind, ...words] = line.split(/ +/);
    const fields: Fields = {
      ...DEFAULTS,
      id: 1000 + 100 * i,
      ...(kind[0] === "<" && REVERSED),
      ...KINDS[kind.replace("<", "")],
    };
    for (const word of words) {
      const [key, value] = word.split("=");
      if (value !== undefined) fields[key as keyof Fields] = Number(value);
      else if (/^[-+]/.test(word)) nowMs += Math.round(1000 * Number(word));
      else {
        const [name, outgoing] = [word.replace(">", ""), word.endsWith(">")];
        const bytes = frameOf(fields, link, outgoing);
        if (!files.has(name)) files.set(name, []);
        files.get(name)!.push({
          bytes: bytes.subarray(0, fields.snap),
          origLen: bytes.length,
          sec: Math.floor(nowMs / 1000),
          nsec: (nowMs++ % 1000) * 1e6,
          ...(name !== word && { outgoing }),
        });
      }
    }
  }
  return [...files].map(([name, frames]) =>
    bytesSource(name, writePcapng({ interfaces: [{ linkType: LINK_TYPES[link] }], frames })),
  );
}

export const DIRECT = "ping c> >s; <pong s> >c";
export const [FORTH, BACK] = ["c> >r ttl=63 r> >s", "s> >r ttl=63 r> >c"];
export const ROUTED = `ping ${FORTH}; <pong ${BACK}`;
export const TUNNELLED = "ping vni=7 c> >s; <pong vni=7 s> >c";
export const HANDSHAKE = "syn c> >s; <synack s> >c; ack c> >s";

/** Stitches a script between two rounds of pings, which set the clocks and prove that the captures ran. It omits their result. */
export function amidPings(script: string, pings = DIRECT, link: Link = "raw", unfiltered = true): Stitched {
  const all = stitch(sighted(`${pings}; ${script}; ${pings.replace(" ", " +2 ")}`, link), { unfiltered });
  return { ...all, connections: all.connections.slice(1), exchanges: all.exchanges.slice(1) };
}

/** Returns the outcome of each connection, with the place of a failure. */
export const endingsOf = ({ connections }: Stitched): string =>
  connections
    .map((one) => (one.stop === null ? one.outcome : `${one.outcome}: ${failureHeadline(one)}`))
    .join(" | ");

export const remarksOf = ({ doubts, notes }: Stitched): string[] => [
  ...doubts.map(({ what, remedy }) => `${what}: ${remedy}`),
  ...notes,
];
