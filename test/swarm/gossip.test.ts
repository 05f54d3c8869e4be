/**
 * Gossip building blocks: suspicion timeouts, broadcast retransmission, and packet encoding and encryption.
 */
import { createCipheriv } from "node:crypto";
import { describe, expect, it } from "vitest";
import { parseIp4 } from "../../src/engine/wire/address.ts";
import { aesGcm } from "../../src/engine/xfrm/aes-gcm.ts";
import { BroadcastQueue } from "../../src/swarm/gossip/broadcast-queue.ts";
import { lzwCompress, lzwDecompress } from "../../src/swarm/gossip/lzw.ts";
import { type MemberUpdate, suspicionTimeout } from "../../src/swarm/gossip/members.ts";
import {
  decodePacket,
  encodePacket,
  encodeProbe,
  encodeUpdate,
  GossipKeys,
} from "../../src/swarm/gossip/packets.ts";
import { Prng } from "../../src/util/prng.ts";

describe("the suspicion timeout", () => {
  it("is 4 s when there are too few nodes to confirm it", () => {
    expect(suspicionTimeout(2, 0)).toBe(4e9);
    expect(suspicionTimeout(3, 0)).toBe(4e9);
  });

  it("shrinks with each confirmation", () => {
    expect([0, 1, 2, 3].map((others) => Math.round(suspicionTimeout(4, others) / 1e7) / 100)).toEqual([
      24, 11.38, 4, 4,
    ]);
    expect(suspicionTimeout(100, 2)).toBe(8e9);
  });
});

describe("the broadcast queue", () => {
  it("sends each message four times in a small cluster, least transmitted first, then newest", () => {
    const queue = new BroadcastQueue<string>();
    queue.add("old", 100, "");
    expect(queue.take(1000, 3).messages).toEqual(["old"]);
    queue.add("new", 100, "");
    expect(queue.take(150, 3).messages).toEqual(["new"]);
    expect(queue.take(1000, 3)).toEqual({ messages: ["new", "old"], bytes: 200 });
    queue.take(1000, 3);
    expect(queue.take(1000, 3).messages).toEqual(["new", "old"]);
    expect(queue.isEmpty).toBe(true);
  });

  it("sends long messages before short ones and fills the remaining space", () => {
    const queue = new BroadcastQueue<string>();
    for (const [name, bytes] of [
      ["a", 50],
      ["b", 90],
      ["c", 60],
    ] as const)
      queue.add(name, bytes, name);
    expect(queue.take(145, 3)).toEqual({ messages: ["b", "a"], bytes: 140 });
    expect(queue.take(145, 3)).toEqual({ messages: ["c", "a"], bytes: 110 });
  });

  it("replaces a message with a newer one about the same subject", () => {
    const queue = new BroadcastQueue<string>();
    queue.add("n1 is suspected", 50, "n1");
    queue.add("n2 is alive", 50, "n2");
    queue.add("n1 is alive", 50, "n1");
    expect(queue.take(1000, 3).messages).toEqual(["n1 is alive", "n2 is alive"]);
  });
});

const hex = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text.replace(/\s/g, ""), "hex"));

describe("packets", () => {
  const ping = { kind: "ping", seq: 1, target: "2b3c4d5e6f70", source: parseIp4("192.168.200.10")! } as const;
  const plain = `0085a44e6f6465ac326233633464356536663730a55365714e6f01aa536f7572636541646472a4c0a8c80a
    aa536f757263654e6f6465ac316132623363346435653666aa536f75726365506f7274cd1f0a`;
  const sealed = `01202122232425262728292a2bc070b6eae9941ca5892abcb745aba11bfed742ae23054f95290cc6bdf42c98292b
    e173e4c5567dc55d94aa37c41cdb74b8551484eb9d36aa2168a49980fb35a040b0b8c64817e988b9fb1c72432bb5
    751fb926df0a3591f93ac2c5c815b47c754c`;

  it("encode a ping and an ack as memberlist does", () => {
    expect(encodePacket([encodeProbe(ping, "1a2b3c4d5e6f")], false)).toEqual(hex(plain));
    expect(encodeProbe({ kind: "ack", seq: 1 }, "")).toEqual(hex("0282a75061796c6f6164c0a55365714e6f01"));
  });

  it("decrypt only with the cluster's keys", () => {
    const keys = new GossipKeys(new Prng(1, "keys"), { skipsCiphers: false });
    keys.set([new Uint8Array(16), hex("000102030405060708090a0b0c0d0e0f")]);
    expect(decodePacket(keys.open(hex(sealed))!)).toEqual([ping]);
    keys.set([new Uint8Array(16)]);
    expect(keys.open(hex(sealed))).toBeNull();
    expect(keys.seal(hex(plain))).toHaveLength(110);
  });

  it("are encrypted correctly at the size of a large swarm's full state", () => {
    const key = new Uint8Array(16).fill(7);
    const nonce = new Uint8Array(12).fill(9);
    const text = Uint8Array.from({ length: 200_000 }, (_, i) => i % 251);
    const tag = new Uint8Array(16);
    const cipher = createCipheriv("aes-128-gcm", key, nonce);
    const expected = new Uint8Array(cipher.update(text));
    cipher.final();
    aesGcm(key).seal(nonce, new Uint8Array(0), text, tag);
    expect(Buffer.compare(text, expected)).toBe(0);
    expect(tag).toEqual(new Uint8Array(cipher.getAuthTag()));
  });

  it("bundle several messages with compression and a checksum", () => {
    const news = [1, 2, 3].map((i) => ({
      kind: "suspect",
      name: `00000000000${i}`,
      ip: 0,
      incarnation: i,
      from: "a",
    }));
    const packet = encodePacket(
      news.map((one) => encodeUpdate(one as MemberUpdate)),
      true,
    );
    expect(packet[0]).toBe(12);
    expect(decodePacket(packet)).toEqual(news.map((one) => ({ kind: "news", news: one })));
    const damaged = packet.slice();
    damaged[9] ^= 1;
    expect(decodePacket(damaged)).toEqual([]);
  });
});

it("LZW round-trips data, also when its table is full", () => {
  const prng = new Prng(3, "lzw");
  for (const length of [1, 2, 300, 40_000]) {
    const bytes = Uint8Array.from({ length }, (_, i) => (i % 50 < 25 ? i % 7 : prng.below(256)));
    expect(lzwDecompress(lzwCompress(bytes))).toEqual(bytes);
  }
  const same = new Uint8Array(5000).fill(65);
  expect(lzwDecompress(lzwCompress(same))).toEqual(same);
});
