import { expect, test } from "vitest";
import { A, outcome, PUBLIC, SHARED, seen, site } from "./site.ts";

const NEW = "203.0.113.77";
const TRANSLATING = [
  "linux",
  "home",
  "aws-nat",
  "azure-nat",
  "azure-lb",
  "gcp-nat",
  "pfsense",
  "cgnat",
] as const;

test.each(TRANSLATING)("%s gives up a lost address", (preset) => {
  const { gw, out } = site(preset);
  expect(seen(out()).src).toBe(SHARED);
  const outside = gw.interfaces().at(-1)!;
  outside.deleteAddress(`${SHARED}/24`);
  outside.addAddress(`${NEW}/24`);
  expect(seen(out()).src).toBe(NEW);
});

test.each([
  ["linux", 0],
  ["home", 0],
  ["pfsense", 1],
] as const)("%s has %i sessions after its device was down", (preset, count) => {
  const { gw, out } = site(preset);
  out();
  const outside = gw.interfaces().at(-1)!;
  outside.set({ up: false });
  outside.set({ up: true });
  expect(gw.nat.mappings()).toHaveLength(count);
});

test("another key leaves the sessions of a host's own public address", () => {
  const { gw, out, back } = site({ like: "pfsense", public: { [A]: PUBLIC }, filtering: "port" });
  const first = out();
  gw.nat.set({ hairpin: true });
  expect(gw.nat.mappings()).toHaveLength(1);
  expect(outcome(back(first))).toBe("a");
});
