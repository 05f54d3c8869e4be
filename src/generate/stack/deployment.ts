/** Plans the commands that create the swarm and deploy a stack. */

import type { Replacement } from "../../lab/file/front-matter.ts";
import { externalName } from "../../userland/docker/stack/networks.ts";
import { nodeAddress } from "../lan.ts";
import { type Section, sh } from "../plan.ts";
import { overlayOptions } from "../sites/clusters.ts";
import { needsManager } from "./placement.ts";
import type { Draft } from "./read.ts";

/** Without the constraint, a task can move to a node that the real swarm would not choose. */
const droppedConstraint = ([service, text]: readonly [string, string]): Replacement => ({
  what: `the constraint ${text} of ${service}`,
  instead: "the lab removes it",
  effect: "failover",
});

function lanSwarm({ stack, placement, nodes: [machine] }: Draft): Section {
  const joins = placement.nodes.slice(1).flatMap((node) => [
    { machine, command: `docker swarm join-token -q ${node.role}`, expected: [`<${node.role}-token>`] },
    { machine: node.name, command: `docker swarm join --token <${node.role}-token> ${nodeAddress(0)}:2377` },
  ]);
  return {
    text: `The swarm is assumed to have these nodes.${stack.services.some(needsManager) ? " Traefik has no placement constraint, and would find no services on a worker." : ""}`,
    steps: [{ machine, command: "docker swarm init >/dev/null" }, ...joins],
  };
}

export function addDeployment(draft: Draft, files: readonly string[], exports: string[]): void {
  const { stack, name, sites, placement, nodes, setup, replaced, doubts } = draft;
  const { compose } = stack;
  const add = (text: string, commands: string[]) =>
    setup.push({ text, steps: commands.map((command) => ({ machine: nodes[0], command })) });
  const update = (service: string, options: readonly string[]): string =>
    sh`docker service update -d ${options} ${`${name}_${service}`}`;
  if (sites === undefined) setup.push(lanSwarm(draft));
  add(
    "The nodes are assumed to have these labels. Edit them to move the services that they select.",
    placement.nodes.flatMap(({ name, labels }) =>
      labels.length === 0
        ? []
        : sh`docker node update ${labels.flatMap((label) => ["--label-add", label])} ${name}`,
    ),
  );
  const external = (kind: "networks" | "secrets" | "configs") => [
    ...new Set(
      [...compose[kind]].filter(([, config]) => config.external).map((entry) => externalName(...entry)),
    ),
  ];
  add("These external objects are assumed to exist.", [
    ...external("networks")
      .filter((one) => !/^(?:host|bridge|none|ingress)$/.test(one))
      .map((one) => sh`docker network create -d overlay ${[...(sites ? overlayOptions(sites) : []), one]}`),
    ...external("secrets").map((one) => sh`echo placeholder | docker secret create ${one} -`),
    ...external("configs").map((one) => sh`echo '# placeholder' | docker config create ${one} -`),
  ]);
  add(
    "These values are invented, or taken from .env if packets need them. Docker itself does not read that file.",
    exports,
  );
  add(`The stack is assumed to be called ${name}.`, [
    sh`docker stack deploy -d ${files.flatMap((file) => ["-c", file])} ${name}`,
  ]);
  add(
    "No node of a lab can satisfy these constraints.",
    placement.dropped.map(([service, text]) => update(service, ["--constraint-rm", text])),
  );
  add(
    "These options fit the services to the lab's nodes.",
    [...(placement.onSites?.updates ?? [])].flatMap(([service, options]) =>
      options.length > 0 ? update(service, options) : [],
    ),
  );
  if (placement.onSites !== undefined) setup.push(placement.onSites.moving);
  replaced.push(...placement.dropped.map(droppedConstraint));
  for (const [service] of [...(placement.onSites?.placed ?? [])].filter(
    ([, place]) => place.nodes.length === 0,
  ))
    doubts.push({
      kind: "guessed",
      what: `no node has all that the constraints of ${service} ask for`,
      remedy: "give it a site or a node under `parameters`",
      mayCauseFailures: true,
    });
}
