/** Puts opaque objects on the netfilter hooks of an imported namespace. */
import { type Hook, NF_INET_LOCAL_OUT, NF_INET_PRE_ROUTING } from "../../engine/core/hooks.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { type Opaque, opaqueVerdict } from "../../engine/core/opaque.ts";

/** Every packet of a namespace passes one of these. */
export const FIRST_HOOKS: readonly Hook[] = [NF_INET_PRE_ROUTING, NF_INET_LOCAL_OUT];
/** The object's priority is unknown, and it could change a packet that another hook would drop. */
const BEFORE_ALL_RULES = -0x7fffffff;

export function addOpaqueHooks(ns: NetNs, opaque: Opaque, hooks = FIRST_HOOKS): void {
  for (const hook of hooks)
    ns.hooks.register({
      name: opaque.name,
      reads: "path",
      hook,
      priority: BEFORE_ALL_RULES,
      fn: (_, skb) => opaqueVerdict(ns, skb, opaque),
    });
}
