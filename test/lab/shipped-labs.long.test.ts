/** The shipped lab files pass and are deterministic. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { connectionLine, tcpConnections } from "../../src/report/summary.ts";

function runLabFile(path: string): LabFileRun {
  const text = readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");
  const run = new LabFileRun(loadLabFile(path, text), { traces: true, recordRun: false });
  run.run();
  return run;
}

const differences = (run: LabFileRun) =>
  run.results.filter(({ ok }) => ok === false).map(({ command, diff }) => [command.line, command.text, diff]);

describe("captures/ingress.md", () => {
  const run = runLabFile("captures/ingress.md");

  test("all commands produce their expected output", () => {
    expect(differences(run)).toEqual([]);
  });

  test("each node balances its two connections over both tasks, and only routers decrement the TTL", () => {
    for (const capture of run.live.captures) {
      const { name } = capture;
      const lines = tcpConnections(run.live.lab, capture).map((request) =>
        connectionLine(request, run.live.lab.spec),
      );
      expect(lines, name).toHaveLength(2);
      const tasks = lines.map((line) => /-> \S+\/ctr-(web\.\d)/.exec(line)?.[1]).sort();
      expect(tasks).toEqual(["web.1", "web.2"]);
      for (const line of lines) expect(line).toMatch(/2 hops, \d+ interfaces, TTL 64 -> 62, back 64 -> 62$/);
    }
  });

  test("a second run produces identical captures and output", () => {
    const again = runLabFile("captures/ingress.md");
    for (const capture of run.live.captures)
      expect(again.live.capture(capture.name).pcapng()).toEqual(capture.pcapng());
    expect(again.results.map(({ result }) => result)).toEqual(run.results.map(({ result }) => result));
  });

  test("no packet buffer is leaked", () => {
    const { lab } = run.live;
    lab.wait(120e9);
    expect(lab.pool.outstanding).toBe(0);
  });
});

test.each(["test/truth/docker-20.10/S01-ingress.md", "test/truth/docker-20.10/S02-udp.md"])(
  "%s matches the output of real machines",
  (path) => {
    expect(differences(runLabFile(path))).toEqual([]);
  },
);
