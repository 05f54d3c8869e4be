/** Turns the network around dumps into the keys of a lab file, and into the configuration that keys cannot express. */
import { formatIp4 } from "../../../engine/wire/address.ts";
import { groupBy } from "../../../util/group-by.ts";
import type { StandInRouter } from "../../import/stand-in-router.ts";
import { type Machine, type Network, prefixText } from "./network.ts";

/** The most common next hop is the default of a host. A router gets only the routes that it needs. */
function defaultHopOf(network: Network, machine: Machine): number | undefined {
  const hops = machine.isRouter ? [] : [...network.nextHops(machine).values()];
  return groupBy(hops, String).sort((a, b) => b.length - a.length)[0]?.[0];
}

/** Returns the further addresses, the routes and the translations of a guessed machine. */
export function standInOf(network: Network, machine: Machine): StandInRouter {
  const { nics, translations = [] } = machine;
  const hops = network.nextHops(machine);
  const toSegments = [...hops].flatMap(([{ subnet }, gateway]) =>
    subnet === null ? [] : { dst: subnet.network, dstLen: subnet.prefixLen, gateway },
  );
  const toPublic = [...network.routed].flatMap(([dst, via]) => {
    const gateway = nics.some(({ segment }) => segment === via.segment) ? via.address : hops.get(via.segment);
    return gateway === undefined || nics.includes(via) ? [] : { dst, dstLen: 32, gateway };
  });
  const usual = defaultHopOf(network, machine);
  return {
    aliases: nics.flatMap(({ aliases = [] }, i) =>
      aliases.map((address) => ({ device: `eth${i}`, address })),
    ),
    routes: [...toSegments, ...toPublic].filter(({ gateway }) => gateway !== usual),
    translations,
  };
}

function machineKeys(network: Network, machine: Machine, importKeys: object): object {
  const { dumped, nics, nat, isRouter, upstream } = machine;
  if (dumped !== undefined) {
    const moved = nics.flatMap(({ bridgedTo, segment, device }) =>
      bridgedTo || segment.isRepeated ? [[(bridgedTo ?? segment).name, device]] : [],
    );
    const observed = machine.observed.size > 0 && { observed: [...machine.observed] };
    return { import: dumped.path, ...importKeys, ...Object.fromEntries(moved), ...observed };
  }
  const addresses = Object.fromEntries(
    nics.map(({ segment, address }) => [segment.name, formatIp4(address)]),
  );
  const hop = upstream ?? defaultHopOf(network, machine);
  const gateway = hop === undefined ? "none" : formatIp4(hop);
  if (!isRouter && !machine.isBridge) return { ...addresses, gateway };
  if (nat === undefined) return { ...addresses, forward: true, ...(upstream !== undefined && { gateway }) };
  const keys = Object.entries(nat).filter(([, value]) => Object.keys(value).length > 0);
  return { ...addresses, nat: keys.length === 0 ? "linux" : { like: "linux", ...Object.fromEntries(keys) } };
}

/** Returns the keys `segments` and `machines`. Each dumped machine also gets `importKeys`. */
export const topologyOf = (network: Network, importKeys: object = {}): object => ({
  segments: Object.fromEntries(
    network.segments.map(({ name, subnet, subnet6, mtu }) => [
      name,
      { subnet: subnet ? prefixText(subnet) : undefined, subnet6, mtu },
    ]),
  ),
  machines: Object.fromEntries(
    network.machines.map((one) => [one.name, machineKeys(network, one, importKeys)]),
  ),
});
