import { expect, test } from "vitest";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";

const SOURCE = `---
segments: { lan: { subnet: 10.0.0.0/24 } }
machines: { a: { lan: 10.0.0.1 }, b: { lan: 10.0.0.2 } }
---
\`\`\`console
b$ iptables -A INPUT -p tcp -m length --length 1500 -j DROP
b$ nc -l 9 &
a$ seq 500 | nc 10.0.0.2 9 &
lab$ wait 1s
\`\`\`
`;

test("a crash frees queued out-of-order TCP segments", () => {
  const run = new LabFileRun(loadLabFile("crash.md", SOURCE), { traces: false, recordRun: false });
  run.run();
  const { lab } = run.live;
  expect(lab.pool.outstanding).toBe(1);
  lab.crash("b");
  expect(lab.pool.outstanding).toBe(0);
});
