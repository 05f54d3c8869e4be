/** Probes port 22 as if every machine ran sshd, from machines of the lab and from clients that a route implies. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { IpAddr } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { type Entry, type Header, Sender } from "../../inspect/reach/entry.ts";
import { usedPorts } from "../../inspect/reach/explore.ts";
import type { Flight } from "../../inspect/reach/flight.ts";
import { Dumps } from "../../inspect/reach/hosts/dumps.ts";
import { EPHEMERAL } from "../../inspect/reach/hosts/host-scope.ts";
import { PacketClass } from "../../inspect/reach/packet-class.ts";
import { Prober } from "../../inspect/reach/prober.ts";
import type { ReachOutcome } from "../../inspect/reach/types.ts";
import { Watcher } from "../../inspect/reach/watch/watcher.ts";
import { isOpen } from "../../inspect/reach/wording.ts";
import { inSnapshot } from "../../inspect/snapshot/in-snapshot.ts";
import type { Lab } from "../../lab/lab.ts";
import { routeTo } from "../../lab/network/underlay.ts";
import { single } from "../../lab/rules/ranges.ts";
import { AbsentHost } from "./absent-host.ts";

export const SSH_PORT = 22;

export interface Login {
  /** The name of a machine, or the address of an assumed client, which the lab lacks. */
  readonly client: string | IpAddr;
  /** The interface of the server at which the packets of an assumed client arrive. */
  readonly device?: string;
  readonly server: string;
  readonly address: IpAddr;
}

export interface LoginResult {
  /** The handshake completed. For an assumed client, the reply only left the server. */
  readonly isServed: boolean;
  /** A firewall dropped or rejected one of its packets. */
  readonly isFiltered: boolean;
  /** For an assumed client: the next hop and the interface by which its reply leaves the server. */
  readonly exit?: string | undefined;
}

class MachineEntry extends Sender {
  /** All entries share one prober, whose own sender may be a router on the path. Only a delivery counts. */
  override hasReturned({ deliveries }: Flight, _exit: NetDevice | null, expected: Header): boolean {
    return deliveries.some(({ ns, header }) => ns === this.ns && header.join() === expected.join());
  }
}

/** Returns null if the client has no route, or if its interface is gone. */
function startOf(
  lab: Lab,
  { client, device, server, address }: Login,
): { entry: Entry; source: IpAddr } | null {
  if (typeof client === "string") {
    const { hostNs } = lab.machine(client);
    const route = routeTo(hostNs, address);
    return route && { entry: new MachineEntry(lab, hostNs), source: route.source };
  }
  const dev = lab.machine(server).hostNs.device(device!);
  return dev === undefined ? null : { entry: new AbsentHost(dev, { takesAll: true }), source: client };
}

export const isFiltered = ({ verdict, reason }: ReachOutcome): boolean =>
  verdict === "rejected" || reason === "NETFILTER_DROP";

/** Returns a result for each login, and leaves the lab as it was. Their machines must be on. */
export function probeLogins(lab: Lab, logins: readonly Login[]): LoginResult[] {
  if (logins.length === 0) return [];
  return inSnapshot(lab, () => {
    const watcher = new Watcher(false, { spared: [], sourceCells: null });
    const sender = new Sender(lab, lab.machine(logins[0].server).hostNs);
    const prober = new Prober(lab, sender, new Dumps(lab), watcher, { tellsFarEnd: true });
    const used = usedPorts(lab);
    return logins.map((login) => {
      const start = startOf(lab, login);
      if (start === null) return { isServed: false, isFiltered: false };
      const { entry, source } = start;
      const box = [single(source), single(login.address), EPHEMERAL, single(SSH_PORT)];
      const { outcomes } = prober.probe(IPPROTO_TCP, new PacketClass(box, used), [entry]);
      watcher.end();
      return {
        isServed: outcomes.some((one) => isOpen(one) && one.at === login.server),
        isFiltered: outcomes.every(isFiltered),
        exit: entry instanceof AbsentHost ? entry.exit : undefined,
      };
    });
  });
}
