/** What restless users do besides: more kinds of updates, jobs, containers that they take into their own hands, cards that go down. */
import type { Prng } from "../../src/util/prng.ts";

/** Words in capitals are drawn. */
const AT_MANAGERS = [
  "docker service update -d --publish-add 900DIGIT:80 SERVICE",
  "docker service update -d --publish-rm 80 SERVICE",
  "docker service update -d --update-failure-action rollback --update-delay 2s --force SERVICE",
  "docker service update -d --health-cmd 'curl -f localhost' --health-interval 2s SERVICE",
  "docker service update -d --stop-grace-period 1s --restart-delay 1s SERVICE",
  "docker service update -d --placement-pref-add spread=node.id --force SERVICE",
  "docker service update -d --image whoami:DIGIT --update-parallelism DIGIT SERVICE",
  "docker service create -d --name jDIGIT --mode replicated-job --replicas 3 --network NETWORK busybox sleep 2",
  "docker service create -d --name jDIGIT --mode global-job --network NETWORK busybox sleep 2",
  "docker service rm jDIGIT",
  "docker swarm update --task-history-limit DIGIT",
  "docker swarm update --snapshot-interval 1DIGIT",
  "docker swarm update --dispatcher-heartbeat 2DIGIT00ms",
  "timeout 5 docker service logs SERVICE",
];
const OWN = '$(docker ps -qf "name=^x[0-9]" | head -1)';
const ANYWHERE = [
  "docker kill $(docker ps -q | head -1)",
  "docker rm -f $(docker ps -q | head -1)",
  "docker system prune -f",
  "docker run -d --restart always --name x10DIGIT --network NETWORK whoami",
  `docker restart -t 1 ${OWN}`,
  `docker network connect NETWORK ${OWN}`,
  `docker network disconnect NETWORK ${OWN}`,
  "systemctl reset-failed docker; systemctl stop docker; sleep DIGIT5; systemctl start docker",
  // The route is that of a worker behind the router.
  "ip link set eth0 down; sleep DIGIT5; ip link set eth0 up; ip route add default via 10.99.0.1",
  "conntrack -F",
];

export interface Chore {
  readonly command: string;
  readonly needsManager: boolean;
}

/** `services`, `networks`: how many have been made, as s0, s1, … and n0, n1, …. */
export function drawChore(prng: Prng, services: number, networks: number): Chore {
  const pattern = prng.pick([...AT_MANAGERS, ...ANYWHERE]);
  const command = pattern
    .replace("SERVICE", `s${prng.below(services)}`)
    .replace("NETWORK", `n${prng.below(networks)}`)
    .replaceAll("DIGIT", () => `${prng.below(3)}`);
  return { command, needsManager: AT_MANAGERS.includes(pattern) };
}
