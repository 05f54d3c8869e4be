/** A packet replayed from the flow cache is recorded once for all interfaces and expanded on reading. */
import { expect, test } from "vitest";
import { IngressLab } from "../../../bench/ingress-lab.ts";
import { PACKET_OUTGOING } from "../../../src/engine/core/skb.ts";
import { NetworkCapture } from "../../../src/engine/network-capture.ts";
import type { RecorderOptions } from "../../../src/engine/pcap/recorder.ts";
import { hexOf } from "../../oracle/packet.ts";

test("frames of replayed packets do not depend on the order of reading", () => {
  const lab = new IngressLab();
  for (const { kernel } of lab.lab.machines.values()) kernel.flowCache.warmupPackets = 0;
  const { recorder } = new NetworkCapture(lab.lab, "w", { promiscuous: false, traces: false });
  lab.send(lab.frames(3, 60), 30);
  const read = (i: number): string =>
    `${recorder.frameTimeNs(i)} ${recorder.frameInterface(i)} ${recorder.framePacketType(i)} ${hexOf(recorder.frameBytes(i))}`;
  const numbers = Array.from({ length: recorder.frameCount }, (_, i) => i);
  const frames = numbers.map(read);
  expect(numbers.toReversed().map(read)).toEqual(frames.toReversed());
  expect(numbers.filter((i) => recorder.frameBytes(i).length === 110).length).toBeGreaterThanOrEqual(60);
});

test.each<[string, RecorderOptions, (isSent: boolean, lenBytes: number) => boolean]>([
  ["received frames", { direction: "in" }, (isSent) => !isSent],
  ["sent frames", { direction: "out" }, (isSent) => isSent],
  ["a filter", { filter: (_, __, ___, lenBytes) => lenBytes > 60 }, (_, lenBytes) => lenBytes > 60],
])("a capture of %s selects among the frames of replayed packets", (_, options, isSelected) => {
  const capture = (selection: RecorderOptions, isCached: boolean) => {
    const ingress = new IngressLab();
    const { lab } = ingress;
    const caches = [...lab.machines.values()].map(({ kernel }) => kernel.flowCache);
    for (const cache of caches) Object.assign(cache, { enabled: isCached, warmupPackets: 0 });
    const { recorder } = new NetworkCapture(lab, "w", { promiscuous: false, traces: false, ...selection });
    ingress.send(ingress.frames(3, 60), 30);
    expect(caches.some(({ replayed }) => replayed > 0)).toBe(isCached);
    return Array.from({ length: recorder.frameCount }, (_, i) => ({
      interfaceId: recorder.frameInterface(i),
      isSent: recorder.framePacketType(i) === PACKET_OUTGOING,
      hex: hexOf(recorder.frameBytes(i)),
    }));
  };
  const expected = capture({}, false).filter(({ isSent, hex }) => isSelected(isSent, hex.length / 2));
  expect(expected.length).toBeGreaterThanOrEqual(60);
  expect(capture(options, true)).toEqual(expected);
});
