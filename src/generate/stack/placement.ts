/** Invents the nodes that a stack's placement constraints need. */
import { NAME } from "../../lab/live/lab-command.ts";
import { MAX_SITE_NODES } from "../../repair/plan/fresh-start.ts";
import { type Constraint, parseConstraint } from "../../swarm/manager/scheduler/constraint.ts";
import { type Dict, dictOf, listOf, textsOf } from "../../userland/docker/stack/normalise.ts";
import { FileError } from "../../util/file-error.ts";
import type { Place, Section } from "../plan.ts";
import type { Design } from "../sites/clusters.ts";
import { HOSTNAME, ROLE } from "../sites/labels.ts";
import type { Service } from "./load.ts";
import { addedConstraints } from "./overrides.ts";

export interface Placement {
  /** The first node is a manager. Labels are `KEY=VALUE`. */
  readonly nodes: readonly { readonly name: string; readonly role: string; readonly labels: string[] }[];
  /** The constraints that a real node can satisfy, but none in a lab. */
  readonly dropped: readonly (readonly [service: string, constraint: string])[];
  readonly onSites?: {
    readonly design: Design;
    /** The options of `docker service update` that fit each service to the nodes. */
    readonly updates: ReadonlyMap<string, readonly string[]>;
    /** The commands that apply the lab's parameters. */
    readonly moving: Section;
    readonly placed: ReadonlyMap<string, Place>;
  };
}

/** A constraint of a service, and its text. */
export type Need = Constraint & { readonly text: string };

export const ON_MANAGER: Need = { key: ROLE, isEqual: true, wanted: "manager", text: `${ROLE}==manager` };

const placementOf = ({ keys }: Service): Dict => dictOf(dictOf(keys.deploy).placement);

const parsed = (texts: readonly string[]): Need[] =>
  texts.flatMap((text) => {
    const constraint = parseConstraint(text);
    return typeof constraint === "string" ? [] : { ...constraint, text };
  });

const ownNeedsOf = (service: Service): Need[] => parsed(textsOf(placementOf(service).constraints));

const conflicts = (a: Constraint, b: Constraint): boolean =>
  a.key === b.key && (a.wanted === b.wanted ? a.isEqual !== b.isEqual : a.isEqual && b.isEqual);

const isOverridden = (service: Service, need: Need): boolean =>
  parsed(addedConstraints(service)).some((added) => conflicts(added, need));

/** Returns the constraints of a service after the lab's overrides. */
export const needsOf = (service: Service): Need[] => [
  ...ownNeedsOf(service).filter((need) => !isOverridden(service, need)),
  ...parsed(addedConstraints(service)),
];

/** On a worker, Traefik would find no services. */
export const needsManager = (service: Service): boolean =>
  service.proxy === "traefik" && !needsOf(service).some(({ key }) => key.startsWith("node."));

/** A Traefik that reads Docker's socket works, so the node that its constraints select must be a manager. */
export const wishesOf = (service: Service): Need[] =>
  service.proxy === "traefik" &&
  JSON.stringify(service.keys.volumes ?? []).includes("docker.sock") &&
  !needsOf(service).some(({ key }) => key === ROLE)
    ? [ON_MANAGER]
    : [];

export const spreadsOf = (service: Service): string[] =>
  listOf(placementOf(service).preferences).map((one) => String(dictOf(one).spread));

/** Returns the number of nodes that the replicas of a service need. More would not help one that names its host. */
export function nodeCountOf(service: Service): number {
  const { mode, replicas = 1 } = dictOf(service.keys.deploy);
  const perNode = Number(placementOf(service).max_replicas_per_node ?? 0);
  const isBound = needsOf(service).some(({ key, isEqual }) => key === HOSTNAME && isEqual);
  return isBound || !perNode || String(mode).startsWith("global")
    ? 1
    : Math.ceil(Number(replicas) / perNode) || 1;
}

const isImpossible = ({ key, isEqual, wanted }: Constraint): boolean =>
  isEqual &&
  (key === HOSTNAME
    ? !NAME.test(wanted) || /^(?:client|lab)$/i.test(wanted)
    : /^engine\.labels\.|^node\.(?:id|ip|platform\.\w+)$/.test(key) && !/^(?:linux|x86_64)$/.test(wanted));

/** Returns the constraints that the lab removes from a service. */
export const droppedOf = (service: Service): Need[] =>
  ownNeedsOf(service).filter((need) => isImpossible(need) || isOverridden(service, need));

/** Throws FileError if a service needs more nodes than a lab has. */
export function place(services: readonly Service[]): Placement {
  const withRole = (wanted: string): Constraint[] => [{ key: ROLE, isEqual: true, wanted }];
  const value = (node: Constraint[], key: string) =>
    node.find((one) => one.isEqual && one.key === key)?.wanted;
  const nodes = [withRole("manager"), withRole(services.some(needsManager) ? "manager" : "worker")];
  const demands = services.map((service) => ({
    service,
    needs: [...needsOf(service).filter((need) => !isImpossible(need)), ...wishesOf(service)],
  }));
  // A host that is already a worker could not become a manager.
  const rankOf = ({ needs }: (typeof demands)[number]): number => Number(value(needs, ROLE) !== "manager");
  for (const { service, needs } of demands.toSorted((a, b) => rankOf(a) - rankOf(b))) {
    const hostname = value(needs, HOSTNAME);
    const chosen: Constraint[][] = [];
    for (let left = nodeCountOf(service); left > 0; left--) {
      const node =
        nodes.find((one) => hostname !== undefined && value(one, HOSTNAME) === hostname) ??
        [...nodes, withRole("worker"), withRole("manager")].find(
          (one) => !chosen.includes(one) && !one.some((a) => needs.some((b) => conflicts(a, b))),
        );
      if (node === undefined) break;
      node.push(...needs);
      chosen.push(node);
      if (!nodes.includes(node)) nodes.push(node);
      if (nodes.length > MAX_SITE_NODES)
        throw new FileError(`${service.name} needs more than ${MAX_SITE_NODES} nodes; lower its replicas`);
    }
  }
  const dropped = services.flatMap((one) => droppedOf(one).map(({ text }) => [one.name, text] as const));
  const taken = new Set(nodes.flat().map(({ wanted }) => wanted));
  const described = nodes.map((node) => {
    const role = node[0].wanted;
    let number = 1;
    while (taken.has(role + number)) number++;
    const name = value(node, HOSTNAME) ?? role + number;
    taken.add(name);
    const labels = node
      .filter(({ key, isEqual }) => isEqual && key.startsWith("node.labels."))
      .map(({ key, wanted }) => `${key.slice("node.labels.".length)}=${wanted}`);
    return { name, role, labels: [...new Set(labels)] };
  });
  return { nodes: described, dropped };
}
