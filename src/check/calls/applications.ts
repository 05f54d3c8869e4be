/** The containers of a cluster, as an orchestrator describes them for their declared calls. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { FailedStart } from "../../inspect/failure/orchestrator.ts";
import type { TaskContainer } from "../../lab/declared/calls.ts";
import type { PublishedPort } from "../../lab/orchestrator.ts";

export interface RunningContainer extends TaskContainer {
  readonly ns: NetNs;
  /** It writes to a volume or directory of its node, which would not follow it to another. */
  readonly hasLocalData: boolean;
  /** That place is a named volume. A directory of the host may instead be the same on every node. */
  readonly hasLocalVolume?: boolean;
}

/** The callers and servers of a cluster's declared calls. */
export interface Applications {
  containers(): RunningContainer[];
  failedStarts?(): FailedStart[];
  /** Returns the services that have a host name on any network or in any namespace. */
  servicesCalled(host: string): string[];
  /** Reports whether a container's node has a backend for a host name. Null if no service of its networks has that name. */
  hasBackend?(caller: NetNs, host: string): boolean | null;
  /** Describes a virtual IP. Without `ports`, it forwards every port unchanged. */
  frontendAt(
    address: number,
  ):
    | { readonly servers: readonly NetNs[]; readonly ports?: readonly Omit<PublishedPort, "address">[] }
    | undefined;
}
