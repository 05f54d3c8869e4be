/** What holds for a whole swarm because somebody said so (swarmkit api/specs.proto ClusterSpec). */

/** What `docker swarm init` and `update` set. */
export interface ClusterSettings {
  readonly taskHistoryLimit: number;
  /** 0: a leader keeps the period that it has, the next one takes the default. */
  readonly heartbeatNs: number;
  /** 0: the default. */
  readonly certExpiryNs: number;
  /** Entries of the log; 0: no snapshot is made. */
  readonly snapshotInterval: number;
  readonly maxSnapshots: number;
  /** A manager that was started anew has to be unlocked with a key. */
  readonly autolock: boolean;
  /** Roots that the managers were asked to make in place of their own. */
  readonly forceRotate: number;
  readonly externalAuthorities: readonly ExternalAuthority[];
}

/** Who signs certificates in place of the managers, by the protocol of CFSSL. */
export interface ExternalAuthority {
  readonly url: string;
  readonly options: ReadonlyMap<string, string>;
  /** PEM of the root that it signs for; "": that of the swarm. */
  readonly caCert: string;
}
