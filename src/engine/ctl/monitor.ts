/** Reports changes in a namespace, like a netlink socket that has joined the RTNLGRP_* groups. */
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { RtnlListener, RtnlTopic } from "../core/rtnl-notify.ts";
import type { FibAlias } from "../inet/fib.ts";
import type { FibRule } from "../inet/fib-rules.ts";
import type { Neighbour } from "../inet/neighbour.ts";
import type { IfAddr } from "../ipv4/in-device.ts";
import type { Inet6Addr } from "../ipv6/inet6-device.ts";

/** The payload of each notification type. */
interface Subjects {
  readonly link: NetDevice;
  /** A device that moves to another namespace, and its ifindex there. */
  readonly moved: { readonly dev: NetDevice; readonly to: NetNs; readonly ifindex: number };
  readonly address: { readonly dev: NetDevice; readonly ifa: IfAddr | Inet6Addr };
  readonly route: FibAlias;
  readonly neigh: Neighbour;
  readonly rule: FibRule;
  readonly netconf: NetDevice;
  /** The ID of a peer namespace. */
  readonly nsid: number;
}

/** One handler for each notification type. */
export type MonitorHandlers = {
  readonly [T in RtnlTopic]: (subject: Subjects[T], deleted: boolean) => void;
};

/** Subscribes to a namespace's notifications. Returns a function that unsubscribes. */
export function monitorNamespace(ns: NetNs, handlers: MonitorHandlers): () => void {
  const listener: RtnlListener = (topic, deleted, subject) =>
    topic !== "other" && (handlers[topic] as (subject: unknown, deleted: boolean) => void)(subject, deleted);
  ns.rtnlListeners.push(listener);
  return () => {
    ns.rtnlListeners.splice(ns.rtnlListeners.indexOf(listener), 1);
  };
}
