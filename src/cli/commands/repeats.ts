/** Handles an option that is given more than once. Commander alone would silently keep the last value. */

import { type Command, Option } from "commander";
import type { Option as QuestionOption } from "../../questions/options.ts";
import { printNote } from "../../questions/output.ts";
import type { Terminal } from "../io/terminal.ts";

interface Repeats extends Pick<QuestionOption, "role"> {
  /** Its parser keeps every value. */
  readonly addsUp?: boolean;
}

const repeats = new WeakMap<Option, Repeats>();

export function withRepeats(option: Option, rule: Repeats): Option {
  repeats.set(option, rule);
  return option;
}

export const repeatable = (option: Option): Option => withRepeats(option, { addsUp: true });

/** Returns an option that collects its values in a list. */
export const listOption = (flags: string, help: string): Option =>
  repeatable(
    new Option(flags, help).argParser((text, earlier: readonly string[] = []) => [...earlier, text]),
  );

/** A repeated assertion would drop the first one. */
export const asserting = (option: Option): Option => withRepeats(option, { role: "assertion" });

const hasAssertion = (command: Command): boolean =>
  command.options.some(
    (option) =>
      repeats.get(option)?.role === "assertion" &&
      command.getOptionValue(option.attributeName()) !== undefined,
  );

/** The last value applies, unless that would drop an assertion. */
export function handleRepeats(command: Command, terminal: Terminal): void {
  for (const option of command.options) {
    const name = option.name();
    const { addsUp, role } = repeats.get(option) ?? {};
    if (!option.required || addsUp) continue;
    const values = new Set<string>();
    command.on(`option:${name}`, (value: string) => values.add(value));
    command.hook("preAction", () => {
      // `--set` collects its values, but can still name one parameter twice.
      const targets = new Set([...values].map((value) => (name === "set" ? value.split("=")[0] : name)));
      if (values.size === targets.size) return;
      if (role !== undefined && hasAssertion(command))
        command.error(
          `--${name} takes one value; run the command once for each of ${[...values].join(", ")}`,
        );
      const what = name === "set" ? "a parameter of --set" : `--${name}`;
      printNote(`${what} is given more than once; the last value applies`, terminal);
    });
  }
}
