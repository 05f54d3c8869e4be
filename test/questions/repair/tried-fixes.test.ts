/** Which cause gets the measured effects of a fix. The gate is a stub. */
import { afterEach, expect, test, vi } from "vitest";
import { remedy, step } from "../../../src/inspect/fix/remedy.ts";
import { Baseline } from "../../../src/questions/repair/baseline.ts";
import { UNMEASURED_NOTE } from "../../../src/questions/repair/opened-text.ts";
import { withTriedFixes } from "../../../src/questions/repair/tried-fixes.ts";
import { load } from "../../check/labs.ts";
import { faultNamed } from "./moves.ts";

const PAIR =
  "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { app: { lan: 10.1.0.10 }, db: { lan: 10.1.0.20 } }";
const [A, B] = ["a", "b"].map((name) => remedy(step("entry", "app", name, `touch /${name}`)));

afterEach(() => void vi.restoreAllMocks());

test("the first cause gets the openings, the disruptions and the notes about limits", () => {
  const opens = [22, 23].map((port) => ({
    protocol: "tcp",
    ports: [`${port}`],
    sources: ["s"],
    destinations: ["d"],
    after: [{ verdict: "open", at: "db", port }],
  }));
  vi.spyOn(Baseline.prototype, "measure").mockReturnValue({
    opens: opens as never,
    disruptions: ["stops a", "stops b", "stops a"],
    notes: ["Another note.", UNMEASURED_NOTE],
    breaks: [],
    added: [],
    breaksRequest: false,
  });
  const faults = [faultNamed("a", A), faultNamed("b", B), faultNamed("c")];
  const remainder = `It also opens 22/tcp of d from s, to db:22; and 23/tcp of d from s, to db:23. ${UNMEASURED_NOTE}`;
  expect(
    withTriedFixes(load(PAIR), "app", faults, ({ applied }) => (applied.size > 0 ? [] : faults)),
  ).toEqual([
    { ...faultNamed("a", { ...A, disruption: "stops a and stops b", remainder }), isVerified: true },
    { ...faults[1], isVerified: true },
    faults[2],
  ]);
});

test("causes without remedies need no run", () => {
  const faults = [faultNamed("a")];
  expect(withTriedFixes(load(PAIR), "app", faults, () => expect.unreachable())).toBe(faults);
});
