/** Handles an option that is given more than once. Commander alone would silently keep the last value. */

import type { Command, OptionValues } from "commander";
import { wrap } from "../../util/wrap.ts";
import type { Terminal } from "../io/terminal.ts";

const QUERY_LISTS = ["to", "ports", "source", "source-ports", "open", "only-open"];
/** The options whose parsers collect their values, by command. */
const COLLECTED: Readonly<Record<string, readonly string[]>> = {
  live: ["from", "forward", "tap"],
  diff: ["run"],
  load: ["at"],
  pcap: ["gossip-key"],
  stitch: ["dumps"],
};
/** The options that say what an assertion is about. */
const SUBJECTS = ["from", "to", "baseline", "expect", "shard", "host", "max-outage", "max-failed"];

const hasAssertion = (
  command: string,
  { open, onlyOpen, baseline, maxOutage, maxFailed }: OptionValues,
): boolean =>
  command === "diff" ||
  command === "sweep" ||
  (open ?? onlyOpen ?? baseline ?? maxOutage ?? maxFailed) !== undefined;

/** Makes lists add up. Of other values the last one applies, unless that would drop an assertion. */
export function handleRepeats(command: Command, terminal: Terminal): void {
  const isQuery = ["reach", "diff"].includes(command.name());
  for (const option of command.options) {
    const name = option.name();
    if (!option.required || COLLECTED[command.name()]?.includes(name)) continue;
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
