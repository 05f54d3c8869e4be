/** `python3 -m json.tool`, which scripts use to pretty-print JSON. There is no interpreter. */

import { NotModelledError, UsageError } from "../../util/errors.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import { dump, parseJson } from "./jq/json.ts";
import { output, type Utility } from "./utility.ts";

export const python: Utility = (argv, context) => {
  const [m, module, ...words] = argv;
  if (m !== "-m" || module !== "json.tool")
    throw new NotModelledError(
      "Python, except for json.tool",
      "for a test server, run `python3 -m http.server PORT` or `ncat -lk PORT`",
    );
  let indent = "    ";
  let [isSorted, isAscii] = [false, true];
  const operands: string[] = [];
  while (words.length > 0) {
    const word = words.shift()!;
    if (word === "--sort-keys") isSorted = true;
    else if (word === "--no-ensure-ascii") isAscii = false;
    else if (word === "--indent") indent = " ".repeat(Number(words.shift()));
    else if (word === "--tab") indent = "\t";
    else if (word.startsWith("-")) throw new NotModelledError(`json.tool ${word}`);
    else operands.push(word);
  }
  const text = operands.length === 0 ? context.stdin : context.read(operands[0]);
  const value = text.trim() === "" ? undefined : unlessThrown(UsageError, () => parseJson(text));
  if (value === undefined) return output("", 1, "Expecting value: line 1 column 1 (char 0)\n");
  return output(`${dump(value, { indent, sorted: isSorted, ascii: isAscii })}\n`);
};
