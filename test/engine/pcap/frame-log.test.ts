/** The frames of a packet share its payload, in a log that grows and releases them. */
import { expect, test } from "vitest";
import { SkbPool } from "../../../src/engine/core/skb-pool.ts";
import { PacketTrace } from "../../../src/engine/core/trace.ts";
import { FrameLog, NO_FRAME } from "../../../src/engine/pcap/frame-log.ts";
import { JoinedFrames } from "../../../src/engine/pcap/split-frame.ts";
import { Sim } from "../../../src/engine/sim/sim.ts";
import { Prng } from "../../../src/util/prng.ts";

const [sim, pool] = [new Sim(), new SkbPool()];

function add(log: FrameLog, trace: PacketTrace, frame: Uint8Array): void {
  const skb = Object.assign(pool.from(frame), { trace });
  log.add(sim, 0, skb, skb.data, 0);
  skb.consume();
}

const counting = (length: number) => Uint8Array.from({ length }, (_, i) => i % 251);

test("a payload is stored once, also behind the header of a tunnel, and again after a change", () => {
  const [log, trace, frame] = [new FrameLog(), new PacketTrace(), counting(1500)];
  const frames = [frame, frame.with(22, 9), Uint8Array.of(...counting(50), ...frame), frame.with(1499, 0)];
  const sizes = frames.map((one) => {
    const before = log.sizeBytes;
    add(log, trace, one);
    return log.sizeBytes - before;
  });
  expect(sizes.map((size) => size - sizes[0] + 1500)).toEqual([1500, 80, 130, 1500]);
  expect(frames.map((_, i) => log.bytes(i))).toEqual(frames);
});

test("two logs link the frames of one packet, each by its own numbers", () => {
  const [all, some, trace, other] = [new FrameLog(), new FrameLog(), new PacketTrace(), new PacketTrace()];
  for (const [i, one] of [trace, other, trace.fork(), trace, other].entries())
    for (const log of i === 1 ? [all] : [all, some]) add(log, one, counting(60));
  const links = (log: FrameLog) => Array.from({ length: log.count }, (_, i) => log.nextOfPacket(i));
  expect(links(all)).toEqual([2, 4, 3, NO_FRAME, NO_FRAME]);
  expect(links(some)).toEqual([1, 2, NO_FRAME, NO_FRAME]);
});

test("frames keep their bytes while the log grows, releases older ones and uses their buffers again", () => {
  const [log, prng, room] = [new FrameLog(), new Prng(1, "log"), new JoinedFrames()];
  const newPacket = () => ({
    trace: new PacketTrace(),
    frame: new Uint8Array(prng.pick([60, 1500, 40_000])).fill(prng.below(256)),
  });
  const packets = Array.from({ length: 8 }, newPacket);
  const [added, views]: [Uint8Array[], Set<DataView>] = [[], new Set()];
  for (let round = 0, released = 0; round < 40; round++) {
    for (let i = 0; i < 10 + 2 * round; i++) {
      if (prng.below(4) === 0) packets[prng.below(8)] = newPacket();
      const { trace, frame } = prng.pick(packets);
      added.push(frame.with(0, i));
      add(log, trace, added.at(-1)!);
    }
    room.startBatch();
    for (; released < log.count - round; released++) {
      const { data } = log.sighting(released, room);
      expect(Buffer.compare(data.bytes, added[released])).toBe(0);
      if (data.length === 60) views.add(data.view);
    }
    log.releaseBefore(released);
  }
  expect(views.size).toBeLessThan(16);
});
