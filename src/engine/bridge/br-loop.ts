/**
 * Detects bridge loops. Linux drops what exceeds its backlog, and carries the rest of a storm forever. Virtual time would
 * never advance, so this drops all copies of the frame, and ends the run with an error.
 */

import { UsageError } from "../../util/errors.ts";
import { mix32 } from "../../util/hash.ts";
import { placeText } from "../../util/place-text.ts";
import { DROP } from "../core/drop-reason.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { Skb } from "../core/skb.ts";
import { Lane } from "../sim/sim.ts";
import type { BridgePort } from "./br-private.ts";

/** How often a frame returns to a port before it is stopped. A loop can end by itself when a bridge learns the destination. */
const MAX_LAPS = 8;
/** The copies of one frame. Where several loops meet, they multiply long before one has done its laps. */
const MAX_COPIES = 20_000;
/** A frame that is not flooded passes this many bridges without any allocation. */
const UNRECORDED_PASSES = 32;
/** They include the TTL inside a tunnel, so that a routing loop does not count. */
const HASHED_BYTES = 192;
const MAX_NAMED_PORTS = 8;
/** A tunnel adds more bytes to a frame than this, and tags and padding add fewer. */
const MIN_TUNNEL_BYTES = 32;

/** What all copies of a frame share. */
class Storm {
  copies = 0;
  isStopped = false;
}

/** A frame's entry into a bridge. */
interface Pass {
  readonly port: BridgePort;
  readonly frameHash: number;
  readonly bytes: number;
  readonly previous: Pass | null;
  readonly storm: Storm;
}

function frameHashOf({ bytes, macOff, tail, vlanProto, vlanTci }: Skb): number {
  let hash = vlanProto === 0 ? 0 : vlanTci << 8;
  for (let i = macOff; i < Math.min(tail, macOff + HASHED_BYTES); i++) hash = mix32(hash + bytes[i] + 1);
  return hash;
}

/** Records that a frame enters a bridge. Drops it, and returns false, if it circles in a loop. */
export function brCheckLoop(skb: Skb, port: BridgePort, isFlooded: boolean): boolean {
  const passes = skb.bridgePasses;
  if (typeof passes === "number" && passes < UNRECORDED_PASSES && !isFlooded) {
    skb.bridgePasses = passes + 1;
    return true;
  }
  brCountCopies(skb);
  return recordPass(skb, port, skb.bridgePasses as Pass | Storm, isFlooded);
}

/** Makes the future copies of a frame count together. */
export function brCountCopies(skb: Skb): void {
  if (typeof skb.bridgePasses === "number") skb.bridgePasses = new Storm();
}

function recordPass(skb: Skb, port: BridgePort, last: Pass | Storm, isFlooded: boolean): boolean {
  const previous = last instanceof Storm ? null : last;
  const storm = last instanceof Storm ? last : last.storm;
  if (!storm.isStopped) {
    const pass: Pass = { port, frameHash: frameHashOf(skb), bytes: skb.length, previous, storm };
    skb.bridgePasses = pass;
    if (isFlooded) storm.copies += port.br.ports.length;
    // Switches and tunnels copy frames too, and many frames can circle at once.
    const maxLaps = skb.pool.outstanding > MAX_COPIES ? 1 : MAX_LAPS;
    if (storm.copies <= MAX_COPIES && lapsOf(pass) < maxLaps) return true;
    storm.isStopped = true;
    report(pass);
  }
  skb.drop(DROP.BRIDGE_LOOP);
  return false;
}

function lapsOf({ port, frameHash, previous }: Pass): number {
  let laps = 0;
  for (let pass = previous; pass !== null; pass = pass.previous)
    if (pass.port === port && pass.frameHash === frameHash) laps++;
  return laps;
}

/** Returns the ports of the frame's latest round from a bridge back to it, or else of its whole path. */
function roundOf(last: Pass): BridgePort[] {
  const path: Pass[] = [];
  for (let pass: Pass | null = last; pass !== null; pass = pass.previous) {
    const { port, frameHash } = pass;
    const end = path.findIndex((later) => later.port.br === port.br && later.frameHash === frameHash);
    if (end >= 0) {
      path.length = end + 1;
      break;
    }
    path.unshift(pass);
  }
  // The bridges that only carry a tunnel are no part of the loop inside it.
  const inner = Math.min(...path.map(({ bytes }) => bytes));
  return path.filter(({ bytes }) => bytes < inner + MIN_TUNNEL_BYTES).map(({ port }) => port);
}

const placeOf = ({ ns }: NetDevice): string => placeText({ machine: ns.kernel.name, netns: ns.name });

function loopText(ports: readonly BridgePort[]): string {
  const entries = ports.map(({ dev, br }) => `${br.dev.name} on ${placeOf(dev)} through ${dev.name}`);
  const more = entries.splice(MAX_NAMED_PORTS).length;
  if (more > 0) entries.push(`${more} more`);
  return `bridge loop: a frame keeps entering ${entries.join(", then ")}. STP is not modelled, so remove one link of the loop, or set it down`;
}

/** The packet path must not throw, so an event does. That of a lane also runs while timers are paused. */
function report(pass: Pass): void {
  const { sim, pool } = pass.port.dev.ns.kernel;
  if (!pool.endsAtLoop) return;
  // One error stands for all frames that are stopped before it.
  pool.endsAtLoop = false;
  const onEvent = (): never => {
    pool.endsAtLoop = true;
    throw new UsageError(loopText(roundOf(pass)), 2);
  };
  new Lane(sim, { onEvent }).push(0, null);
}
