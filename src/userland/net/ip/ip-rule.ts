/** `ip rule`: show, add, del and flush (iproute2 6.1 ip/iprule.c). */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { ruleAdd, ruleDel, ruleDump } from "../../../engine/ctl/rule.ts";
import { type FibRule, UID_MAX } from "../../../engine/inet/fib-rules.ts";
import { protocolName } from "../../../engine/libxtables/names.ts";
import { hex } from "../../../engine/libxtables/values.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext, ToolOutput } from "../../command/tool.ts";
import { isCommand, PROTOCOLS } from "./args.ts";
import { type IpOptions, ipOutput } from "./ip-options.ts";
import { toJson } from "./link-format.ts";
import { parseRule, ruleMatches } from "./rule-args.ts";
import { RULE_USAGE } from "./usage.ts";

const RTPROT_KERNEL = 2;

/** Runs `ip rule` with the arguments that follow the object name. */
export function ipRule(argv: readonly string[], options: IpOptions, context: ToolContext): ToolOutput {
  const [command = "show", ...rest] = argv;
  const { ns } = context;
  const is6 = options.family === 6 && ns.ipv6 !== null;
  const lacksFamily = options.family === 6 && !is6;
  if (isCommand(command, "show", "list", "lst")) {
    const selector = parseRule(rest, options.tables, is6);
    const rules = lacksFamily
      ? []
      : ruleDump(ns, selector.family).filter((rule) => ruleMatches(rule, selector));
    if (options.json) return ipOutput(`${toJson(rules.map((rule) => ruleJson(ns, rule, options)))}\n`);
    return ipOutput(rules.map((rule) => ruleText(ns, rule, options)).join(""));
  }
  if (lacksFamily && !isCommand(command, "help"))
    throw new NotModelledError(`ip -6 rule ${command} without \`ipv6: true\``);
  if (isCommand(command, "add", "delete") && rest.length === 0)
    throw new UsageError(`"ip rule ${isCommand(command, "add") ? "add" : "del"}" requires arguments.`, 1);
  if (isCommand(command, "add")) {
    const rule = parseRule(rest, options.tables, is6);
    ruleAdd(ns, { protocol: 0, ...rule });
    for (const name of [rule.iif, rule.oif]) ns.mentionDevice(name ?? "");
    return ipOutput("");
  }
  if (isCommand(command, "delete")) {
    // The kernel finds the rule without regard to `not`, and to selectors that match everything.
    const {
      invert: _,
      src,
      srcLen,
      dst,
      dstLen,
      fwmark,
      fwmask,
      ...others
    } = parseRule(rest, options.tables, is6);
    ruleDel(ns, {
      ...(others.table === undefined ? {} : { action: "lookup" }),
      ...others,
      ...(srcLen ? { src, srcLen } : {}),
      ...(dstLen ? { dst, dstLen } : {}),
      ...(fwmask ? { fwmark, fwmask } : {}),
    });
    return ipOutput("");
  }
  if (isCommand(command, "flush")) {
    const selector = parseRule(rest, options.tables, is6);
    for (const rule of ruleDump(ns, selector.family).filter(
      (each) => each.priority !== 0 && ruleMatches(each, selector),
    ))
      ruleDel(ns, rule);
    return ipOutput("");
  }
  if (isCommand(command, "help")) return { stdout: "", stderr: RULE_USAGE, status: 255 };
  if (["save", "restore"].includes(command)) throw new NotModelledError(`ip rule ${command}`);
  throw new UsageError(`Command "${command}" is unknown, try "ip rule help".`, 255);
}

const hostLen = ({ family }: FibRule): number => (family === 6 ? 128 : 32);

export function prefixText(rule: FibRule, addr: number, len: number): string {
  return len === hostLen(rule) ? formatIp(addr, rule.family) : `${formatIp(addr, rule.family)}/${len}`;
}

/** Formats a range such as `1000-2000`, or a single number if both bounds are equal. */
function rangeText(low: number, high: number): string {
  return low === high ? String(low) : `${low}-${high}`;
}

function hasUids({ uidMin, uidMax }: FibRule): boolean {
  return uidMin !== 0 || uidMax !== UID_MAX;
}

function transportText({ ipProto, sportMin, sportMax, dportMin, dportMax }: FibRule): string {
  let text = "";
  if (ipProto !== 0) text += ` ipproto ${protocolName(ipProto)}`;
  if (sportMin !== 0) text += ` sport ${rangeText(sportMin, sportMax)}`;
  if (dportMin !== 0) text += ` dport ${rangeText(dportMin, dportMax)}`;
  return text;
}

