/** What a client expects of a probe for a service or a container. */

import { protoName } from "../../engine/trace/comment.ts";
import { hopsOf } from "../../engine/trace/hops.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import type { Observed } from "../diagnosis/diagnoser.ts";
import { hasUnexpectedSource, type MarkedPacket } from "../diagnosis/outcome.ts";
import type { Lab } from "../lab.ts";
import { listenersOf, realListenersOf } from "../listeners.ts";
import { type Deviation, endOf, type Probe } from "./probe.ts";

/** Expects that a node translates a probe for a Service, and that the reply to a SYN returns from the called address. */
export function deviationOf(probe: Probe, isService: boolean, observed: Observed): Deviation | null {
  const { connection, packets } = observed;
  const hasEnded = ({ path }: MarkedPacket): boolean => path.arrived || path.end?.byReceiver === true;
  const { after } = hopsOf(packets[0].path).at(-1)!;
  const isTranslated = after.daddr !== probe.address || after.dport !== probe.port;
  if (!hasEnded(packets[0]) || (isService && !isTranslated)) return endOf(observed, 0);
  if (probe.proto !== IPPROTO_TCP || probe.lengthBytes !== undefined) return null;
  const index = packets.findIndex(({ isReply, summary }) => isReply && summary.tcp !== undefined);
  if (index < 0) return endOf(observed, 0);
  const reply = packets[index];
  const { at } = reply.path.stops.at(-1)!;
  const isBack = at.machine === connection.at.machine && at.netns === connection.at.netns;
  return isBack && hasEnded(reply) && !hasUnexpectedSource(connection, reply) ? null : endOf(observed, index);
}

/** Returns the quick test for {@link deviationOf}. A server may answer a datagram, which only a trace follows. */
export const arrivalTest = ({ address, proto, port }: Probe, isService: boolean): Probe["passes"] =>
  proto === IPPROTO_TCP
    ? ({ daddr, dport }) => daddr >>> 24 !== 127 && (!isService || daddr !== address || dport !== port)
    : undefined;

/** Judges a probe that a rule of its own container has redirected to a sidecar. Returns undefined if none has. */
export function sidecarDeviation(
  lab: Lab,
  { from, proto }: Probe,
  observed: Observed,
): Deviation | null | undefined {
  const [{ path }] = observed.packets;
  if (from.name === "host" || path.stops.some(({ at }) => at.name !== "lo")) return undefined;
  const { daddr, dport } = hopsOf(path).at(-1)!.after;
  if (daddr >>> 24 !== 127) return undefined;
  const listens = [...listenersOf(lab, from), ...realListenersOf(lab, from)].some(
    ({ protocol, port }) => protocol === protoName(proto) && port === dport,
  );
  return listens ? null : endOf(observed, 0);
}
