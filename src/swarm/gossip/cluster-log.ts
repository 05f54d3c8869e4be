/**
 * libnetwork's dockerd log messages about gossip (networkdb/event_delegate.go, nodemgmt.go, cluster.go;
 * agent.go).
 */

import { formatIp } from "../../engine/wire/ip-address.ts";
import type { SysError } from "../../util/errors.ts";
import { dialText } from "../errors/dial-errors.ts";
import type { Daemon } from "../process/daemon.ts";
import { GossipNames } from "./names.ts";
import { GOSSIP_PORT } from "./packets.ts";

export interface Node {
  readonly name: string;
  /** IPv4 address as an int32. */
  readonly ip: number;
}

const formatNode = ({ name, ip }: Node): string => `${name}/${formatIp(ip)}`;

export class ClusterLog {
  private readonly daemon: Daemon;
  /** This node's gossip name, or "" if it has none yet. */
  private readonly nodeName: string;
  private readonly names: GossipNames;

  constructor(daemon: Daemon, nodeName = "", names = new GossipNames()) {
    this.names = names;
    this.daemon = daemon;
    this.nodeName = nodeName;
  }

  /** Logs the start of the libnetwork agent. Addresses are int32; `seeds` is empty on the only manager. */
  starts(listen: number, local: number, advertise: number, dataPath: number, seeds: readonly number[]): void {
    const own = formatIp(advertise);
    const data = dataPath === advertise ? "" : formatIp(dataPath);
    const list = seeds.map((addr) => formatIp(addr)).join(" ");
    const addresses = `Local-addr=${formatIp(local)} Adv-addr=${own} Data-addr=${data} Remote-addr-list=[${list}]`;
    this.info(`Initializing Libnetwork Agent Listen-Addr=${formatIp(listen)} ${addresses} MTU=1500`);
  }

  joined(node: Node): void {
    this.info(`Node ${formatNode(node)}, joined gossip cluster`);
    this.report("node-up", node);
  }

  added(node: Node): void {
    this.info(`Node ${formatNode(node)}, added to nodes list`);
  }

  changed({ name }: Node, from: string, to: string): void {
    this.info(`Node ${name} change state Node${from} --> Node${to}`);
  }

  /** Logs that a restarted machine has joined under a new name. `how` is the state of the old node. */
  replaced(old: Node, node: Node, how: string): void {
    this.info(`Node ${formatNode(node)}, is the new incarnation of the ${how} node ${formatNode(old)}`);
  }

  gone(node: Node): void {
    this.info(`Node ${formatNode(node)}, left gossip cluster`);
  }

  failed(node: Node): void {
    this.info(`Node ${formatNode(node)}, added to failed nodes list`);
    this.report("node-down", node);
  }

  /** Logs a node's own leave event. */
  leaves(node: Node): void {
    this.info(`${this.daemon.machine.hostname}(${this.nodeName}): Node leave event for ${formatNode(node)}`);
  }

  /** Logs an event from a node that memberlist does not consider alive. */
  unknown(name: string): void {
    this.daemon.log("error", `node: ${name} is unknown to memberlist`);
  }

  /** Logs a failure to reach the bootstrap node at `addr` (int32). */
  joinFailed(addr: number, reason: string): void {
    const list = `1 error occurred:\n\t* Failed to join ${formatIp(addr)}: ${reason}\n\n`;
    const what = `could not join node to memberlist: ${list}(join will be retried in background)`;
    this.daemon.log("error", `Error in joining gossip cluster : ${what}`);
  }

  bulkSyncTimedOut({ name }: Node): void {
    this.daemon.log("error", `Bulk sync to node ${name} timed out`);
  }

  bulkSyncFailed({ name, ip }: Node, error: SysError): void {
    const reason = `failed to send a TCP message during bulk sync: ${dialText(ip, GOSSIP_PORT, error)}`;
    this.daemon.log("warning", `bulk sync to node ${name} failed: ${reason}`);
  }

  private report(kind: "node-up" | "node-down", { name }: Node): void {
    this.daemon.machine.observer?.event({ kind, source: "gossip", subject: this.names.machineOf(name) });
  }

  private info(message: string): void {
    this.daemon.log("info", message);
  }
}
