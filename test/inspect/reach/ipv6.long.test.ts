/** Tests the search of all IPv4 and IPv6 addresses. */
import { expect, test } from "vitest";
import { parseIpSpan } from "../../../src/engine/wire/ip-number.ts";
import { labWith, query } from "./dual-stack.ts";

test("the rows of all addresses cover each family once, and leave the lab as it was", () => {
  const lab = labWith();
  const { rows } = lab.reach({ ...query, source: "any", to: "any" });
  const size = (ranges: readonly string[]) =>
    ranges
      .map((text) => parseIpSpan(text)!)
      .reduce((sum, [first, last]) => sum + BigInt(last) - BigInt(first) + 1n, 0n);
  expect(rows.reduce((sum, row) => sum + size(row.sources) * size(row.destinations), 0n)).toBe(
    2n ** 256n + 2n ** 64n,
  );
  expect(lab.shell("client", "ip -6 neigh").stdout).toBe("");
});
