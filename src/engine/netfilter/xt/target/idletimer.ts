/**
 * The IDLETIMER target (libxt_IDLETIMER.c, net/netfilter/xt_IDLETIMER.c) reports idle interfaces through
 * sysfs. It has no effect here.
 */
import { numberOption, truncateBytes } from "../../../libxtables/values.ts";
import { rejectRule } from "../checks.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";

export interface IdletimerTarget {
  readonly name: "IDLETIMER";
  readonly seconds: number;
  readonly label: string;
  readonly alarm: boolean;
}

const MAX_LABEL = 27;

export const IDLETIMER: XtTarget<IdletimerTarget> = {
  name: "IDLETIMER",
  family: "both",
  options: [
    { name: "timeout", arg: true, mandatory: true },
    { name: "label", arg: true, mandatory: true },
    { name: "alarm", arg: false },
  ],
  init: () => ({ name: "IDLETIMER", seconds: 0, label: "", alarm: false }),
  parse: (opt) => {
    if (opt.name === "timeout") return { seconds: numberOption("IDLETIMER", opt, 0, 0xffffffff) };
    return opt.name === "label" ? { label: truncateBytes(opt.value, MAX_LABEL) } : { alarm: true };
  },
  cacheable: true,
  onlyLogs: true,
  save: ({ seconds, label, alarm }) => ` --timeout ${seconds} --label ${label}${alarm ? " --alarm" : ""}`,
  print: ({ seconds, label, alarm }) => ` timeout:${seconds} label:${label}${alarm ? " alarm" : ""}`,
  check: ({ seconds, label }) => {
    if (seconds === 0 || seconds >= Math.floor(0x7fffffff / 1000) || label === "") rejectRule("IDLETIMER");
  },
  run: () => () => XT_CONTINUE,
};
