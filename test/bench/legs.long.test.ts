/** `npm run bench` intercepts packets in the middle of their path, which can break when the layers change. */
import { expect, test } from "vitest";
import { IngressLab } from "../../bench/ingress-lab.ts";
import { legRows } from "../../bench/stages.ts";

test("the packets of each part of the path arrive at its end", () => {
  const lab = new IngressLab();
  expect(legRows(lab).every(({ ns }) => ns > 0)).toBe(true);
  expect(lab.settle()).toBe(0);
});
