/** The position of each header field, from the diagrams of its RFC, and the metadata that no recording sets. */
import { expect, test } from "vitest";
import { LOAD_BREAK } from "../../../../src/engine/netfilter/nft/nft-load-ct.ts";
import { nftPayloadSet } from "../../../../src/engine/netfilter/nft/nft-payload-set.ts";
import { constantPort, nftLoad, SELECTORS } from "../../../../src/engine/netfilter/nft/nft-selector.ts";
import { NftFlowHash, NftNumber } from "../../../../src/engine/netfilter/nft/nft-source.ts";
import { makeBox, packet, udp } from "../lab.ts";

/** The fields of each header in order, with their widths in bits. `_` is a field without a selector. */
const LAYOUTS = [
  [
    "ip",
    "version:4 hdrlength:4 dscp:6 ecn:2 length:16 id:16 frag-off:16 ttl:8 protocol:8 checksum:16 saddr:32 daddr:32",
  ],
  ["ip6", "version:4 dscp:6 ecn:2 flowlabel:20 length:16 nexthdr:8 hoplimit:8"],
  ["th", "sport:16 dport:16"],
  [
    "tcp",
    "sport:16 dport:16 sequence:32 ackseq:32 doff:4 reserved:4 flags:8 window:16 checksum:16 urgptr:16",
  ],
  ["udp", "sport:16 dport:16 length:16 checksum:16"],
  ["udplite", "sport:16 dport:16 _:16 checksum:16"],
  ["icmp", "type:8 code:8 checksum:16 id:16 sequence:16"],
  ["icmp", "_:48 mtu:16"],
  ["icmp", "_:32 gateway:32"],
  ["icmpv6", "type:8 code:8 checksum:16 id:16 sequence:16"],
  ["igmp", "type:8 mrt:8 checksum:16 group:32"],
  ["sctp", "sport:16 dport:16 vtag:32 checksum:32"],
  ["dccp", "sport:16 dport:16 _:35 type:4"],
  ["ah", "nexthdr:8 hdrlength:8 reserved:16 spi:32 sequence:32"],
  ["esp", "spi:32 sequence:32"],
  ["comp", "nexthdr:8 _:8 cpi:16"],
];

const EXTENSION_LAYOUTS = [
  ["hbh", 0, "nexthdr:8 hdrlength:8"],
  ["rt", 43, "nexthdr:8 hdrlength:8 type:8 seg-left:8"],
  ["frag", 44, "nexthdr:8 reserved:8 frag-off:13 reserved2:2 more-fragments:1 id:32"],
  ["dst", 60, "nexthdr:8 hdrlength:8"],
  ["mh", 135, "nexthdr:8 hdrlength:8"],
] as const;

const { pool, ns } = makeBox();
const lo = ns.device("lo")!;

/** 60 distinct bytes and their complement, each with a valid start of an IP header. */
const samples = (start: Record<number, number>): Uint8Array[] =>
  [0, 0xff].map((flip) =>
    Object.assign(
      Uint8Array.from({ length: 60 }, (_, i) => (73 * i + 41) ^ flip),
      start,
    ),
  );

function load(text: string, bytes: Uint8Array, metadata = {}): number {
  const skb = Object.assign(pool.from(bytes), metadata);
  const value = nftLoad(SELECTORS.get(text)!, skb, lo, null);
  skb.consume();
  return value;
}

function expectLayout(header: string, layout: string, bytes: Uint8Array, offset: number, unitBits = 8): void {
  const bits = Array.from(bytes, (byte) => byte.toString(2).padStart(8, "0")).join("");
  let end = 8 * offset;
  for (const [name, width] of layout.split(" ").map((field) => field.split(":"))) {
    end += Number(width);
    if (name === "_") continue;
    const text = `${header} ${name}`;
    const needed = (Math.ceil(end / unitBits) * unitBits) / 8;
    expect([load(text, bytes.slice(0, needed)), load(text, bytes.slice(0, needed - 1))], text).toEqual([
      Number.parseInt(bits.slice(end - Number(width), end), 2),
      LOAD_BREAK,
    ]);
  }
}

test.each(LAYOUTS)("the fields of %s are read if the packet has their last byte", (name, layout) => {
  const isNetwork = name.startsWith("ip");
  for (const bytes of samples(isNetwork ? {} : { 0: 0x45, 6: 0, 7: 0 }))
    expectLayout(name, layout, bytes, isNetwork ? 0 : 20);
});

test.each(EXTENSION_LAYOUTS)("the fields of the extension header %s", (name, number, layout) => {
  for (const bytes of samples({ 0: 0x60, 6: number })) {
    expectLayout(name, layout, bytes, 40, 32);
    const other = bytes.with(6, 17);
    expect([
      load(`exthdr ${name}`, bytes),
      load(`exthdr ${name}`, other),
      load(`${name} nexthdr`, other),
    ]).toEqual([1, 0, LOAD_BREAK]);
  }
});

test.each([
  ["meta skuid", 5, LOAD_BREAK],
  ["meta skgid", 7, LOAD_BREAK],
  ["meta cgroup", 0, LOAD_BREAK],
  ["meta rtclassid", 0, LOAD_BREAK],
  ["meta mark", 0xffffffff, 0],
  ["meta priority", 0x80010002, 0],
  ["meta cpu", 0, 0],
])("%s is %i for a routed packet of a socket, and else %i", (text, ...expected) => {
  const metadata = { sk: { user: { uid: 5, gid: 7 } }, dst: {}, mark: -1, priority: 0x80010002 | 0 };
  expect([metadata, {}].map((fields) => load(text, samples({ 0: 0x45 })[0], fields))).toEqual(expected);
});

test("generators cover their range, and the flow hash depends only on the flow", () => {
  const skbs = Array.from({ length: 40 }, (_, i) =>
    Object.assign(packet(pool, { proto: 17, ttl: i + 1, l4: udp(i >> 1, 9) }), { protocol: 0x0800 }),
  );
  const hashes = skbs.map((skb) => new NftFlowHash(3, 5).value(skb));
  const numbers = skbs.map((skb) => new NftNumber(3, 5, true).value(skb, lo, null));
  for (const values of [hashes, numbers]) expect(new Set(values)).toEqual(new Set([5, 6, 7]));
  expect(hashes.filter((hash, i) => hash !== hashes[i ^ 1])).toEqual([]);
  expect(nftLoad(constantPort(80), skbs[0], lo, null)).toBe(80);
});

test.each([
  ["tcp dport", 17, false],
  ["tcp dport", 18, true],
  ["udp dport", 7, false],
  ["udp dport", 8, true],
  ["th dport", 3, false],
  ["th dport", 4, true],
])("%s is set in a header of %i bytes: %s", (text, length, expected) => {
  const skb = packet(pool, { proto: 99, l4: new Uint8Array(length) });
  expect(nftPayloadSet(SELECTORS.get(text)!, skb, 0x100)).toBe(expected);
  expect(skb.bytes[skb.data + 22]).toBe(Number(expected));
});
