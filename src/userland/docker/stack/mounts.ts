/** Converts the `volumes` of a stack service to mounts (cli/compose/loader/volume.go, convert/volume.go). */

import { absolutePath } from "../../../host/fs/paths.ts";
import type { Mount, MountOptions } from "../../../swarm/api/objects.ts";
import type { DockerContext } from "../command.ts";
import { NAMESPACE_LABEL } from "../inspect/task-spec-json.ts";
import { PROPAGATION } from "../opts/mount-option.ts";
import type { ComposeFile } from "./compose-file.ts";
import { fullNameOf } from "./networks.ts";
import { type Dict, dictOf, fail, isDict, isExternal, labelsOf, listOf } from "./normalise.ts";

/** Converts `SOURCE:TARGET[:OPTIONS]` to the long syntax. A source that looks like a path is a bind mount. */
export function longForm(text: string): Dict {
  const parts = text.split(":");
  if (text === "") fail("invalid empty volume spec");
  if (parts.includes("")) fail(`invalid spec: ${text}: empty section between colons`);
  if (parts.length > 3) fail(`invalid spec: ${text}: too many colons`);
  const [source, target, mode = ""] = parts.length === 1 ? ["", parts[0]] : parts;
  const options = mode.split(",");
  const propagation = options.find((word) => PROPAGATION.test(word));
  return {
    type: /^[./~]/.test(source) ? "bind" : "volume",
    source,
    target,
    read_only: options.includes("ro"),
    ...(options.includes("nocopy") ? { volume: { nocopy: true } } : {}),
    ...(propagation === undefined ? {} : { bind: { propagation } }),
  };
}

/** Rejects options that belong to another mount type. */
function checkKind(type: string, given: Dict): void {
  for (const kind of ["tmpfs", "bind", "volume"])
    if (kind !== type && given[kind] !== undefined)
      fail(`${kind} options are incompatible with type ${type}`);
}

export function mountsOf(service: Dict, stack: string, file: ComposeFile, context: DockerContext): Mount[] {
  // Stacks silently ignore a service's `tmpfs:` key.
  return listOf(service.volumes).map((volume): Mount => {
    const given = isDict(volume) ? volume : longForm(String(volume));
    const type = String(given.type || "volume");
    if (type !== "volume" && type !== "bind" && type !== "tmpfs")
      return fail("volume type must be volume, bind, tmpfs or npipe");
    checkKind(type, given);
    const [source, options] =
      type === "volume"
        ? volumeOf(given, stack, file)
        : type === "bind"
          ? [bindSource(String(given.source ?? ""), file, context), bindOptions(given)]
          : ["", tmpfsOptions(given)];
    return {
      type,
      source,
      target: String(given.target ?? ""),
      readOnly: given.read_only === true,
      ...(Object.keys(options).length === 0 ? {} : { options }),
    };
  });
}

function bindSource(source: string, { dir }: ComposeFile, { tool }: DockerContext): string {
  const home = tool.env?.get("HOME") ?? "/root";
  const path = source.replace(/^~/, home);
  // Keep Windows paths, which may be valid on another node.
  if (/^[a-z]:[\\/]/i.test(path)) return path;
  return absolutePath(path.startsWith("/") ? path : dir + path);
}

const bindOptions = ({ bind }: Dict): MountOptions =>
  isDict(bind) && bind.propagation !== undefined ? { propagation: String(bind.propagation) } : {};

const tmpfsOptions = ({ tmpfs }: Dict): MountOptions =>
  isDict(tmpfs) && tmpfs.size !== undefined ? { sizeBytes: Number(tmpfs.size) } : {};

/** Returns the volume's full name and the options for creating it on nodes that lack it. */
function volumeOf(given: Dict, stack: string, { volumes }: ComposeFile): [string, MountOptions] {
  const source = String(given.source ?? "");
  if (source === "") return ["", {}];
  const config = volumes.get(source);
  if (config === undefined) return fail(`undefined volume ${JSON.stringify(source)}`);
  const noCopy = dictOf(given.volume).nocopy === true ? { noCopy: true } : {};
  const name = fullNameOf(stack, source, config);
  if (isExternal(config)) return [name, noCopy];
  const { driver, driver_opts: options } = config;
  const labels = new Map([...labelsOf(config.labels), [NAMESPACE_LABEL, stack] as [string, string]]);
  if (driver === undefined && options === undefined) return [name, { ...noCopy, labels }];
  const own = { name: String(driver ?? ""), options: new Map(labelsOf(options)) };
  return [name, { ...noCopy, labels, driver: own }];
}
