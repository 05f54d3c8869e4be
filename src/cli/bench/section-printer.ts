/** Prints each section of a benchmark's text as soon as it has been measured. */

import type { Doubt } from "../../lab/verdict.ts";
import { contrast, faultOf } from "../../questions/bench/figures.ts";
import { printNote } from "../../questions/output.ts";
import type { Terminal } from "../io/terminal.ts";
import { comparisonText } from "./comparison.ts";
import { reportText } from "./report.ts";
import type { BenchRun } from "./run.ts";

/** Returns the start of the final text, as far as no later measurement can change it. */
function settledText(runs: readonly BenchRun[], hasKernel: boolean, isVerbose: boolean): string {
  if (runs.length === 1) return reportText(runs[0], isVerbose);
  if (!hasKernel || runs[0].kernel !== undefined) return comparisonText(runs);
  // Only differences in the network are certain to precede the kernel's section (`kindsInOrder`).
  return comparisonText(runs, contrast(runs, "Network").differing.length > 0 ? ["Network"] : []);
}

export class SectionPrinter {
  private readonly terminal: Terminal;
  private readonly hasKernel: boolean;
  private readonly isVerbose: boolean;
  private printedLength = 0;

  constructor(terminal: Terminal, hasKernel: boolean, isVerbose: boolean) {
    this.isVerbose = isVerbose;
    this.terminal = terminal;
    this.hasKernel = hasKernel;
  }

  /** Prints the sections that `runs` have gained since the last call. */
  print(runs: readonly BenchRun[]): void {
    const text = settledText(runs, this.hasKernel, this.isVerbose);
    this.terminal.out(text.slice(this.printedLength));
    this.printedLength = text.length;
  }

  /** Announces a bad verdict, because a reader who has the figures may not wait for it. */
  warn(runs: readonly BenchRun[], doubts: readonly Doubt[]): void {
    if (doubts.some(({ kind }) => kind === "failed"))
      printNote("the set-up failed, so the figures are undecided; details follow", this.terminal);
    if (runs.some((run) => faultOf(run) !== null))
      printNote("the figures include a broken path; details follow", this.terminal);
  }

  /** Marks the text after an error, which a file or pipe with only standard output would not show. */
  abandon(): void {
    this.terminal.out("\nIncomplete: a later measurement failed, so do not rely on the figures above.\n");
  }
}
