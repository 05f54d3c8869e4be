/** dmesg(1) of util-linux: prints the kernel log. */
import { formatCtime, wallTimeAt } from "../../engine/sim/wall-clock.ts";
import { UsageError } from "../../util/errors.ts";
import { readOptions, type Syntax, tryHelp } from "../command/options.ts";
import type { Tool } from "../command/tool.ts";

interface DmesgArgs {
  /** Timestamp format. */
  readonly time: "boot" | "wall" | "none";
  readonly clear: boolean;
  readonly print: boolean;
}

const SYNTAX: Syntax = {
  letters: "TtcC",
  longs: { ctime: "T", notime: "t", "read-clear": "c", clear: "C" },
  usage: tryHelp("dmesg"),
};
const NS_PER_US = 1000;

function stamp(atNs: number, upSinceNs: number, time: DmesgArgs["time"]): string {
  if (time === "none") return "";
  if (time === "wall") return `[${formatCtime(wallTimeAt(atNs))}] `;
  const us = Math.floor((atNs - upSinceNs) / NS_PER_US);
  const seconds = String(Math.floor(us / 1e6)).padStart(5);
  return `[${seconds}.${String(us % 1e6).padStart(6, "0")}] `;
}

export const dmesg: Tool<DmesgArgs, string> = {
  name: "dmesg",
  parse(argv) {
    const { options, operands } = readOptions("dmesg", argv, SYNTAX);
    if (operands.length > 0) throw new UsageError(`dmesg: bad usage\n${SYNTAX.usage}`);
    const letters = options.map(({ option }) => option).join("");
    const time = /t[^T]*$/.test(letters) ? "none" : letters.includes("T") ? "wall" : "boot";
    return { time, clear: /[cC]/.test(letters), print: !letters.includes("C") };
  },
  run(args, { machine }) {
    const { log, upSinceNs } = machine.kernel;
    const text = log.map(({ atNs, text }) => `${stamp(atNs, upSinceNs, args.time)}${text}\n`).join("");
    if (args.clear) log.length = 0;
    return args.print ? text : "";
  },
};
