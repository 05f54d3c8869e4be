/** Writes a gateway's events to the history. Sessions have no timers, so an end is written when a packet finds it. */
import type { NetNs } from "../core/net-ns.ts";
import type { StateReason } from "../core/state-history.ts";
import { SEC } from "../sim/sim.ts";
import type { Flow } from "./packet.ts";
import type { PortLimit } from "./ports.ts";
import type { Session } from "./session.ts";
import type { GatewaySettings } from "./settings.ts";

const FLUSHED: StateReason = { table: "gateway", kind: "flushed", setting: "a flush or new settings" };

export function recordEnd({ history }: NetNs, { ends, timer, isFlushed, expiresNs }: Session): void {
  const slot = isFlushed
    ? history.add(FLUSHED, 0, ends.proto)
    : history.add(
        { table: "gateway", kind: "expired", setting: timer.key },
        timer.timeoutNs / SEC,
        ends.proto,
      );
  slot.atNs = expiresNs;
  slot.original.set(ends.insideAddr, ends.insidePort, ends.remoteAddr, ends.remotePort);
  slot.reply.set(ends.remoteAddr, ends.remotePort, ends.publicAddr, ends.publicPort);
}

export function recordRefusal(
  { history }: NetNs,
  flow: Flow,
  key: PortLimit,
  settings: GatewaySettings,
): void {
  const limit = key === "ports" ? settings.ports.last - settings.ports.first + 1 : settings[key];
  const slot = history.add({ table: "gateway", kind: "refused", setting: key }, limit, flow.proto);
  slot.original.set(flow.addr, flow.port, flow.remoteAddr, flow.remotePort);
}
