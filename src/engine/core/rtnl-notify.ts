/** Notifications of configuration changes in a namespace (rtnl_notify). Usually there are no listeners. */
import type { NetNs } from "./net-ns.ts";

/**
 * The topic of a notification, which determines the type of its subject: a device, an address with its
 * device, a route, … `other` is for the qdiscs, FDB entries and WireGuard peers of a device, which `ip monitor` omits.
 */
export type RtnlTopic = "link" | "moved" | "address" | "route" | "neigh" | "rule" | "netconf" | "nsid";

/** Called when an object is added, changed or deleted. It must not modify any state. */
export type RtnlListener = (topic: RtnlTopic | "other", deleted: boolean, subject: unknown) => void;

export function rtnlNotify(ns: NetNs, topic: RtnlTopic | "other", deleted: boolean, subject: unknown): void {
  for (let i = 0; i < ns.rtnlListeners.length; i++) ns.rtnlListeners[i](topic, deleted, subject);
}
