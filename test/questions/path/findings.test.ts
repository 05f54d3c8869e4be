/** What a check makes of given results of its survey. */
import { afterEach, expect, test, vi } from "vitest";
import { type Fault, fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import { skipped } from "../../../src/lab/verdict.ts";
import { parseDestination } from "../../../src/questions/ends.ts";
import { PATH_CHECK } from "../../../src/questions/path/check-path.ts";
import { Survey } from "../../../src/questions/path/survey.ts";
import { site, startSite, TCP, UDP } from "./probed.ts";

// The RFCs give the timeouts, the rest and the treatment of fragments.
const live = startSite([], site("nat: cgnat"));
afterEach(() => {
  vi.restoreAllMocks();
});

function check(to: string, faults: readonly Fault[]) {
  vi.spyOn(Survey.prototype, "run").mockImplementation(function (this: Survey) {
    this.faults.push(...faults);
    return { largeTransfer: { fragmentedBy: [] } } as never;
  });
  const progress = vi.fn();
  const found = PATH_CHECK.ask(
    { live, results: [] },
    { from: "app", to: parseDestination(to) },
    { progress, note() {}, nameOf: String },
  );
  expect(progress).toHaveBeenCalledWith("finding the backends");
  return {
    ...found,
    keys: found.result.assumed
      .map(({ key }) => key)
      .sort()
      .join(" "),
  };
}

const lossOn = (machine: string): Fault => fault("loss", objectAt(machine, "unknown"), "Packets are lost");

test("an undecided fault is only a doubt, and TCP rests on its own values of a gateway", () => {
  const undecided = skipped("a rule is unknown", "remove it");
  expect(check(TCP, [{ ...lossOn("r"), undecided }])).toMatchObject({
    isRefuted: false,
    doubts: [undecided],
    result: { faults: [] },
    keys: "expired half-closed per-destination ports quota",
  });
});

test("each machine's fault counts once, with the assumed values that dropped its packets", () => {
  const decisions = [
    { kind: "gateway", key: "expired" },
    { kind: "gateway" },
    { kind: "rule", key: "half-closed" },
  ];
  const trails = [{ request: { hops: [] }, lost: { hops: [{ machine: "r", decisions }] } } as never];
  const faults = [{ ...lossOn("r"), trails, state: {} as never }, lossOn("srv"), lossOn("srv")];
  expect(check(UDP, faults)).toMatchObject({
    isRefuted: true,
    result: { faults: [{ machine: "r" }, { machine: "srv" }] },
    keys: "expired per-destination ports quota",
  });
});
