/** Parses `--mount` and `--volume` (cli/opts/mount.go, volume/mounts/linux_parser.go). */

import { absolutePath } from "../../../host/fs/paths.ts";
import { WorkingFiles } from "../../../host/fs/working-files.ts";
import type { Mount, MountOptions } from "../../../swarm/api/objects.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { quoted } from "../../../swarm/go-template/quote.ts";
import { keyValue } from "../../command/key-value.ts";
import { type DockerContext, labelMap } from "../command.ts";
import { badFlag } from "../usage-errors.ts";
import { isOn } from "./filters.ts";
import { csvFields, goInteger } from "./flag-values.ts";
import type { Reject } from "./flags.ts";
import { ramBytes } from "./resources.ts";

const TYPES: ReadonlySet<string> = new Set(["bind", "volume", "tmpfs"]);
const ALIASES: Readonly<Record<string, string>> = {
  src: "source",
  dst: "target",
  destination: "target",
  ro: "readonly",
};
const SWITCHES: ReadonlySet<string> = new Set(["readonly", "volume-nocopy", "bind-nonrecursive"]);
const VALUES: ReadonlySet<string> = new Set(
  (
    "type source target consistency bind-propagation volume-label volume-driver volume-opt tmpfs-size " +
    "tmpfs-mode"
  ).split(" "),
);

/** Groups the `KEY=VALUE` fields by canonical key, keeping the order of the values. */
function fieldsOf(text: string, reject: Reject): Map<string, string[]> {
  const fields = new Map<string, string[]>();
  for (const field of csvFields(text, reject)) {
    const [typed, given] = keyValue(field);
    const word = typed.toLowerCase();
    const key = ALIASES[word] ?? word;
    if (given === undefined && !SWITCHES.has(key))
      throw reject(`invalid field '${field}' must be a key=value pair`);
    if (!SWITCHES.has(key) && !VALUES.has(key)) throw reject(`unexpected key '${word}' in '${field}'`);
    const value = given ?? "true";
    if (SWITCHES.has(key) && !/^(?:[01tf]|true|false)$/i.test(value))
      throw reject(`invalid value for ${word}: ${value}`);
    fields.getOrInsert(key, []).push(value);
  }
  return fields;
}

function optionsOf(fields: ReadonlyMap<string, readonly string[]>, reject: Reject): MountOptions | undefined {
  const last = (name: string): string | undefined => fields.get(name)?.at(-1);
  const [size, mode] = [last("tmpfs-size"), last("tmpfs-mode")];
  const sizeBytes = size === undefined ? undefined : ramBytes(size);
  if (sizeBytes === null) throw reject(`invalid value for tmpfs-size: ${size}`);
  const bits = mode === undefined ? undefined : goInteger(`0${mode.replace(/^0+/, "")}`);
  if (bits === null) throw reject(`invalid value for tmpfs-mode: ${mode}`);
  const driver = fields.has("volume-driver") || fields.has("volume-opt");
  const all: MountOptions = {
    consistency: last("consistency"),
    propagation: last("bind-propagation"),
    nonRecursive: isOn(last("bind-nonrecursive") ?? "") || undefined,
    noCopy: isOn(last("volume-nocopy") ?? "") || undefined,
    labels: fields.has("volume-label") ? labelMap(fields.get("volume-label")!) : undefined,
    driver: driver
      ? { name: last("volume-driver") ?? "", options: labelMap(fields.get("volume-opt") ?? []) }
      : undefined,
    sizeBytes,
    mode: bits,
  };
  const given = Object.entries(all).filter(([, value]) => value !== undefined);
  return given.length === 0 ? undefined : Object.fromEntries(given);
}

const flagError =
  (text: string, path: string, option: string): Reject =>
  (reason) =>
    badFlag({ path }, `invalid argument ${quoted(text)} for "--${option}" flag: ${reason}`);

/** Parses the fields of a mount without contacting the daemon. Throws UsageError. */
export const mountFields = (text: string, path: string, option: string): Map<string, string[]> =>
  fieldsOf(text, flagError(text, path, option));

/**
 * Parses a mount such as `type=volume,source=data,target=/data,readonly`. `path` is the command and `option`
 * is the flag name.
 */
