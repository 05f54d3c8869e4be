/** The allowed values of a stack file. */

import { dictOf, listOf } from "../../userland/docker/stack/normalise.ts";
import { interpolated, variablesIn } from "../../userland/docker/stack/variables.ts";
import {
  allowedArguments,
  allowedCommandLine,
  allowedScript,
  allowedVariable,
  allowedVariableValue,
} from "./commands.ts";
import { PLACEHOLDER, type Placeholders } from "./placeholders.ts";
import { allowedTraefik } from "./traefik.ts";
import { allowedSetting, anyOf } from "./values.ts";
import { filterData, keysOf, type Path, type ValueFilter, valueAt } from "./yaml.ts";

const SERVICE_KEY =
  anyOf(String.raw`cap_\w+ cgroup\w+ configs container_name depends_on deploy devices dns\w* domainname env_file
  expose external_links extra_hosts healthcheck hostname image init ipc isolation links mac_address network_mode networks
  oom_score_adj pid ports privileged read_only restart secrets security_opt shm_size stdin_open stop_\w+ sysctls tmpfs tty
  ulimits user userns_mode volumes working_dir`);
/** The keys of networks, volumes, configs and secrets. */
const OBJECT_KEY = anyOf("attachable driver enable_ipv6 external file internal ipam name template_driver");
/** The other allowed paths, without the name of the service or object. */
const OTHER_PATH =
  /^(?:version|networks\.driver_opts\..*|volumes\.driver_opts\.type|services\.logging\.(?:driver|options\.(?:max-\w+|mode)))$/;

function allowedLabel(name: string, value: string, state: Placeholders): string {
  if (state.neededLabels.has(name)) return state.keep(value);
  if (/^traefik\./i.test(name)) return allowedTraefik(name.slice("traefik.".length), value, state);
  return allowedSetting(name, value, state);
}

/** Records the programs of a stack file's services. Call it for the files in the order in which Docker merges them. */
export function notePrograms(root: unknown, { programs }: Placeholders): void {
  for (const [name, service] of Object.entries(dictOf(dictOf(root).services))) {
    const { image, entrypoint } = { ...programs.get(name), ...dictOf(service) };
    programs.set(name, { image, entrypoint });
  }
}

/** Notes the variables that Docker interpolates in a stack file. */
export function noteInterpolation(root: unknown, state: Placeholders): void {
  for (const { name } of variablesIn(root)) state.expand(`$${name}`);
}

function allowedCommand(root: unknown, path: Path, value: string, state: Placeholders): string {
  const own = dictOf(valueAt(root, path.slice(0, 2)));
  const service = "image" in own ? own : { ...state.programs.get(String(path[1])), ...own };
  const { entrypoint } = service;
  const image = String(service.image).replace(/^\$\{\w+:?-(.*)\}$/, "$1");
  const start =
    typeof entrypoint === "string" ? (entrypoint.match(/\S+/g) ?? []) : listOf(entrypoint).map(String);
  const before = path[2] === "command" ? start : [];
  const index = path.at(-1);
  if (typeof index !== "number")
    return index === "test" ? allowedScript(value, state) : allowedCommandLine(value, image, state, before);
  const words = listOf(valueAt(root, path.slice(0, -1))).map(String);
  // A merged list that the service overrides has no effect.
  if (words[index] !== value) return state.hide(value);
  return allowedArguments([...before, ...words], image, state)[before.length + index];
}

export const stackFilter =
  (root: unknown, state: Placeholders): ValueFilter =>
  (path, value) => {
    const [section, , ...keys] = keysOf(path);
    const place = [section, ...keys].join(".");
    if (!/^(?:version|services|networks|volumes|configs|secrets)$/.test(section))
      return state.hideLiteral(value);
    if (/^services\.(?:command|entrypoint|healthcheck\.test)$/.test(place))
      return allowedCommand(root, path, value, state);
    if (/^\w+\.(?:environment|(?:deploy\.)?labels)\b/.test(place)) {
      const filter = keys[0] === "environment" ? allowedVariable : allowedLabel;
      const last = path.at(-1);
      if (typeof last === "string") return filter(last, value, state);
      if (/^[\w.-]+$/.test(value)) return value;
      const [, name, text] = /^([^=]+)=(.*)$/s.exec(value) ?? [];
      return name === undefined ? state.hideLiteral(value) : `${name}=${filter(name.trim(), text, state)}`;
    }
    const isAllowed =
      (section === "services" ? SERVICE_KEY : OBJECT_KEY).test(keys[0]) || OTHER_PATH.test(place);
    return isAllowed ? state.keep(value) : state.hideLiteral(value);
  };

/** Returns the variables that the filtered files of a stack still name. Another one may be the rest of a password after `$`. */
export function namedVariables(written: readonly unknown[], state: Placeholders): Set<string> {
  noteInterpolation(written, state);
  const copy = written.map((file) => filterData(file, stackFilter(file, state)));
  return new Set(variablesIn(copy).map(({ name }) => name));
}

/**
 * Returns the allowed form of each variable that the files of a stack interpolate. A variable is absent if the allowlist would
 * replace its value wherever it is used. `state` has the needs of the stack's other files.
 */
export function allowedInterpolation(
  written: readonly unknown[],
  values: ReadonlyMap<string, string>,
  state: Placeholders,
): Map<string, string> {
  const root = written.map((file) => interpolated(file, values));
  for (const file of root) notePrograms(file, state);
  const copy = state.settle(() => root.map((file) => filterData(file, stackFilter(file, state))));
  const allowed = new Map<string, string>();
  filterData(written, (path, text) => {
    const result = valueAt(copy, path);
    for (const { name } of variablesIn(text)) {
      const value = values.get(name);
      if (value === undefined || allowed.get(name) === value) continue;
      // The text around the variable can contain the same word, as `POSTGRES_PASSWORD=` contains `PASSWORD`.
      const count = (whole: string, part: string): number => whole.split(part).length;
      const forms = [
        value,
        allowedVariableValue(value, state),
        allowedCommandLine(value, "", state),
        allowedTraefik("users", value, state),
        allowedTraefik("rule", value, state),
      ];
      const form =
        result === valueAt(root, path)
          ? value
          : forms.find(
              (one) => !one.startsWith(PLACEHOLDER) && count(String(result), one) > count(text, one),
            );
      if (form !== undefined) allowed.set(name, form);
    }
    return text;
  });
  return allowed;
}
