/** Explains a frame that a switch dropped, by its MAC address: its IP address may have moved to another machine since. */
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { Recorder } from "../../engine/pcap/recorder.ts";
import { ethDstHi, ethDstLo } from "../../engine/wire/ethernet.ts";
import { cutFault, stoppedMachineFault } from "../../lab/diagnosis/causes/link.ts";
import { type Detector, fault } from "../../lab/diagnosis/failure.ts";

/** `nics` gives the segment of each NIC, even of a machine that has crashed. The newest come last. */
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
