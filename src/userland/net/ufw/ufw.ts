/** The commands of ufw 0.36 that change packets, and `status`. */

import { programOf } from "../../../engine/libxtables/options.ts";
import type { Coroutine } from "../../../host/process.ts";
import { NotModelledError, type UsageError } from "../../../util/errors.ts";
import type { Tool, ToolContext } from "../../command/tool.ts";
import { formatUsage } from "../usage.ts";
import {
  blockIpv6,
  filtersOf,
  isLoaded,
  linkUserRules,
  loadChains,
  loadedFilters,
  loadUserRules,
  unloadChains,
} from "./firewall.ts";
import { ACTIONS, type Direction, parseRule, type Rule, ruleRow, sameMatch, ufwError } from "./rule.ts";
import {
  DIRECTIONS,
  defaultSettings,
  type Policy,
  readSettings,
  ruleFile,
  type Settings,
  writeSettings,
} from "./settings.ts";

const USAGE = formatUsage("ufw [--force] COMMAND", {
  Commands: [
    "enable",
    "disable",
    "reload",
    "reset",
    "status [verbose|numbered]",
    "default allow|deny|reject [incoming|outgoing|routed]",
    "logging on|off",
    "[route] [delete|prepend|insert N] RULE",
    "delete N",
  ],
  Rules: [
    "ACTION [in|out [on DEV]] PORTS[/PROTO]",
    "ACTION [in|out [on DEV]] [proto PROTO] [from END] [to END]",
  ],
  Actions: ACTIONS,
  Ends: ["ADDRESS|any [port PORTS]"],
});

const POLICIES: ReadonlyMap<string, Policy> = new Map([
  ["allow", "ACCEPT"],
  ["deny", "DROP"],
  ["reject", "REJECT"],
]);
const TRAFFIC: ReadonlyMap<string, Direction> = new Map([
  ["incoming", "in"],
  ["outgoing", "out"],
  ["routed", "fwd"],
]);

/** The sysctls that each start sets, and the file in which the user may add more. */
const SYSCTLS = Object.entries({
  "conf.all.accept_redirects": "0",
  "conf.default.accept_redirects": "0",
  "conf.all.log_martians": "0",
  "conf.default.log_martians": "0",
  icmp_echo_ignore_all: "0",
  icmp_echo_ignore_broadcasts: "1",
  icmp_ignore_bogus_error_responses: "1",
});
const SYSCTL_FILE = "/etc/ufw/sysctl.conf";

const invalidSyntax = (): UsageError => ufwError(`Invalid syntax\n\n${USAGE.trimEnd()}`);

/** Loads the firewall from scratch. Throws UsageError afterwards if a rule file is invalid. */
function* start(settings: Settings, { ns, files, exec }: ToolContext): Coroutine<void> {
  let errors = "";
  for (const filter of filtersOf(ns)) {
    const { family } = filter;
    if (isLoaded(ns, family)) unloadChains(filter);
    if (family === "ip6" && !settings.ipv6) {
      blockIpv6(ns);
      continue;
    }
    loadChains(filter, settings);
    for (const file of [ruleFile("before", family), ruleFile("after", family)].filter((one) =>
      files.has(one),
    )) {
      const { status, stderr } = yield* exec([`${programOf(family)}-restore`, "-n", file], ns);
      if (status !== 0) errors += `${stderr}\nProblem running '${file}'\n`;
    }
    // The user's chains come last, because a rule file that declares one of them empties it.
    loadUserRules(filter, settings);
    linkUserRules(filter);
  }
  for (const [name, value] of SYSCTLS) ns.sysctl.set(`net.ipv4.${name}`, value);
  if (files.has(SYSCTL_FILE)) yield* exec(["sysctl", "-e", "-q", "-p", SYSCTL_FILE], ns);
  if (errors !== "") throw ufwError(`problem running ufw-init\n${errors}`);
}

