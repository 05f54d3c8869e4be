/**
 * Finds the swarm nodes of a lab. Imported nodes run no dockerd, so they are identified from kernel state.
 */

import { fdbDump } from "../../engine/ctl/fdb.ts";
import { vethPeer } from "../../engine/drivers/veth.ts";
import { vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { Machine } from "../../host/machine.ts";
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import { GOSSIP_PORT } from "../../swarm/gossip/packets.ts";
import { MANAGER_PORT } from "../../swarm/manager/manager-port.ts";
import { groupBy } from "../../util/group-by.ts";
import { dumpedFlows, dumpOf } from "../dumped-netns.ts";
import type { NodeDump } from "../import/dump.ts";
import { routableAddresses } from "../import/families.ts";
import { dumpedModuleState } from "../import/import-modules.ts";
import { membershipOf } from "../import/membership.ts";
import { dumpedSockets } from "../import/sockets.ts";
import type { Lab } from "../lab.ts";
import { forwardedAddress, isUnmapped } from "../network/translation.ts";
import { type Attachment, addressesIn, contains, isTunnelDevice } from "../network/underlay.ts";
import { VXLAN_PORT } from "../network/wire-packet.ts";
import type { ClusterNode } from "../orchestrator.ts";

export function tunnelsOf(machine: Machine) {
  return machine.kernel.namespaces.flatMap((ns) =>
    ns.devices().flatMap((dev) => {
      const vxlan = vxlanOf(dev);
      return vxlan === null ? [] : [{ ns, dev, config: vxlan.cfg }];
    }),
  );
}

/** An FDB entry: one machine's record of the VTEP that has a MAC address. */
interface FdbEntry {
  readonly by: Machine;
  readonly vni: number;
  readonly mac: string;
  /** The VTEP address, as the machine sees it. */
  readonly dst: number;
}

const macKey = (hi: number, lo: number) => `${hi} ${lo}`;

/** Returns the machine's VXLAN FDB entries that have a remote address. */
const fdbEntriesOf = (machine: Machine): FdbEntry[] =>
  tunnelsOf(machine).flatMap(({ ns, dev, config: { vni } }) =>
    fdbDump(ns, { dev }).flatMap(({ macHi, macLo, dst }) =>
      dst === null ? [] : [{ by: machine, vni, mac: macKey(macHi, macLo), dst }],
    ),
  );

/** Returns the VNI and MAC address of each endpoint on the machine's overlay bridges. */
const attachedTo = (machine: Machine): Set<string> =>
  new Set(
    tunnelsOf(machine).flatMap(({ ns, dev, config }) =>
      ns.devices().flatMap((port) => {
        const end = port.master !== null && port.master === dev.master ? vethPeer(port) : null;
        return end === null ? [] : [`${config.vni} ${macKey(end.addrHi, end.addrLo)}`];
      }),
    ),
  );

/** Returns one of a node's own addresses that FDB entries point to, or else the one that most give for its endpoints. */
function namedAddress(machine: Machine, all: readonly FdbEntry[]): number | undefined {
  const entries = all.filter(({ by }) => by !== machine);
  const attached = attachedTo(machine);
  const votes = entries.filter(({ vni, mac }) => attached.has(`${vni} ${mac}`));
  // Two sites can use the same private address, so the entries for the node's own endpoints count first.
  const named = hostAddresses(machine).find((addr) =>
    (votes.length > 0 ? votes : entries).some(({ dst }) => dst === addr),
  );
  return named ?? groupBy(votes, ({ dst }) => `${dst}`).sort((a, b) => b.length - a.length)[0]?.[0].dst;
}

/** Reports whether the dump shows a listener on the manager port. Returns null if it lists no sockets. */
function isDumpedManager({ namespaces }: NodeDump): boolean | null {
  const sockets = namespaces[0].sections.get("sockets")?.text ?? "";
  return sockets === "" ? null : new RegExp(`:${MANAGER_PORT}\\s`).test(sockets);
}

/** Returns the host's addresses in the family of its tunnels. */
const hostAddresses = (machine: Machine): number[] =>
  machine.hostNs
    .devices()
    .filter((dev) => dev.name !== "lo")
    .flatMap((dev) => routableAddresses(dev, tunnelsOf(machine)[0]?.config.family ?? 4))
    .map(({ local }) => local);

/** Reports whether dockerd listens for gossip. */
const hasGossipSocket = ({ namespaces: [host] }: NodeDump): boolean =>
  dumpedSockets(host.sections.get("sockets")?.text ?? "").some(
    ({ port, program }) => port === GOSSIP_PORT && program === "dockerd",
  );

/** Such a node has no overlay namespaces, so only its gossip socket shows that it is in a swarm. */
export function isNodeWithoutVxlan(dump: NodeDump): boolean {
  return (
    ["blocked", "missing", "unloaded"].includes(dumpedModuleState(dump, "vxlan")) && hasGossipSocket(dump)
  );
}

/** Reports whether Docker has said that it is in a swarm. Other dumps leave that to be guessed. */
export const isMember = (dump: NodeDump): boolean => membershipOf(dump).advertised !== null;

/** A gateway has the address that FDB entries point to, so only overlay devices and the gossip socket show a node. */
const isDumpedNode = (machine: Machine, dump: NodeDump): boolean =>
  isMember(dump) || tunnelsOf(machine).some(({ ns }) => ns !== machine.hostNs) || hasGossipSocket(dump);

/**
 * Guesses the address of a node that no FDB entry names, as after gossip has split. Of its own, it takes the one on which
 * gossip arrived, one in a subnet with a known VTEP, one in a VPN with its peers, or its first. A gateway may forward to that.
 */
function guessedAddress(
  lab: Lab,
  machine: Machine,
  peers: readonly Machine[],
  entries: readonly FdbEntry[],
): number | undefined {
  const addresses = hostAddresses(machine);
  const all = addressesIn(machine.hostNs).filter(({ dev }) => !lab.orchestrators.isInternalDevice(dev));
  const own = addresses.length > 0 ? all.filter(({ addr }) => addresses.includes(addr)) : all;
  const flows = dumpedFlows(lab, machine.hostNs).filter(({ port }) => port === GOSSIP_PORT);
  const isShared = (one: Attachment): boolean =>
    peers.some(({ hostNs }) =>
      addressesIn(hostNs).some(({ dev, addr }) => isTunnelDevice(dev) && contains(one, addr)),
    );
  const local = (
    own.find(({ addr }) => flows.some(({ server }) => server === addr)) ??
    own.find((one) => entries.some(({ dst }) => contains(one, dst))) ??
    own.find((one) => isTunnelDevice(one.dev) && isShared(one)) ??
    own.at(0)
  )?.addr;
  const names = peers.map(({ name }) => name);
  return local && (forwardedAddress(lab, names, local, [GOSSIP_PORT, VXLAN_PORT]) ?? local);
}

function nodeOf(facts: Omit<ClusterNode, "controlPorts">): ClusterNode {
  return {
    ...facts,
    controlPorts: [
      `${GOSSIP_PORT}/udp`,
      `${GOSSIP_PORT}/tcp`,
      ...(facts.isManager ? [`${MANAGER_PORT}/tcp`] : []),
    ],
  };
}

/** Returns the lab's running swarm nodes, in lab file order. */
export function swarmNodes(lab: Lab): ClusterNode[] {
  const machines = [...lab.machines.values()].filter(({ isOn }) => isOn);
  const dumped = machines.filter((machine) => {
    const dump = dumpOf(lab, machine.name);
    return dump !== undefined && isDumpedNode(machine, dump);
  });
  const entries = dumped.length === 0 ? [] : machines.flatMap(fdbEntriesOf);
  return machines.flatMap((machine): ClusterNode[] => {
    const { name } = machine;
    const known = { name, machine, dataPort: tunnelsOf(machine)[0]?.config.dstPort ?? VXLAN_PORT };
    const dockerd = dockerdOf(machine);
    if (dockerd !== null) {
      const node = dockerd.membership;
      if (node === null) return [];
      const { dataPath } = node.disk.addresses;
      const isManager = node.identity.role === "manager";
      return [nodeOf({ ...known, address: node.advertise, dataPath, isTranslated: false, isManager })];
    }
    const dump = dumpOf(lab, name);
    if (dump === undefined || !dumped.includes(machine)) return [];
    const peers = dumped.filter((one) => one !== machine);
    const isActive = tunnelsOf(machine).length > 0 || isNodeWithoutVxlan(dump);
    const { advertised } = membershipOf(dump);
    const dataPath =
      namedAddress(machine, entries) ??
      advertised ??
      (isActive ? guessedAddress(lab, machine, peers, entries) : undefined);
    if (dataPath === undefined) return [];
    const address = advertised ?? dataPath;
    const isTranslated = [address, dataPath].some((one) => isUnmapped(lab, name, one));
    return [nodeOf({ ...known, address, dataPath, isTranslated, isManager: isDumpedManager(dump) })];
  });
}

/** Returns the ports that the others must reach on a node. One of an unknown role may be a manager. */
export const controlPortsOf = ({
  isManager,
}: ClusterNode): { proto: number; port: number; sport?: number; use: string }[] => [
  ...(isManager === false ? [] : [{ proto: IPPROTO_TCP, port: MANAGER_PORT, use: "cluster management" }]),
  { proto: IPPROTO_TCP, port: GOSSIP_PORT, use: "gossip" },
  { proto: IPPROTO_UDP, port: GOSSIP_PORT, sport: GOSSIP_PORT, use: "gossip" },
];
