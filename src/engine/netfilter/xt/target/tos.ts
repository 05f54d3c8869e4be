/** The TOS and DSCP targets (libxt_TOS.c, libxt_DSCP.c, net/netfilter/xt_DSCP.c). */

import type { Skb } from "../../../core/skb.ts";
import { exclusiveOptions, type ParsedOption } from "../../../libxtables/options.ts";
import { dscpClass, hexByte, tosName, tosOption } from "../../../libxtables/tos.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { csumReplace2 } from "../../../wire/checksum.ts";
import { ipTos, isIp6Header } from "../../../wire/inet.ts";
import { setIpTos } from "../../../wire/ipv4.ts";
import { ip6FlowLabel, setIp6Flow } from "../../../wire/ipv6.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";

/** Sets the TOS field to `(old & ~mask) ^ tos`. */
export interface TosTarget {
  readonly name: "TOS";
  readonly tos: number;
  readonly mask: number;
}

export interface DscpTarget {
  readonly name: "DSCP";
  readonly dscp: number;
}

/** Writes the traffic class, or the TOS field and the header checksum (ipv4_change_dsfield). */
export function changeTos({ view, data }: Skb, tos: number): void {
  const old = ipTos(view, data);
  if (old === tos) return;
  if (isIp6Header(view, data)) setIp6Flow(view, data, tos, ip6FlowLabel(view, data));
  else {
    csumReplace2(view, data + 10, old, tos);
    setIpTos(view, data, tos);
  }
}

function tosOperands(opt: ParsedOption): readonly [number, number] {
  if (opt.name === "set-tos") return tosOption(opt);
  const bits = numberOption("TOS", opt, 0, 0xff);
  if (opt.name === "and-tos") return [0, ~bits & 0xff];
  return [bits, opt.name === "or-tos" ? bits : 0];
}

function tosText({ tos, mask }: TosTarget, numeric: boolean): string {
  const name = numeric ? null : tosName(tos, mask);
  // The misplaced space matches the output of iptables.
  if (name !== null) return `  TOS set${name}`;
  if (!numeric && tos === 0) return ` TOS and ${hexByte(~mask & 0xff)}`;
  if (!numeric && tos === mask) return ` TOS or ${hexByte(tos)}`;
  return !numeric && mask === 0 ? ` TOS xor ${hexByte(tos)}` : ` TOS set ${hexByte(tos)}/${hexByte(mask)}`;
}

export const TOS: XtTarget<TosTarget> = {
  name: "TOS",
  family: "both",
  options: exclusiveOptions(["set-tos", "and-tos", "or-tos", "xor-tos"]),
  noOptionError: "TOS: An action is required",
  init: () => ({ name: "TOS", tos: 0, mask: 0 }),
  parse: (opt) => {
    const [tos, mask] = tosOperands(opt);
    return { tos, mask };
  },
  cacheable: true,
  reads: () => "path",
  save: ({ tos, mask }) => ` --set-tos ${hexByte(tos)}/${hexByte(mask)}`,
  print: tosText,
  table: "mangle",
  run:
    ({ tos, mask }) =>
    (skb) => {
      changeTos(skb, ((ipTos(skb.view, skb.data) & ~mask) ^ tos) & 0xff);
      return XT_CONTINUE;
    },
};

export const DSCP: XtTarget<DscpTarget> = {
  name: "DSCP",
  family: "both",
  options: exclusiveOptions(["set-dscp", "set-dscp-class"]),
  noOptionError: "DSCP target: Parameter --set-dscp is required",
  init: () => ({ name: "DSCP", dscp: 0 }),
  parse: (opt) => ({
    dscp: opt.name === "set-dscp" ? numberOption("DSCP", opt, 0, 63) : dscpClass(opt.value),
  }),
  cacheable: true,
  reads: () => "path",
  save: ({ dscp }) => ` --set-dscp ${hexByte(dscp)}`,
  print: ({ dscp }) => ` DSCP set ${hexByte(dscp)}`,
  table: "mangle",
  run:
    ({ dscp }) =>
    (skb) => {
      changeTos(skb, (ipTos(skb.view, skb.data) & 3) | (dscp << 2));
      return XT_CONTINUE;
    },
};
