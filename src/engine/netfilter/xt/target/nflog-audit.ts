/**
 * The NFLOG and AUDIT targets (libxt_NFLOG.c, libxt_AUDIT.c; xt_NFLOG.c and xt_AUDIT.c in net/netfilter).
 * They have no effect, because the daemons that they report to are not modelled.
 */
import { parameterProblem } from "../../../libxtables/options.ts";
import { numberOption, quoteArg, truncateBytes } from "../../../libxtables/values.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";

export interface NflogTarget {
  readonly name: "NFLOG";
  readonly group: number;
  readonly prefix: string;
  readonly length: number;
  /** Whether `length` comes from --nflog-size instead of --nflog-range. */
  readonly copies: boolean;
  readonly threshold: number;
}

export interface AuditTarget {
  readonly name: "AUDIT";
  readonly type: "accept" | "drop" | "reject";
}

const MAX_PREFIX = 63;
const RANGE_WARNING =
  "warn: --nflog-range has never worked and is no longer supported, please use --nflog-size instead";

function nflogText({ prefix, group, copies, length, threshold }: NflogTarget, dashes: string): string {
  const size = copies
    ? ` ${dashes}nflog-size ${length}`
    : length === 0
      ? ""
      : ` ${dashes}nflog-range ${length}`;
  return (
    (prefix === "" ? "" : ` ${dashes}nflog-prefix ${quoteArg(prefix)}`) +
    (group === 0 ? "" : ` ${dashes}nflog-group ${group}`) +
    size +
    (threshold === 0 ? "" : ` ${dashes}nflog-threshold ${threshold}`)
  );
}

export const NFLOG: XtTarget<NflogTarget> = {
  name: "NFLOG",
  family: "both",
  options: [
    { name: "nflog-group", arg: true },
    { name: "nflog-prefix", arg: true, minLength: 1 },
    { name: "nflog-range", arg: true, excludes: ["nflog-size"] },
    { name: "nflog-size", arg: true, excludes: ["nflog-range"] },
    { name: "nflog-threshold", arg: true },
  ],
  init: () => ({ name: "NFLOG", group: 0, prefix: "", length: 0, copies: false, threshold: 0 }),
  parse: (opt) => {
    const { name, value } = opt;
    if (name === "nflog-prefix") {
      if (value.includes("\n")) parameterProblem("Newlines not allowed in --log-prefix");
      return { prefix: truncateBytes(value, MAX_PREFIX) };
    }
    if (name === "nflog-group") return { group: numberOption("NFLOG", opt, 0, 0xffff) };
    if (name === "nflog-threshold") return { threshold: numberOption("NFLOG", opt, 0, 0xffff) };
    return { length: numberOption("NFLOG", opt, 0, 0xffffffff), copies: name === "nflog-size" };
  },
  finish: (spec, seen) => {
    seen.get("nflog-range")?.warn(RANGE_WARNING);
    return spec;
  },
  cacheable: true,
  onlyLogs: true,
  save: (spec) => nflogText(spec, "--"),
  print: (spec) => nflogText(spec, ""),
  run: () => () => XT_CONTINUE,
};

export const AUDIT: XtTarget<AuditTarget> = {
  name: "AUDIT",
  family: "both",
  options: [{ name: "type", arg: true, mandatory: true }],
  init: () => ({ name: "AUDIT", type: "accept" }),
  parse: ({ value }) => {
    const type = value.toLowerCase();
    if (type !== "accept" && type !== "drop" && type !== "reject")
      parameterProblem(`Bad action type value "${value}"`);
    return { type };
  },
  cacheable: true,
  onlyLogs: true,
  save: ({ type }) => ` --type ${type}`,
  print: ({ type }) => ` AUDIT ${type}`,
  run: () => () => XT_CONTINUE,
};
