/** The receiver drops a packet whose checksum is wrong. */

import { transitOf } from "../../../engine/trace/hops.ts";
import { type Failure, type Fault, fault } from "../failure.ts";
import { remedy, run } from "../remedy.ts";
import { crossedEsp } from "../wire-packet.ts";
import { wrongSourceFault } from "./node-address.ts";

/** The remedy, if the nodes can do without that NAT, exempts their traffic from it. */
export function translatedEspFault(failure: Failure, translator: string): Fault {
  const { machine, remedies = [] } = wrongSourceFault(failure) ?? {};
  const exemptions = machine === translator ? remedies : [];
  const advice =
    exemptions.length > 0 ? "" : ". An encrypted overlay needs a path without NAT, such as a VPN";
  const message = `${translator} translates the addresses of ESP packets, but cannot update the encrypted UDP checksum, so ${failure.machine} drops them${advice}`;
  return fault("bad-checksum", translator, message, exemptions);
}

export function checksumFault(failure: Failure): Fault | null {
  const { reason, packet, journey, machine } = failure;
  if (reason !== "BAD_CSUM") return null;
  const translator = journey.hops.find(
    ({ tunnel }) =>
      tunnel && (tunnel.before.src !== tunnel.after.src || tunnel.before.dst !== tunnel.after.dst),
  );
  if (translator !== undefined && crossedEsp(packet.path, false))
    return translatedEspFault(failure, translator.machine);
  const sent =
    journey.hops.find((hop) => transitOf(hop) !== undefined) ??
    journey.hops.find(({ netns }) => netns === "host") ??
    journey.hops[0];
  const nic = sent.interfaces.at(-1)!;
  return fault(
    "bad-checksum",
    sent.machine,
    `Packets that leave ${nic} of ${sent.machine} reach ${machine} with a wrong checksum`,
    [remedy(run("interface", sent.machine, nic, "ethtool", "-K", nic, "tx-checksum-ip-generic", "off"))],
  );
}
