/**
 * Defines the tests for a directory of lab files that reproduce recordings of a real cluster. They compare
 * the captured traffic and the final state.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { createLab, type LabHandle } from "../../src/index.ts";
import { compareCapture } from "./compare.ts";
import { blocks, canonical, DUMP_COMMANDS } from "./dumps.ts";

const labFile = (dir: string, scenario: string): string => join(dir, `${scenario}.md`);

function runLabFile(file: string): LabHandle {
  return createLab({ source: readFileSync(file, "utf8"), file });
}

function captureFiles(lab: LabHandle, name: string): Map<string, Uint8Array> {
  if (!lab.captures.includes(name)) return new Map();
  const capture = lab.capture(name);
  return new Map(capture.files.map((file) => [file, capture.pcap(file)]));
}

/** How the final state is compared. */
export interface DumpComparison {
  readonly commands?: readonly string[];
  /** Normalises a command's output. */
  readonly read?: typeof canonical;
  /** The real dumps were taken sequentially. If set, the lab file ends at the first one, and the lab sleeps between them. */
  readonly timed?: boolean;
}

/** Runs each lab file once, and defines tests that compare every capture file and dump with the recorded one. */
export function testRecordings(dir: string, comparison: DumpComparison = {}, ipv6 = false): void {
  const scenarios = readdirSync(dir).filter((name) => existsSync(labFile(dir, name)));
  describe.each(scenarios)("%s matches the real cluster", (scenario) => {
    const lab = runLabFile(labFile(dir, scenario));
    const captures = readdirSync(join(dir, scenario)).filter((name) => name !== "dump");

    it("prints the expected output for every command", () => {
      const failed = lab.results.filter((result) => result.ok === false);
      expect(failed.map((result) => result.command)).toEqual([]);
    });

    it("honours and uses every pin of the lab file", () => lab.checkPins());

    it.each(captures)("%s", (capture) => {
      expect(compareCapture(join(dir, scenario, capture), captureFiles(lab, capture), ipv6)).toEqual([]);
    });

    // These come last, because they run further commands in the lab.
    const dumps = join(dir, scenario, "dump");
    if (existsSync(dumps)) testDumps(lab, dumps, comparison);
  });
}

/** Returns the last set of dump files of a scenario, which are named `MACHINE.NETNS.MOMENT.txt`. */
function lastDumps(dir: string): { machine: string; netns: string; text: string }[] {
  const files = readdirSync(dir).map((name) => /^(swarm-\w+)\.(.+)\.(\d\d-.+)\.txt$/.exec(name)!);
  const last = files
    .map((match) => match[3])
    .sort()
    .at(-1);
  return files
    .filter((match) => match[3] === last)
    .map(([name, machine, netns]) => ({ machine, netns, text: readFileSync(join(dir, name), "utf8") }));
}

/** Time from the first command of a dump to its last. */
const DUMP_SEC = 3;

/** Returns the second of the day at which a dump was taken, or Infinity if it has no timestamp. */
function secondOf(text: string): number {
  const [, hours, minutes, seconds] = /^# Generated .* (\d\d):(\d\d):(\d\d) /m.exec(text) ?? [];
  return hours === undefined ? Infinity : (Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds);
}

function testDumps(
  lab: LabHandle,
  dir: string,
  { commands = DUMP_COMMANDS, read = canonical, timed = false }: DumpComparison,
): void {
  describe("final state", () => {
    const list = lastDumps(dir);
    if (timed) list.sort((a, b) => secondOf(a.text) - secondOf(b.text));
    let now = timed ? secondOf(list[0].text) : Infinity;
    it.each(list)("$machine $netns", ({ machine, netns, text }) => {
      const sleepSec = secondOf(text) - now;
      if (sleepSec > 0 && Number.isFinite(sleepSec)) {
        lab.shell(machine, `sleep ${sleepSec}`);
        now += sleepSec;
      }
      const real = blocks(text);
      for (const command of commands) {
        const block = real.get(command);
        if (block === undefined) continue;
        if (timed && command === commands.at(-1)) {
          lab.shell(machine, `sleep ${DUMP_SEC}`);
          now += DUMP_SEC;
        }
        const { stdout } = lab.shell(machine, command, { netns });
        expect(read(command, stdout, netns), command).toEqual(read(command, block, netns));
      }
    });
  });
}
