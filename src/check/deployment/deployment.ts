/** What the plan of `meshwire check` needs from an orchestrator: its intended nodes, their traffic, and how to change them. */

import type { PlanStep, Step } from "../../inspect/fix/remedy.ts";
import type { ShellCode } from "../../inspect/fix/shell-function.ts";
import type { Premises } from "./facts.ts";

/** The addresses of a node, as int32 values. */
export interface NodeAddresses {
  /** The address at which the others call its control ports. */
  readonly address: number;
  /** The address at which they send it overlay traffic. */
  readonly dataPath: number;
}

/** A node that the operator wants in the cluster. */
export interface Member extends NodeAddresses {
  readonly name: string;
  readonly isManager: boolean;
  /** `absent` if the network stopped its join, and `lost` if the control plane does not hear from it. */
  readonly state: "ready" | "lost" | "absent";
  /** The int32 address that such a join has called, unless it gave a name. */
  readonly called?: number | undefined;
  /** An int32 address that it must keep in every layout, and at which the other members with such an address call it. */
  readonly fixedAddress?: number;
  /** Why it must join again although it keeps its addresses, as a sentence without a full stop. */
  readonly misfit?: string | undefined;
}

/** A way to carry the overlay between the nodes. */
export interface Transport {
  readonly protocol: "vxlan" | "wireguard";
  /** Its UDP port. */
  readonly port: number;
}

/** The choices that a plan makes for a cluster. */
export interface Layout {
  /** By the name of each member. */
  readonly addresses: ReadonlyMap<string, NodeAddresses>;
  readonly transport: Transport;
  /** The name of the device that has these addresses, if the plan adds it. */
  readonly newTunnel?: string;
}

/** The purpose of a flow. */
export type FlowUse =
  "management" | "gossip" | "VXLAN" | "encrypted overlays" | "WireGuard" | "IKE" | "IPsec" | "published port";

/** Traffic that one machine must be able to send to another. */
export interface Flow {
  readonly from: string;
  readonly to: string;
  /** The int32 destination address. */
  readonly address: number;
  readonly protocol: "tcp" | "udp" | "esp";
  /** 0 for ESP. */
  readonly port: number;
  /** For VXLAN. */
  readonly vni?: number;
  readonly use: FlowUse;
  /** The int32 source address with which it must arrive. Default: any. */
  readonly source?: number;
  /** The flow in the opposite direction can replace it, as between WireGuard peers. */
  readonly isEitherWay?: true;
  /** The port is meant for the public, so a rule for it names no source. */
  readonly isFromAnywhere?: true;
  /** The operator's own clients may call the port too, so a plan never closes it. */
  readonly servesClients?: boolean;
  /** Only the plan's own steps need it, so the plan closes it again. */
  readonly isTemporary?: true;
}

/** In this environment variable, the operator names the services whose volumes a plan may delete. */
export const DISCARD_VARIABLE = "MESHWIRE_DISCARD";

export interface Discard {
  readonly service: string;
  /** The command that saves its data, in which `ID` stands for its container. Absent for an unknown image. */
  readonly backup?: string;
}

/** Stops a plan before its first change if it could delete a volume that the operator has not given up. */
export interface Protection {
  /** The test of each machine that needs one. */
  readonly guards: ReadonlyMap<string, ShellCode>;
  /** The names that a trial gives up, because a lab has no data to lose. */
  readonly names: readonly string[];
}

/** One numbered item of a plan. */
export interface Change {
  /** An instruction in the operator's terms, without a final full stop. */
  readonly title: string;
  readonly steps: readonly PlanStep[];
  /** How it disrupts running services, as in "it restarts ..."; absent if it does not. */
  readonly disruption?: string | undefined;
  /** What is down from its start until a later change has restored it, as noun phrases. */
  readonly outages?: readonly string[];
  /** The ID of the plan whose records it creates. */
  readonly opensJournal?: string;
  readonly endsJournal?: true;
  /** It only makes earlier changes outlast a reboot. */
  readonly isForBoot?: true;
  /** No failed probe has asked for it, so a trial omits it, together with the other changes of this name. */
  readonly part?: string;
  /** No restart alters what it changes, so a trial without it needs no restart to show that it is optional. */
  readonly isStatic?: true;
  /** The keys of {@link Deployment.contents} that it is known to delete. */
  readonly loses?: readonly string[] | undefined;
  /** The services whose volumes the plan deletes. */
  readonly discards?: readonly Discard[];
  /** Its kind of step, as a noun phrase such as "the options of k3s", if that never ran on the real program. */
  readonly unproven?: string | undefined;
  /** What to install first, or how to tell that it worked, in sentences. */
  readonly note?: string | undefined;
  /** The flows for which it opens a gateway, each with the source that the gateway sees. */
  readonly admits?: readonly Flow[];
  /** Why no plan may have it, as a clause, although a trial may be lucky. */
  readonly hazard?: string | undefined;
  readonly leftovers?: Leftovers;
}

