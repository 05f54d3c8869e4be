/** uniq of coreutils 9.1. */
import { helpError } from "../command/options.ts";
import { countOf } from "./head-tail.ts";
import { getopt, lastValue, output, recordsOf, textsOf, type Utility } from "./utility.ts";

export const uniq: Utility = (argv, context) => {
  const options = getopt("uniq", argv, "cduiDz", "wfs", {
    "--count": "c",
    "--repeated": "d",
    "--all-repeated": "D::",
    "--group": "group::",
    "--unique": "u",
    "--ignore-case": "i",
    "--zero-terminated": "z",
    "--check-chars": "w",
    "--skip-fields": "f",
    "--skip-chars": "s",
  });
  const { flags, operands } = options;
  const [from, to, other] = operands;
  if (other !== undefined) throw helpError("uniq", `extra operand ‘${other}’`);
  const { texts, errors } = textsOf("uniq", from === undefined ? [] : [from], context);
  if (errors !== "") return output("", 1, errors);
  const [fields, skipped, width] = ["f", "s", "w"].map((letter) => lastValue(options, letter));
  /** Returns the part of a line that is compared. */
  const keyOf = (line: string): string => {
    const rest = line.replace(new RegExp(`^(?:\\s*\\S+){0,${countOf("uniq", fields ?? "0")}}`), "");
    const start = countOf("uniq", skipped ?? "0");
    const part = rest.slice(start, width === undefined ? undefined : start + countOf("uniq", width));
    return flags.has("i") ? part.toLowerCase() : part;
  };
  const end = flags.has("z") ? "\0" : "\n";
  const groups: string[][] = [];
  for (const line of recordsOf(texts[0].text, end)) {
    const last = groups.at(-1);
    if (last !== undefined && keyOf(last[0]) === keyOf(line)) last.push(line);
    else groups.push([line]);
  }
  const repeats = flags.has("d") || flags.has("D");
  const wanted = groups.filter(({ length }) => (!repeats || length > 1) && (!flags.has("u") || length === 1));
  const shown = wanted.map((lines) => {
    const all = flags.has("D") || flags.has("group") ? lines : lines.slice(0, 1);
    const count = flags.has("c") ? `${String(lines.length).padStart(7)} ` : "";
    return all.map((line) => count + line + end).join("");
  });
  const text = shown.join(flags.has("group") ? end : "");
  if (to === undefined || to === "-") return output(text);
  context.write(to, text);
  return output("");
};
