/**
 * Starts gossip on a node: checks the port, joins the known managers, and detects the node's previous
 * incarnation.
 */
import type { Coroutine } from "../../../host/process.ts";
import { closeSocket, listenTcp, openUdp } from "../../../host/socket.ts";
import { SysError, strerror } from "../../../util/errors.ts";
import { scheduleRejoin } from "../../gossip/bootstrap-contact.ts";
import { GossipDb } from "../../gossip/gossip-db.ts";
import { GOSSIP_PORT } from "../../gossip/packets.ts";
import type { TableWatcher } from "../../network/network-db.ts";
import type { Daemon } from "../../process/daemon.ts";
import type { Dockerd } from "../dockerd.ts";

/**
 * Reports whether the gossip port is free. If it is not, dockerd logs an error and stays in the swarm, but
 * never learns about containers on other nodes (libnetwork agent.go agentSetup).
 */
function isGossipPortFree(daemon: Daemon): boolean {
  const { process } = daemon;
  for (const [protocol, open] of [
    ["tcp", listenTcp],
    ["udp", openUdp],
  ] as const)
    try {
      closeSocket(process, open(process, 0, GOSSIP_PORT));
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      const at = `Failed to start ${protocol.toUpperCase()} listener on "0.0.0.0" port ${GOSSIP_PORT}`;
      const why = `listen ${protocol} 0.0.0.0:${GOSSIP_PORT}: bind: ${strerror(error.code).toLowerCase()}`;
      const transport = `Could not set up network transport: failed to obtain an address: ${at}: ${why}`;
      daemon.log("error", `error in agentInit: failed to create memberlist: ${transport}`);
      return false;
    }
  return true;
}

/** Starts gossip under a new node name. `others` are the int32 addresses of the known managers. */
export function startGossip(
  dockerd: Dockerd,
  advertise: number,
  others: readonly number[],
  watcher: TableWatcher,
): GossipDb {
  const { daemon, fabric, machine, swarm } = dockerd;
  const [gossipWith = null, ...more] = others;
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
  );
  if (!isGossipPortFree(daemon)) return db;
  db.start(gossipWith);
  if (gossipWith !== null) scheduleRejoin(daemon, db, gossipWith);
  if (more.length > 0) daemon.go(() => joinAll(db, more));
  return db;
}

/**
 * Joins every address, because each manager may have restarted in isolation, as after a power failure
 * (networkdb cluster.go clusterJoin).
 */
function* joinAll(db: GossipDb, addrs: readonly number[]): Coroutine<void> {
  yield* db.ready();
  for (const addr of addrs) yield* db.join(addr);
}

/** Reports whether another alive or suspect member has this node's address. */
export function hasPredecessor({ members: { name, ip, members } }: GossipDb): boolean {
  return [...members.values()].some(
    (one) => one.ip === ip && one.name !== name && (one.state === "alive" || one.state === "suspect"),
  );
}