export function parseMount(text: string, path: string, option = "mount"): Mount {
  const reject = flagError(text, path, option);
  const fields = fieldsOf(text, reject);
  const last = (name: string, fallback: string): string => fields.get(name)?.at(-1) ?? fallback;
  const type = last("type", "volume").toLowerCase();
  const target = last("target", "");
  if (type === "") throw reject("type is required");
  if (target === "") throw reject("target is required");
  for (const kind of ["volume", "bind", "tmpfs"])
    if (kind !== type && [...fields.keys()].some((key) => key.startsWith(`${kind}-`)))
      throw reject(`cannot mix '${kind}-*' options with mount type '${type}'`);
  if (!TYPES.has(type))
    throw new DockerError(
      path.startsWith("docker service")
        ? `invalid MountType: ${JSON.stringify(type)}`
        : `invalid mount config for type ${JSON.stringify(type)}: mount type unknown`,
    );
  const options = optionsOf(fields, reject);
  const { propagation = "private" } = options ?? {};
  if (path.startsWith("docker service") && !PROPAGATION.test(propagation))
    throw new DockerError(`invalid MountPropagation: ${JSON.stringify(propagation)}`);
  return {
    type: type as Mount["type"],
    source: last("source", ""),
    target,
    readOnly: isOn(last("readonly", "false")),
    ...(options === undefined ? {} : { options }),
  };
}

/**
 * Validates a `--mount` of a standalone container as dockerd does (volume/mounts/linux_parser.go). Throws
 * DockerError.
 */
export function checkMount({ type, source, target }: Mount): void {
  const reject = (reason: string): DockerError =>
    new DockerError(`invalid mount config for type "${type}": ${reason}`);
  for (const path of [target, ...(type === "bind" ? [source] : [])]) {
    if (path === "") throw reject("field Source must not be empty");
    if (!path.startsWith("/")) throw reject(`invalid mount path: '${path}' mount path must be absolute`);
  }
  if (type === "tmpfs" && source !== "") throw reject("field Source must not be specified");
}

/**
 * Returns the base directory for mount sources that start with a dot, or null if this client does not resolve
 * them.
 */
export const mountBaseDir = ({ dockerd, tool: { files } }: DockerContext): string | null =>
  dockerd.fabric.profile.texts.relativeMounts && files instanceof WorkingFiles ? files.cwd() : null;

const absoluteSource = (source: string, baseDir: string | null): string =>
  baseDir !== null && source.startsWith(".") ? absolutePath(source, baseDir) : source;

/** Returns the mount with a relative source made absolute. */
export const withAbsoluteSource = (mount: Mount, baseDir: string | null): Mount => ({
  ...mount,
  source: absoluteSource(mount.source, baseDir),
});

const MODES: ReadonlySet<string> = new Set([
  "ro",
  "rw",
  "z",
  "Z",
  "nocopy",
  "cached",
  "delegated",
  "consistent",
]);
export const PROPAGATION = /^r?(?:private|shared|slave)$/;

/**
 * Parses `NAME:/dir[:ro]`, `/dir:/dir` or `/dir`. See {@link mountBaseDir} for `baseDir`. Throws DockerError.
 */
export function parseVolume(text: string, baseDir: string | null): Mount {
  const parts = text.split(":");
  const [given, target, mode = ""] = parts.length === 1 ? ["", parts[0]] : parts;
  const source = absoluteSource(given, baseDir);
  const options = mode === "" ? [] : mode.split(",");
  if (parts.length > 3 || parts.includes(""))
    throw new DockerError(`invalid volume specification: '${text}'`);
  if (options.some((option) => !MODES.has(option) && !PROPAGATION.test(option)))
    throw new DockerError(`invalid mode: ${mode}`);
  if (!target.startsWith("/"))
    throw new DockerError(
      `invalid volume specification: '${text}': invalid mount config for type "volume": invalid mount path: '${target}' mount path must be absolute`,
    );
  const type = source.startsWith("/") ? "bind" : "volume";
  const propagation = options.find((option) => PROPAGATION.test(option));
  return {
    type,
    source,
    target,
    readOnly: options.includes("ro"),
    ...(propagation === undefined ? {} : { options: { propagation } }),
  };
}
