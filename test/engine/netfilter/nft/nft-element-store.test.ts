/** The store of a set, against a list that is scanned. */
import { expect, test } from "vitest";
import { NftElementState } from "../../../../src/engine/netfilter/nft/nft-dynamic-set.ts";
import { NftElementStore } from "../../../../src/engine/netfilter/nft/nft-element-store.ts";
import type { NftElement, NftKeyPart } from "../../../../src/engine/netfilter/nft/nft-set.ts";
import { Prng } from "../../../../src/util/prng.ts";

const FIELDS = {
  name: (prng: Prng) => `eth${prng.below(3)}`,
  ipv4: (prng: Prng) => {
    const low = 0x7fffffc0 + prng.below(128);
    return [low, low + prng.below(4)];
  },
  // These ranges cross the borders of words.
  ipv6: (prng: Prng) => {
    const low = (BigInt(1 + prng.below(8)) << 64n) - BigInt(prng.below(8));
    return [low, low + BigInt(prng.below(8))];
  },
};

const overlap = (a: readonly NftKeyPart[], b: readonly NftKeyPart[]) =>
  a.every((part, i) => {
    const other = b[i];
    if (typeof part === "string" || typeof other === "string") return part === other;
    return part[0] <= other[1] && other[0] <= part[1];
  });

test.each([[["ipv4"]], [["ipv6"]], [["name", "ipv4"]], [["ipv6", "name", "ipv4"]]] as const)(
  "a store of %j finds what a scan finds, after changes, expiries and rollbacks",
  (fields) => {
    const prng = new Prng(1, String(fields));
    const store = new NftElementStore();
    let list: NftElement[] = [];
    let rollback = () => {};
    for (let now = 1; now < 800; now++) {
      list = list.filter(({ life }) => life === undefined || life.expires > now);
      store.beginChange(now);
      expect(store.list().length).toBe(list.length);
      const key = fields.map((field) => FIELDS[field](prng) as NftKeyPart);
      const slots = store.overlapping(key, now);
      const met = list.filter((one) => overlap(one.key, key));
      expect(slots.map((slot) => store.at(slot).comment)).toEqual(met.map(({ comment }) => comment));
      const choice = prng.below(100);
      if (choice < 50) {
        const life = choice < 10 ? new NftElementState(0, now + 50, []) : undefined;
        list.push({ key, data: null, comment: String(now), life });
        store.add(list.at(-1)!);
      } else if (choice < 94) {
        if (slots.length > 0) store.put(slots[0], null);
        list = list.filter((one) => one !== met[0]);
      } else if (choice < 97) {
        const [undo, saved] = [store.checkpoint(), [...list]];
        rollback = () => {
          undo();
          list = saved;
        };
      } else if (choice < 99) {
        rollback();
        rollback = () => {};
      } else {
        store.replaceAll([]);
        list = [];
      }
    }
  },
);

test.each([
  ["ascending", (i: number) => i],
  ["descending", (i: number) => 5000 - i],
  ["scattered", (i: number) => (i * 2003) % 5000],
])(
  "%s additions, with packets and deletions between them, read each element only a few times",
  (_, place) => {
    const store = new NftElementStore();
    let reads = 0;
    const counted = (element: NftElement) =>
      new Proxy(element, {
        get: (target, name) => {
          reads++;
          return Reflect.get(target, name);
        },
      });
    for (let i = 0; i < 5000; i++) {
      const low = 16 * place(i);
      store.beginChange(i);
      store.add(counted({ key: [[low, low + 7]], data: null, comment: "" }));
      const slot = store.find(Uint32Array.of(low + 7), i);
      if (i % 2 === 0) store.put(slot, null);
    }
    expect(store.list()).toHaveLength(2500);
    expect(reads).toBeLessThan(10 * 5000);
  },
);
