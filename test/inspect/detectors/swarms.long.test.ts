/** The diagnosis of the labs that `detectors.long.test.ts` leaves out. */
import { expect, test } from "vitest";
import { diagnose, reportOf } from "./diagnose.ts";
import { LABS } from "./labs.ts";
import { isShort } from "./rows.ts";

const WORKING = ["a working download through the routing mesh across IPsec", "client-address-lost"];

test.for(Object.keys(LABS).filter((name) => !isShort(name)))("%s", (name) => {
  const diagnosed = diagnose(name);
  const codes = diagnosed.faults.map(({ code }) => code);
  expect(codes.length > 0).toBe(!WORKING.includes(name));
  expect(codes).not.toContain("unknown");
  expect(reportOf(diagnosed)).toMatchSnapshot();
});
