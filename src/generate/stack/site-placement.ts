/** Fits a stack's constraints to the nodes of the sites, and lets the lab's parameters move its services. */
import { distinct } from "../../util/group-by.ts";
import { moveFunction } from "../moves.ts";
import { type Section, sh } from "../plan.ts";
import type { Design } from "../sites/clusters.ts";
import { type Demand, guessLabels, HOSTNAME, LABEL, ROLE } from "../sites/labels.ts";
import type { Service } from "./load.ts";
import {
  droppedOf,
  type Need,
  needsManager,
  needsOf,
  nodeCountOf,
  ON_MANAGER,
  type Placement,
  spreadsOf,
  wishesOf,
} from "./placement.ts";

const ENGINE_LABEL = "engine.labels.";

const isDecisive = ({ key }: Need): boolean => key === HOSTNAME || key === ROLE || key.startsWith(LABEL);
const addedTo = (service: Service): Need[] => (needsManager(service) ? [ON_MANAGER] : []);

const demandOf = (service: Service): Omit<Demand, "needs"> & { readonly needs: readonly Need[] } => ({
  name: service.name,
  needs: [...needsOf(service).filter(isDecisive), ...addedTo(service)],
  wishes: wishesOf(service),
  nodes: nodeCountOf(service),
  spreads: spreadsOf(service).filter((key) => key.startsWith(LABEL)),
});

/** Throws FileError if the sites have too few nodes. */
export function placeOnSites(services: readonly Service[], design: Design, stackName: string): Placement {
  const labels = guessLabels(design, services.map(demandOf), "site");
  const { nodes, manager, managers } = labels.design;
  const renamed = ({ key, isEqual, wanted, text }: Need): string => {
    const name = nodes.find((node) => key === HOSTNAME && labels.hostnameOf(node) === wanted)?.name ?? wanted;
    return name === wanted ? text : `${key}${isEqual ? "==" : "!="}${name}`;
  };
  const optionsOf = (service: Service): string[] => [
    ...needsOf(service).flatMap((need) =>
      renamed(need) === need.text ? [] : ["--constraint-rm", need.text, "--constraint-add", renamed(need)],
    ),
    ...addedTo(service).flatMap(({ text }) => ["--constraint-add", text]),
    // A lab's engines have no labels.
    ...spreadsOf(service)
      .filter((key) => key.startsWith(ENGINE_LABEL))
      .flatMap((key) => [
        ...["--placement-pref-rm", `spread=${key}`],
        ...["--placement-pref-add", `spread=${LABEL}${labels.letterLabel}`],
      ]),
  ];
  const machine = manager.name;
  const definition = moveFunction(
    design,
    `rule=${LABEL}${labels.letterLabel}==$to`,
    `docker node inspect "$to" >/dev/null || return; rule=${HOSTNAME}==$to`,
    'docker service update -d --constraint-add $rule "$@"',
  );
  const moves = services.map((service) => {
    // Traefik finds no services on a worker.
    const replaced = demandOf(service).needs.filter(({ key }) => key !== ROLE || service.proxy !== "traefik");
    const options = replaced.flatMap((need) => ["--constraint-rm", renamed(need)]);
    return {
      machine,
      command: sh`move ${[...options, `${stackName}_${service.name}`]}`,
      moves: service.name,
    };
  });
  const moving: Section = {
    text: "A parameter other than auto replaces the constraints of its service.",
    steps: [{ machine, command: definition }, ...moves],
  };
  return {
    nodes: distinct([manager, ...nodes]).map((node) => ({
      name: node.name,
      role: managers.includes(node) ? "manager" : "worker",
      labels: labels.labelsOf(node).map((pair) => pair.join("=")),
    })),
    dropped: services.flatMap((service) =>
      droppedOf(service)
        .filter(({ key }) => key !== HOSTNAME)
        .map(({ text }) => [service.name, text] as const),
    ),
    onSites: {
      design: labels.design,
      updates: new Map(services.map((service) => [service.name, optionsOf(service)])),
      moving,
      placed: new Map(services.map((service) => [service.name, labels.placeOf(demandOf(service))])),
    },
  };
}
