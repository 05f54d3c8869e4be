/** A snapshot restores every kind of object in place. */
import { expect, test } from "vitest";
import { SkbPool } from "../../../src/engine/core/skb-pool.ts";
import { TcpWriteQueue } from "../../../src/engine/tcp/tcp-queue.ts";
import { Snapshot } from "../../../src/inspect/snapshot/snapshot.ts";

const stateOf = () => ({
  bytes: Uint8Array.of(0, 1),
  zeros: new Uint8Array(2),
  list: [{ n: 1 }, undefined],
  empty: [] as number[],
  buckets: Array.from({ length: 64 }, (_, i) => (i === 9 ? { n: 1 } : null)),
  map: new Map([["a", { n: 1 }]]),
  order: new Map([
    ["a", 1],
    ["b", 1],
  ]),
  emptyMap: new Map<number, number>(),
  set: new Set([{ n: 1 }]),
  record: { a: 1, b: 1 },
});
type State = ReturnType<typeof stateOf>;

test.each<(state: State) => unknown>([
  ({ bytes }) => bytes.fill(7),
  ({ zeros }) => zeros.fill(7),
  ({ list }) => list.pop(),
  ({ list }) => list.unshift({ n: 2 }),
  ({ list }) => list[0]!.n++,
  ({ empty }) => empty.push(1),
  ({ buckets }) => buckets.push(null),
  ({ buckets }) => buckets.fill(null),
  ({ buckets }) => buckets.fill({ n: 2 }, 63),
  ({ buckets }) => buckets[9]!.n++,
  ({ map }) => map.clear(),
  ({ map }) => map.set("a", { n: 2 }),
  ({ map }) => map.get("a")!.n++,
  ({ order }) => order.delete("a") && order.set("a", 1),
  ({ emptyMap }) => emptyMap.set(1, 1),
  ({ set }) => set.add({ n: 2 }),
  ({ set }) => [...set][0].n++,
  ({ record }) => Reflect.deleteProperty(record, "a"),
])("undoes %s", (change) => {
  const state = stateOf();
  const snapshot = new Snapshot([state]);
  change(state);
  snapshot.restore();
  expect(state).toStrictEqual(stateOf());
  expect([...state.order.keys()]).toEqual(["a", "b"]);
});

test("restores the references to unsaved and excluded objects, but not their contents", () => {
  class Owner {
    static readonly unsaved = ["cache"];
    cache = [1];
    excluded = [1];
    saved = [1];
  }
  const owner = new Owner();
  const snapshot = new Snapshot([owner], [owner.excluded]);
  for (const key of ["cache", "excluded", "saved"] as const) {
    owner[key].push(2);
    owner[key] = [];
  }
  snapshot.restore();
  expect(owner).toEqual({ cache: [1, 2], excluded: [1, 2], saved: [1] });
});

test("a connection that closed in an experiment shares no send buffer with a later one", () => {
  const pool = new SkbPool();
  const [first, later] = [new TcpWriteQueue(pool), new TcpWriteQueue(pool)];
  first.store(0, Uint8Array.of(1, 2), 0, 2, 0);
  const snapshot = new Snapshot([first]);
  first.clear();
  snapshot.restore();
  later.store(0, Uint8Array.of(3, 4), 0, 2, 0);
  const sent = new Uint8Array(2);
  first.copy(0, 2, sent, 0);
  expect([...sent]).toEqual([1, 2]);
});
