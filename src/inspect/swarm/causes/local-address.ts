/** dockerd uses one local address for IPsec, which it takes at its start. Its VXLAN packets can have another. */

import { xfrmPolicyDump } from "../../../engine/ctl/xfrm.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import type { Lab } from "../../../lab/lab.ts";
import { addressesIn } from "../../../lab/network/underlay.ts";
import type { ClusterNode } from "../../../lab/orchestrator.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import { currentAddresses, startConfig } from "../../../swarm/dockerd/state-dir/node-addresses.ts";
import { ENCRYPTION_MARK } from "../../../swarm/profile/firewall-rules.ts";
import { lacksIpsecState } from "../../causes/ipsec.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import { dockerRestart } from "../state.ts";
import { cleartextRule } from "./docker-rules.ts";

/** Returns the local address that a restart would choose. A dump does not show it, but it is usually the advertised one. */
function nextLocalAddress({ machine, address }: ClusterNode): number {
  const disk = dockerdOf(machine)?.membership?.disk;
  if (disk === undefined) return address;
  return currentAddresses(startConfig(disk.addresses, disk.joinAddr), disk.addresses, machine).local;
}

function wrongLocalFault(lab: Lab, node: ClusterNode): Fault | null {
  const { name, machine, dataPath } = node;
  // A node that lacks its own data path address is behind NAT, which breaks IPsec anyway.
  const own = addressesIn(machine.hostNs).find(({ addr }) => addr === dataPath);
  const policy = xfrmPolicyDump(machine.hostNs).find(
    ({ spec }) => spec.mark.value === ENCRYPTION_MARK && spec.sel.saddr !== dataPath,
  );
  if (own === undefined || policy === undefined) return null;
  const [wrong, right] = [policy.spec.sel.saddr, dataPath].map((one) => formatIp(one));
  const symptom = `The IPsec states of ${name} have the local address ${wrong} instead of ${right}, so its encrypted overlays fail`;
  if (nextLocalAddress(node) !== dataPath) {
    const message = `${symptom}. Docker takes that address from its path to the manager, and ignores --data-path-addr: join again with ${right} as both --advertise-addr and --listen-addr`;
    return fault("node-address", objectAt(name, "node-address"), message);
  }
  const message = `${symptom}. Docker took that address when it started, before ${own.dev.name} led to the manager. It needs a restart now, and must start after ${own.dev.name} at boot (After= in its systemd unit)`;
  return fault("overlay-state", objectAt(name, "ipsec"), message, dockerRestart(lab, name));
}

/** Such a node has no state for the ESP that it receives, and sends its own VXLAN in cleartext. */
export function localAddressFault(failure: Failure): Fault | null {
  const { lab, nodes, wire } = failure;
  const end = lacksIpsecState(failure) ? wire.daddr : cleartextRule(failure) && wire.saddr;
  const node = nodes.find(({ dataPath }) => dataPath === end);
  const found = node === undefined ? null : wrongLocalFault(lab, node);
  return found && { ...found, isFromCluster: true };
}
