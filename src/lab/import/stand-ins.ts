/** Runs built-in servers in place of the programs whose sockets a dump lists. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import type { Machine } from "../../host/machine.ts";
import { type Program, waitFor } from "../../host/process.ts";
import { type BindAddress, listenTcp, openUdp } from "../../host/socket.ts";
import { udpEcho } from "../../host/udp-echo.ts";
import { whoami } from "../../host/whoami.ts";
import { SysError } from "../../util/errors.ts";
import type { DumpNetns } from "./dump.ts";
import type { DumpedListener } from "./sockets.ts";

/** Returns the program for a socket of a namespace, or null for a built-in server. */
export type StandInChooser = (listener: DumpedListener, netns: DumpNetns) => Program | null;

/** A dual-stack socket is listed once for each family, and gets two servers. */
export const bindAddressOf = ({ addr, family }: DumpedListener): BindAddress =>
  addr === 0 && family === 6 ? "ip6-only" : addr;

/** Returns a program that binds a port and never reads from it. The kernel still completes handshakes. */
export const portHolder = (listener: DumpedListener): Program =>
  function* (process) {
    (listener.protocol === "tcp" ? listenTcp : openUdp)(process, bindAddressOf(listener), listener.port);
    for (;;) yield* waitFor(new WaitQueue());
  };

export function startStandIns(
  machine: Machine,
  ns: NetNs,
  hostname: string,
  listeners: readonly DumpedListener[],
  choose?: (listener: DumpedListener) => Program | null | undefined,
): void {
  // Real programs share ports with SO_REUSEPORT. Here the widest socket binds first, and serves for the others.
  const width = ({ addr, device }: DumpedListener): number => Number(addr === 0) + Number(device === "");
  for (const listener of listeners.toSorted((a, b) => width(b) - width(a))) {
    const { protocol, port, device } = listener;
    const options = {
      hostname,
      port,
      bind: { addr: bindAddressOf(listener), dev: ns.device(device) ?? null },
    };
    const server =
      choose?.(listener) ?? (protocol === "tcp" ? whoami(options) : udpEcho({ ...options, isStandIn: true }));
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
