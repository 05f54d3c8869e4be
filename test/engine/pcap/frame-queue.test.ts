/** When a streamed capture writes its frames, and which frame gets each record of a packet's trace. */
import { expect, test } from "vitest";
import { SkbPool } from "../../../src/engine/core/skb-pool.ts";
import { PacketTrace, TRACE_FORWARD, TRACE_LOCAL } from "../../../src/engine/core/trace.ts";
import { FRAME_OVERHEAD_BYTES } from "../../../src/engine/pcap/frame-feed.ts";
import { FrameQueue } from "../../../src/engine/pcap/frame-queue.ts";
import { LINKTYPE_ETHERNET } from "../../../src/engine/pcap/link-type.ts";
import type { IndexedFrame } from "../../../src/engine/pcap/packet-index.ts";
import { Sim } from "../../../src/engine/sim/sim.ts";

const BATCH_BYTES = 20_000;

/** `batches` has the numbers of the frames of each write. A frame without a trace gets one of a packet that has ended. */
function stream() {
  const pool = new SkbPool();
  const frames: IndexedFrame[] = [];
  const batches: string[] = [];
  const write = (batch: readonly IndexedFrame[]): void => {
    frames.push(...batch);
    batches.push(batch.map(({ number }) => number).join(" "));
  };
  const source = { sim: new Sim(), pool, interfaces: [{ linkType: LINKTYPE_ETHERNET }], version: () => 0 };
  const queue = new FrameQueue(source, [{ write, end: (writeRest) => writeRest() }]);
  queue.batchBytes = BATCH_BYTES;
  const add = (trace: PacketTrace | null, timeNs = 0, queuedBytes = 1000): void => {
    const skb = new SkbPool().from(new Uint8Array(queuedBytes - FRAME_OVERHEAD_BYTES));
    skb.trace = trace ?? new PacketTrace();
    source.sim.now = timeNs;
    queue.add(0, skb, skb.data, 0);
  };
  const underWay = () => Object.assign(pool.alloc(1), { trace: new PacketTrace() });
  return { queue, frames, batches, add, underWay };
}

test("frames are written in batches", () => {
  const { add, batches } = stream();
  for (const bytes of [10_000, 10_000, 10_000, 9999, 1000]) add(null, 0, bytes);
  expect(batches).toEqual(["0 1", "2 3 4"]);
});

test("a packet that is under way holds back its frame and all later ones, until it is delivered", () => {
  const { queue, add, batches, underWay } = stream();
  const { trace } = underWay();
  for (const one of [null, trace, null]) add(one);
  for (let i = 0; i < 2; i++) queue.flush();
  trace.add(TRACE_LOCAL, 0, 0, null);
  for (let i = 0; i < 2; i++) queue.flush();
  expect(batches).toEqual(["0", "1 2"]);
});

test("a full batch waits for a segment that TCP can still drop, and a flush between events does not", () => {
  const { queue, add, batches, underWay } = stream();
  const { trace } = underWay();
  trace.add(TRACE_LOCAL, 0, 0, null);
  trace.isAtTcp = true;
  add(trace, 0, BATCH_BYTES);
  expect(batches).toEqual([]);
  queue.flush();
  expect(batches).toEqual(["0"]);
});

test("a flush can stop waiting for old frames, and the end waits for none", () => {
  const { queue, add, batches, underWay } = stream();
  const { trace } = underWay();
  for (const timeNs of [1, 2, 3]) add(trace, timeNs);
  queue.flush(2);
  queue.end();
  expect(batches).toEqual(["0", "1 2"]);
});

test.each([1500, 7000, 1e6])("a packet is overdue at the same frame in batches of %i bytes", (batchBytes) => {
  const { queue, add, frames, underWay } = stream();
  Object.assign(queue, { batchBytes, maxQueuedBytes: 40_000 });
  const [moving, atTcp] = [underWay().trace, underWay().trace];
  for (let i = 0; i < 10; i++) add(null);
  for (const trace of [moving, atTcp]) add(trace);
  atTcp.add(TRACE_LOCAL, 0, 0, null);
  atTcp.isAtTcp = true;
  let later = 0;
  for (; frames.length < 12; later++) add(null);
  expect([later, queue.feed.overdue]).toEqual([57, 1]);
  expect(frames.filter(({ copy }) => copy!.packet.isOverdue).map(({ number }) => number)).toEqual([10]);
});

test("copies of a packet share its ID, and each record belongs to one frame", () => {
  const { queue, add, frames } = stream();
  const step = (trace: PacketTrace): PacketTrace => {
    trace.add(TRACE_FORWARD, 0, 0, null);
    return trace;
  };
  const original = new PacketTrace();
  add(original);
  add(step(original));
  const copy = step(original).fork();
  add(step(copy));
  add(null);
  add(step(new PacketTrace()));
  queue.end();
  const claims = frames.map(({ copy: of, from, to }) => [
    of!.packet.id,
    from,
    Math.min(to, of!.records.length),
  ]);
  expect(claims).toEqual([
    [1, 0, 1],
    [1, 1, 2],
    [1, 2, 3],
    [2, 0, 0],
    [3, 0, 1],
  ]);
  expect(frames[0].copy!.packet).toMatchObject({ frames: { length: 3 }, isSelected: false });
});

test("a flush forgets the packets that have ended, and keeps the IDs of the others", () => {
  const { queue, add, frames, underWay } = stream();
  const traces = [underWay().trace, new PacketTrace()];
  for (const trace of traces) add(trace);
  queue.flush(1);
  for (const trace of traces.toReversed()) add(trace);
  queue.end();
  expect(frames.map(({ copy }) => copy!.packet.id)).toEqual([1, 2, 3, 1]);
});

test("frames that wait do not count towards the next batch, and a single frame is flushed too", () => {
  const { queue, add, batches, underWay } = stream();
  const skb = underWay();
  add(skb.trace, 0, BATCH_BYTES);
  skb.trace.add(TRACE_LOCAL, 0, 0, null);
  add(null);
  expect(batches).toEqual([]);
  queue.flush();
  add(null);
  queue.end();
  expect(batches).toEqual(["0 1", "2", ""]);
});
