/** The mac match (libxt_mac.c, net/netfilter/xt_mac.c) tests the Ethernet source address. */

import { parameterProblem } from "../../../libxtables/options.ts";
import { formatMac, parseMac } from "../../../wire/address.ts";
import { ETH_HLEN, ethSrcHi, ethSrcLo } from "../../../wire/ethernet.ts";
import { forbidHooks, OUT, POST } from "../checks.ts";
import { MATCH_NO, matchIf, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface MacMatch {
  readonly name: "mac";
  readonly hi: number;
  readonly lo: number;
  readonly invert: boolean;
}

export const MAC: XtMatch<MacMatch> = {
  name: "mac",
  family: "both",
  options: [{ name: "mac-source", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "mac", hi: 0, lo: 0, invert: false }),
  parse: ({ value, invert }) => {
    const { hi, lo } = parseMac(value) ?? parameterProblem("Invalid MAC address specified.");
    return { hi, lo, invert };
  },
  pure: true,
  reads: () => "client",
  save: ({ hi, lo, invert }) => `${not(invert)} --mac-source ${formatMac(hi, lo)}`,
  print: ({ hi, lo, invert }) => ` MAC ${invert ? "! " : ""}${formatMac(hi, lo)}`,
  check: (_, ctx) => forbidHooks(ctx, OUT | POST, "mac"),
  run:
    ({ hi, lo, invert }) =>
    ({ view, data, macOff }) => {
      if (macOff < 0 || macOff + ETH_HLEN > data) return MATCH_NO;
      return matchIf((ethSrcHi(view, macOff) === hi && ethSrcLo(view, macOff) === lo) !== invert);
    },
};
