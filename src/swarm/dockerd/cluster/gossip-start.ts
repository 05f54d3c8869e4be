/**
 * Starts gossip on a node: checks the port, joins the known managers, and detects the node's previous
 * incarnation.
 */
import { formatIp, formatIpPort } from "../../../engine/wire/ip-address.ts";
import { closeSocket, listenTcp, openUdp } from "../../../host/socket.ts";
import { SysError, strerror } from "../../../util/errors.ts";
import { scheduleRejoin } from "../../gossip/bootstrap-contact.ts";
import { GossipDb } from "../../gossip/gossip-db.ts";
import { isAlive } from "../../gossip/members.ts";
import { GOSSIP_PORT } from "../../gossip/packets.ts";
import type { TableWatcher } from "../../network/network-db.ts";
import type { Daemon } from "../../process/daemon.ts";
import type { Dockerd } from "../dockerd.ts";
import type { JoinAddresses } from "../state-dir/node-addresses.ts";

/**
 * Reports whether the gossip port is free. If it is not, dockerd logs an error and stays in the swarm, but
 * never learns about containers on other nodes (libnetwork agent.go agentSetup).
 */
function isGossipPortFree(daemon: Daemon, listen: number): boolean {
  const { process } = daemon;
  for (const [protocol, open] of [
    ["tcp", listenTcp],
    ["udp", openUdp],
  ] as const)
    try {
      closeSocket(process, open(process, listen, GOSSIP_PORT));
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      const at = `Failed to start ${protocol.toUpperCase()} listener on "${formatIp(listen)}" port ${GOSSIP_PORT}`;
      const why = `listen ${protocol} ${formatIpPort(listen, GOSSIP_PORT)}: bind: ${strerror(error.code).toLowerCase()}`;
      const transport = `Could not set up network transport: failed to obtain an address: ${at}: ${why}`;
      daemon.log("error", `error in agentInit: failed to create memberlist: ${transport}`);
      return false;
    }
  return true;
}

/** Starts gossip under a new node name. `seeds` returns the int32 addresses of the other managers, and is null if there are none. */
export function startGossip(
  dockerd: Dockerd,
  { advertise, listen }: JoinAddresses,
  seeds: (() => readonly number[]) | null,
  watcher: TableWatcher,
): GossipDb {
  const { daemon, fabric, machine, swarm } = dockerd;
  const gossipNs = fabric.pins.node(machine.name)?.gossipNs;
  const times = swarm.gossipStarts++;
  const prng = dockerd.prng.stream(times === 0 ? "gossip" : `gossip/${times}`);
  const db = new GossipDb(
    daemon,
    prng,
    advertise,
    watcher,
    gossipNs,
    fabric.profile.gossip,
    fabric.codecCache,
    fabric.gossipNames,
  );
  if (!isGossipPortFree(daemon, listen.addr)) return db;
  db.start(seeds, listen.addr);
  if (seeds !== null) scheduleRejoin(daemon, db, seeds);
  return db;
}

/** Reports whether another alive or suspect member has this node's address. */
export function hasPredecessor({ members: { name, ip, members } }: GossipDb): boolean {
  return [...members.values()].some((one) => one.ip === ip && one.name !== name && isAlive(one));
}
