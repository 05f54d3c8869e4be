/**
 * The CLASSIFY target (libxt_CLASSIFY.c, net/netfilter/xt_CLASSIFY.c) sets a packet's priority to a tc class.
 */
import { parameterProblem } from "../../../libxtables/options.ts";
import { FWD, OUT, POST } from "../checks.ts";
import { pathOnly, XT_CONTINUE, type XtTarget } from "../extension.ts";

export interface ClassifyTarget {
  readonly name: "CLASSIFY";
  readonly major: number;
  readonly minor: number;
}

const hex4 = (value: number): string => value.toString(16).padStart(4, "0");

export const CLASSIFY: XtTarget<ClassifyTarget> = {
  name: "CLASSIFY",
  family: "both",
  options: [{ name: "set-class", arg: true, mandatory: true }],
  init: () => ({ name: "CLASSIFY", major: 0, minor: 0 }),
  parse: ({ value }) => {
    // Like sscanf("%x:%x"), ignore trailing text.
    const found = /^\s*(?:0x)?([0-9a-f]+):\s*(?:0x)?([0-9a-f]+)/i.exec(value);
    if (found === null) parameterProblem(`Bad class value "${value}"`);
    const [major, minor] = found.slice(1).map((digits) => Number.parseInt(digits, 16) & 0xffff);
    return { major, minor };
  },
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "path",
  save: ({ major, minor }) => ` --set-class ${hex4(major)}:${hex4(minor)}`,
  print: ({ major, minor }) => ` CLASSIFY set ${major.toString(16)}:${minor.toString(16)}`,
  hooks: OUT | FWD | POST,
  run: ({ major, minor }) => {
    const priority = (major << 16) | minor;
    return (skb) => {
      skb.priority = priority;
      return XT_CONTINUE;
    };
  },
};
