/** Tests segments (timing, queues, loss, cut links and switching) and veth pairs. */
import { expect, test } from "vitest";
import { DROP } from "../../../src/engine/core/drop-reason.ts";
import { operStateOf } from "../../../src/engine/core/link-watch.ts";
import type { NetDevice } from "../../../src/engine/core/net-device.ts";
import { linkAdd, linkSetMtu, linkSetNetns, linkSetUp } from "../../../src/engine/ctl/link.ts";
import { nicCreate } from "../../../src/engine/drivers/nic.ts";
import { Segment, type SegmentOptions } from "../../../src/engine/drivers/segment.ts";
import { formatMac } from "../../../src/engine/wire/address.ts";
import { Prng } from "../../../src/util/prng.ts";
import { frame, Recorder, send, World } from "./util.ts";

const ALL = "ff:ff:ff:ff:ff:ff";

function lan(count: number, options: Partial<SegmentOptions> = {}) {
  const world = new World();
  const segment = new Segment("lan", world.sim, new Prng(7, "lan"), options);
  const nics: NetDevice[] = [];
  for (let i = 0; i < count; i++) {
    const dev = nicCreate(world.plainKernel(`m${i}`).initNs, `eth${i}`, 0x0200, i + 1);
    segment.attach(dev);
    linkSetUp(dev);
    nics.push(dev);
  }
  const recorder = new Recorder();
  recorder.watch(...nics);
  return { world, segment, nics, recorder };
}

function mac(dev: NetDevice): string {
  return formatMac(dev.addrHi, dev.addrLo);
}

test("a frame arrives after its serialisation and the latency, to the nanosecond", () => {
  const { world, nics, recorder } = lan(2, { latencyNs: 1000, bitsPerSecond: 1e9 });
  send(world, nics[0], frame(mac(nics[1]), mac(nics[0]), "00".repeat(1000)));
  const takes = (1014 + 24) * 8 + 1000;
  world.run(takes - 1);
  expect(recorder.names(false)).toEqual([]);
  world.run(1);
  expect(recorder.names(false)).toEqual(["eth1"]);
  world.done();
});

test("frames queue in order, and two senders share the receiver's link", () => {
  const { world, nics } = lan(3, { latencyNs: 0, bitsPerSecond: 8e9 });
  const size = 1000 + 14 + 24;
  const data = frame(mac(nics[2]), mac(nics[0]), "00".repeat(1000));
  send(world, nics[0], data);
  send(world, nics[0], data);
  send(world, nics[1], data);
  world.run(2 * size);
  expect(nics[2].rxPackets).toBe(2);
  world.run(size);
  expect(nics[2].rxPackets).toBe(3);
  world.done();
});

test("frames that overflow the queue are dropped", () => {
  const { world, nics } = lan(2, { queueBytes: 5000 });
  for (let i = 0; i < 20; i++) send(world, nics[0], frame(mac(nics[1]), mac(nics[0]), "00".repeat(1000)));
  world.run(1e9);
  expect(nics[1].rxPackets).toBe(5);
  expect(world.pool.drops[DROP.CABLE_QUEUE_FULL]).toBe(15);
  world.done();
});

/** Lets each sender send one frame to the last NIC in every period. Returns the fraction of its frames that no queue drops. */
function arrivedFractions(
  senders: readonly (readonly [nic: number, bytes: number])[],
  periodNs: number,
): number[] {
  const { world, nics } = lan(4, { bitsPerSecond: 8e9, queueBytes: 20_000 });
  const arrived = senders.map(() => 0);
  // The switch learns the receiver's port.
  send(world, nics[3], frame(ALL, mac(nics[3])));
  world.run(1e9);
  const rounds = 400;
  for (let round = 0; round < rounds; round++) {
    for (const [i, [nic, bytes]] of senders.entries()) {
      const drops = world.pool.drops[DROP.CABLE_QUEUE_FULL];
      send(world, nics[nic], frame(mac(nics[3]), mac(nics[nic]), "00".repeat(bytes)));
      if (world.pool.drops[DROP.CABLE_QUEUE_FULL] === drops) arrived[i]++;
    }
    world.run(periodNs);
  }
  world.run(1e9);
  world.done();
  return arrived.map((count) => count / rounds);
}

test("a full queue drops long frames and spares short ones, at the sender and at the port", () => {
  const [long, short] = arrivedFractions(
    [
      [0, 1400],
      [0, 50],
    ],
    700,
  );
  expect(long).toBeLessThan(0.5);
  expect(short).toBeGreaterThan(0.8);
  const [atLineRate, second] = arrivedFractions(
    [
      [0, 1400],
      [1, 150],
    ],
    1438,
  );
  expect(atLineRate).toBeLessThan(0.95);
  expect(second).toBe(1);
});

