/** The figures of `bench` and `load` equal those of long, plain traffic in generated labs. `main.ts` runs further seeds. */
import { expect, test } from "vitest";
import { sampleSize, withFurther } from "../../../support/sample.ts";
import {
  type Comparison,
  compareLoad,
  compareOutlook,
  compareTcp,
  compareTiming,
  compareUdp,
} from "./compare.ts";
import { generateLab } from "./labs.ts";

const OPTIONS = { timeout: 300_000 };
const expectEqual = ({ seen, faults }: Comparison): void => expect(faults, seen).toEqual([]);

test.each(Array.from({ length: sampleSize(4, 10) }, (_, i) => 10 - i))(
  "TCP and UDP in lab %i",
  OPTIONS,
  (seed) => {
    const lab = generateLab(seed, [2, 5, 10, 20]);
    expectEqual(compareTcp(lab));
    expectEqual(compareUdp(lab));
  },
);

test.each(withFurther([9], [3, 6]))("TCP and UDP in lab %i with a small MTU", OPTIONS, (seed) => {
  const lab = generateLab(seed, [2, 5, 10, 20], true);
  expectEqual(compareTcp(lab));
  expectEqual(compareUdp(lab));
});

// 18 reuses the IDs of lost fragments, 7005 has a queue of 20 packets, and in 8131 BBR pauses just after the count.
test.each(withFurther([18, 8131], [7005]))("TCP up to 100 Mbit/s in lab %i", OPTIONS, (seed) => {
  expectEqual(compareTcp(generateLab(seed, [2, 5, 10, 20, 50, 100])));
});

// The send buffer limits 108, CoDel slows the start of BBR in 7101, 7106 has cycles of 44 s, and 7107 fills its link in bursts.
test.each(withFurther([104, 108], [103, 107, 7101, 7106, 7107]))(
  "TCP above 100 Mbit/s in lab %i",
  OPTIONS,
  (seed) => {
    expectEqual(compareTcp(generateLab(seed, [150, 200, 300, 500])));
  },
);

test.each(withFurther([206], [202]))("a load that ends at 150 MB in lab %i", OPTIONS, (seed) => {
  expectEqual(compareLoad(generateLab(seed, [100, 150, 200, 300])));
});

test.each(withFurther([1, 2, 6, 9], [8, 11, 12]))("the forecast of `load` in lab %i", OPTIONS, (seed) => {
  expectEqual(compareOutlook(seed));
});

// In 3, a batch waits in fq_codel for longer than its target.
test.each(withFurther([2, 3, 12], [8, 11, 20]))(
  "the emulator is timed without loss in lab %i",
  OPTIONS,
  (seed) => {
    expectEqual(compareTiming(generateLab(seed, [2, 5, 10, 20])));
  },
);
