/**
 * Lets a kernel setting succeed if its result is already there. No record shows that after a reboot has removed the
 * fault, or after the operator has typed the command, and the tool's error would stop every run.
 */

import { entered, type Step, type StepKind } from "../../inspect/fix/remedy.ts";
import { type ShellCode, shellFunction } from "../../inspect/fix/shell-function.ts";
import { anyOf, command, pipeline } from "../../inspect/fix/shell-line.ts";

const ERROR_IS = shellFunction(
  "error_is PATTERN passes if this command's error shows that it had nothing to do.",
  ['grep -qE "$1" $journal/errors || return', 'echo "  Skipped a command that is done." >$journal/errors'],
);

const NO_ENTRY = "answers: No such (process|file)";
const NO_DEVICE = "Cannot find device";
const NO_RULE = "matching rule exist|No chain/target/match|Chain .* does not exist|not added";

/** The errors of a removal whose object is gone, as extended regular expressions. */
const GONE: Partial<Record<StepKind, string>> = {
  iptables: NO_RULE,
  ip6tables: NO_RULE,
  // The lookup of a missing rule leaves `handle` without a number.
  nft: "unexpected (newline|end of file)|process rule: No such file|element does not exist",
  route: `${NO_ENTRY}|${NO_DEVICE}|table does not exist`,
  interface: `${NO_ENTRY}|${NO_DEVICE}|Cannot assign|ddress not found|handle of zero`,
  entry: `${NO_ENTRY}|${NO_DEVICE}| 0 flow entries`,
  ipsec: NO_ENTRY,
  ipvs: "No such service",
};

/** By the words that name an addition: its error if that very object exists. */
const EXISTS: readonly (readonly [string, string])[] = [
  ["-N", "already exists"],
  ["ipset add", "already added"],
  ["addr add", "File exists|already assigned"],
  ["ip rule add", "File exists"],
];

/** Returns the code of a step that has only a `line`, with the test that follows its failure. It needs a journal. */
export function tolerantCode(one: Step): ShellCode {
  const { kind, object, line, operands = [] } = one;
  const action = entered(one, line);
  const has = (words: string): boolean => words.split(" ").every((word) => operands.includes(word));
  // A route to the same prefix with another next hop gives the same error.
  if (kind === "route" && has("route add"))
    return {
      statements: [anyOf(action, pipeline(entered(one, line.replace(" add ", " show ")), "grep -q ."))],
    };
  const isRemoval = object === "conntrack" || ["del", "delete", "-D"].some(has);
  const pattern = isRemoval ? GONE[kind] : EXISTS.find(([words]) => has(words))?.[1];
  return pattern === undefined
    ? { statements: [action] }
    : { statements: [anyOf(action, command(ERROR_IS.name, pattern))], uses: [ERROR_IS] };
}
