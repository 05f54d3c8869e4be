/**
 * The policy match (libxt_policy.c, net/netfilter/xt_policy.c) tests whether a packet uses IPsec, and with which state.
 * A policy of several elements (`--next`) is not modelled.
 */

import { NotModelledError } from "../../../../util/errors.ts";
import type { Skb } from "../../../core/skb.ts";
import { protocolName, protocolNumber } from "../../../libxtables/names.ts";
import { type ParsedOption, parameterProblem, type SeenOptions } from "../../../libxtables/options.ts";
import { hex, hostMaskOption, maskSuffix, numberOption } from "../../../libxtables/values.ts";
import { formatIp4 } from "../../../wire/address.ts";
import { IPPROTO_ESP } from "../../../wire/ipv4.ts";
import { forbidHooks, IN, OUT, POST, PRE } from "../checks.ts";
import { matchIf, pathOnly, type XtMatch } from "../extension.ts";

/** In the order of iptables-save. */
const FIELDS = ["reqid", "spi", "proto", "mode", "tunnel-dst", "tunnel-src"] as const;
type Field = (typeof FIELDS)[number];
const MODES = ["transport", "tunnel"];
const PROTOCOLS = ["ah", "esp", "ipcomp"];

/** Compares one field of a state under a mask. A mode is its index in `MODES`. */
interface Test {
  readonly field: Field;
  readonly value: number;
  readonly mask: number;
  readonly invert: boolean;
}

/** The parts of a state that the match reads. xfrm is a higher layer and cannot be imported. */
interface State {
  readonly isTunnel: boolean;
  readonly spec: Readonly<Record<"reqid" | "spi" | "saddr" | "daddr", number>>;
}

export interface PolicyMatch {
  readonly name: "policy";
  readonly dir: "in" | "out";
  readonly pol: "none" | "ipsec";
  /** The packet must have passed exactly one state. */
  readonly isStrict: boolean;
  readonly tests: readonly Test[];
}

/** Returns the value and its mask. */
function operandOf(field: Field, opt: ParsedOption): [number, number] {
  const { value } = opt;
  if (field === "reqid" || field === "spi") return [numberOption("policy", opt, 0, 0xffff_ffff), -1];
  if (field === "mode")
    return MODES.includes(value)
      ? [MODES.indexOf(value), -1]
      : parameterProblem(`policy match: invalid mode "${value}"`);
  if (field === "proto") {
    const proto = protocolNumber(value) ?? parameterProblem(`unknown protocol "${value}" specified`);
    if (!PROTOCOLS.includes(protocolName(proto)))
      parameterProblem("policy match: protocol must be ah/esp/ipcomp");
    return [proto, -1];
  }
  if (opt.family === "ip6") throw new NotModelledError(`-m policy --${field} with IPv6`);
  return hostMaskOption("policy", opt);
}

function finished(spec: PolicyMatch, seen: SeenOptions): PolicyMatch {
  const { pol, isStrict, tests } = spec;
  if (!seen.has("dir")) parameterProblem("policy match: neither --dir in nor --dir out specified");
  if (pol === "none")
    return isStrict
      ? parameterProblem("policy match: policy none but --strict given")
      : { ...spec, tests: [] };
  if (isStrict && tests.length === 0)
    parameterProblem(
      "policy match: empty policy element 0. --strict is in effect, but at least one of reqid, spi, tunnel-src, tunnel-dst, proto or mode is required.",
    );
  const isTunnel = tests.some(
    ({ field, value, invert }) => field === "mode" && (MODES[value] === "tunnel") !== invert,
  );
  if (!isTunnel && tests.some(({ field }) => field.startsWith("tunnel-")))
    parameterProblem("policy match: --tunnel-src/--tunnel-dst is only valid in tunnel mode");
  return { ...spec, tests: tests.toSorted((a, b) => FIELDS.indexOf(a.field) - FIELDS.indexOf(b.field)) };
}

