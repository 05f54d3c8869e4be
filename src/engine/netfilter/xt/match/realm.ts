/**
 * The realm match (libipt_realm.c, net/netfilter/xt_realm.c). Every emulated route is in realm 0, "cosmos".
 */
import { namedMaskOption, namedMaskText } from "../../../libxtables/values.ts";
import { forbidHooks, PRE } from "../checks.ts";
import { matchIf, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface RealmMatch {
  readonly name: "realm";
  readonly realm: number;
  readonly mask: number;
  readonly invert: boolean;
}

/** Names from /etc/iproute2/rt_realms. */
const NAMES = new Map([["cosmos", 0]]);

export const REALM: XtMatch<RealmMatch> = {
  name: "realm",
  family: "ip",
  options: [{ name: "realm", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "realm", realm: 0, mask: -1, invert: false }),
  parse: (opt) => {
    const [realm, mask] = namedMaskOption("realm", opt, NAMES);
    return { realm, mask, invert: opt.invert };
  },
  pure: true,
  cacheable: true,
  reads: () => "path",
  save: ({ realm, mask, invert }) => `${not(invert)} --realm ${namedMaskText(realm, mask, NAMES)}`,
  print: ({ realm, mask, invert }, numeric) =>
    `${not(invert)} realm ${namedMaskText(realm, mask, numeric ? null : NAMES)}`,
  check: (_, ctx) => forbidHooks(ctx, PRE, "realm"),
  run: ({ realm, invert }) => {
    const result = matchIf((realm === 0) !== invert);
    return () => result;
  },
};
