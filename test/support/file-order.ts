/** Orders the test files. Without earlier results, vitest goes by their size, which says little about their cost. */
import { BaseSequencer, type TestSpecification } from "vitest/node";

const EARLY = [
  // These start thousands of programs. Each start copies the worker's page tables, which grow with every file.
  /\/test\/(oracle|lab\/import\/mutants|inspect\/reach\/real-hosts)\b/,
  // These are small and slow, and would end the run with one idle core.
  /\/(script|interruptions|examples|problems|simulate|limits|reach-large|every-command)\.(long\.)?test\.ts$/,
  /\/(truth|same)\/|\/(large|presets|nat-matrix|parsers)\.long\./,
  // The short files then fill the end of a run of both kinds.
  /\.long\.test\.ts$/,
];

function rankOf({ moduleId }: TestSpecification): number {
  // These register the matchers of the built package, which would replace those of the sources for the worker's later files.
  if (moduleId.includes("/src/docs/examples/")) return EARLY.length + 1;
  const index = EARLY.findIndex((pattern) => pattern.test(moduleId));
  return index < 0 ? EARLY.length : index;
}

export class FileOrder extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).sort((a, b) => rankOf(a) - rankOf(b));
  }
}
