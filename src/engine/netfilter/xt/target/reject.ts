/** The REJECT target (libipt_REJECT.c, libip6t_REJECT.c, net/ipv4/netfilter/ipt_REJECT.c). */

import { NF_DROP } from "../../../core/hooks.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { IPPROTO_TCP } from "../../../wire/ipv4.ts";
import { nfReject } from "../../nf-reject.ts";
import { FWD, IN, OUT, requireProtocol } from "../checks.ts";
import type { XtTarget } from "../extension.ts";

export interface RejectTarget {
  readonly name: "REJECT";
  readonly with: RejectWith | Reject6With;
}

export type RejectWith =
  | "icmp-net-unreachable"
  | "icmp-host-unreachable"
  | "icmp-proto-unreachable"
  | "icmp-port-unreachable"
  | "icmp-net-prohibited"
  | "icmp-host-prohibited"
  | "icmp-admin-prohibited"
  | "tcp-reset";

/** The ip6tables reject types. */
type Reject6With =
  | "icmp6-no-route"
  | "icmp6-adm-prohibited"
  | "icmp6-addr-unreachable"
  | "icmp6-port-unreachable"
  | "icmp6-policy-fail"
  | "icmp6-reject-route";

type Names<T> = readonly (readonly [T, string])[];

/** Names and aliases, in the order in which abbreviations are resolved. */
const NAMES: Names<RejectWith> = [
  ["icmp-net-unreachable", "net-unreach"],
  ["icmp-host-unreachable", "host-unreach"],
  ["icmp-proto-unreachable", "proto-unreach"],
  ["icmp-port-unreachable", "port-unreach"],
  ["icmp-net-prohibited", "net-prohib"],
  ["icmp-host-prohibited", "host-prohib"],
  ["tcp-reset", "tcp-rst"],
  ["icmp-admin-prohibited", "admin-prohib"],
];

const NAMES6: Names<RejectWith | Reject6With> = [
  ["icmp6-no-route", "no-route"],
  ["icmp6-adm-prohibited", "adm-prohibited"],
  ["icmp6-addr-unreachable", "addr-unreach"],
  ["icmp6-port-unreachable", "port-unreach"],
  ["tcp-reset", "tcp-reset"],
  ["icmp6-policy-fail", "policy-fail"],
  ["icmp6-reject-route", "reject-route"],
];

export const REJECT: XtTarget<RejectTarget> = {
  name: "REJECT",
  family: "both",
  options: [{ name: "reject-with", arg: true }],
  init: (family) => ({
    name: "REJECT",
    with: family === "ip" ? "icmp-port-unreachable" : "icmp6-port-unreachable",
  }),
  parse: ({ value, family, warn }) => {
    const word = value.toLowerCase();
    const found = (family === "ip" ? NAMES : NAMES6).find((pair) =>
      pair.some((name) => name.startsWith(word)),
    );
    if (found !== undefined) return { with: found[0] };
    if (family === "ip" && ["echo-reply", "echoreply"].some((name) => name.startsWith(word)))
      warn("--reject-with echo-reply no longer supported");
    return parameterProblem(`unknown reject type "${value}"`);
  },
  save: (spec) => ` --reject-with ${spec.with}`,
  print: (spec) => ` reject-with ${spec.with}`,
  table: "filter",
  hooks: IN | FWD | OUT,
  check: (spec, ctx) => {
    if (spec.with === "tcp-reset")
      requireProtocol(ctx, IPPROTO_TCP, "REJECT", "ipt_REJECT: TCP_RESET invalid for non-tcp");
  },
  run: (spec) => (skb, ns) => {
    nfReject(ns, skb, spec.with);
    return NF_DROP;
  },
};
