/**
 * Finds the swarm nodes of a lab. Imported nodes run no dockerd, so they are identified from kernel state.
 */

import { fdbDump } from "../../engine/ctl/fdb.ts";
import { vethPeer } from "../../engine/drivers/veth.ts";
import { vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import { ipInPrefix } from "../../engine/wire/ip-address.ts";
import type { Machine } from "../../host/machine.ts";
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import { GOSSIP_PORT } from "../../swarm/gossip/packets.ts";
import { MANAGER_PORT } from "../../swarm/manager/manager-port.ts";
import { VXLAN_PORT } from "../diagnosis/wire-packet.ts";
import type { NodeDump } from "../import/dump.ts";
import { routableAddresses } from "../import/families.ts";
import { dumpedModuleState } from "../import/import-modules.ts";
import { dumpedSockets } from "../import/sockets.ts";
import type { Lab } from "../lab.ts";
import type { ClusterNode } from "../orchestrator.ts";

function tunnelsOf(machine: Machine) {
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

/**
 * Infers the address of an imported node. Prefers one of its own addresses that FDB entries point to, then
 * the address that most FDB entries give for its endpoints.
 */
function addressOfDump(machine: Machine, entries: readonly FdbEntry[]): number | undefined {
  const own = hostAddresses(machine);
  const named = own.find((addr) => entries.some(({ dst }) => dst === addr));
  if (named !== undefined || tunnelsOf(machine).length === 0) return named;
  const attached = attachedTo(machine);
  const votes = new Map<number, number>();
  for (const { by, vni, mac, dst } of entries)
    if (by !== machine && attached.has(`${vni} ${mac}`)) votes.set(dst, (votes.get(dst) ?? 0) + 1);
  const [first] = [...votes].sort(([, a], [, b]) => b - a);
  return first?.[0] ?? own[0];
}

/** Returns the dump that a machine was imported from. */
export const dumpOf = (lab: Lab, name: string): NodeDump | undefined =>
  lab.spec.machines.find((machine) => machine.name === name)?.imported?.dump;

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

/** Such a node has no overlay namespaces, so only its gossip socket shows that it is in a swarm. */
export function isNodeWithoutVxlan(dump: NodeDump): boolean {
  return (
    ["blocked", "missing", "unloaded"].includes(dumpedModuleState(dump, "vxlan")) &&
    dumpedSockets(dump.namespaces[0].sections.get("sockets")?.text ?? "").some(
      ({ port, program }) => port === GOSSIP_PORT && program === "dockerd",
    )
  );
}

/** Guesses the address of a node that no FDB entry names: one in a subnet with a known VTEP, or else its first. */
function addressNearPeers({ hostNs }: Machine, entries: readonly FdbEntry[]): number | undefined {
  const own = hostNs.devices().flatMap((dev) => (dev.name === "lo" ? [] : routableAddresses(dev, 4, 6)));
  const near = own.find(({ local, prefixLen }) =>
    entries.some(({ dst }) => ipInPrefix(dst, local, prefixLen)),
  );
  return (near ?? own[0])?.local;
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
  const entries = machines.flatMap(fdbEntriesOf);
  return machines.flatMap((machine): ClusterNode[] => {
    const { name } = machine;
    const dataPort = tunnelsOf(machine)[0]?.config.dstPort ?? VXLAN_PORT;
    const dockerd = dockerdOf(machine);
    if (dockerd !== null) {
      const node = dockerd.membership;
      if (node === null) return [];
      const { dataPath } = node.disk.addresses;
      const isManager = node.identity.role === "manager";
      return [
        nodeOf({
          name,
          machine,
          address: node.advertise,
          dataPath,
          isTranslated: false,
          isManager,
          dataPort,
        }),
      ];
    }
    const dump = dumpOf(lab, name);
    if (dump === undefined) return [];
    const address =
      addressOfDump(machine, entries) ??
      (isNodeWithoutVxlan(dump) ? addressNearPeers(machine, entries) : undefined);
    if (address === undefined) return [];
    const isTranslated = !hostAddresses(machine).includes(address);
    const isManager = isDumpedManager(dump);
    return [nodeOf({ name, machine, address, dataPath: address, isTranslated, isManager, dataPort })];
  });
}
