/** A decision of an orchestrator or a server. It has its own file because the library exports it. */
export interface ProgramEvent {
  readonly kind:
    | "node-down"
    | "node-up"
    | "leader"
    | "disconnected"
    | "reconnected"
    | "evicted"
    | "backend-removed"
    | "backend-added"
    | "address-moved"
    | "container-exited";
  /** The program or protocol that decided, such as `HAProxy` or `gossip`. */
  readonly source: string;
  /** The node, backend, address or container. */
  readonly subject: string;
}
