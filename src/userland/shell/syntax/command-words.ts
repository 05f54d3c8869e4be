/** Collects the command names and function definitions of a script, for checks before it runs. */
import { match } from "ts-pattern";
import type { Command, Script, SimpleCommand, Word } from "./ast.ts";

export interface CommandWords {
  readonly words: Word[];
  /** The simple commands, including those that only assign variables. */
  readonly commands: SimpleCommand[];
  readonly functions: string[];
}

export function commandWords(
  script: Script,
  found: CommandWords = { words: [], commands: [], functions: [] },
): CommandWords {
  for (const list of script.lists)
    for (const { pipeline } of list.items) for (const command of pipeline.commands) collect(command, found);
  return found;
}

function collect(command: Command, found: CommandWords): void {
  const inside = (script: Script | null) => {
    if (script !== null) commandWords(script, found);
  };
  match(command)
    .with({ kind: "simple" }, (simple) => {
      found.commands.push(simple);
      if (simple.words.length > 0) found.words.push(simple.words[0].word);
    })
    .with({ kind: "if" }, ({ branches, otherwise }) => {
      for (const { condition, body } of branches) [condition, body].forEach(inside);
      inside(otherwise);
    })
    .with({ kind: "case" }, ({ branches }) => {
      for (const { body } of branches) inside(body);
    })
    .with({ kind: "function" }, ({ name, body }) => {
      found.functions.push(name);
      collect(body, found);
    })
    .with({ kind: "while" }, ({ condition, body }) => {
      [condition, body].forEach(inside);
    })
    .with({ kind: "for" }, { kind: "select" }, { kind: "cfor" }, { kind: "group" }, ({ body }) =>
      inside(body),
    )
    .with({ kind: "arithmetic" }, { kind: "condition" }, () => {})
    .exhaustive();
}
