/**
 * A container's file system: the files of its image, its mounts, and its secrets and configs. It lives as
 * long as the container.
 */

import { isDirectory } from "../../../host/fs/directories.ts";
import { absolutePath } from "../../../host/fs/paths.ts";
import type { Mount } from "../../api/objects.ts";
import type { Dockerd } from "../dockerd.ts";
import type { Container } from "./container.ts";
import { MountedFiles, resolveMounts } from "./mounted-files.ts";

/** Returns the container's file system, creating it on first use. */
export function filesOf(container: Container, { machine, volumes, fabric }: Dockerd): MountedFiles {
  if (container.fileSystem !== null) return container.fileSystem;
  const { mounts, tmpfs = [], files: given, spec, settings } = container.options;
  for (const { type, source } of mounts) if (type === "bind") fabric.bindSources.create(machine, source);
  const inMemory = tmpfs.map((target): Mount => ({ type: "tmpfs", source: "", target, readOnly: false }));
  const resolved = resolveMounts([...mounts, ...inMemory], volumes, machine.files);
  const files = new MountedFiles(resolved, spec, () => machine.kernel.sim.now);
  files.unknownMounts = fabric.bindSources.unknownMounts(machine, mounts);
  // dockerd creates the working directory (container.SetupWorkingDirectory).
  if (settings.dir !== undefined && !isDirectory(files, settings.dir))
    files.set(`${absolutePath(settings.dir)}/`, "");
  files.set("/etc/hostname", `${container.hostname}\n`);
  for (const [name, { text, ...owner }] of given) {
    files.inject(name, text);
    files.owners.set(name, owner);
  }
  container.fileSystem = files;
  return files;
}
