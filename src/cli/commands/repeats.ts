/** Handles an option that is given more than once. Commander alone would silently keep the last value. */

import type { Command, Option, OptionValues } from "commander";
import { wrap } from "../../util/wrap.ts";
import type { Terminal } from "../io/terminal.ts";

const QUERY_LISTS = ["to", "ports", "source", "source-ports", "open", "only-open"];
/** The options that say what an assertion is about. */
const SUBJECTS = [
  "from",
  "to",
  "baseline",
  "expect",
  "shard",
  "host",
  "max-outage",
  "max-failed",
  "min-idle",
  "min-connections",
  "min-rate",
];
const ASSERTIONS = [
  "open",
  "onlyOpen",
  "baseline",
  "maxOutage",
  "maxFailed",
  "minIdle",
  "minConnections",
  "minRate",
  "keepsAddress",
];

const hasAssertion = (command: string, values: OptionValues): boolean =>
  command === "diff" || command === "sweep" || ASSERTIONS.some((key) => values[key] !== undefined);

/** The parser of a repeatable option collects its values. `--set` can still name one parameter twice. */
const collects = (option: Option): boolean =>
  option.description.includes("repeatable") && option.name() !== "set";

/** Makes lists add up. Of other values the last one applies, unless that would drop an assertion. */
export function handleRepeats(command: Command, terminal: Terminal): void {
  const isQuery = ["reach", "diff"].includes(command.name());
  for (const option of command.options) {
    const name = option.name();
    if (!option.required || collects(option)) continue;
    const values: string[] = [];
    const set = (value?: string): Command => command.setOptionValue(option.attributeName(), value);
    command.on(`option:${name}`, (value: string) => values.push(value));
    command.hook("preAction", () => {
      const distinct = [...new Set(values)];
      const targets = new Set(distinct.map((value) => (name === "set" ? value.split("=")[0] : name)));
      if (distinct.length === targets.size) return;
      if (isQuery && QUERY_LISTS.includes(name))
        set(distinct.filter((value) => value !== "none" || !name.endsWith("open")).join(","));
      else if (isQuery && name === "protocol") set(undefined);
      else if (SUBJECTS.includes(name) && hasAssertion(command.name(), command.opts()))
        command.error(`--${name} takes one value; run the command once for each of ${distinct.join(", ")}`);
      else {
        const what = name === "set" ? "a parameter of --set" : `--${name}`;
        terminal.err(`${wrap(`note: ${what} is given more than once; the last value applies`)}\n`);
      }
    });
  }
}
