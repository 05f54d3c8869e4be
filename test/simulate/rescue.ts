/** What the owner of a healed swarm does where Docker itself stays stuck. Each is done only for its own symptom. */
import { engineOf } from "../../src/swarm/engine/engine.ts";
import type { World } from "./world.ts";

export function rescue(world: World): void {
  goOnAlone(world);
  const asks = (name: string, words: string): string => world.look(name, `docker ${words}`).trim();
  for (const node of world.running) {
    const error = asks(node.name, "info -f '{{.Swarm.Error}}'");
    if (/initialize raft node.*refused/.test(error)) {
      // A promoted node asks none but the manager that it joined by, which is none any more.
      const at = world.running.find(({ name }) => asks(name, "swarm join-token worker -q") !== "");
      if (at !== undefined) world.rejoin(node, at.name);
    } else if (error.includes("initialize raft node"))
      // An engine that got no place among the managers when it began does not try again.
      world.type(node.name, "systemctl reset-failed docker; systemctl restart docker");
  }
}

const REJOINED = /removed from raft cluster, stopping manager.*newRaft.*role changed to worker/s;

/**
 * A manager that leaves by force keeps its place. So does a demoted one that was started anew before it had a worker's certificate, and
 * took a place again. Where such have half of the places nobody is elected any more.
 */
function goOnAlone(world: World): void {
  const nodeOf = (name: string) => engineOf(world.lab.machine(name))?.membership;
  const hasRejoined = (name: string): boolean =>
    nodeOf(name)?.role === "worker" && REJOINED.test(world.look(name, "journalctl -u docker"));
  const present = world.running
    .filter(({ name }) => !hasRejoined(name))
    .map(({ name }) => nodeOf(name)?.nodeId);
  const stranded = world.running.find(({ name }) => {
    const manager = nodeOf(name)?.manager;
    const places = manager?.hasPlace ? [...manager.group.members.values()] : [];
    const lost = places.filter(({ nodeId }) => !present.includes(nodeId)).length;
    return lost > 0 && 2 * lost >= places.length;
  });
  if (stranded !== undefined)
    world.type(stranded.name, `docker swarm init --force-new-cluster --advertise-addr ${stranded.address}`);
}
