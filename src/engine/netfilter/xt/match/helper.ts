/**
 * The helper match (libxt_helper.c, net/netfilter/xt_helper.c) tests the helper of a related connection's
 * master.
 */

import { quoteArg, truncateBytes } from "../../../libxtables/values.ts";
import { ctOf } from "../../conntrack/conntrack.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { matchIf, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface HelperMatch {
  readonly name: "helper";
  readonly helper: string;
  readonly invert: boolean;
}

const MAX_NAME = 29;

export const HELPER: XtMatch<HelperMatch> = {
  name: "helper",
  family: "both",
  options: [{ name: "helper", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "helper", helper: "", invert: false }),
  parse: ({ value, invert }) => ({ helper: truncateBytes(value, MAX_NAME), invert }),
  pure: true,
  reads: () => "path",
  save: ({ helper, invert }) => `${not(invert)} --helper ${quoteArg(helper)}`,
  print: ({ helper, invert }) => ` helper match ${invert ? "! " : ""}"${helper}"`,
  holds: () => HOLDS_CONNTRACK,
  run:
    ({ helper, invert }) =>
    (skb) => {
      const assigned = ctOf(skb)?.master?.extended?.helper ?? null;
      if (assigned === null) return matchIf(invert);
      return matchIf((helper === "" || helper.startsWith(assigned.name)) !== invert);
    },
};