/** Files that outlast a plan, and that the last message of its script names. */
export interface Leftovers {
  readonly heading: string;
  readonly machines: readonly string[];
  /** The line that prints their absolute paths, which only the real machine knows. */
  readonly listing: string;
}

/** Where a node has addresses of its own in the overlay networks, as shell text. */
export interface OverlayEnds {
  /** The words for the networks that a node may have. The last part of each path is equal on all nodes. */
  readonly networks: string;
  /** The prefix that runs a command at the end of the network `$net`, and the interface there. */
  readonly enter: string;
  readonly device: string;
}

/** A command of the lab file, with the programs in it that failed. */
export interface PastCommand {
  readonly machine: string;
  readonly text: string;
  readonly line: number;
  readonly status: number;
  readonly failures: readonly { machine: string; argv: readonly string[]; error: string }[];
}

/** A cluster that the lab has built. It describes the lab at the time of its creation. */
export interface Deployment {
  /** The first one is the manager on which the cluster's commands run. */
  readonly members: readonly Member[];
  /** The lines of the lab file with joins that the network stopped. */
  readonly stoppedJoins: readonly number[];
  /** The present transport, and then the others that lose no encryption. */
  readonly transports: readonly Transport[];
  /** Replaces {@link Change.unproven} of every change, if no plan has run on this orchestrator. */
  readonly unproven?: string;
  /** Why no node can use a translated address, as a clause; absent if it can. */
  readonly natObstacle?: string | undefined;
  /** The names of the networks that the present transport does not encrypt. */
  readonly plainNetworks: readonly string[];
  /** The size of its largest packets between nodes, in bytes. */
  readonly packetBytes: number;
  /** The changes that must precede all others. */
  readonly prelude: readonly Change[];
  /**
   * Returns what a plan must keep: its objects, and the place and identity of each task's data. A key is a phrase such as
   * "the secret db-password". Its text is equal if the thing is as it was, and may hold secrets. A plan may add keys.
   */
  contents(): ReadonlyMap<string, string>;
  /** Returns the keys of `contents` that a restart can change without any plan: those that depend on a task which may be replaced or moved. */
  unpinned(): string[];
  /** Returns the keys of `contents` for data that ends with its task or with its node's membership, such as an anonymous volume. */
  fleeting?(): string[];
  /** Returns the changes that start a plan: they name the data that its other changes endanger. */
  safeguards?(changes: readonly Change[]): Change[];
  protection?(changes: readonly Change[]): Protection;
  /** Returns why no safe commands lead to a layout, and the design, in sentences; undefined if `move` has such commands. */
  refusal?(layout: Layout): string | undefined;
  /** Returns what the commands of a plan assume about the real cluster. */
  premises(changes: readonly Change[]): Premises;
  /** Returns the steps that wait until each service that runs now has a running task. */
  awaitServices?(): Step[];
  /** Returns the steps that wait until all members are ready. */
  awaitMembers(): Step[];
  flows(layout: Layout): Flow[];
  /** Returns the changes that give the members this layout; none if they have it. `passes` probes a flow after the earlier changes. */
  move(layout: Layout, passes: (flow: Flow) => boolean): Change[];
  /** Returns the changes that follow `move`, so that its packets fit a path MTU in bytes; none if they fit. */
  fit(layout: Layout, pathMtu: number): Change[];
  /** Returns the change that makes nodes rebuild their overlay state. */
  restart(names: readonly string[]): Change;
  /** Returns the steps that restart the daemon on each manager in turn. They are for trials, and may hold secrets. */
  restartManagers(): PlanStep[];
  /** Returns what an operator must type after a machine has booted. They are for trials, and may hold secrets. */
  afterBoot(name: string): PlanStep[];
}
