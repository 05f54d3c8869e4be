/**
 * The TPROXY target (libxt_TPROXY.c, net/netfilter/xt_TPROXY.c) redirects packets to a transparent socket. No
 * emulated program opens one, so every matching packet is dropped, as in the kernel.
 */

import { NF_DROP } from "../../../core/hooks.ts";
import { hex, hostOption, markOption, portOption } from "../../../libxtables/values.ts";
import { formatIp4 } from "../../../wire/address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../wire/ipv4.ts";
import { HOLDS_DEFRAG } from "../../conntrack/holds.ts";
import { PRE, rejectRuleWithLog } from "../checks.ts";
import type { XtTarget } from "../extension.ts";

export interface TproxyTarget {
  readonly name: "TPROXY";
  readonly port: number;
  readonly addr: number;
  readonly mark: number;
  readonly mask: number;
}

export const TPROXY: XtTarget<TproxyTarget> = {
  name: "TPROXY",
  options: [
    { name: "on-port", arg: true, mandatory: true },
    { name: "on-ip", arg: true },
    { name: "tproxy-mark", arg: true },
  ],
  init: () => ({ name: "TPROXY", port: 0, addr: 0, mark: 0, mask: 0 }),
  parse: (opt) => {
    if (opt.name === "on-port") return { port: portOption(opt.value) };
    if (opt.name === "on-ip") return { addr: hostOption(opt.value) };
    const [mark, mask] = markOption("TPROXY", opt);
    return { mark, mask };
  },
  cacheable: true,
  save: ({ port, addr, mark, mask }) =>
    ` --on-port ${port} --on-ip ${formatIp4(addr)} --tproxy-mark ${hex(mark)}/${hex(mask)}`,
  print: ({ port, addr, mark, mask }) =>
    ` TPROXY redirect ${formatIp4(addr)}:${port} mark ${hex(mark)}/${hex(mask)}`,
  table: "mangle",
  hooks: PRE,
  check: (_, ctx) => {
    if (ctx.proto !== IPPROTO_TCP && ctx.proto !== IPPROTO_UDP)
      rejectRuleWithLog(ctx, "TPROXY", "xt_TPROXY: Can be used only with -p tcp or -p udp");
  },
  holds: () => HOLDS_DEFRAG,
  run: () => () => NF_DROP,
};
