/** The state match (libxt_state.c, net/netfilter/xt_state.c), the predecessor of `-m conntrack --ctstate`. */

import { parameterProblem } from "../../../libxtables/options.ts";
import { bitList, bitNames } from "../../../libxtables/values.ts";
import { ctOf } from "../../conntrack/conntrack.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { CT_STATE_NAMES, CT_STATE_SNAT, stateBit, stateLookupOrder } from "../ct-states.ts";
import { matchIf, pathOnly, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface StateMatch {
  readonly name: "state";
  readonly states: number;
  readonly invert: boolean;
}

const NAMES: ReadonlyMap<string, number> = new Map(
  [...CT_STATE_NAMES].filter(([, bit]) => bit < CT_STATE_SNAT),
);
const LOOKUP = stateLookupOrder(NAMES);

function badState(rest: string, last: boolean): never {
  if (last && rest === "")
    parameterProblem('"--state" requires a list of states with no spaces, e.g. ESTABLISHED,RELATED');
  return parameterProblem(`Bad state "${rest}"`);
}

export const STATE: XtMatch<StateMatch> = {
  name: "state",
  family: "both",
  options: [{ name: "state", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "state", states: 0, invert: false }),
  parse: ({ value, invert }) => ({ states: bitList(value, LOOKUP, badState), invert }),
  pure: true,
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "path",
  save: ({ states, invert }) => `${not(invert)} --state ${bitNames(states, NAMES)}`,
  print: ({ states, invert }) => `${not(invert)} state ${bitNames(states, NAMES)}`,
  holds: () => HOLDS_CONNTRACK,
  run:
    ({ states, invert }) =>
    (skb) =>
      matchIf(((states & stateBit(skb, ctOf(skb))) !== 0) !== invert),
};
