/**
 * Interpolates variables in a Compose file: `$NAME`, `${NAME:-default}`, `${NAME?error}` and `$$`
 * (cli/compose/template, interpolation). Values come only from the command's environment, and unset variables
 * are empty. Results are cast where the schema expects a number or boolean.
 */
import { fail } from "./normalise.ts";

export type Environment = ReadonlyMap<string, string>;

const VARIABLE = /\$(?:(\$)|([_a-z][_a-z0-9]*(?::?[-?][^}]*)?)|\{([_a-z][_a-z0-9]*(?::?[-?][^}]*)?)\}|)/gi;

const INTEGER = [
  "services.*.configs.[].mode",
  "services.*.secrets.[].mode",
  "services.*.healthcheck.retries",
  "services.*.oom_score_adj",
  "services.*.deploy.replicas",
  "services.*.deploy.update_config.parallelism",
  "services.*.deploy.rollback_config.parallelism",
  "services.*.deploy.restart_policy.max_attempts",
  "services.*.deploy.placement.max_replicas_per_node",
  "services.*.ports.[].target",
  "services.*.ports.[].published",
  "services.*.ulimits.*",
  "services.*.ulimits.*.hard",
  "services.*.ulimits.*.soft",
];
const FLOAT = [
  "services.*.deploy.update_config.max_failure_ratio",
  "services.*.deploy.rollback_config.max_failure_ratio",
];
const BOOLEAN = [
  "services.*.healthcheck.disable",
  "services.*.privileged",
  "services.*.read_only",
  "services.*.stdin_open",
  "services.*.tty",
  "services.*.volumes.[].read_only",
  "services.*.volumes.[].volume.nocopy",
  "networks.*.external",
  "networks.*.internal",
  "networks.*.attachable",
  "volumes.*.external",
  "secrets.*.external",
  "configs.*.external",
];

const matches = (path: readonly string[], patterns: readonly string[]): boolean =>
  patterns.some((pattern) => {
    const parts = pattern.split(".");
    return parts.length === path.length && parts.every((part, i) => part === "*" || part === path[i]);
  });

/** Casts an interpolated string to the type expected at `path`. */
function cast(text: string, path: readonly string[]): unknown {
  const reject = (reason: string): never =>
    fail(`error while interpolating ${path.join(".")}: failed to cast to expected type: ${reason}`);
  if (matches(path, INTEGER))
    return /^[+-]?\d+$/.test(text)
      ? Number(text)
      : reject(`strconv.Atoi: parsing ${JSON.stringify(text)}: invalid syntax`);
  if (matches(path, FLOAT))
    return text.trim() !== "" && Number.isFinite(Number(text))
      ? Number(text)
      : reject(`strconv.ParseFloat: parsing ${JSON.stringify(text)}: invalid syntax`);
  if (!matches(path, BOOLEAN)) return text;
  if (/^(?:y|yes|true|on)$/i.test(text)) return true;
  return /^(?:n|no|false|off)$/i.test(text) ? false : reject(`invalid boolean: ${text}`);
}

/**
 * Evaluates a variable name with its optional operator. Returns `missing` with the error text if a required
 * variable is unset.
 */
function replacement(substitution: string, env: Environment): string | { readonly missing: string } {
  // The client tries the operators in this order, regardless of their position in the string.
  for (const operator of [":-", "-", ":?", "?"]) {
    const at = substitution.indexOf(operator);
    if (at < 0) continue;
    const name = substitution.slice(0, at);
    const word = substitution.slice(at + operator.length);
    const value = env.get(name);
    if (value !== undefined && !(operator.startsWith(":") && value === "")) return value;
    return operator.endsWith("-")
      ? word
      : { missing: `required variable ${name} is missing a value: ${word}` };
  }
  return env.get(substitution) ?? "";
}

function substituted(text: string, path: readonly string[], env: Environment): unknown {
  const reject = (template: string): never =>
    fail(
      `invalid interpolation format for ${path.join(".")}: ${JSON.stringify(template)}; you may need to escape any $ with another $`,
    );
  const result = text.replace(VARIABLE, (_, escaped?: string, named?: string, braced?: string) => {
    if (escaped !== undefined) return "$";
    const substitution = named ?? braced ?? reject(text);
    const value = replacement(substitution, env);
    return typeof value === "string" ? value : reject(value.missing);
  });
  return result === text ? text : cast(result, path);
}

/** Interpolates every string in `value`, recursively. */
export function interpolated(value: unknown, env: Environment, path: readonly string[] = []): unknown {
  if (typeof value === "string") return path.length === 0 ? value : substituted(value, path, env);
  if (Array.isArray(value)) return value.map((inner) => interpolated(inner, env, [...path, "[]"]));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [key, interpolated(inner, env, [...path, key])]),
  );
}

/** Lists the references to variables. `use` is the key's path and its text, with `§` in place of the reference. */
export function variablesIn(value: unknown, path = ""): { name: string; use: string; operator: string }[] {
  if (typeof value !== "string")
    return Object.entries(value ?? {}).flatMap(([key, inner]) => variablesIn(inner, `${path}.${key}`));
  return [...value.matchAll(VARIABLE)].flatMap(([all, , named, braced]) => {
    const [, name, operator] = /^(\w+):?(.?)/.exec(named ?? braced ?? "") ?? [];
    return name === undefined ? [] : { name, use: `${path} ${value.replace(all, "§")}`, operator };
  });
}
