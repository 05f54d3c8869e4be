/**
 * The CONNSECMARK target (libxt_CONNSECMARK.c, net/netfilter/xt_CONNSECMARK.c) copies security marks between
 * packets and connections. It has no effect, because SELinux is not modelled.
 */

import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";
import { requireSecurityTable } from "./secmark.ts";

export interface ConnsecmarkTarget {
  readonly name: "CONNSECMARK";
  readonly mode: "save" | "restore";
}

export const CONNSECMARK: XtTarget<ConnsecmarkTarget> = {
  name: "CONNSECMARK",
  family: "both",
  options: [
    { name: "save", arg: false, excludes: ["restore"] },
    { name: "restore", arg: false, excludes: ["save"] },
  ],
  noOptionError: "CONNSECMARK target: parameter required",
  init: () => ({ name: "CONNSECMARK", mode: "save" }),
  parse: ({ name }) => ({ mode: name === "save" ? "save" : "restore" }),
  cacheable: true,
  reads: () => "path",
  save: ({ mode }) => ` --${mode}`,
  print: ({ mode }) => ` CONNSECMARK ${mode}`,
  check: (_, ctx) => requireSecurityTable(ctx, "CONNSECMARK"),
  holds: () => HOLDS_CONNTRACK,
  run: () => () => XT_CONTINUE,
};
