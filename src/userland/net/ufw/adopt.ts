/** Derives ufw's files from the chains of an imported host, so that a change or a reload keeps its rules. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { iptChains } from "../../../engine/ctl/iptables.ts";
import { splitArgs } from "../../../engine/iptables-cli/restore.ts";
import { xtOf } from "../../../engine/netfilter/x-tables.ts";
import type { Files } from "../../../host/fs/file-system.ts";
import { chainOf, isLoaded, LOG_DENIED, WITHIN_LIMIT } from "./firewall.ts";
import { type Action, type Direction, type End, type Rule, sameMatch } from "./rule.ts";
import { BEFORE_FILE, BUILT_IN_CHAINS, DIRECTIONS, defaultSettings, writeSettings } from "./settings.ts";

const ACTIONS_BY_TARGET: ReadonlyMap<string, Action> = new Map([
  ["ACCEPT", "allow"],
  ["DROP", "deny"],
  ["REJECT", "reject"],
  [WITHIN_LIMIT, "limit"],
]);
/** The chains that ufw fills from its settings. The others come from its rule files. */
const GENERATED = /^ufw-(?:(?:before-|after-)?logging|reject|track|skip-to-policy|user)-/;

const textsOf = (ns: NetNs, chain: string): string[] =>
  xtOf(ns)
    .table("filter")
    .chain(chain)
    ?.rules.map(({ text }) => text) ?? [];

function optionOf(args: readonly string[], ...flags: string[]): string {
  const at = args.findIndex((arg) => flags.includes(arg));
  return at < 0 ? "" : args[at + 1];
}

function ruleOf(direction: Direction, action: Action, imported: string[][]): Rule {
  const args = imported.at(-1)!;
  const end = (side: string, dev: string): End => ({
    address: optionOf(args, `-${side}`).replace(/\/32$/, ""),
    ports: optionOf(args, `--${side}port`, `--${side}ports`),
    dev: optionOf(args, dev),
  });
  const app = /dapp_([^',]+)/.exec(optionOf(args, "--comment"))?.[1].replaceAll("%20", " ");
  return {
    action,
    direction,
    proto: optionOf(args, "-p"),
    from: end("s", "-i"),
    to: end("d", "-o"),
    comment: "",
    app,
    imported,
  };
}

/** A rule for one port without a protocol loads as a TCP rule and a UDP rule. */
const arePair = (a: Rule, b: Rule): boolean =>
  a.proto === "tcp" &&
  a.action === b.action &&
  /^\d+$/.test(a.from.ports + a.to.ports) &&
  sameMatch({ ...a, proto: "udp" }, b);

/** Each rule ends with a verdict. The lines that log or count its packets precede that. */
function userRules(ns: NetNs, direction: Direction): Rule[] {
  const rules: Rule[] = [];
  const lines: string[][] = [];
  for (const args of textsOf(ns, chainOf("user", direction)).map(splitArgs)) {
    const action = ACTIONS_BY_TARGET.get(optionOf(args, "-j"));
    lines.push(args);
    if (action === undefined) continue;
    const [last, rule] = [rules.at(-1), ruleOf(direction, action, lines.splice(0))];
    if (last === undefined || !arePair(last, rule)) rules.push(rule);
    else
      rules.splice(-1, 1, {
        ...rule,
        proto: "",
        imported: [...last.imported!, ...rule.imported!],
        halves: [last, rule],
      });
  }
  return rules;
}

function beforeRules(ns: NetNs): string {
  const users = DIRECTIONS.map((direction) => chainOf("user", direction));
  const chains = iptChains(ns, "filter").flatMap(({ name }) =>
    name.startsWith("ufw-") && !GENERATED.test(name) ? name : [],
  );
  // ufw adds these jumps itself.
  const links = DIRECTIONS.map((direction, i) => `-A ${chainOf("before", direction)} -j ${users[i]}`);
  const rules = chains
    .flatMap((chain) => textsOf(ns, chain).map((text) => `-A ${chain} ${text}`))
    .filter((rule) => !links.includes(rule));
  return [
    "*filter",
    ...[...chains, ...users].map((chain) => `:${chain} - [0:0]`),
    ...rules,
    "COMMIT",
    "",
  ].join("\n");
}

/** Does nothing unless ufw is active in `ns`. */
export function adoptUfw(ns: NetNs, files: Files): void {
  if (!isLoaded(ns)) return;
  const { policies } = defaultSettings();
  for (const direction of DIRECTIONS) {
    const rejects = textsOf(ns, chainOf("reject", direction)).length > 0;
    policies[direction] = rejects
      ? "REJECT"
      : xtOf(ns).table("filter").chain(BUILT_IN_CHAINS[direction])!.policy!;
  }
  const rules = DIRECTIONS.flatMap((direction) => userRules(ns, direction));
  writeSettings(files, { isEnabled: true, logs: textsOf(ns, LOG_DENIED).length > 0, policies, rules });
  files.set(BEFORE_FILE, beforeRules(ns));
}
