/**
 * `npm run oracle -- stacks [--count N] [--seed S]` runs N random stacks in the rig's complete kernel and in a lab, and prints
 * their differences. `--record FILE` stores the kernel's results, and `--replay FILE` uses them instead of the kernel.
 * `--print` only prints the scripts. With `--still`, the stacks have no events. `--endings` runs the scripts of `endings/`.
 */
import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { brotliCompressSync } from "node:zlib";
import { diffLines } from "diff";
import { endings, generate, generateStill } from "./generate.ts";
import { type RecordedStack, readRecording, runEmulated, runReal } from "./sides.ts";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "10" },
    seed: { type: "string", default: "1" },
    record: { type: "string" },
    replay: { type: "string" },
    endings: { type: "boolean" },
    still: { type: "boolean" },
    print: { type: "boolean" },
  },
});

function isEqual(stack: RecordedStack): boolean {
  const output = runEmulated(stack, true);
  if (output === stack.output) return true;
  console.log(`seed ${stack.name}`);
  for (const { added, removed, value } of diffLines(stack.output, output))
    if (added || removed)
      console.log(value.trimEnd().replace(/^/gm, added ? "  meshwire  " : "  Linux     "));
  return false;
}

const stacks = values.endings
  ? endings()
  : Array.from({ length: Number(values.count) }, (_, index) =>
      (values.still ? generateStill : generate)(Number(values.seed) + index),
    );
if (values.print) {
  for (const { script } of stacks) console.log(script);
} else {
  const recorded = values.replay === undefined ? runReal(stacks) : readRecording(values.replay);
  if (values.record !== undefined) writeFileSync(values.record, brotliCompressSync(JSON.stringify(recorded)));
  const equal = recorded.filter(isEqual).length;
  console.log(`${equal} of ${recorded.length} stacks equal Linux`);
  if (equal < recorded.length) process.exitCode = 1;
}
