/** Evaluates `[[ … ]]` (bash reference, Conditional Constructs). */
import type { Coroutine } from "../../../host/process.ts";
import { UsageError } from "../../../util/errors.ts";
import { escapeRegex } from "../../../util/escape-regex.ts";
import { patternMatches } from "../../text/pattern.ts";
import { posixRegex } from "../../text/regex.ts";
import { compareFiles, fileTest, NUMBER_TESTS } from "../../text/test.ts";
import { isSet } from "../runtime/state.ts";
import { quotedWord } from "../runtime/tracing.ts";
import type { Condition } from "../syntax/ast.ts";
import type { Shell } from "./shell.ts";

/** Evaluates a condition and traces each test for `set -x`. */
export function* evaluateCondition(shell: Shell, test: Condition): Coroutine<boolean> {
  const { expander, state } = shell;
  switch (test.kind) {
    case "not":
      return !(yield* evaluateCondition(shell, test.operand));
    case "and":
      return (yield* evaluateCondition(shell, test.left)) && (yield* evaluateCondition(shell, test.right));
    case "or":
      return (yield* evaluateCondition(shell, test.left)) || (yield* evaluateCondition(shell, test.right));
    case "unary": {
      const text = yield* expander.text(test.operand);
      shell.trace(`[[ ${test.op} ${quotedWord(text)} ]]`);
      if (test.op === "-v") return isSet(state, text);
      const { fileView } = shell;
      const result = fileTest(test.op, text, {
        kind: (path) => fileView.kind(path),
        read: (path) => fileView.read(path),
        mode: (path) => fileView.mode(path),
        linkTo: (path) => fileView.linkTo(path),
      });
      if (result === null) throw new UsageError(`bash: ${test.op}: unary operator expected`, 2);
      return result;
    }
    case "binary":
      return yield* compare(shell, test);
  }
}

function* compare(
  shell: Shell,
  { op, left, right }: Extract<Condition, { kind: "binary" }>,
): Coroutine<boolean> {
  const { expander, state } = shell;
  const a = yield* expander.text(left);
  const isPattern = op === "==" || op === "=" || op === "!=";
  const b = yield* op === "=~"
    ? expander.pattern(right, escapeRegex)
    : isPattern
      ? expander.pattern(right)
      : expander.text(right);
  shell.trace(`[[ ${quotedWord(a)} ${op} ${b === "" ? "''" : b} ]]`);
  if (op === "=~") return matchRegex(state, a, b);
  if (isPattern) return patternMatches(b, a, state.shellOptions.has("nocasematch")) === (op !== "!=");
  if (op === "<") return a < b;
  if (op === ">") return a > b;
  if (op === "-nt" || op === "-ot" || op === "-ef")
    return compareFiles(op, a, b, (path) => shell.fileView.mtimeNs(path));
  const [x, y] = [state.number(a), state.number(b)];
  state.noteComparison(op, x - y);
  if (!Object.hasOwn(NUMBER_TESTS, op)) throw new UsageError(`bash: [[: ${op}: not modelled`, 2);
  return NUMBER_TESTS[op](x, y);
}

/** Evaluates `=~` and stores the groups in BASH_REMATCH. */
function matchRegex(state: Shell["state"], text: string, pattern: string): boolean {
  const found = posixRegex("bash: [[", pattern, true, state.shellOptions.has("nocasematch") ? "i" : "").exec(
    text,
  );
  state.setArray("BASH_REMATCH", new Map((found ?? []).map((group, i) => [String(i), group ?? ""])));
  return found !== null;
}