test.each([
  [[1000, 1000, 1000, 1000], 3],
  [[1000, 1000, 1000, 1000, 86], 4],
  [[1000, 1000, 1000, 87], 3],
  [[50, 1000, 1000, 1000], 3],
])("a queue of 2128 bytes counts each frame's own size: of the payloads %j, %i pass", (sizes, count) => {
  const { world, nics } = lan(2, { queueBytes: 2128 });
  for (const bytes of sizes) send(world, nics[0], frame(mac(nics[1]), mac(nics[0]), "00".repeat(bytes)));
  world.run(1e9);
  expect(nics[1].rxPackets).toBe(count);
  world.done();
});

test("two senders at line rate share a full port", () => {
  for (const fraction of arrivedFractions(
    [
      [0, 1400],
      [1, 1400],
    ],
    1438,
  ))
    expect(fraction).toBeGreaterThan(0.3);
});

test("frames that still wait at their sender take no room in the receiver's queue", () => {
  const { world, nics } = lan(3, { queueBytes: 5000 });
  for (const from of [0, 0, 0, 0, 0, 1, 1])
    send(world, nics[from], frame(mac(nics[2]), mac(nics[from]), "00".repeat(1000)));
  world.run(1e9);
  expect(nics[2].rxPackets).toBe(7);
  world.done();
});

test("a frame does not wait for those in another sender's queue", () => {
  const { world, nics, recorder } = lan(3, { latencyNs: 0, bitsPerSecond: 8e6 });
  for (const from of [0, 0, 0, 0, 0, 1])
    send(world, nics[from], frame(mac(nics[2]), mac(nics[from]), `0${from}`.repeat(1000)));
  recorder.clear();
  nics[0].tap = nics[1].tap = null;
  world.run(6 * 1038e3);
  expect(recorder.frames.map(({ hex }) => hex.at(-1)).join("")).toBe("010000");
  world.done();
});

test("the switch floods unknown addresses and ages out entries after 300 seconds", () => {
  const { world, nics, recorder } = lan(3);
  const receivers = (from: number, to: string, afterNs: number): string[] => {
    recorder.clear();
    world.run(afterNs);
    send(world, nics[from], frame(to, mac(nics[from])));
    world.run(1e9);
    return recorder.names(false);
  };
  expect(receivers(0, mac(nics[1]), 0)).toEqual(["eth1", "eth2"]);
  expect(receivers(1, mac(nics[0]), 0)).toEqual(["eth0"]);
  expect(receivers(0, ALL, 0)).toEqual(["eth1", "eth2"]);
  expect(receivers(0, mac(nics[1]), 296e9)).toEqual(["eth1"]);
  expect(receivers(0, mac(nics[1]), 1e9)).toEqual(["eth1", "eth2"]);
  expect(receivers(1, mac(nics[0]), 0)).toEqual(["eth0"]);
  world.done();
});

test("a flooded frame is only delayed on busy ports and stays ahead of later frames", () => {
  const { world, nics, recorder } = lan(5, { latencyNs: 1000, bitsPerSecond: 8e9 });
  for (const i of [1, 2]) send(world, nics[i], frame(mac(nics[0]), mac(nics[i])));
  world.run(1e9);
  recorder.clear();
  const long = 1000 + 14 + 24;
  const short = 60 + 24;
  send(world, nics[4], frame(mac(nics[1]), mac(nics[4]), "00".repeat(1000)));
  send(world, nics[0], frame(ALL, mac(nics[0])));
  send(world, nics[3], frame(mac(nics[2]), mac(nics[3])));
  const receivedBy = (untilNs: number): string[] => {
    recorder.clear();
    world.run(1e9 + untilNs - world.sim.now);
    return recorder.names(false);
  };
  expect(receivedBy(1000 + short - 1)).toEqual([]);
  expect(receivedBy(1000 + short)).toEqual(["eth2", "eth3", "eth4"]);
  expect(receivedBy(1000 + 2 * short)).toEqual(["eth2"]);
  expect(receivedBy(1000 + long)).toEqual(["eth1"]);
  expect(receivedBy(1000 + long + short)).toEqual(["eth1"]);
  world.done();
});

