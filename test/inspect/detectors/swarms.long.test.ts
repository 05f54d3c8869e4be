/** The diagnosis of the labs that `detectors.test.ts` leaves out. */
import { expect, test } from "vitest";
import { diagnose, reportOf } from "./diagnose.ts";
import { LABS } from "./labs.ts";
import { isShort } from "./rows.ts";

test.for(Object.keys(LABS).filter((name) => !isShort(name)))("%s", (name) => {
  expect(reportOf(diagnose(name))).toMatchSnapshot();
});
