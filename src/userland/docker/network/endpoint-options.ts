/** The driver options of a network attachment (libnetwork netlabel/labels.go). */

import { IGNORED } from "../../../util/setting-table.ts";
import type { DockerContext } from "../command.ts";

/** Notes the options that set an interface's sysctls or name. Docker's drivers ignore other prefixes too. */
export function noteEndpointOptions(names: Iterable<string>, { tool }: DockerContext): void {
  for (const name of names)
    if (name.startsWith("com.docker.network.endpoint.")) {
      const effect = name.endsWith(".ifname") ? "none" : "any";
      tool.machine.kernel.noteIfMet(`the driver option ${name}`, IGNORED, effect).meetAlways();
    }
}