test("a cut link loses carrier and frames in flight, and works again once healed", () => {
  const { world, segment, nics } = lan(2);
  const port = segment.portOf(nics[1])!;
  expect(operStateOf(nics[1])).toBe("UNKNOWN");
  send(world, nics[0], frame(ALL, mac(nics[0])));
  segment.cut(port);
  expect(operStateOf(nics[1])).toBe("DOWN");
  send(world, nics[0], frame(ALL, mac(nics[0])));
  send(world, nics[1], frame(ALL, mac(nics[1])));
  world.run(1e9);
  expect([nics[0].rxPackets, nics[1].rxPackets]).toEqual([0, 0]);
  segment.heal(port);
  expect(operStateOf(nics[1])).toBe("UP");
  send(world, nics[0], frame(ALL, mac(nics[0])));
  world.run(1e9);
  expect(nics[1].rxPackets).toBe(1);
  world.done();
});

test("a partition separates the groups without affecting carrier", () => {
  const { world, segment, nics } = lan(4);
  const ports = nics.map((dev) => segment.portOf(dev)!);
  for (const dev of nics) send(world, dev, frame(ALL, mac(dev)));
  world.run(1e9);
  for (const port of ports.slice(2)) port.group = 1;
  const before = nics.map((dev) => dev.rxPackets);
  send(world, nics[0], frame(ALL, mac(nics[0])));
  send(world, nics[0], frame(mac(nics[2]), mac(nics[0])));
  world.run(1e9);
  expect(nics.map((dev, i) => dev.rxPackets - before[i])).toEqual([0, 1, 0, 0]);
  for (const port of ports) port.group = 0;
  send(world, nics[0], frame(mac(nics[2]), mac(nics[0])));
  world.run(1e9);
  expect(nics[2].rxPackets - before[2]).toBe(1);
  world.done();
});

test("loss drops its percentage, jitter preserves order, reordering does not, and runs are deterministic", () => {
  const run = (options: Partial<SegmentOptions>): string[] => {
    const { world, nics, recorder } = lan(2, options);
    for (let i = 0; i < 200; i++)
      send(world, nics[0], frame(ALL, mac(nics[0]), i.toString(16).padStart(4, "0")));
    world.run(1e9);
    world.done();
    return recorder.frames.filter((one) => !one.out).map((one) => one.hex.slice(28));
  };
  const lossy = run({ loss: 0.3 });
  expect(lossy.length).toBeGreaterThan(110);
  expect(lossy.length).toBeLessThan(170);
  expect(run({ loss: 0.3 })).toEqual(lossy);
  const jittery = run({ jitterNs: 100_000 });
  expect(jittery).toEqual([...jittery].sort());
  const mixed = run({ reorder: 0.2 });
  expect(mixed.length).toBe(200);
  expect(mixed).not.toEqual([...mixed].sort());
});

test("veth clears the mark only across namespaces, and drops oversized frames and frames for a peer that is down", () => {
  const world = new World();
  const kernel = world.plainKernel("m");
  const dev = linkAdd(kernel.initNs, { kind: "veth", name: "a", peer: "b" });
  const peer = dev.link!;
  linkSetUp(dev);
  send(world, dev, frame(ALL, mac(dev)));
  expect([dev.txDropped, peer.rxDropped, dev.txPackets]).toEqual([1, 1, 0]);
  linkSetUp(peer);
  const marks: number[] = [];
  peer.rxHandler = (skb) => {
    marks.push(skb.mark);
    skb.consume();
  };
  const sendMarked = (): void => {
    const skb = world.pool.from(frame(ALL, mac(dev)));
    skb.mark = 7;
    skb.dev = dev;
    kernel.enter();
    dev.ops.xmit(skb, dev);
    kernel.leave();
  };
  sendMarked();
  linkSetNetns(peer, kernel.createNs("other", ""));
  linkSetUp(peer);
  sendMarked();
  expect(marks).toEqual([7, 0]);
  linkSetMtu(peer, 100);
  send(world, dev, frame(ALL, mac(dev), "00".repeat(104)));
  send(world, dev, frame(ALL, mac(dev), "00".repeat(105)));
  expect(marks.length).toBe(3);
  expect(peer.rxBytes).toBe(60 + 60 + 118);
  world.done();
});

test.each([0, 1])("broadcasts that wait at busy ports share their buffers, with %i cut link", (cut) => {
  const { world, segment, nics, recorder } = lan(20);
  if (cut > 0) segment.cut(segment.ports[15]);
  for (const nic of nics.slice(0, 10)) send(world, nic, frame(ALL, mac(nic), "00".repeat(46)));
  let buffers = 0;
  nics[0].ns.kernel.pool.eachLive(() => buffers++);
  expect(buffers).toBeLessThanOrEqual(3 * 10);
  world.run(1e6);
  expect(recorder.names(false)).toHaveLength(10 * (19 - cut));
  world.done();
});
