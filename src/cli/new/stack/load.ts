/** Loads a stack file from disk, with values for its variables and the configuration of its proxies. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { dirname, isAbsolute, join, posix, resolve } from "node:path";
import type { ImageSpec } from "../../../host/images/image-spec.ts";
import type { PortConfig } from "../../../swarm/api/objects.ts";
import { TEXTS_29 } from "../../../swarm/profile/command-texts.ts";
import { type ComposeFile, loadCompose } from "../../../userland/docker/stack/compose-file.ts";
import { composeYaml } from "../../../userland/docker/stack/compose-yaml.ts";
import { portsOf } from "../../../userland/docker/stack/convert.ts";
import { longForm } from "../../../userland/docker/stack/mounts.ts";
import { type Dict, dictOf, isDict, listOf, textsOf } from "../../../userland/docker/stack/normalise.ts";
import { variablesIn } from "../../../userland/docker/stack/variables.ts";
import { allowedFiles } from "../../allowlist/files.ts";
import { PLACEHOLDER, Placeholders } from "../../allowlist/placeholders.ts";
import { allowedInterpolation } from "../../allowlist/stack.ts";
import { readText } from "../../io/files.ts";
import { builtInImage, type ProxyName, proxyIn } from "../images.ts";
import { rejectComposeOnly } from "./compose-only.ts";
import { parseEnvFile } from "./env-file.ts";

export interface Service {
  readonly name: string;
  readonly keys: Dict;
  readonly env: ReadonlyMap<string, string>;
  /** Null if the image is unknown. */
  readonly image: ImageSpec | null;
  readonly proxy: ProxyName | undefined;
  readonly ports: readonly PortConfig[];
  /** The files of a proxy, with their paths on disk and in the container. */
  readonly files: readonly { readonly path: string; readonly target: string; readonly text: string }[];
  /** The paths in a proxy's container whose configuration was not found. */
  readonly missing: readonly string[];
}

export interface Stack {
  /** The file's content before interpolation. */
  readonly written: Dict;
  readonly compose: ComposeFile;
  readonly variables: ReadonlyMap<string, string>;
  readonly services: readonly Service[];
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

export const readEnv = (path: string): Dict =>
  existsSync(path) && statSync(path).isFile() ? parseEnvFile(readText(path)) : {};

function variablesOf(written: Dict, given: Dict): Map<string, string> {
  const values = new Map<string, string>();
  const isInternal = ({ use }: { use: string }) => /^\S*\.(?:environment|healthcheck\.test|x-)/.test(use);
  const uses = variablesIn(written).sort((a, b) => Number(isInternal(a)) - Number(isInternal(b)));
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

function proxyFiles(keys: Dict, compose: ComposeFile): Pick<Service, "files" | "missing"> {
  const mounts = [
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

/** Throws UsageError if `docker stack deploy` would reject the file. */
export function loadStack(path: string, text: string): Stack {
  const written = composeYaml(text, TEXTS_29.compose);
  rejectComposeOnly(written);
  const given = readEnv(join(dirname(path), ".env"));
  const real = interpolate(path, written, variablesOf(written, given));
  // The lab file sets the variables, so it must not get those that neither the stack nor a proxy needs.
  const state = new Placeholders();
  allowedFiles(
    new Map(real.services.flatMap(({ files }) => files.map((file) => [file.path, file.text]))),
    state,
  );
  const allowed = allowedInterpolation(written, real.variables, state);
  const variables = new Map(real.variables);
  for (const name of variables.keys())
    if (Object.hasOwn(given, name)) variables.set(name, allowed.get(name) ?? `${PLACEHOLDER}-${name}`);
  return interpolate(path, written, variables);
}

function interpolate(path: string, written: Dict, variables: ReadonlyMap<string, string>): Stack {
  const compose = loadCompose([written], TEXTS_29.compose, variables, `${dirname(path)}/`);
  const services = [...compose.services].map(([name, keys]): Service => {
    const image = builtInImage(String(keys.image));
    const proxy = proxyIn(image);
    const env = [
      ...textsOf(keys.env_file).map((file) => readEnv(join(compose.dir, file))),
      dictOf(keys.environment),
    ]
      .flatMap(Object.entries)
      .map(([key, value]) => [key, String(value ?? "")] as const);
    const ports = listOf(keys.ports).flatMap(portsOf);
    const files = proxy === undefined ? { files: [], missing: [] } : proxyFiles(keys, compose);
    return { name, keys, env: new Map(env), image, proxy, ports, ...files };
  });
  return { written, compose, variables, services };
}
