/**
 * Rejoins the bootstrap nodes, which may have restarted. The check runs once a minute (networkdb cluster.go
 * rejoinClusterBootStrap).
 */
import { type Coroutine, sleep } from "../../host/process.ts";
import { after } from "../../host/timers.ts";
import type { Daemon } from "../process/daemon.ts";
import type { GossipDb } from "./gossip-db.ts";
import { isAlive } from "./members.ts";

const REJOIN_NS = 60_000_000_000;
/** Duration of one rejoin attempt. The next constant is the delay between joins within it. */
const REJOIN_DURATION_NS = 10_000_000_000;
const RETRY_JOIN_NS = 1_000_000_000;

/** Checks periodically, until gossip stops, that one of the bootstrap nodes is a member. `seeds` returns their int32 addresses. */
export function scheduleRejoin(daemon: Daemon, db: GossipDb, seeds: () => readonly number[]): void {
  const { sim } = daemon.machine.kernel;
  after(sim, REJOIN_NS, () => {
    if (!db.members.isOpen) return;
    const addrs = seeds();
    const alive = [...db.members.members.values()].filter(isAlive);
    const missing = db.traits.rejoinsEachManager
      ? addrs.filter((addr) => !alive.some(({ ip }) => ip === addr))
      : addrs.filter(() => !alive.some(({ name, ip }) => name !== db.nodeName && addrs.includes(ip)));
    if (db.hasKeys) for (const addr of missing) daemon.go(() => retryJoin(daemon, db, addr));
    scheduleRejoin(daemon, db, seeds);
  });
}

function* retryJoin(daemon: Daemon, db: GossipDb, addr: number): Coroutine<void> {
  const { sim } = daemon.machine.kernel;
  const end = sim.now + REJOIN_DURATION_NS;
  while (sim.now < end && (yield* db.join(addr)) !== "") yield* sleep(RETRY_JOIN_NS);
}
