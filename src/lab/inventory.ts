/** What an orchestrator runs, as plain JSON. The report's page shares these types. */

export type NamespaceRole = "host" | "container" | "ingress" | "overlay" | "balancer" | "other";

/** Reports whether a namespace of that role forwards connections to the endpoints of services. */
export const isBalancer = (role: NamespaceRole): boolean => role === "ingress" || role === "balancer";

export interface MapService {
  readonly name: string;
  readonly image: string;
  /** Ports published on every node: `8080->80/tcp`. */
  readonly ports: readonly string[];
  /** Ports published only on nodes that run its tasks. */
  readonly hostPorts: readonly string[];
  /** `10.0.1.2 (mynet)` */
  readonly vips: readonly string[];
  readonly tasks: readonly MapTask[];
}

export interface MapTask {
  /** `web.1` */
  readonly name: string;
  readonly node: string;
  readonly state: string;
  /** The task's error message, or "". */
  readonly error: string;
}

/** A container, task or pod that should run and does not. */
export interface IdleWorkload {
  /** Its name and state, as a clause. */
  readonly what: string;
  /** The machines on which it could start. */
  readonly machines: readonly string[];
  /** The ports that it would publish there: `8080->80/tcp`. */
  readonly published: readonly string[];
  readonly usesHostNetwork: boolean;
  /** The names of the services that would lead to it. */
  readonly services: readonly string[];
}
