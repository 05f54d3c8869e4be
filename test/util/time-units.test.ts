/** Tests which time units each duration parser accepts. */
import { expect, test } from "vitest";
import { parseDuration as pageTime } from "../../src/lab/live/units.ts";
import { parseDuration as goTime } from "../../src/userland/docker/opts/flag-values.ts";
import { timeOf as haproxyTime } from "../../src/userland/servers/haproxy/config.ts";

const go = (text: string): number | string => {
  try {
    return goTime(text, "update-delay");
  } catch (error) {
    return (error as Error).message;
  }
};

test.each([
  ["10us", 10_000, 10_000, 10_000],
  ["10\u00b5s", 10_000, 10_000, 0],
  ["10\u03bcs", 10_000, 10_000, 0],
  ["2h", 7.2e12, 7.2e12, 7.2e12],
  ["1min", 6e10, expect.stringContaining('unknown unit "min"'), 6e10],
  ["1d", 8.64e13, expect.stringContaining('unknown unit "d"'), 8.64e13],
])("parses %s in a lab file, in docker and in haproxy", (text, page, docker, haproxy) => {
  expect([pageTime(text), go(text), haproxyTime(text)]).toEqual([page, docker, haproxy]);
});
