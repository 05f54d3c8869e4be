/**
 * The SECMARK target (libxt_SECMARK.c, net/netfilter/xt_SECMARK.c) labels packets for SELinux. SELinux is not
 * modelled, so any context is accepted and the label has no effect.
 */
import { truncateBytes } from "../../../libxtables/values.ts";
import { rejectRule } from "../checks.ts";
import { type RuleContext, XT_CONTINUE, type XtTarget } from "../extension.ts";

export interface SecmarkTarget {
  readonly name: "SECMARK";
  readonly context: string;
}

/** SECMARK_SECCTX_MAX */
const MAX_CONTEXT = 255;

/** Requires the mangle or security table, the only ones that may change security marks. */
export function requireSecurityTable({ table }: RuleContext, name: string): void {
  if (table !== "mangle" && table !== "security") rejectRule(name);
}

export const SECMARK: XtTarget<SecmarkTarget> = {
  name: "SECMARK",
  family: "both",
  options: [{ name: "selctx", arg: true, mandatory: true }],
  init: () => ({ name: "SECMARK", context: "" }),
  parse: ({ value }) => ({ context: truncateBytes(value, MAX_CONTEXT) }),
  cacheable: true,
  reads: () => "path",
  save: ({ context }) => ` --selctx ${context}`,
  print: ({ context }) => ` SECMARK selctx ${context}`,
  check: ({ context }, ctx) => {
    requireSecurityTable(ctx, "SECMARK");
    if (context === "") rejectRule("SECMARK");
  },
  run: () => () => XT_CONTINUE,
};
