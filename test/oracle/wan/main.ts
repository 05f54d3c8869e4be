/**
 * Compares transfers between two sites with the recorded runs of Linux. `--record` instead adds one run of the rig's
 * kernel to those. Usage: npm run oracle -- wan [--record] [--seeds N] [SCENARIO...]
 */

import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { compare, RECORDING, readRecording } from "./compare.ts";
import { record } from "./record.ts";
import { SCENARIOS } from "./scenarios.ts";

const { values, positionals } = parseArgs({
  options: { record: { type: "boolean" }, seeds: { type: "string", default: "3" } },
  allowPositionals: true,
});
const recording = readRecording();
const known = Object.keys(SCENARIOS).filter((name) => values.record || name in recording.runs);
const names = positionals.length > 0 ? positionals : known;
for (const name of names)
  if (!known.includes(name)) throw new Error(`no scenario "${name}" among: ${known.join("; ")}`);

if (values.record)
  await record(names, (name, figures, kernel) => {
    recording.kernel = kernel;
    const runs = (recording.runs[name] ??= {});
    for (const [figure, value] of Object.entries(figures)) (runs[figure] ??= []).push(value);
    writeFileSync(RECORDING, `${JSON.stringify(recording)}\n`);
    console.log(`recorded ${name}`);
  });
else {
  console.log(`Linux ${recording.kernel} / meshwire`);
  for (const name of names) {
    const rows = compare(SCENARIOS[name], recording.runs[name], Number(values.seeds));
    const cells = rows.map(
      ({ figure, linux, meshwire, differs }) =>
        `${figure} ${Math.round(linux)}/${Math.round(meshwire)}${differs ? " DIFFERS" : ""}`,
    );
    console.log(`${name.padEnd(32)} ${cells.join(", ")}`);
  }
}
