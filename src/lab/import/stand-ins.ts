/** Runs built-in servers in place of the programs whose sockets a dump lists. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Machine } from "../../host/machine.ts";
import { udpEcho } from "../../host/udp-echo.ts";
import { whoami } from "../../host/whoami.ts";
import { SysError } from "../../util/errors.ts";
import type { DumpedListener } from "./sockets.ts";

export function startStandIns(
  machine: Machine,
  ns: NetNs,
  hostname: string,
  listeners: readonly DumpedListener[],
): void {
  // Real programs share ports with SO_REUSEPORT. Here the widest socket binds first, and serves for the others.
  const width = ({ addr, device }: DumpedListener): number => Number(addr === 0) + Number(device === "");
  for (const { protocol, addr, port, device } of listeners.toSorted((a, b) => width(b) - width(a))) {
    const options = { hostname, port, bind: { addr, dev: ns.device(device) ?? null } };
    const server = protocol === "tcp" ? whoami(options) : udpEcho(options);
    machine.spawn(protocol === "tcp" ? "whoami" : "udp-echo", ns, function* (process) {
      try {
        return yield* server(process);
      } catch (error) {
        // Another socket, such as that of a tunnel, has the port, or the host does not have the address.
        if (error instanceof SysError) return 0;
        throw error;
      }
    });
  }
}
