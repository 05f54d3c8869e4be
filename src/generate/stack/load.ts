/** Loads the files of a stack, with values for their variables and the configuration of its proxies. */

import { existsSync, readdirSync, statSync } from "node:fs";
import { dirname, isAbsolute, join, posix, resolve } from "node:path";
import { type ImageSpec, type ProxyName, proxyIn } from "../../host/images/image-spec.ts";
import { builtInImage } from "../../host/images/images.ts";
import type { Upstream } from "../../lab/declared/upstreams.ts";
import type { PortConfig } from "../../swarm/api/objects.ts";
import { TEXTS_29 } from "../../swarm/profile/command-texts.ts";
import { keyValue } from "../../userland/command/key-value.ts";
import { settingLines } from "../../userland/docker/local-files.ts";
import { type ComposeFile, loadCompose } from "../../userland/docker/stack/compose-file.ts";
import { composeYaml } from "../../userland/docker/stack/compose-yaml.ts";
import { portsOf } from "../../userland/docker/stack/convert.ts";
import { merged } from "../../userland/docker/stack/merge.ts";
import { longForm } from "../../userland/docker/stack/mounts.ts";
import {
  type Dict,
  dictOf,
  isDict,
  listOf,
  normaliseService,
  textsOf,
} from "../../userland/docker/stack/normalise.ts";
import { interpolated, variablesIn } from "../../userland/docker/stack/variables.ts";
import { escapeRegex } from "../../util/escape-regex.ts";
import type { BuiltImage } from "../build/image.ts";
import type { Start } from "../build/start.ts";
import type { InputFile, ReadText } from "../plan.ts";
import { rejectComposeOnly } from "./compose-only.ts";
import { parseEnvFile } from "./env-file.ts";
import { keptVariables } from "./variables.ts";

/** A service's settings with their real values, secrets included. `$NAME` stands for a value that no file has. */
interface Declared extends Start {
  /** The variables that it gets from an `env_file` or a YAML anchor. */
  readonly shared: ReadonlySet<string>;
  /** The variables that a swarm passes on with their quotes or comments. `env` has what Compose makes of them. */
  readonly misread: ReadonlySet<string>;
}

export interface Service {
  readonly name: string;
  readonly keys: Dict;
  readonly env: ReadonlyMap<string, string>;
  readonly declared: Declared;
  readonly built?: BuiltImage;
  /** The keys of its health check, except the test, that only its Dockerfile has. */
  readonly checkTiming?: Dict;
  /** Null if the image is unknown. */
  readonly image: ImageSpec | null;
  readonly proxy: ProxyName | undefined;
  /** Present if a stand-in replaces its proxy. `outside` is a server of that proxy which the lab lacks. */
  readonly replacedProxy?: {
    readonly name: ProxyName;
    readonly outside: Upstream | undefined;
    /** Why the lab cannot follow its start, as a clause. */
    readonly ownStart: string | undefined;
  };
  readonly ports: readonly PortConfig[];
  /** The files of a proxy, with their paths on disk and in the container. Those of its image have none on disk. */
  readonly files: readonly { readonly path: string | null; readonly target: string; readonly text: string }[];
  /** The paths in a proxy's container whose configuration was not found. */
  readonly missing: readonly string[];
}

/** Returns the well-known image that a service runs or extends, or null. */
export const baseOf = ({ built, image }: Service): ImageSpec | null =>
  built?.stage === undefined ? image : builtInImage(built.stage.base);

export interface StackFile extends InputFile {
  /** The content before interpolation. */
  readonly written: Dict;
}

export interface Stack {
  /** In the order of `docker stack deploy -c`. The relative paths of all start at the directory of the first. */
  readonly sources: readonly StackFile[];
  readonly compose: ComposeFile;
  /** The values of its variables, secrets included: those of `.env`, and invented ones. */
  readonly variables: ReadonlyMap<string, string>;
  /** The variables whose values must stay out of the lab file. */
  readonly hidden: ReadonlySet<string>;
  readonly services: readonly Service[];
  /** Clauses about the files that were not read. */
  readonly warnings: readonly string[];
}

