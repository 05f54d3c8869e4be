/**
 * The nfacct match (libxt_nfacct.c, net/netfilter/xt_nfacct.c) updates a named counter. It matches if the
 * counter has no quota or has exceeded it.
 */
import { SysError } from "../../../../util/errors.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { quoteArg, truncateBytes } from "../../../libxtables/values.ts";
import { accountingOf } from "../../accounting.ts";
import { matchIf, type XtMatch } from "../extension.ts";

export interface NfacctMatch {
  readonly name: "nfacct";
  readonly object: string;
}

const MAX_NAME = 31;

export const NFACCT: XtMatch<NfacctMatch> = {
  name: "nfacct",
  family: "both",
  options: [{ name: "nfacct-name", arg: true, mandatory: true, minLength: 1 }],
  init: () => ({ name: "nfacct", object: "" }),
  parse: ({ value }) => {
    if (value.includes("\n")) parameterProblem("Newlines not allowed in --nfacct-name");
    return { object: truncateBytes(value, MAX_NAME) };
  },
  reads: () => "path",
  save: ({ object }) => ` --nfacct-name  ${quoteArg(object)}`,
  print: ({ object }) => ` nfacct-name  ${quoteArg(object)}`,
  check: ({ object }, { ns }) => {
    if (accountingOf(ns).has(object)) return;
    ns.kernel.printk(`xt_nfacct: accounting object \`${object}' does not exist`);
    throw new SysError("ENOENT", object);
  },
  run: ({ object }, ns) => {
    const counter = accountingOf(ns).get(object)!;
    return (skb) => matchIf(counter.count(skb));
  },
};