function operandText({ field, value, mask }: Test, numeric: boolean): string {
  if (field === "reqid") return `${value}`;
  if (field === "spi") return hex(value);
  if (field === "proto") return numeric ? `${value}` : protocolName(value);
  return field === "mode" ? MODES[value] : formatIp4(value) + maskSuffix(mask, true);
}

function optionsText({ dir, pol, isStrict, tests }: PolicyMatch, dashes: string, numeric: boolean): string {
  const texts = tests.map(
    (one) => `${one.invert ? " !" : ""} ${dashes}${one.field} ${operandText(one, numeric)}`,
  );
  return ` ${dashes}dir ${dir} ${dashes}pol ${pol}${isStrict ? ` ${dashes}strict` : ""}${texts.join("")}`;
}

function fieldOf({ spec, isTunnel }: State, field: Field): number {
  if (field === "reqid" || field === "spi") return spec[field];
  if (field === "proto") return IPPROTO_ESP;
  if (field === "mode") return Number(isTunnel);
  return field === "tunnel-src" ? spec.saddr : spec.daddr;
}

/** match_xfrm_state */
function matchesState(tests: readonly Test[], state: State): boolean {
  for (const { field, value, mask, invert } of tests)
    if ((((fieldOf(state, field) ^ value) & mask) === 0) === invert) return false;
  return true;
}

/** match_policy_in and match_policy_out */
function usesIpsec({ dir, isStrict, tests }: PolicyMatch, skb: Skb): boolean {
  if (dir === "out")
    return skb.dst?.xfrm?.refusal === null && matchesState(tests, skb.dst.xfrm.state as State);
  const path = skb.secPath as readonly State[] | null;
  if (path === null || (isStrict && path.length > 1)) return false;
  for (const state of path) if (matchesState(tests, state)) return true;
  return false;
}

export const POLICY: XtMatch<PolicyMatch> = {
  name: "policy",
  family: "both",
  options: [
    { name: "dir", arg: true },
    { name: "pol", arg: true },
    { name: "strict", arg: false },
    ...["reqid", "spi", "tunnel-src", "tunnel-dst", "proto", "mode"].map((name) => ({
      name,
      arg: true,
      invert: true,
      multi: true,
    })),
    { name: "next", arg: false, multi: true },
  ],
  init: () => ({ name: "policy", dir: "in", pol: "ipsec", isStrict: false, tests: [] }),
  parse: (opt, { tests }, seen) => {
    const { name, value, invert } = opt;
    if (name === "dir") {
      if (value !== "in" && value !== "out") parameterProblem(`policy_match: invalid dir "${value}"`);
      return { dir: value };
    }
    if (name === "pol") {
      if (value !== "none" && value !== "ipsec") parameterProblem(`policy match: invalid policy "${value}"`);
      return { pol: value };
    }
    if (name === "strict") return { isStrict: true };
    const field = FIELDS.find((one) => one === name);
    if (field === undefined) throw new NotModelledError(`-m policy --${name}`);
    const [operand, mask] = operandOf(field, opt);
    if (seen.has(field)) parameterProblem(`policy match: double --${field} option`);
    return { tests: [...tests, { field, value: operand, mask, invert }] };
  },
  finish: finished,
  pure: true,
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "path",
  save: (spec) => optionsText(spec, "--", false),
  print: (spec, numeric) => ` policy match${optionsText(spec, "", numeric)}`,
  check: ({ dir }, ctx) =>
    dir === "out"
      ? forbidHooks(ctx, PRE | IN, "policy", "xt_policy: output policy not valid in PREROUTING and INPUT")
      : forbidHooks(ctx, POST | OUT, "policy", "xt_policy: input policy not valid in POSTROUTING and OUTPUT"),
  run: (spec) => (skb) => matchIf(usesIpsec(spec, skb) !== (spec.pol === "none")),
};