function statusText(settings: Settings, format: string | undefined, { ns }: ToolContext): string {
  if (format !== undefined && format !== "verbose" && format !== "numbered") throw invalidSyntax();
  if (!isLoaded(ns)) return "Status: inactive";
  const { policies, logs, ipv6 } = settings;
  const rules = settings.rules.filter(({ isIpv6 }) => ipv6 || !isIpv6);
  const lines = ["Status: active"];
  if (format === "verbose") {
    const forwards =
      ns.sysctl.get("net.ipv4.ip_forward") !== "0" ||
      (ipv6 && ns.sysctl.get("net.ipv6.conf.all.forwarding") !== "0");
    const defaults = [...TRAFFIC].map(([traffic, direction]) => {
      const [name] = [...POLICIES].find(([, policy]) => policy === policies[direction])!;
      return `${direction === "fwd" && !forwards ? "disabled" : name} (${traffic})`;
    });
    lines.push(
      `Logging: ${logs ? "on (low)" : "off"}`,
      `Default: ${defaults.join(", ")}`,
      "New profiles: skip",
    );
  }
  if (rules.length === 0) return lines.join("\n");
  const isNumbered = format === "numbered";
  const heading = (to: string, action: string, from: string): string =>
    `${isNumbered ? "     " : ""}${to.padEnd(27)}${action.padEnd(12)}${from}`;
  const groups = isNumbered
    ? [rules.map((rule, i) => `[${String(i + 1).padStart(2)}] ${ruleRow(rule, format)}`)]
    : DIRECTIONS.map((one) =>
        rules.filter(({ direction }) => direction === one).map((rule) => ruleRow(rule, format)),
      );
  const rows = groups.flatMap((group) => (group.length === 0 ? [] : [...group, ""]));
  return [...lines, "", heading("To", "Action", "From"), heading("--", "------", "----"), ...rows].join("\n");
}

/** Adds a rule at `index`, or at the end if it is null. Returns the message for an active firewall. */
function addRule(rules: Rule[], rule: Rule, index: number | null): string {
  const known = rules.findIndex((other) => sameMatch(other, rule));
  if (known < 0) {
    rules.splice(index ?? rules.length, 0, rule);
    return index === null ? "Rule added" : "Rule inserted";
  }
  if (index !== null) return "Skipping inserting existing rule";
  if (rules[known].action === rule.action && rules[known].comment === rule.comment)
    return "Skipping adding existing rule";
  rules[known] = rule;
  return "Rule updated";
}

function positionOf(rules: readonly Rule[], text: string, error: string): number {
  if (!/^\d+$/.test(text) || rules[Number(text) - 1] === undefined) throw ufwError(`${error} '${text}'`);
  return Number(text) - 1;
}

/** Runs a command that adds or deletes a rule. Returns the message for an active firewall. */
function changeRules({ rules, ipv6 }: Settings, args: readonly string[]): string {
  const isRouted = args[0] === "route";
  const words = args.slice(isRouted || args[0] === "rule" ? 1 : 0);
  const verb = /^(?:delete|prepend|insert)$/.test(words[0]) ? words.shift() : "add";
  if (verb === "delete" && /^\d+$/.test(words[0])) {
    const [deleted] = rules.splice(positionOf(rules, words[0], "Could not find rule"), 1);
    return labelled("Rule deleted", deleted);
  }
  const index = verb === "insert" ? positionOf(rules, words.shift() ?? "", "Invalid position") : null;
  const action = ACTIONS.find((one) => one === words[0]);
  if (action === undefined || words.length === 1) throw invalidSyntax();
  const parsed = parseRule(action, words.slice(1), isRouted).filter(({ isIpv6 }) => ipv6 || !isIpv6);
  if (parsed.length === 0)
    throw ipv6 === false
      ? ufwError("IPv6 support not enabled")
      : new NotModelledError("ufw with an IPv6 address in a lab without `ipv6: true`");
  const next = index === null ? null : rules[index];
  if (next !== null && !parsed.some(({ isIpv6 }) => isIpv6 === next.isIpv6))
    throw ufwError(`Invalid position '${index! + 1}'`);
  const messages = parsed.map((rule) => {
    const own = rules.filter(({ isIpv6 }) => isIpv6 === rule.isIpv6);
    const count = own.length;
    // In the other family, the rule goes before the twin of `next`, or else to the end.
    const at = verb === "prepend" ? 0 : own.findIndex((other) => next !== null && sameMatch(other, next));
    const message = verb === "delete" ? deleteRule(own, rule) : addRule(own, rule, at < 0 ? null : at);
    rules.splice(rule.isIpv6 ? rules.length - count : 0, count, ...own);
    return labelled(message, rule);
  });
  return messages.join("\n");
}

