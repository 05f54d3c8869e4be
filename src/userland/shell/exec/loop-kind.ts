/** Reads from the syntax of a `while` loop, or of a `for ((...))` loop, whether it can end. */

import type { LoopKind } from "../runtime/activity.ts";
import { plannedIn, UNKNOWN_TEXT, withFunctionBodies } from "../runtime/planned-programs.ts";
import type { ShellState } from "../runtime/state.ts";
import type { Command } from "../syntax/ast.ts";

export type OpenLoop = Extract<Command, { kind: "while" | "cfor" }>;

const LEAVING: readonly string[] = ["break", "exit", "return", "kill", "source", "."];
const IDLING: readonly string[] = ["sleep", "wait", "echo", "printf", "date", "true", "false", ":"];

function isUnconditional(loop: OpenLoop): boolean {
  if (loop.kind === "cfor")
    return loop.test.parts.every((part) => part.kind === "text" && part.text.trim() === "");
  const [test, other] = loop.condition.lists.flatMap(({ items }) =>
    items.flatMap(({ pipeline }) => pipeline.commands),
  );
  const constant = loop.until ? /^false$/ : /^(?:true|:|\[ (?:1|true) \]|sleep [\w.]+)$/;
  return other === undefined && test?.kind === "simple" && constant.test(test.text);
}

export function loopKind(loop: OpenLoop, { functions }: ShellState): LoopKind {
  const scripts = loop.kind === "while" ? [loop.condition, loop.body] : [loop.body];
  const names = new Set(withFunctionBodies(scripts.flatMap(plannedIn), functions).map(({ name }) => name));
  const mayLeave = [...names].some((name) => LEAVING.includes(name) || name.includes(UNKNOWN_TEXT));
  if (mayLeave || !isUnconditional(loop)) return "conditional";
  return names.has("sleep") && [...names].every((name) => IDLING.includes(name)) ? "idle" : "endless";
}
