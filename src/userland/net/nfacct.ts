/** nfacct 1.0.2: manages the accounting objects that `iptables -m nfacct` updates. */

import { nfacctAdd, nfacctDelete, nfacctFlush, nfacctObjects } from "../../engine/ctl/nfacct.ts";
import { parseNumber } from "../../engine/libxtables/names.ts";
import type { AccountingObject, Quota } from "../../engine/netfilter/accounting.ts";
import { NotModelledError, strerror, UsageError } from "../../util/errors.ts";
import type { Tool, ToolContext } from "../command/tool.ts";
import { formatUsage } from "./usage.ts";

const VERSION = "nfacct v1.0.2";
const COMMANDS: readonly string[] = ["list", "get", "add", "delete", "flush", "restore", "version", "help"];
const USAGE = formatUsage("nfacct COMMAND [NAME] [ARGUMENT]...", {
  Commands: COMMANDS,
});

const usageError = (text: string): UsageError => new UsageError(`${VERSION}: ${text}\n`, 1);
const digits = (value: number): string => String(value).padStart(20, "0");

function objectText({ name, packets, bytes, quota, overQuota }: AccountingObject): string {
  const limit =
    quota === null
      ? ""
      : `, quota = ${digits(quota.limit)}, mode = ${quota.mode}, overquota = ${overQuota ? "yes" : "no"}`;
  return `{ pkts = ${digits(packets)}, bytes = ${digits(bytes)}${limit} } = ${name};\n`;
}

function objectXml({ name, packets, bytes }: AccountingObject): string {
  return `<obj><name>${name}</name><pkts>${digits(packets)}</pkts><bytes>${digits(bytes)}</bytes></obj>\n`;
}

/** Formats objects for `list [reset] [xml]` and `get NAME [reset] [xml]`, then resets them if requested. */
function show(objects: readonly AccountingObject[], args: readonly string[]): string {
  if (args.some((arg) => arg !== "reset" && arg !== "xml")) throw usageError("unknown argument");
  const text = args.includes("xml")
    ? `<?xml version="1.0" encoding="utf-8"?>\n<nfacct>\n${objects.map(objectXml).join("")}</nfacct>\n`
    : objects.map(objectText).join("");
  if (args.includes("reset")) for (const object of objects) object.reset();
  return text;
}

function quota(args: readonly string[]): Quota | null {
  if (args.length === 0) return null;
  if (args.length > 2) throw usageError("too many arguments");
  const [mode, text] = args;
  if (text === undefined) throw usageError("missing quota value");
  if (mode !== "byte" && mode !== "packet") throw usageError('argument must "byte" or "packet"');
  const limit = parseNumber(text);
  if (limit === null) throw usageError("error reading quota");
  return { mode, limit };
}

function restore({ ns, stdin }: ToolContext): void {
  for (const line of stdin.split("\n").filter((each) => each !== "")) {
    const [, packets, bytes, name] = /^\{ pkts = (\d+), bytes = (\d+) \} = (.*);$/.exec(line) ?? [];
    if (name === undefined) throw usageError("invalid line");
    nfacctAdd(ns, name, null, Number(packets), Number(bytes));
  }
}

function perform([command, ...args]: readonly string[], context: ToolContext): string {
  const { ns } = context;
  if (command === "list") return show(nfacctObjects(ns), args);
  if (command === "version") return `${VERSION}\n`;
  if (command === "help") return USAGE;
  if (command === "flush") nfacctFlush(ns);
  else if (command === "restore") restore(context);
  else {
    const [name, ...more] = args;
    if (name === undefined) throw usageError("missing object name");
    if (command === "get") return show(nfacctObjects(ns, name), more);
    if (command === "add") nfacctAdd(ns, name, quota(more));
    else nfacctDelete(ns, name);
  }
  return "";
}

export const nfacct: Tool<readonly string[], string> = {
  name: "nfacct",
  parse: (argv) => {
    if (argv.length === 0) throw new UsageError(USAGE, 1);
    if (argv[0] === "monitor") throw new NotModelledError("nfacct monitor");
    if (!COMMANDS.includes(argv[0])) throw usageError(`Unknown command: ${argv[0]}\n${USAGE.trimEnd()}`);
    return argv;
  },
  run: perform,
  failure: ({ code }) => ({ stdout: "", stderr: `${VERSION}: error: ${strerror(code)}\n`, status: 1 }),
};
