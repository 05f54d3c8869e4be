/** Replays `recorded.json.br`, which `npm run oracle -- commands --count 1000 --record FILE` wrote. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { firstDifference, readRecordings } from "./sides.ts";

test("ip, bridge and ipvsadm have the statuses, the output and the state of Linux", () => {
  const recordings = readRecordings(join(import.meta.dirname, "recorded.json.br"));
  expect(recordings).toHaveLength(100);
  expect(recordings.flatMap((recording) => firstDifference(recording) ?? [])).toEqual([]);
});
