/** The saved settings of ufw. They are files, so they survive a reboot and can be edited. */

import type { Files } from "../../../host/fs/file-system.ts";
import { NotModelledError } from "../../../util/errors.ts";
import type { Direction, Rule } from "./rule.ts";

export type Policy = "ACCEPT" | "DROP" | "REJECT";

export interface Settings {
  isEnabled: boolean;
  logs: boolean;
  readonly policies: Record<Direction, Policy>;
  readonly rules: Rule[];
}

const DEFAULTS_FILE = "/etc/default/ufw";
export const BEFORE_FILE = "/etc/ufw/before.rules";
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
  try {
    const rules = JSON.parse(`[${text.trim().split("\n").join()}]`) as Partial<Rule>[];
    return rules.every((rule) => rule?.from && rule.to) ? (rules as Rule[]) : null;
  } catch {
    return null;
  }
}

export const isUfwEnabled = (files: Files): boolean => variable(files, CONF_FILE, "ENABLED") === "yes";

/** Reads the settings. Throws NotModelledError if the rules file was edited. */
export function readSettings(files: Files): Settings {
  const { policies } = defaultSettings();
  for (const direction of DIRECTIONS) {
    const policy = variable(files, DEFAULTS_FILE, policyVariable(direction));
    if (policy === "ACCEPT" || policy === "DROP" || policy === "REJECT") policies[direction] = policy;
  }
  const rules = parseRules(files.get(RULES_FILE) ?? "");
  if (rules === null)
    throw new NotModelledError(`an edited ${RULES_FILE} (remove it, and add rules with ufw)`);
  return {
    isEnabled: isUfwEnabled(files),
    logs: variable(files, CONF_FILE, "LOGLEVEL") !== "off",
    policies,
    rules,
  };
}

export function writeSettings(files: Files, { isEnabled, logs, policies, rules }: Settings): void {
  files.set(CONF_FILE, `ENABLED=${isEnabled ? "yes" : "no"}\nLOGLEVEL=${logs ? "low" : "off"}\n`);
  files.set(DEFAULTS_FILE, DIRECTIONS.map((one) => `${policyVariable(one)}="${policies[one]}"\n`).join(""));
  files.set(RULES_FILE, rules.map((rule) => `${JSON.stringify(rule)}\n`).join(""));
}
