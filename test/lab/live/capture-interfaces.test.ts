/** Captures on selected interfaces, which can be added and removed while the capture runs. */
import { expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

const HEAD = `---
seed: 1
segments: { lan: { subnet: 192.168.200.0/24 } }
machines:
  a: { lan: 192.168.200.1 }
  b: { lan: 192.168.200.2 }
---
`;

/** Runs the lines and returns the frame count of each interface in capture `w`. */
function frames(...lines: string[]): Record<string, number> {
  const run = new LabFileRun(loadLabFile("p.md", `${HEAD}\`\`\`console\n${lines.join("\n")}\n\`\`\`\n`), {
    traces: false,
    recordRun: false,
  });
  run.run();
  const { recorder, ...capture } = run.live.captures.find(({ name }) => name === "w")!;
  expect(capture.name).toBe("w");
  const counts: Record<string, number> = {};
  for (let i = 0; i < recorder.frameCount; i++) {
    const { machine, name } = recorder.interfaces[recorder.frameInterface(i)];
    counts[`${machine} ${name}`] = (counts[`${machine} ${name}`] ?? 0) + 1;
  }
  return counts;
}

const PING = "a$ ping -c 1 -q 192.168.200.2";

test("interfaces can be added to and removed from a running capture", () => {
  const warm = PING;
  expect(
    frames(
      warm,
      "lab$ capture start w a:eth0",
      PING,
      "lab$ capture start w b",
      PING,
      "lab$ capture stop w a:eth0",
      PING,
      "lab$ capture stop w",
      PING,
    ),
  ).toEqual({ "a eth0": 4, "b eth0": 4 });
});

test("an unknown interface is an error", () => {
  expect(() => frames("lab$ capture start w a:eth7")).toThrow(
    "a has no interface eth7 in namespace host; available: lo, eth0",
  );
  expect(() => frames("lab$ capture start w a:box:eth0")).toThrow("a has no namespace box; available: host");
  expect(() => frames("lab$ capture start w c")).toThrow("unknown machine `c`");
  expect(() => frames("lab$ crash a", "lab$ capture start w a")).toThrow("a is off: run `lab$ boot a` first");
});
