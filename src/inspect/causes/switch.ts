/** A switch dropped the frame, or it waits in a long queue. */

import { MS } from "../../engine/sim/sim.ts";
import { ethDstHi, ethDstLo } from "../../engine/wire/ethernet.ts";
import type { Lab } from "../../lab/lab.ts";
import { type Failure, type Fault, fault, type Nics } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import { cutFault, linkFault, stoppedMachineFault } from "./link.ts";

export const nicsOf = ({ segments }: Lab): Nics =>
  new Map([...segments.values()].flatMap(({ name, ports }) => ports.map(({ dev }) => [dev, name] as const)));

/** A shorter wait in a queue explains no timeout. */
const LONG_QUEUE_NS = 200 * MS;
const SAME_QUEUE = 0.8;

/** Finds the link with the longest queue on the path of a connection that lost no packet, if that queue is long. */
export function congestionFault({ lab, packets }: Failure): Fault | null {
  if (packets.some(({ path }) => path.end !== null && !path.end.byReceiver)) return null;
  const machines = packets.flatMap(({ path }) => path.stops.map(({ at }) => at.machine));
  const ports = [...lab.segments.values()]
    .flatMap(({ ports }) => ports)
    .filter(({ dev }) => machines.includes(dev.ns.kernel.name))
    .sort((a, b) => b.backlogNs - a.backlogNs);
  if (ports.length === 0 || ports[0].backlogNs < LONG_QUEUE_NS) return null;
  // The receiver's link is booked for the frames that still wait at their sender.
  const worst = ports.find(({ txBacklogNs }) => txBacklogNs >= SAME_QUEUE * ports[0].backlogNs) ?? ports[0];
  const { name } = worst.dev.ns.kernel;
  const wait = `frames wait ${Math.round(worst.backlogNs / MS)} ms in its queue`;
  const message = `The link at ${worst.dev.name} of ${name} is congested: ${wait}`;
  return fault("loss", objectAt(name, "interface", worst.dev.name), message);
}

/** Explains a frame that a switch dropped, by its MAC address: its IP address may have moved to another machine since. */
export function switchDropFault(failure: Failure): Fault | null {
  const { lab, reason, packet, nics, recorder } = failure;
  const sent = packet.path.stops.findLast(({ outgoing, frame }) => outgoing && frame >= 0);
  if (reason !== "CABLE_CUT" || sent === undefined) return null;
  const { buffer, byteOffset } = recorder.frameBytes(sent.frame);
  const view = new DataView(buffer, byteOffset);
  const from = [...nics.keys()].findLast(
    ({ ns, name }) => ns.kernel.name === sent.at.machine && name === sent.at.name,
  );
  if (from === undefined) return null;
  // A MAC address is unique only within its segment.
  const to = [...nics.keys()].findLast(
    (dev) =>
      nics.get(dev) === nics.get(from) &&
      dev.addrHi === ethDstHi(view, 0) &&
      dev.addrLo === ethDstLo(view, 0),
  );
  if (to === undefined) return null;
  const { name } = to.ns.kernel;
  return (
    cutFault(lab, from, to) ??
    stoppedMachineFault(lab, name) ??
    linkFault(failure) ??
    fault(
      "unknown",
      objectAt(name, "link"),
      `The link between ${sent.at.machine} and ${name} was down, and has been restored`,
    )
  );
}