/** Invents a value that fits `use`, which is the key's path and its text with `§` for the variable. */
function guess(name: string, use: string, index: number): string {
  const word = name.toLowerCase().replace(/_+/g, "-").replace(/^-|-$/g, "");
  if (name === "PWD") return ".";
  if (/\.image .*:[^/]*§[^/]*$/.test(use)) return "latest";
  if (/(?:^|_)IP$/i.test(name)) return "0.0.0.0";
  if (/\.ports\.|\.port[ =]§/.test(use) || /(?:^|_)PORT/i.test(name))
    return /HTTPS/.test(name) ? "443" : String(8100 + index);
  if (/\.(?:replicas|parallelism|retries|cpus|max_\w+) /.test(use)) return "1";
  if (/\.(?:interval|timeout|delay|\w+_period) §$/.test(use)) return "5s";
  if (/\.(?:external|attachable|enable|tls)[ =]§/.test(use)) return "true";
  if (/\.memory §$/.test(use)) return "128M";
  if (/node\.role\W+§/.test(use)) return "manager";
  if (/\.volumes\.\S+ (?:.*:)?§|Path\w*\(`§/.test(use)) return `/${word}`;
  return /Host\w*(?:\(`|:)[^`]*§(?![.-])/.test(use) ? `${word}.example` : word;
}

const textOf = (path: string, readText: ReadText): string =>
  existsSync(path) && statSync(path).isFile() ? readText(path) : "";

export const readEnv = (path: string, readText: ReadText): Dict => parseEnvFile(textOf(path, readText));

/** Reads an `env_file` as `docker stack deploy` does, which knows no quotes. */
const literalEnv = (text: string): Dict => Object.fromEntries(settingLines(text).map(keyValue));

const usesIn = (sources: readonly StackFile[]): ReturnType<typeof variablesIn> =>
  sources.flatMap(({ written }) => variablesIn(written));

function variablesOf(sources: readonly StackFile[], given: Dict): Map<string, string> {
  const values = new Map<string, string>();
  const isInternal = ({ use }: { use: string }) => /^\S*\.(?:environment|healthcheck\.test|x-)/.test(use);
  const uses = usesIn(sources).sort((a, b) => Number(isInternal(a)) - Number(isInternal(b)));
  for (const { name, use, operator } of uses) {
    if (values.has(name)) continue;
    const isNeeded = !isInternal({ use }) || /PORT$|HOST|DOMAIN|SERVER_NAME|UPSTREAM/.test(name);
    if (Object.hasOwn(given, name)) values.set(name, String(given[name]));
    else if (operator === "?" || (operator === "" && isNeeded))
      values.set(name, guess(name, use, values.size));
  }
  return values;
}

const CONFIG_FILE = /(?:\.(?:conf|cfg|toml|ya?ml|template|types|inc|map)|_params|sites-\w+\/[^/]+)$/;
const CONFIG_DIRECTORY = /\/(?:etc\/(?:nginx|traefik|haproxy)|conf\.d|templates|sites-\w+|dynamic|rules)\/?$/;

/** Returns the path on disk, if there is one, and the path in the container of each volume, config and secret. */
export function mountsOf(keys: Dict, compose: ComposeFile): (readonly [source: unknown, target: string])[] {
  return [
    ...listOf(keys.volumes)
      .map((one) => (isDict(one) ? one : longForm(String(one))))
      .map(({ type, source, target }) => [type === "bind" ? source : undefined, String(target)] as const),
    ...(["configs", "secrets"] as const).flatMap((kind) =>
      listOf(keys[kind])
        .map(dictOf)
        .map(
          ({ source, target = source }) =>
            [
              compose[kind].get(String(source))?.file,
              posix.resolve(kind === "configs" ? "/" : "/run/secrets", String(target)),
            ] as const,
        ),
    ),
  ];
}

export function proxyFiles(
  keys: Dict,
  compose: ComposeFile,
  readText: ReadText,
): Pick<Service, "files" | "missing"> {
  const mounts = mountsOf(keys, compose);
  const read = (path: string, target: string, depth: number): Service["files"] => {
    if (!existsSync(path)) return [];
    if (statSync(path).isDirectory())
      return depth === 0
        ? []
        : readdirSync(path).flatMap((name) => read(join(path, name), posix.join(target, name), depth - 1));
    if (target.endsWith("/index.html")) return [{ path, target, text: "placeholder" }];
    return CONFIG_FILE.test(target) && !/\/(?:www|html)\//.test(target)
      ? [{ path, target, text: readText(path) }]
      : [];
  };
  // An absolute path names a file of the real node, not of this computer.
  const found = mounts.map(([source, target]) =>
    typeof source !== "string" || isAbsolute(source) ? [] : read(resolve(compose.dir, source), target, 2),
  );
  const missing = mounts
    .map(([, target]) => target)
    .filter(
      (target, i) => found[i].length === 0 && (CONFIG_FILE.test(target) || CONFIG_DIRECTORY.test(target)),
    );
  return { files: found.flat(), missing };
}

const envOf = (sources: readonly unknown[]): Map<string, string> =>
  new Map(
    sources.flatMap((one) => Object.entries(dictOf(one))).map(([key, value]) => [key, String(value ?? "")]),
  );

type Declarer = (service: string, envFiles: readonly string[]) => Declared;

/** Calls must not rest on the values that the lab invents. `given` are those of `.env`. */
function declarer(sources: readonly StackFile[], given: Dict): Declarer {
  const text = sources.map((one) => one.text).join("\n");
  const unset = usesIn(sources).filter(({ operator }) => operator !== "-");
  const values = new Map([...unset.map(({ name }) => [name, `$${name}`] as const), ...envOf([given])]);
  const hasAliases = /(?:<<|environment): *\[? *\*\w/.test(text);
  const all = JSON.stringify(sources.map(({ written }) => written.services));
  const count = (whole: string, name: string): number =>
    whole.split(new RegExp(`(?<![\\w{$])${escapeRegex(name)}\\b`)).length;
  return (service, envFiles) => {
    const keys = sources
      .map(({ written }) => {
        const { environment, entrypoint, command } = dictOf(dictOf(written.services)[service]);
        return normaliseService(dictOf(interpolated({ environment, entrypoint, command }, values)));
      })
      .reduce((before, later) => merged(before, later, TEXTS_29.compose));
    // A variable without a value takes that of the shell.
    const own = Object.entries(dictOf(keys.environment)).map(([name, value]) => [
      name,
      value ?? values.get(name) ?? `$${name}`,
    ]);
    const [env, literal] = [parseEnvFile, literalEnv].map((parse) =>
      envOf([...envFiles.map(parse), Object.fromEntries(own)]),
    );
    const isMisread = (name: string): boolean =>
      literal.get(name)?.trim() !== env.get(name)!.trim() || /^(["']).*\1$/.test(env.get(name)!);
    const isShared = (name: string): boolean =>
      !Object.hasOwn(dictOf(keys.environment), name) || (hasAliases && count(text, name) < count(all, name));
    return {
      env,
      argv: [...textsOf(keys.entrypoint), ...textsOf(keys.command)],
      hasEntrypoint: keys.entrypoint !== undefined,
      shared: new Set([...env.keys()].filter(isShared)),
      misread: new Set([...env.keys()].filter(isMisread)),
    };
  };
}

/** Throws UsageError if `docker stack deploy` would reject the files. */
export function loadStack(files: readonly InputFile[], readText: ReadText): Stack {
  const sources = files.map((file) => ({ ...file, written: composeYaml(file.text, TEXTS_29.compose) }));
  const documents = sources.map(({ written }) => written);
  rejectComposeOnly(documents);
  const given = readEnv(join(dirname(files[0].path), ".env"), readText);
  const variables = variablesOf(sources, given);
  const { named, shown } = keptVariables(documents, variables);
  const hidden = new Set(Object.keys(given)).intersection(variables).difference(shown);
  const required = usesIn(sources).flatMap(({ name, operator }) => (operator === "?" ? name : []));
  // Another name without braces may be the rest of a password after `$`.
  const isVariable = (name: string): boolean =>
    named.has(name) || required.includes(name) || files.some(({ text }) => text.includes(`\${${name}`));
  for (const name of variables.keys())
    if (!Object.hasOwn(given, name) && !isVariable(name)) variables.delete(name);
  const declare = declarer(sources, given);
  const compose = loadCompose(documents, TEXTS_29.compose, variables, `${dirname(files[0].path)}/`);
  const services = [...compose.services].map(([name, keys]): Service => {
    const image = builtInImage(String(keys.image));
    const proxy = proxyIn(image);
    const envFiles = textsOf(keys.env_file).map((file) => textOf(join(compose.dir, file), readText));
    const ports = listOf(keys.ports).flatMap(portsOf);
    const files = proxy === undefined ? { files: [], missing: [] } : proxyFiles(keys, compose, readText);
    return {
      name,
      keys,
      env: envOf([...envFiles.map(literalEnv), keys.environment]),
      declared: declare(name, envFiles),
      image,
      proxy,
      ports,
      ...files,
    };
  });
  const warnings = services
    .flatMap(({ keys }) => textsOf(keys.env_file))
    .filter((file) => !existsSync(join(compose.dir, file)))
    .map((file) => `${file} was not found, so the lab makes no call for its variables`);
  return { sources, compose, variables, hidden, services, warnings };
}
