/**
 * The allowlist: decides which parts of a user's files may enter a generated lab, a site or a share link. A value stays
 * only if a rule of its format allows it. A file of an unknown format becomes one placeholder.
 */
import { posix } from "node:path";
import { parse as parseToml, stringify as stringifyToml, TomlError } from "smol-toml";
import { dictOf, isDict, listOf, textsOf } from "../../userland/docker/stack/normalise.ts";
import { allowedEnvFile, allowedScript, isProxyConfig } from "./commands.ts";
import { allowedHaproxy, isHaproxyConfig } from "./haproxy.ts";
import { manifestFilter } from "./manifests.ts";
import { allowedNginx, isNginxConfig } from "./nginx.ts";
import { Placeholders } from "./placeholders.ts";
import { noteInterpolation, notePrograms, stackFilter } from "./stack.ts";
import { allowedTraefik, TRAEFIK_OPTION } from "./traefik.ts";
import { ADDRESS, PEM_BLOCK, withoutKeys } from "./values.ts";
import { filterData, filterYaml, keysOf, readYaml, type ValueFilter, type YamlFile } from "./yaml.ts";

const ENV_FILE = /(?:^|[./])env(?:rc|\.[\w.-]+)?$/;
const YAML_FILE = /\.ya?ml$/;
/** Saves parsing the files that cannot be a stack or a manifest. */
const YAML_KEY = /\b(?:services|kind)["']?\s*:/;
const WG_QUICK_FILE = /^[ \t]*\[Interface\]/im;
const WG_QUICK_HOOK = /^([ \t]*(?:Pre|Post)(?:Up|Down)[ \t]*=)(.*)/is;
const WG_QUICK_SETTING =
  /^\s*(?:\[(?:Interface|Peer)\]|(?:(?:Private|Public|Preshared)Key|ListenPort|FwMark|Address|DNS|MTU|Table|SaveConfig|AllowedIPs|Endpoint|PersistentKeepalive)\s*=[\s\w.,:/+=[\]<>-]*)?\s*$/i;

const isManifest = (root: unknown): boolean =>
  isDict(root) && "kind" in root && ("apiVersion" in root || "metadata" in root);
const isStack = (root: unknown): boolean =>
  ["services", "networks", "volumes", "configs", "secrets"].some((key) => {
    const section = dictOf(root)[key];
    return isDict(section) && Object.values(section).every((one) => one === null || isDict(one));
  });
const isTraefik = (root: unknown): boolean =>
  Object.entries(dictOf(root)).some(([key, section]) =>
    ["", ...Object.keys(dictOf(section))].some((field) => TRAEFIK_OPTION.test(`${key}.${field}`)),
  );

export const isScript = (name: string, text: string): boolean =>
  name.endsWith(".sh") || /^#!.*sh\b/.test(text);

const yamlOf = (name: string, text: string): YamlFile | null =>
  YAML_FILE.test(name) || YAML_KEY.test(text) ? readYaml(text) : null;

const traefikFilter =
  (state: Placeholders): ValueFilter =>
  (path, value) =>
    allowedTraefik(keysOf(path).join("."), value, state);

function documentFilter(root: unknown, state: Placeholders): ValueFilter {
  if (isManifest(root))
    return manifestFilter(
      root,
      state,
      (name, text) => allowedConfig(name, text, yamlOf(name, text), state) ?? allowedOther(name, text, state),
    );
  if (!isStack(root)) return traefikFilter(state);
  noteInterpolation(root, state);
  return stackFilter(root, state);
}

/** The replacement of an invalid file is invalid too, so that its program still fails. */
const invalidFile = (text: string, state: Placeholders): string =>
  state.hide(text) === text ? text : `[${state.hide(text)}\n`;

function allowedToml(text: string, state: Placeholders): string | null {
  try {
    const root = parseToml(text);
    return isTraefik(root) ? stringifyToml(filterData(root, traefikFilter(state))) : null;
  } catch (error) {
    if (error instanceof TomlError) return invalidFile(text, state);
    throw error;
  }
}

/** Returns null unless the file has a format that the allowlist knows. */
function allowedConfig(
  name: string,
  text: string,
  yaml: YamlFile | null,
  state: Placeholders,
): string | null {
  if (yaml?.roots.some((root) => isManifest(root) || isStack(root) || isTraefik(root)))
    return filterYaml(yaml, (root) => documentFilter(root, state), state);
  if (YAML_FILE.test(name)) return yaml === null ? invalidFile(text, state) : null;
  if (name.endsWith(".toml")) return allowedToml(text, state);
  if (ENV_FILE.test(name)) return allowedEnvFile(text, state);
  return null;
}

/** Filters a file that a container receives. */
function allowedOther(name: string, text: string, state: Placeholders): string {
  if (isScript(name, text)) return allowedScript(text, state);
  if (isHaproxyConfig(text)) return allowedHaproxy(text, state);
  if (isNginxConfig(text) || (/\.(?:map|conf|inc)$/.test(name) && /;[\s}]*$/.test(text)))
    return allowedNginx(text, state);
  const blocks = text.match(PEM_BLOCK);
  if (blocks !== null) return withoutKeys(`${blocks.join("\n")}\n`, state);
  const words = text.replace(/#.*/g, "").match(/\S+/g) ?? [];
  if (words.every((word) => ADDRESS.test(word)))
    return text.replace(/#.*/g, (comment) => state.hideComment(comment));
  return state.hide(text.replace(/\n$/, "")) + (text.endsWith("\n") ? "\n" : "");
}

/** Keeps the known settings of a wg-quick file, and filters its hooks as scripts. Its keys have substitutes already. */
function allowedWgQuick(text: string, state: Placeholders): string {
  return text.replace(/^([^#\r\n]*)(#.*)?/gm, (_, line: string, comment: string | undefined) => {
    const [, start, script] = WG_QUICK_HOOK.exec(line) ?? [];
    const rest = comment === undefined ? "" : state.hideComment(comment);
    if (start !== undefined) return start + allowedScript(script, state) + rest;
    return (WG_QUICK_SETTING.test(line) ? line : state.hide(line)) + rest;
  });
}

/** Records the variables that the network commands of a script need. */
export function noteNeeds(script: string, state: Placeholders): void {
  const scratch = new Placeholders();
  allowedScript(script, scratch);
  for (const name of scratch.neededVariables) state.neededVariables.add(name);
}

/** Returns the paths that a stack gives to its containers, as variables and as files. */
function referencesOf(name: string, root: unknown): { env: string[]; mounted: string[] } {
  const section = (key: string) => Object.values(dictOf(dictOf(root)[key])).map(dictOf);
  const resolved = (path: unknown): string => posix.join(posix.dirname(name), String(path), ".");
  const services = section("services");
  const sources = services
    .flatMap(({ volumes }) => listOf(volumes))
    .map((one) => (isDict(one) ? one.source : String(one).split(":")[0]));
  const files = [...section("secrets"), ...section("configs")].flatMap(({ file }) => file ?? []);
  return {
    env: services.flatMap(({ env_file }) => textsOf(env_file)).map(resolved),
    mounted: [...sources, ...files].map(resolved),
  };
}

/**
 * Returns the allowed form of each file, by its path. `isPartOfLab` selects files such as scripts and rule files, which
 * lose only their private keys, unless a stack mounts them or they have a known format.
 */
export function allowedFiles(
  files: ReadonlyMap<string, string>,
  state = new Placeholders(),
  isPartOfLab: (name: string) => boolean = () => false,
): Map<string, string> {
  const parsed = [...files].map(([name, text]) => ({ name, text, yaml: yamlOf(name, text) }));
  for (const { yaml } of parsed) notePrograms(yaml?.roots[0], state);
  const references = parsed.map(({ name, yaml }) => referencesOf(name, yaml?.roots[0]));
  const envFiles = new Set(references.flatMap(({ env }) => env));
  const mounts = references.flatMap(({ mounted }) => mounted);
  const allowed = ({ name, text, yaml }: (typeof parsed)[number]): string => {
    state.file = name;
    state.route(`/${name}`);
    const path = posix.normalize(name);
    if (envFiles.has(path)) return allowedEnvFile(text, state);
    const config = allowedConfig(name, text, yaml, state);
    if (config !== null) return config;
    const isMounted = mounts.some((mount) => `${path}/`.startsWith(`${mount}/`));
    const isProxy = !isScript(name, text) && isProxyConfig(text);
    if (!isPartOfLab(name) || isMounted || isProxy) return allowedOther(name, text, state);
    if (isScript(name, text)) noteNeeds(text, state);
    else if (WG_QUICK_FILE.test(text)) return allowedWgQuick(text, state);
    return withoutKeys(text, state);
  };
  return state.settle(() => new Map(parsed.map((file) => [file.name, allowed(file)])));
}
