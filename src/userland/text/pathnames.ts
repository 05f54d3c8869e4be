/** basename and dirname of coreutils 9.1. */
import { helpError } from "../command/options.ts";
import { getopt, lastValue, output, type Utility } from "./utility.ts";

export const basename: Utility = (argv) => {
  const options = getopt("basename", argv, "az", "s", { "--multiple": "a", "--suffix": "s", "--zero": "z" });
  const { flags, operands } = options;
  const suffix = lastValue(options, "s");
  const isList = flags.has("a") || suffix !== undefined;
  if (!isList && operands.length > 2) throw helpError("basename", `extra operand ‘${operands[2]}’`);
  const [names, end] = isList ? [operands, suffix] : [operands.slice(0, 1), operands[1]];
  const last = (name: string): string => {
    const plain = name.replace(/(?!^)\/+$/, "").replace(/^.*\/(?=.)/s, "");
    return end !== undefined && plain !== end && plain.endsWith(end)
      ? plain.slice(0, plain.length - end.length)
      : plain;
  };
  return output(names.map((name) => last(name) + (flags.has("z") ? "\0" : "\n")).join(""));
};

/** Returns the parent directory, ignoring trailing slashes. */
const parentOf = (name: string): string => {
  const plain = name.replace(/(?!^)\/+$/, "");
  return plain.includes("/") ? plain.replace(/\/+[^/]*$/, "") || "/" : ".";
};

export const dirname: Utility = (argv) => {
  const { flags, operands } = getopt("dirname", argv, "z", "", { "--zero": "z" });
  return output(operands.map((name) => parentOf(name) + (flags.has("z") ? "\0" : "\n")).join(""));
};
