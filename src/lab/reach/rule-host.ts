/** What differs for the host of a rule file, whose sockets, addresses and routes are unknown. */

import { formatIp4 } from "../../engine/wire/address.ts";
import { OTHER_INTERFACE, type RuleHost } from "../import/rule-file/types.ts";
import type { Lab } from "../lab.ts";
import type { Cause } from "./listeners.ts";

export const ruleHostOf = ({ spec }: Lab): RuleHost | undefined => spec.machines[0]?.rules;

/** Returns the doubt about a request that was not delivered, if another route could deliver it. */
export function routeCause(
  { addresses, guests }: RuleHost,
  dialled: number,
  destination: number,
  isTranslated: boolean,
): Cause | null {
  // REDIRECT selects the invented address, where the real host may have one that a rule names.
  const isKnown = isTranslated
    ? addresses.every((addr) => addr === destination)
    : addresses.includes(dialled);
  if (isKnown || guests.has(destination)) return null;
  return {
    name: "unknown route",
    kind: "guessed",
    what: `the rules do not say where ${isTranslated ? `the NAT target ${formatIp4(destination | 0)}` : "that address"} is`,
    remedy: `${addresses.includes(dialled) ? "" : "leave out --to, or "}use the output of \`meshwire collect | sudo sh\``,
  };
}

export const assumptionsOf = ({ addresses, assumptions }: RuleHost): string[] => [
  "every port listens, also behind DNAT",
  "forwarding is on",
  `${formatIp4(addresses[0] | 0)} stands for the host's address${addresses.length > 1 ? ", and the destinations that its input rules name are its own too" : ""}`,
  `\`${OTHER_INTERFACE}\` is any interface that no rule names`,
  ...assumptions,
];
