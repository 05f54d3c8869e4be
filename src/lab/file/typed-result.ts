/** Describes a command that was typed at a prompt in the form of a lab file's results. */
import type { ShellResult } from "../live/results.ts";
import type { CommandResult } from "./command-result.ts";
import { NO_BINDINGS } from "./expectation.ts";

/** The part of a result whose command has no expected output. */
export const UNCHECKED = { lines: [], ok: null, problem: null, diff: [], bindings: NO_BINDINGS } as const;

/** Returns the result of a command that ran from `atNs` to `endNs`. It has no position and no expected output. */
export function typedResult(
  machine: string,
  text: string,
  result: ShellResult,
  atNs: number,
  endNs: number,
): CommandResult {
  const position = { block: 0, indent: "", line: 0, col: 0, outputFrom: 0, outputTo: 0 };
  const prompt = { kind: "machine", name: machine } as const;
  const command = { prompt, machine, text, expected: [], status: null, ...position };
  return { ...UNCHECKED, command, result, atNs, tookNs: endNs - atNs };
}
