/**
 * Parses the section `membership`, which has what a node's daemon knows of its cluster:
 *
 *     self ID ADVERTISED_ADDRESS
 *     swarm STATE [ERROR]
 *     api-error ERROR
 *     peers ADDRESS...
 *     node ID STATE AVAILABILITY ADDRESS HOSTNAME
 */
import { type IpAddr, parseIp } from "../../engine/wire/ip-address.ts";
import type { NodeDump } from "./dump.ts";
import { rows } from "./names.ts";

/** A node as the control plane lists it. */
export interface ListedNode {
  readonly id: string;
  readonly hostname: string;
  /** Such as `down` or `NotReady`. */
  readonly state: string;
  readonly isReady: boolean;
  readonly isDrained: boolean;
  /** In a swarm, the source address of its connection to a manager. */
  readonly address: IpAddr | null;
}

export interface Membership {
  /** The hostname, if the dump has no ID. */
  readonly id: string;
  readonly advertised: IpAddr | null;
  /** The live members of gossip. */
  readonly peers: readonly IpAddr[];
  /** Docker's `LocalNodeState`, `stopped` or `silent`. Null for Kubernetes, and in dumps of releases before 1.5. */
  readonly swarmState: string | null;
  /** The error of `docker info` or `kubectl get nodes`, or "". */
  readonly error: string;
  /** Empty on a worker. */
  readonly listed: readonly ListedNode[];
}

/** A dump without the section has no facts. */
export function membershipOf({ runtime, machine }: NodeDump): Membership {
  const all = rows(runtime.get("membership"));
  const of = (kind: string): string[][] => all.filter(([first]) => first === kind).map((row) => row.slice(1));
  const [id = machine.toLowerCase(), advertised = ""] = of("self")[0] ?? [];
  const [swarmState = null, ...error] = of("swarm")[0] ?? [];
  return {
    id,
    swarmState,
    error: (of("api-error")[0] ?? error).join(" "),
    advertised: parseIp(advertised) || null,
    peers: of("peers").flatMap((row) => row.flatMap((word) => parseIp(word) ?? [])),
    listed: of("node").map(([id, state = "", availability, address = "", hostname = id]) => ({
      id,
      hostname,
      state,
      isReady: state.toLowerCase() === "ready",
      isDrained: availability === "drain",
      address: parseIp(address) || null,
    })),
  };
}
