/** Finds the configuration files that a container got through bind mounts, configs and secrets. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Lab } from "../../lab/lab.ts";
import { type ConfigFile, filesAt } from "../fix/server-config.ts";
import { containerRestart, containersOn } from "./state.ts";

export function containerConfigFiles(lab: Lab, own: NetNs): ConfigFile[] {
  const machine = own.kernel.name;
  const container = containersOn(lab, machine).find(({ ns }) => ns === own);
  if (container === undefined) return [];
  // `sed -i` replaces the file, which a running container does not see through its bind mount.
  const restart = containerRestart(lab, machine, container);
  const { mounts, files } = container.options;
  return [
    ...mounts.flatMap(({ type, source }) => (type === "bind" ? filesAt(lab, machine, source, restart) : [])),
    ...[...files.values()].map(({ text }) => ({ text, edit: () => [] })),
  ];
}
