/** The daemon's event log for `docker events` (daemon/events.go, daemon/events), including cluster events. */
import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import type { NodeObject, ServiceObject } from "../api/objects.ts";
import type { Kind, StoreAction, StoreObjects } from "../manager/replica.ts";

export type EventType =
  "container" | "image" | "network" | "volume" | "service" | "node" | "secret" | "config";

export interface DaemonEvent {
  readonly atNs: number;
  readonly type: EventType;
  readonly action: string;
  readonly id: string;
  /** Sorted by key. */
  readonly attributes: ReadonlyMap<string, string>;
  readonly scope: "local" | "swarm";
}

/** Number of events that the daemon keeps. */
const MAX_EVENTS = 256;

const byName = ([a]: readonly [string, string], [b]: readonly [string, string]): number => (a < b ? -1 : 1);

export class DaemonEvents {
  readonly changed = new WaitQueue();
  /** Total number of events so far. The latest ones are in `recent`. */
  count = 0;
  private readonly now: () => number;
  private readonly recent: DaemonEvent[] = [];

  constructor(now: () => number) {
    this.now = now;
  }

  add(
    type: EventType,
    action: string,
    id: string,
    attributes: Iterable<readonly [string, string]>,
    scope: DaemonEvent["scope"] = "local",
  ): void {
    const sorted = new Map([...attributes].sort(byName));
    this.recent.push({ atNs: this.now(), type, action, id, attributes: sorted, scope });
    if (this.recent.length > MAX_EVENTS) this.recent.shift();
    this.count++;
    this.changed.wake();
  }

  /** Returns the retained events from index `from` on. */
  since(from: number): readonly DaemonEvent[] {
    return this.recent.slice(Math.max(0, this.recent.length - (this.count - from)));
  }

  /** Emits the cluster event for a committed store change. Only managers do this. */
  addClusterEvent({ action, kind, object }: StoreAction, before: StoreObjects[Kind] | undefined): void {
    if (kind === "cluster" || kind === "task") return;
    const name = kind === "node" ? object.hostname : kind === "service" ? object.spec.name : object.name;
    const more =
      action !== "update" || before === undefined
        ? []
        : kind === "node"
          ? nodeChanges(before as NodeObject, object)
          : kind === "service"
            ? serviceChanges(before as ServiceObject, object)
            : [];
    this.add(kind, action, object.id, [["name", name], ...more], "swarm");
  }
}

const changes = (name: string, before: unknown, now: unknown): [string, string][] =>
  before === now
    ? []
    : [
        [`${name}.new`, String(now)],
        [`${name}.old`, String(before)],
      ];

const nodeChanges = (before: NodeObject, now: NodeObject): [string, string][] => [
  ...changes("state", before.state, now.state),
  ...changes("availability", before.availability, now.availability),
  ...changes("role", before.role, now.role),
];

const serviceChanges = (before: ServiceObject, now: ServiceObject): [string, string][] => [
  ...changes("replicas", before.spec.replicas, now.spec.replicas),
  ...changes("image", before.spec.task.image, now.spec.task.image),
  ...changes("updatestate", before.updateStatus?.state ?? "", now.updateStatus?.state ?? ""),
];
