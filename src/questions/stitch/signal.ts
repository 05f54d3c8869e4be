/** Finds the RST or ICMP error that answered the key packet of a failure. */
import { formatIp, isIp6 } from "../../engine/wire/ip-address.ts";
import { isSignal } from "./connections.ts";
import { forgeryOf } from "./forgery.ts";
import { type Frames, REDIRECT, SEGMENT, TOO_BIG } from "./frames.ts";
import type { Exchange } from "./outcome.ts";
import type { Routes } from "./routes.ts";
import type { Signal } from "./types.ts";

/** By type and code. */
const ICMP_NAMES: Readonly<Record<string, string>> = {
  "3/0": "network unreachable",
  "3/1": "host unreachable",
  "3/3": "port unreachable",
  "3/4": "fragmentation needed",
  "3/9": "administratively prohibited",
  "3/10": "administratively prohibited",
  "3/13": "administratively prohibited",
  "11/0": "time exceeded",
};
const ICMPV6_NAMES: Readonly<Record<string, string>> = {
  "1/0": "network unreachable",
  "1/1": "administratively prohibited",
  "1/3": "host unreachable",
  "1/4": "port unreachable",
  "2/0": "packet too big",
  "3/0": "time exceeded",
};

function icmpName(frames: Frames, frame: number): string {
  const { tunnel, saddr, outerSaddr } = frames.formOf(frame);
  const names = isIp6(tunnel === null ? outerSaddr : saddr) ? ICMPV6_NAMES : ICMP_NAMES;
  const [type, code] = [frames.detail[frame] >> 8, frames.detail[frame] & 0xff];
  return names[`${type}/${code}`] ?? `type ${type}, code ${code}`;
}

export function signalOf(frames: Frames, routes: Routes, exchange: Exchange): Signal | null {
  const {
    packets,
    ending: { outcome, key },
  } = exchange;
  if (key === null || outcome === "abandoned" || outcome === "aborted") return null;
  const fitsOutcome = (kind: number): boolean => {
    if (outcome === "reset") return kind === SEGMENT;
    if (outcome === "stalled") return kind !== SEGMENT && kind !== REDIRECT;
    return kind !== TOO_BIG && kind !== REDIRECT;
  };
  const signal = packets
    .slice(packets.indexOf(key))
    .filter(
      (one) =>
        one === key ||
        one.isReply !== key.isReply ||
        (outcome === "reset" && exchange.ending.reason !== undefined),
    )
    .find(({ first }) => isSignal(frames, first) && fitsOutcome(frames.kind[first]));
  if (signal === undefined) return null;
  const { first } = signal;
  const { tunnel, outerSaddr } = frames.formOf(first);
  const isIcmp = frames.kind[first] !== SEGMENT;
  return {
    icmp: isIcmp ? icmpName(frames, first) : null,
    from: isIcmp && tunnel === null ? formatIp(outerSaddr) : null,
    file: frames.fileName(frames.fileOf(first)),
    frame: frames.numberOf(first),
    direction: frames.isToSelf(first) ? null : frames.directionOf(first),
    forged: isIcmp ? null : forgeryOf(frames, routes, exchange, signal),
  };
}
