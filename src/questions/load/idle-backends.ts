/** Finds the backends that could have answered a load, and did not. */
import { ipvsOf } from "../../engine/ipvs/ip-vs.ts";
import { TCP_LISTEN } from "../../engine/socket/sock.ts";
import { formatIp, type IpAddr } from "../../engine/wire/ip-address.ts";
import type { Machine } from "../../host/machine.ts";
import type { Lab } from "../../lab/lab.ts";
import { hasAddress, placeOf } from "../../lab/network/underlay.ts";
import { tcpSockets, udpSockets } from "../../userland/net/socket-table.ts";
import { servicesAt } from "../conditions/watch.ts";
import { processOf } from "../sockets.ts";

/** Returns the places of the tasks and pods of some services. */
const tasksOf = (lab: Lab, { kernel }: Machine, services: ReadonlySet<string>): string[] =>
  kernel.namespaces.filter((ns) => servicesAt(lab, ns).some((one) => services.has(one))).map(placeOf);

/** Returns the servers of each IPVS service and proxy of a machine, as `MACHINE:PORT`. */
function balancedBy(lab: Lab, { name, hostNs }: Machine): string[][] {
  const listeners = [
    ...tcpSockets(hostNs).filter(({ state }) => state === TCP_LISTEN),
    ...udpSockets(hostNs),
  ];
  const groups: (readonly { readonly addr: IpAddr; readonly port: number }[])[] = [
    ...(hostNs.ipvs === null ? [] : ipvsOf(hostNs).services.map(({ dests }) => dests)),
    ...listeners.flatMap((sk) =>
      (processOf(lab, sk)?.backends?.(sk.sport) ?? []).map(({ servers }) => servers),
    ),
  ];
  const ownerName = (addr: IpAddr): string | undefined =>
    formatIp(addr).startsWith("127.")
      ? name
      : lab.spec.machines.find(({ nics }) => nics.some((nic) => hasAddress(nic, addr)))?.name;
  return groups.map((servers) =>
    servers.flatMap(({ addr, port }) => (ownerName(addr) === undefined ? [] : `${ownerName(addr)}:${port}`)),
  );
}

/** Returns the siblings of the backends that `answered`: in their `services`, or at the same load balancer. */
export function idleBackends(lab: Lab, answered: readonly string[], services: readonly string[]): string[] {
  const [known, served] = [new Set(answered), new Set(services)];
  const siblings = [...lab.machines.values()]
    .filter(({ isOn }) => isOn)
    .flatMap((machine) => [
      tasksOf(lab, machine, served),
      ...balancedBy(lab, machine).filter((group) => group.some((one) => known.has(one))),
    ]);
  return [...new Set(siblings.flat())].filter((one) => !known.has(one)).sort();
}