const labelled = (message: string, { isIpv6 }: Rule): string => (isIpv6 ? `${message} (v6)` : message);

function deleteRule(rules: Rule[], rule: Rule): string {
  const pair = rules.findIndex(({ halves }) => halves?.some((half) => sameMatch(half, rule)));
  if (pair >= 0) rules.splice(pair, 1, ...rules[pair].halves!);
  const known = rules.findIndex((other) => other.action === rule.action && sameMatch(other, rule));
  if (known < 0) return "Could not delete non-existent rule";
  rules.splice(known, 1);
  return "Rule deleted";
}

/** Runs `default` or `logging`, and returns its message. */
function changeSetting(
  settings: Settings,
  [command, value = "", traffic = "incoming"]: readonly string[],
): string {
  if (command === "logging") {
    if (/^(?:medium|high|full)$/.test(value)) throw new NotModelledError(`ufw logging ${value}`);
    if (!/^(?:on|low|off)$/.test(value)) throw invalidSyntax();
    settings.logs = value !== "off";
    return `Logging ${settings.logs ? "enabled" : "disabled"}`;
  }
  const [policy, direction] = [POLICIES.get(value), TRAFFIC.get(traffic)];
  if (policy === undefined || direction === undefined) throw invalidSyntax();
  settings.policies[direction] = policy;
  return `Default ${traffic} policy changed to '${value}'\n(be sure to update your rules accordingly)`;
}

/** Runs a command, which may change `settings`, and returns its message. */
function* execute(args: readonly string[], settings: Settings, context: ToolContext): Coroutine<string> {
  const { ns } = context;
  switch (args[0]) {
    case "status":
      return statusText(settings, args[1], context);
    case "enable":
      if (!isLoaded(ns)) yield* start(settings, context);
      settings.isEnabled = true;
      return "Firewall is active and enabled on system startup";
    case "reload":
      if (!settings.isEnabled) return "Firewall not enabled (skipping reload)";
      yield* start(settings, context);
      return "Firewall reloaded";
    case "disable":
    case "reset":
      if (isLoaded(ns)) filtersOf(ns).forEach(unloadChains);
      Object.assign(
        settings,
        args[0] === "reset" ? { ...defaultSettings(), policies: settings.policies } : { isEnabled: false },
      );
      return "Firewall stopped and disabled on system startup";
    case "default":
    case "logging": {
      const message = changeSetting(settings, args);
      if (isLoaded(ns)) yield* start(settings, context);
      return message;
    }
    default: {
      const message = changeRules(settings, args);
      if (!isLoaded(ns)) return message.replace(/^Rule \w+/gm, "Rules updated");
      for (const filter of loadedFilters(ns)) loadUserRules(filter, settings);
      return message;
    }
  }
}

export const ufw: Tool<readonly string[], string> = {
  name: "ufw",
  parse(argv) {
    const args = argv.filter((word) => word !== "--force" && word !== "-f");
    if (/^(?:app|show|--dry-run|(?:--)?version)$/.test(args[0])) throw new NotModelledError(`ufw ${args[0]}`);
    return args;
  },
  *run(args, context) {
    if (/^(?:-h|(?:--)?help)$/.test(args[0])) return USAGE;
    const settings = readSettings(context.files, context.ns.ipv6 !== null);
    const message = yield* execute(args, settings, context);
    if (args[0] !== "status") writeSettings(context.files, settings);
    return `${message}\n`;
  },
};

/** `ufw-init start|stop` loads or unloads the rules without changing the settings. The systemd unit runs it. */
export const ufwInit: Tool<string, string> = {
  name: "ufw-init",
  parse([verb = ""]) {
    if (verb !== "start" && verb !== "stop") throw new NotModelledError(`ufw-init ${verb}`);
    return verb;
  },
  *run(verb, context) {
    const settings = readSettings(context.files, context.ns.ipv6 !== null);
    if (verb === "start" && settings.isEnabled && !isLoaded(context.ns)) yield* start(settings, context);
    else if (verb === "stop" && isLoaded(context.ns)) filtersOf(context.ns).forEach(unloadChains);
    return "";
  },
};
