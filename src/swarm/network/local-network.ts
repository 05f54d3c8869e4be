/** The networks of an engine as objects: its own, and those of the swarm. */

import { DockerError } from "../docker-error.ts";
import type { Pool } from "../manager/allocator/ipam.ts";
import { type NetworkExtras, VXLAN_ID_LIST } from "../manager/network-extras.ts";
import type { NetworkObject } from "../manager/objects.ts";
import type { LocalNetwork } from "./types.ts";

/** Networks that the engine makes by itself. */
export const ENGINE_NETWORKS: readonly string[] = ["bridge", "host", "none", "docker_gwbridge"];

/** Of a network that has no addresses. */
export const NO_POOL: Pool = { addr: 0, prefixLen: 0 };

/** A network of this engine as a user asks for it. */
export interface BridgeRequest {
  readonly name: string;
  /** Absent: a bridge; `null`: it is there for its settings alone, which others take over (`--config-only`). */
  readonly driver?: "bridge" | "macvlan" | "null";
  readonly extras?: NetworkExtras;
  readonly internal: boolean;
  /** null: the next free pool of the engine; its gateway: the first address. */
  readonly pool: (Pool & { readonly gateway: number | null }) | null;
  readonly options: ReadonlyMap<string, string>;
  readonly labels: ReadonlyMap<string, string>;
  /** Of one that every node has for the swarm. */
  readonly ofSwarm?: Pick<LocalNetwork, "id" | "attachable" | "scope">;
}

/** A network of the swarm that each node has for itself, with the settings that it has for it. Throws DockerError. */
export function nodeLocalRequest(
  { id, name, driver, attachable, internal, labels, options, extras = {} }: NetworkObject,
  find: (name: string) => LocalNetwork | null,
): BridgeRequest {
  const { configFrom = "" } = extras;
  const { range: _, ...kept } = extras;
  // A subnet that was given to the managers gets lost (moby#34203).
  const own = { pool: null, options, extras: kept };
  return {
    ...(configFrom === "" ? own : configuredBy(find(configFrom), configFrom)),
    name,
    driver: driver as "bridge" | "macvlan",
    internal,
    labels,
    ofSwarm: { id, attachable, scope: "swarm" },
  };
}

/** The settings of a network that takes them over from another. Throws DockerError. */
export function configuredBy(
  config: LocalNetwork | null,
  from: string,
): Pick<BridgeRequest, "pool" | "options" | "extras"> {
  if (config === null) throw new DockerError(`configuration network ${JSON.stringify(from)} not found`);
  const { subnet: addr, prefixLen, gateway, showGateway, options, extras } = config;
  if (extras.configOnly !== true)
    throw new DockerError(`network ${JSON.stringify(from)} is not a configuration network`);
  return {
    pool: prefixLen === 0 ? null : { addr, prefixLen, gateway: showGateway ? gateway : null },
    options,
    extras: { ...extras, configOnly: false, configFrom: from },
  };
}

/** What a bridge has that `none` and `host` have not; `given`: by the user. */
export interface BridgeAddresses extends Pool {
  readonly gateway: number;
  /** "": named by its id. */
  readonly device: string;
  readonly madeBy: LocalNetwork["madeBy"];
  readonly internal: boolean;
  readonly given: "nothing" | "subnet" | "gateway";
  readonly labels?: ReadonlyMap<string, string>;
  readonly extras?: NetworkExtras;
}

export function localNetwork(
  what: Pick<LocalNetwork, "id" | "name" | "driver" | "createdNs"> &
    Partial<Pick<LocalNetwork, "scope" | "attachable">>,
  options: Readonly<Record<string, string>>,
  bridge?: BridgeAddresses,
): LocalNetwork {
  const given = bridge?.given ?? "nothing";
  return {
    scope: "local",
    attachable: false,
    ...what,
    ingress: false,
    internal: bridge?.internal ?? false,
    subnet: bridge?.addr ?? 0,
    prefixLen: bridge?.prefixLen ?? 0,
    gateway: bridge?.gateway ?? 0,
    subnetGiven: given !== "nothing",
    showGateway: given === "gateway" || (given === "nothing" && what.name !== "bridge"),
    options: new Map(Object.entries(options)),
    labels: bridge?.labels ?? new Map(),
    extras: bridge?.extras ?? {},
    endpoints: [],
    madeBy: bridge?.madeBy ?? "engine",
    bridge:
      bridge === undefined || what.driver !== "bridge" ? "" : bridge.device || `br-${what.id.slice(0, 12)}`,
  };
}

/** As a node makes it from the manager's object (daemon/cluster/executor/container networkCreateRequest). */
export function swarmNetwork(object: NetworkObject, createdNs: number): LocalNetwork {
  return {
    id: object.id,
    name: object.name,
    driver: "overlay",
    scope: "swarm",
    ingress: object.ingress,
    internal: object.internal,
    attachable: object.attachable,
    createdNs,
    subnet: object.subnet,
    prefixLen: object.prefixLen,
    gateway: object.gateway,
    subnetGiven: true,
    showGateway: true,
    options: new Map([...object.options, [VXLAN_ID_LIST, String(object.vni)]]),
    labels: object.labels,
    extras: object.extras ?? {},
    endpoints: [],
    bridge: "",
    madeBy: "user",
  };
}

const rankOf = (network: LocalNetwork): number =>
  network.ingress ? 1 : network.driver === "overlay" ? 0 : 2;

/** Where a name is looked for first: overlays of the user by name, then ingress, then local networks. */
export const byResolution = (a: LocalNetwork, b: LocalNetwork): number =>
  rankOf(a) - rankOf(b) || (a.name < b.name ? -1 : 1);
