/** What a repair says about a search that has stopped early, or that has rejected its only fix. */
import { expect, test } from "vitest";
import { remedy, step } from "../../src/inspect/fix/remedy.ts";
import { withTriedFixes } from "../../src/repair/tried-fixes.ts";
import { load } from "../support/labs.ts";
import { faultNamed } from "./moves.ts";

const loaded = load(
  "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { app: { lan: 10.1.0.10 }, db: { lan: 10.1.0.20 } }",
);
const touch = (name: string) => remedy(step("entry", "app", name, `touch /${name}`));

test("a cause with untried remedies says so, and keeps its proof", () => {
  const faults = [{ ...faultNamed("Closed", ...[..."abcdefghi"].map(touch)), proof: "proof" }];
  expect(withTriedFixes(loaded, faults, () => faults)).toEqual([
    {
      ...faults[0],
      remedies: [],
      message: "Closed. Further fixes were not examined, because the search reached its limit",
    },
  ]);
});

test("a correction that fails the gate loses its proof", () => {
  const correction = { reason: "Wrong", present: "old", working: "new" };
  const faults = [
    {
      ...faultNamed("Closed", remedy(step("iptables", "db", "filter", "iptables -A INPUT -j DROP"))),
      proof: "proof",
      correction,
    },
  ];
  const [fault, ...others] = withTriedFixes(loaded, faults, ({ applied }) =>
    applied.size > 0 ? [] : faults,
  );
  expect([fault.proof, fault.remedies, others]).toEqual([undefined, [], []]);
  expect(fault).toMatchObject({
    message: expect.stringMatching(/^Wrong: `old`\. No fix: .* connections from app to 10\.1\.0\.20/),
    correction: { present: "old", working: "new", isRejected: true },
    rejected: [
      { rule: "working-traffic", commands: [{ machine: "db", command: "iptables -A INPUT -j DROP" }] },
    ],
  });
});
