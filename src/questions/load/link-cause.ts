/** The causes of failed requests that lie in links: frames that a switch dropped, and long queues. */
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { Recorder } from "../../engine/pcap/recorder.ts";
import { MS } from "../../engine/sim/sim.ts";
import { ethDstHi, ethDstLo } from "../../engine/wire/ethernet.ts";
import { cutFault, stoppedMachineFault } from "../../lab/diagnosis/causes/link.ts";
import { type Detector, type Fault, fault } from "../../lab/diagnosis/failure.ts";
import type { Lab } from "../../lab/lab.ts";

/** A shorter wait in a queue explains no timeout. */
const LONG_QUEUE_NS = 200 * MS;

/** Finds the link of one of the machines on which frames now wait longest, if that wait is long. */
export function congestionFault(lab: Lab, machines: readonly string[]): Fault | null {
  const [worst] = [...lab.segments.values()]
    .flatMap(({ ports }) => ports)
    .filter(({ dev }) => machines.includes(dev.ns.kernel.name))
    .map(({ dev, txFreeNs, rxFreeNs }) => ({ dev, waitNs: Math.max(txFreeNs, rxFreeNs) - lab.sim.now }))
    .sort((a, b) => b.waitNs - a.waitNs);
  if (worst === undefined || worst.waitNs < LONG_QUEUE_NS) return null;
  const { name } = worst.dev.ns.kernel;
  const wait = `frames wait ${Math.round(worst.waitNs / MS)} ms in its queue`;
  return fault("loss", name, `The link at ${worst.dev.name} of ${name} is congested: ${wait}`);
}

/**
 * Explains a frame that a switch dropped, by its MAC address: its IP address may have moved to another machine since.
 * `nics` gives the segment of each NIC, even of a machine that has crashed. The newest come last.
 */
export const switchDropFault =
  (nics: ReadonlyMap<NetDevice, string>, recorder: Recorder): Detector =>
  ({ lab, reason, packet }) => {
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
      fault(
        "unknown",
        name,
        `The link between ${sent.at.machine} and ${name} was down, and has been restored`,
      )
    );
  };
