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
import type { IpOptions } from "./ip-options.ts";
import { aliasedField, type Field, field, fieldsJson, fieldsText, wordField } from "./link-detail.ts";
import { toJson } from "./link-format.ts";
import { parseRule, ruleMatches } from "./rule-args.ts";
import { RULE_USAGE } from "./usage.ts";

const RTPROT_KERNEL = 2;

/** Runs `ip rule` with the arguments that follow the object name. */
export function ipRule(
  argv: readonly string[],
  options: IpOptions,
  context: ToolContext,
): ToolOutput | string {
  const [command = "show", ...rest] = argv;
  const { ns } = context;
  const is6 = options.family === 6 && ns.ipv6 !== null;
  const lacksFamily = options.family === 6 && !is6;
  const parse = () => parseRule(rest, options.tables, is6);
  if (isCommand(command, "show", "list", "lst")) {
    const selector = parse();
    const rules = lacksFamily
      ? []
      : ruleDump(ns, selector.family).filter((rule) => ruleMatches(rule, selector));
    if (options.json) return `${toJson(rules.map((rule) => ruleJson(ns, rule, options)))}\n`;
    return rules.map((rule) => ruleText(ns, rule, options)).join("");
  }
  if (lacksFamily && !isCommand(command, "help"))
    throw new NotModelledError(`ip -6 rule ${command} without \`ipv6: true\``);
  if (isCommand(command, "add", "delete") && rest.length === 0)
    throw new UsageError(`"ip rule ${isCommand(command, "add") ? "add" : "del"}" requires arguments.`, 1);
  if (isCommand(command, "add")) {
    const rule = parse();
    ruleAdd(ns, { protocol: 0, ...rule });
    for (const name of [rule.iif, rule.oif]) ns.mentionDevice(name ?? "");
    return "";
  }
  if (isCommand(command, "delete")) {
    // The kernel finds the rule without regard to `not`, and to selectors that match everything.
    const { invert: _, src, srcLen, dst, dstLen, fwmark, fwmask, ...others } = parse();
    ruleDel(ns, {
      ...(others.table === undefined ? {} : { action: "lookup" }),
      ...others,
      ...(srcLen ? { src, srcLen } : {}),
      ...(dstLen ? { dst, dstLen } : {}),
      ...(fwmask ? { fwmark, fwmask } : {}),
    });
    return "";
  }
  if (isCommand(command, "flush")) {
    const selector = parse();
    for (const rule of ruleDump(ns, selector.family).filter(
      (each) => each.priority !== 0 && ruleMatches(each, selector),
    ))
      ruleDel(ns, rule);
    return "";
  }
  if (isCommand(command, "help")) return { stdout: "", stderr: RULE_USAGE, status: 255 };
  if (["save", "restore"].includes(command)) throw new NotModelledError(`ip rule ${command}`);
  throw new UsageError(`Command "${command}" is unknown, try "ip rule help".`, 255);
}

const hostLen = ({ family }: FibRule): number => (family === 6 ? 128 : 32);

export function prefixText(rule: FibRule, addr: number, len: number): string {
  return len === hostLen(rule) ? formatIp(addr, rule.family) : `${formatIp(addr, rule.family)}/${len}`;
}

/** JSON has a key of its own for the length of a prefix. */
function prefixFields(rule: FibRule, text: string, json: string, addr: number, len: number): Field[] {
  if (len === 0) return [aliasedField(text, json, "all")];
  const prefix = { text, json, value: formatIp(addr, rule.family), show: prefixText(rule, addr, len) };
  return len === hostLen(rule) ? [prefix] : [prefix, aliasedField(null, `${json}len`, len)];
}

function deviceFields(ns: NetNs, key: string, name: string): Field[] {
  if (name === "") return [];
  const detached = ns.device(name) === undefined ? [wordField("[detached]", `${key}_detached`)] : [];
  return [field(key, name), ...detached];
}

/** JSON has a key for each end of a range. */
const rangeFields = (text: string, json: string, low: number, high: number): Field[] => [
  { text, json: `${json}_start`, value: low, show: `${low}-${high}` },
  aliasedField(null, `${json}_end`, high),
];

function portFields(key: string, low: number, high: number): Field[] {
  if (low === 0) return [];
  return low === high ? [field(key, low)] : rangeFields(key, key, low, high);
}

function markFields({ fwmark, fwmask }: FibRule): Field[] {
  const mark = field("fwmark", hex(fwmark));
  if (fwmask === -1) return [mark];
  return [{ ...mark, show: `${hex(fwmark)}/${hex(fwmask)}` }, aliasedField(null, "fwmask", hex(fwmask))];
}

function actionFields(ns: NetNs, rule: FibRule, { tables }: IpOptions): Field[] {
  const { action, target, suppressPrefixLen } = rule;
  if (action === "nop") return [wordField(action)];
  if (action === "goto") {
    const isResolved = ruleDump(ns, rule.family).some(({ priority }) => priority === target);
    return [field(action, target), ...(isResolved ? [] : [wordField("[unresolved]", "unresolved")])];
  }
  if (action !== "lookup") return [wordField(action, "action", action)];
  const table = aliasedField(action, "table", tables.text(rule.table));
  if (suppressPrefixLen < 0) return [table];
  return [table, aliasedField("suppress_prefixlength", "suppress_prefixlen", suppressPrefixLen)];
}

function ruleFields(ns: NetNs, rule: FibRule, options: IpOptions): Field[] {
  const { uidMin, uidMax, protocol } = rule;
  const fields = rule.invert ? [wordField("not")] : [];
  fields.push(...prefixFields(rule, "from", "src", rule.src, rule.srcLen));
  if (rule.dstLen !== 0) fields.push(...prefixFields(rule, "to", "dst", rule.dst, rule.dstLen));
  if (rule.tos !== 0) fields.push(field("tos", hex(rule.tos)));
  if (rule.fwmask !== 0) fields.push(...markFields(rule));
  fields.push(...deviceFields(ns, "iif", rule.iif), ...deviceFields(ns, "oif", rule.oif));
  if (uidMin !== 0 || uidMax !== UID_MAX) fields.push(...rangeFields("uidrange", "uid", uidMin, uidMax));
  if (rule.ipProto !== 0) fields.push(field("ipproto", protocolName(rule.ipProto)));
  fields.push(...portFields("sport", rule.sportMin, rule.sportMax));
  fields.push(...portFields("dport", rule.dportMin, rule.dportMax));
  fields.push(...actionFields(ns, rule, options));
  if (options.details || (protocol !== RTPROT_KERNEL && protocol !== 0))
    fields.push(aliasedField("proto", "protocol", PROTOCOLS.text(protocol)));
  return fields;
}

export function ruleText(ns: NetNs, rule: FibRule, options: IpOptions): string {
  return `${rule.priority}:\t${fieldsText(ruleFields(ns, rule, options)).trimEnd()}\n`;
}

function ruleJson(ns: NetNs, rule: FibRule, options: IpOptions): Record<string, unknown> {
  return { priority: rule.priority, ...fieldsJson(ruleFields(ns, rule, options)) };
}
