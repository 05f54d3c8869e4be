/** Each detector finds its fault, and ignores a similar one. The snapshots hold the words and fixes; `vitest -u` renews them. */
import { expect, test } from "vitest";
import { faultText } from "../fault-text.ts";
import { DETECTOR_NAMES, diagnose, reportOf } from "./diagnose.ts";
import { LABS } from "./labs.ts";
import { isShort, ROWS } from "./rows.ts";

test("each detector has a row, whose labs exist", () => {
  expect(Object.keys(ROWS).sort()).toEqual(DETECTOR_NAMES.toSorted());
  const named = Object.values(ROWS).flatMap(([finds, , ignores]) => [finds, ignores]);
  expect(named.filter((name) => !(name in LABS))).toEqual([]);
});

test.for(Object.keys(LABS).filter(isShort))("%s", (name) => {
  const diagnosed = diagnose(name);
  for (const [detector, [finds, cause, ignores]] of Object.entries(ROWS)) {
    if (name === ignores) expect([...new Set(diagnosed.ask(detector))], detector).toEqual([null]);
    if (name !== finds) continue;
    const found = diagnosed.ask(detector);
    const reported = diagnosed.faults.find(({ message }) =>
      found.some((one) => one && message.startsWith(one.message)),
    );
    expect(reported && `${reported.code} on ${reported.machine}`, detector).toBe(cause);
  }
  expect(reportOf(diagnosed, faultText)).toMatchSnapshot();
});