function actionText(ns: NetNs, { family, action, target, table }: FibRule, { tables }: IpOptions): string {
  if (action === "lookup") return ` lookup ${tables.text(table)}`;
  if (action !== "goto") return ` ${action}`;
  return ` goto ${target}${hasRule(ns, target, family) ? "" : " [unresolved]"}`;
}

function hasRule(ns: NetNs, priority: number, family: FibRule["family"]): boolean {
  return ruleDump(ns, family).some((rule) => rule.priority === priority);
}

export function ruleText(ns: NetNs, rule: FibRule, options: IpOptions): string {
  const detached = (name: string) => (ns.device(name) === undefined ? " [detached]" : "");
  let text = `${rule.priority}:\t`;
  if (rule.invert) text += "not ";
  text += `from ${rule.srcLen === 0 ? "all" : prefixText(rule, rule.src, rule.srcLen)}`;
  if (rule.dstLen !== 0) text += ` to ${prefixText(rule, rule.dst, rule.dstLen)}`;
  if (rule.tos !== 0) text += ` tos ${hex(rule.tos)}`;
  if (rule.fwmask !== 0) {
    text += ` fwmark ${hex(rule.fwmark)}${rule.fwmask === -1 ? "" : `/${hex(rule.fwmask)}`}`;
  }
  if (rule.iif !== "") text += ` iif ${rule.iif}${detached(rule.iif)}`;
  if (rule.oif !== "") text += ` oif ${rule.oif}${detached(rule.oif)}`;
  if (hasUids(rule)) text += ` uidrange ${rule.uidMin}-${rule.uidMax}`;
  text += transportText(rule) + actionText(ns, rule, options);
  if (rule.action === "lookup" && rule.suppressPrefixLen >= 0)
    text += ` suppress_prefixlength ${rule.suppressPrefixLen}`;
  if (options.details || (rule.protocol !== RTPROT_KERNEL && rule.protocol !== 0)) {
    text += ` proto ${PROTOCOLS.text(rule.protocol)}`;
  }
  return `${text}\n`;
}

function portJson(out: Record<string, unknown>, name: string, low: number, high: number): void {
  if (low !== 0 && low === high) out[name] = low;
  else if (low !== 0) {
    out[`${name}_start`] = low;
    out[`${name}_end`] = high;
  }
}

function ruleJson(ns: NetNs, rule: FibRule, options: IpOptions): Record<string, unknown> {
  const out: Record<string, unknown> = { priority: rule.priority };
  if (rule.invert) out.not = null;
  out.src = rule.srcLen === 0 ? "all" : formatIp(rule.src, rule.family);
  if (rule.srcLen !== 0 && rule.srcLen !== hostLen(rule)) out.srclen = rule.srcLen;
  if (rule.dstLen !== 0) out.dst = formatIp(rule.dst, rule.family);
  if (rule.dstLen !== 0 && rule.dstLen !== hostLen(rule)) out.dstlen = rule.dstLen;
  if (rule.tos !== 0) out.tos = hex(rule.tos);
  if (rule.fwmask !== 0) out.fwmark = hex(rule.fwmark);
  if (rule.fwmask !== 0 && rule.fwmask !== -1) out.fwmask = hex(rule.fwmask);
  if (rule.iif !== "") out.iif = rule.iif;
  if (rule.iif !== "" && ns.device(rule.iif) === undefined) out.iif_detached = null;
  if (rule.oif !== "") out.oif = rule.oif;
  if (rule.oif !== "" && ns.device(rule.oif) === undefined) out.oif_detached = null;
  if (hasUids(rule)) {
    out.uid_start = rule.uidMin;
    out.uid_end = rule.uidMax;
  }
  if (rule.ipProto !== 0) out.ipproto = protocolName(rule.ipProto);
  portJson(out, "sport", rule.sportMin, rule.sportMax);
  portJson(out, "dport", rule.dportMin, rule.dportMax);
  if (rule.action === "lookup") out.table = options.tables.text(rule.table);
  else if (rule.action === "nop") out.nop = null;
  else if (rule.action === "goto") {
    out.goto = rule.target;
    if (!hasRule(ns, rule.target, rule.family)) out.unresolved = null;
  } else out.action = rule.action;
  if (rule.action === "lookup" && rule.suppressPrefixLen >= 0)
    out.suppress_prefixlen = rule.suppressPrefixLen;
  if (options.details || (rule.protocol !== RTPROT_KERNEL && rule.protocol !== 0)) {
    out.protocol = PROTOCOLS.text(rule.protocol);
  }
  return out;
}
