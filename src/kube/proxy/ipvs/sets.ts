/** The IP sets of kube-proxy in IPVS mode (pkg/proxy/ipvs/ipset.go). */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { DEFAULT_SET_OPTIONS, ipsetAdd, ipsetAll, ipsetCreate, ipsetDel } from "../../../engine/ctl/ipset.ts";
import { NO_ELEMENT, NO_OPTIONS, type SetElement } from "../../../engine/netfilter/ipset/element.ts";
import { IpSet } from "../../../engine/netfilter/ipset/ip-set.ts";
import { SET_TYPES, type SetOptions } from "../../../engine/netfilter/ipset/set-type.ts";
import { hashString } from "../../../util/hash.ts";
import type { Change } from "../proxier.ts";

/** The type of each set, by its name without `KUBE-`. */
const TYPES = {
  "LOOP-BACK": "hash:ip,port,ip",
  "CLUSTER-IP": "hash:ip,port",
  "EXTERNAL-IP": "hash:ip,port",
  "EXTERNAL-IP-LOCAL": "hash:ip,port",
  "LOAD-BALANCER": "hash:ip,port",
  "LOAD-BALANCER-FW": "hash:ip,port",
  "LOAD-BALANCER-LOCAL": "hash:ip,port",
  "LOAD-BALANCER-SOURCE-IP": "hash:ip,port,ip",
  "LOAD-BALANCER-SOURCE-CIDR": "hash:ip,port,net",
  "NODE-PORT-TCP": "bitmap:port",
  "NODE-PORT-LOCAL-TCP": "bitmap:port",
  "NODE-PORT-UDP": "bitmap:port",
  "NODE-PORT-LOCAL-UDP": "bitmap:port",
  "NODE-PORT-SCTP-HASH": "hash:ip,port",
  "NODE-PORT-LOCAL-SCTP-HASH": "hash:ip,port",
  "HEALTH-CHECK-NODE-PORT": "bitmap:port",
  "IPVS-IPS": "hash:ip",
} as const;

export type SetName = keyof typeof TYPES;

const NAMES = Object.keys(TYPES) as SetName[];
const MAX_NAME_LENGTH = 31;

export interface Member {
  readonly set: SetName;
  readonly element: SetElement;
}

/** The members of the sets that are not empty. */
export type Members = ReadonlyMap<SetName, readonly Member[]>;

export const memberOf = (set: SetName, fields: Partial<SetElement>): Member => ({
  set,
  element: { ...NO_ELEMENT, ...fields },
});

function create(ns: NetNs, name: string, typeName: string, family: SetOptions["family"]): void {
  const type = SET_TYPES.find((one) => one.name === typeName)!;
  const own: Partial<SetOptions> =
    type.kind === "bitmap"
      ? { family: "unspec", range: [0, 0xffff] }
      : { family, netmask: family === "inet6" ? 128 : 32, initval: hashString(`${ns.name} ${name}`) };
  ipsetCreate(ns, name, type, { ...DEFAULT_SET_OPTIONS, ...own }, false);
}

/** Yields the creation of each missing set. A cluster without IPv6 has the sets for it too, and they stay empty. */
export function* missingSets(ns: NetNs): Generator<Change> {
  const present = new Set(ipsetAll(ns).map(({ name }) => name));
  for (const family of ["inet", "inet6"] as const)
    for (const set of NAMES) {
      const name = `KUBE-${family === "inet6" ? "6-" : ""}${set}`.slice(0, MAX_NAME_LENGTH);
      if (!present.has(name)) yield () => create(ns, name, TYPES[set], family);
    }
}

/** Yields the changes that give the existing sets these members, and no others. */
export function* memberChanges(ns: NetNs, members: Members): Generator<Change> {
  for (const { name, set } of ipsetAll(ns)) {
    const own = name.slice("KUBE-".length) as SetName;
    if (!name.startsWith("KUBE-") || set.type.name !== TYPES[own] || !(set instanceof IpSet)) continue;
    const stale = new Set(set.entries());
    for (const { element } of members.get(own) ?? []) {
      const entry = set.find(element);
      if (entry === null) yield () => ipsetAdd(ns, name, element, NO_OPTIONS, true);
      else stale.delete(entry);
    }
    for (const entry of stale) yield () => ipsetDel(ns, name, entry);
  }
}
