/** The saved settings of ufw. They are files, so they survive a reboot and can be edited. */

import type { Family } from "../../../engine/libxtables/options.ts";
import type { Files } from "../../../host/fs/file-system.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { ignoringErrors } from "../../../util/unless-thrown.ts";
import type { Direction, Rule } from "./rule.ts";

export type Policy = "ACCEPT" | "DROP" | "REJECT";

export interface Settings {
  isEnabled: boolean;
  logs: boolean;
  /** The setting IPV6. It is absent on a machine without IPv6. */
  readonly ipv6?: boolean;
  readonly policies: Record<Direction, Policy>;
  /** The IPv4 rules come first. */
  readonly rules: Rule[];
}

const DEFAULTS_FILE = "/etc/default/ufw";
/** Returns the path of input for iptables-restore or ip6tables-restore that the user may add. */
export const ruleFile = (stage: "before" | "after", family: Family): string =>
  `/etc/ufw/${stage}${family === "ip" ? "" : "6"}.rules`;
const CONF_FILE = "/etc/ufw/ufw.conf";
/** One rule on each line, as JSON. */
const RULES_FILE = "/etc/ufw/user.rules";

/** The built-in chain that filters each direction. */
export const BUILT_IN_CHAINS = { in: "INPUT", out: "OUTPUT", fwd: "FORWARD" } as const;
export const DIRECTIONS = Object.keys(BUILT_IN_CHAINS) as Direction[];

export function defaultSettings(): Settings {
  return { isEnabled: false, logs: true, policies: { in: "DROP", out: "ACCEPT", fwd: "DROP" }, rules: [] };
}

/** Returns the last value that a file assigns to a shell variable. */
function variable(files: Files, file: string, name: string): string | undefined {
  return [...(files.get(file) ?? "").matchAll(new RegExp(`^${name}="?(\\w+)`, "gm"))].at(-1)?.[1];
}

const policyVariable = (direction: Direction): string => `DEFAULT_${BUILT_IN_CHAINS[direction]}_POLICY`;

/** Parses the rules file. Returns null if it was not written by {@link writeSettings}. */
function parseRules(text: string): Rule[] | null {
  const rules = ignoringErrors((): Partial<Rule>[] => JSON.parse(`[${text.trim().split("\n").join()}]`));
  return rules?.every((rule) => rule?.from && rule.to) ? (rules as Rule[]) : null;
}

export const isUfwEnabled = (files: Files): boolean => variable(files, CONF_FILE, "ENABLED") === "yes";

/** Reads the settings. Throws NotModelledError if the rules file was edited. */
export function readSettings(files: Files, hasIpv6: boolean): Settings {
  const { policies } = defaultSettings();
  for (const direction of DIRECTIONS) {
    const policy = variable(files, DEFAULTS_FILE, policyVariable(direction));
    if (policy === "ACCEPT" || policy === "DROP" || policy === "REJECT") policies[direction] = policy;
  }
  const rules = parseRules(files.get(RULES_FILE) ?? "");
  if (rules === null)
    throw new NotModelledError(`an edited ${RULES_FILE} (in the lab, add its rules with ufw)`);
  return {
    isEnabled: isUfwEnabled(files),
    logs: variable(files, CONF_FILE, "LOGLEVEL") !== "off",
    ipv6: hasIpv6 ? variable(files, DEFAULTS_FILE, "IPV6") !== "no" : undefined,
    policies,
    rules,
  };
}

export function writeSettings(files: Files, { isEnabled, logs, ipv6, policies, rules }: Settings): void {
  files.set(CONF_FILE, `ENABLED=${isEnabled ? "yes" : "no"}\nLOGLEVEL=${logs ? "low" : "off"}\n`);
  const ipv6Line = ipv6 === undefined ? "" : `IPV6=${ipv6 ? "yes" : "no"}\n`;
  files.set(
    DEFAULTS_FILE,
    ipv6Line + DIRECTIONS.map((one) => `${policyVariable(one)}="${policies[one]}"\n`).join(""),
  );
  files.set(RULES_FILE, rules.map((rule) => `${JSON.stringify(rule)}\n`).join(""));
}
