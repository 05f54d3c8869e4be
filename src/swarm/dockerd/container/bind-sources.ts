/** The host paths of bind mounts. A lab lacks the real hosts' files, so it knows a path only once a machine has it. */

import type { UnknownMount } from "../../../host/fs/file-system.ts";
import { canonicalPath, plainName } from "../../../host/fs/paths.ts";
import type { Machine } from "../../../host/machine.ts";
import type { Mount } from "../../api/objects.ts";
import { DockerError } from "../../errors/docker-error.ts";

/** Host paths that are not directories or that belong to virtual file systems. */
const NOT_A_DIRECTORY = /^\/(?:dev|proc|sys)(?:\/|$)|\.sock$|^\/etc\/(?:localtime|timezone)$/;

const nameOf = (source: string): string => plainName(canonicalPath(source)).replace(/\/$/, "");
const isWithin = (name: string, directory: string): boolean => `${name}/`.startsWith(`${directory}/`);

function lacks({ files }: Machine, name: string): boolean {
  if (name === "" || NOT_A_DIRECTORY.test(name) || files.has(name) || files.has(`${name}/`)) return false;
  return ![...files.directories, ...files.symlinks.keys(), ...files.keys()].some((key) =>
    isWithin(key, name),
  );
}

const hasFiles = ({ files }: Machine, name: string): boolean =>
  [...files.keys()].some((key) => isWithin(key, name) && !key.endsWith("/"));

export class BindSources {
  /** For each Docker host, the directories that the lab has created in place of unknown paths. */
  readonly invented = new Map<Machine, string[]>();
  private readonly known = new Set<string>();

  /** Throws DockerError if the machine lacks the known path of a mount (validateMountConfigImpl). */
  validate(machine: Machine, mounts: readonly Mount[]): void {
    for (const { source } of mounts.filter(({ type }) => type === "bind")) {
      const name = nameOf(source);
      const overlaps = (other: string): boolean => isWithin(other, name) || isWithin(name, other);
      for (const [host, invented] of this.invented)
        if (!lacks(host, name) && !invented.some(overlaps)) this.known.add(name);
      if (this.known.has(name) && lacks(machine, name))
        throw new DockerError(
          `invalid mount config for type "bind": bind source path does not exist: ${source}`,
        );
    }
  }

  /** Creates a missing source directory (container.MountPoint.Setup). */
  create(machine: Machine, source: string): void {
    const name = nameOf(source);
    if (!lacks(machine, name)) return;
    machine.files.set(`${name}/`, "");
    this.invented.get(machine)!.push(name);
  }

  /** Returns the mounts whose sources the lab has invented. */
  unknownMounts(machine: Machine, mounts: readonly Mount[]): UnknownMount[] {
    return mounts
      .filter(({ type, source }) => type === "bind" && this.invented.get(machine)!.includes(nameOf(source)))
      .map(({ source, target }) => ({
        target,
        source: `the bind source ${nameOf(source)}`,
        isEmpty: () => !hasFiles(machine, nameOf(source)),
      }));
  }
}
