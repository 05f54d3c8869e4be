/** Lists all the state with which a namespace can treat one service differently from another, so that nodes can be compared. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import { ipsetAll } from "../../engine/ctl/ipset.ts";
import { serviceList } from "../../engine/ctl/ipvs.ts";
import { neighbourDump } from "../../engine/ctl/neighbour.ts";
import { qdiscsOf } from "../../engine/ctl/qdisc.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { ruleDump } from "../../engine/ctl/rule.ts";
import { RTPROT_KERNEL } from "../../engine/inet/fib.ts";
import { NUD_PERMANENT } from "../../engine/inet/neighbour.ts";
import { IpSet } from "../../engine/netfilter/ipset/ip-set.ts";
import { nftOf } from "../../engine/netfilter/nft/nft-table.ts";
import { xtOf } from "../../engine/netfilter/x-tables.ts";
import { formatIp, formatIpPrefix } from "../../engine/wire/ip-address.ts";
import { xfrmOf } from "../../engine/xfrm/xfrm-net.ts";
import { policyRuleSpec, routeSpec } from "../../inspect/fix/route-edits.ts";
import { identityOf } from "../../inspect/state/missing-rules.ts";
import type { Lab } from "../../lab/lab.ts";
import { attachmentsIn, isTunnelDevice, subnetText } from "../../lab/network/underlay.ts";
import { everyRule } from "../../lab/rules/view.ts";
import { isSetting } from "../../search/listers/settings.ts";
import { elementText } from "../../userland/net/ipset/elements.ts";
import { setElementText } from "../../userland/net/nft/list-set.ts";
import { tcpSockets, udpSockets } from "../../userland/net/socket-table.ts";

/** Returns what rules depend on besides their own text: the hooks and policies of chains, sets, and named objects. */
export function filterStateOf(ns: NetNs): string[] {
  const policies = xtOf(ns).tables.flatMap(({ family, name, chains }) =>
    chains.flatMap((chain) => (chain.policy === "DROP" ? `policy ${family} ${name} ${chain.name}` : [])),
  );
  const members = ipsetAll(ns).flatMap(({ name, set }) =>
    set instanceof IpSet
      ? set
          .entries()
          .map((entry) => `${name} ${elementText(set.type, entry)} ${entry.nomatch} ${entry.skbinfo.mark}`)
      : set.members.map((member) => `${name} ${member.name}`),
  );
  const options = { ns, handles: false, numeric: true, stateless: true };
  const native = nftOf(ns).tables.flatMap(({ name, chains, sets, objects }) => [
    ...chains.flatMap((chain) =>
      chain.base === null
        ? []
        : JSON.stringify([
            name,
            chain.name,
            { ...chain.base, devices: chain.base.devices.map((dev) => dev.name) },
            chain.drops,
          ]),
    ),
    ...sets.flatMap((set) =>
      set.elements.map((one) => `${name} ${set.name} ${setElementText(options, set, one)}`),
    ),
    ...objects.map((object) => `${name} ${object.name} on ${ns.kernel.name}`),
  ]);
  return [...policies, ...members, ...native].sort();
}

/** Returns a name for each value that was allocated to a namespace, as listings spell it. Equal nodes differ only in those. */
function allocatedIn(ns: NetNs): Map<string, string> {
  const devices = ns.devices().filter(({ name }) => /^(veth|br-)[\da-f]{7}/.test(name));
  const names = new Map(devices.map(({ name, ops }) => [name, ops.kind]));
  for (const one of [ns.kernel.initNs, ns].flatMap(attachmentsIn)) {
    const device = names.get(one.dev.name) ?? one.dev.name;
    names.set(subnetText(one), `subnet of ${device}`);
    for (const text of [formatIp(one.addr), formatIpPrefix(one.addr)])
      names.set(text, `address of ${device}`);
  }
  if (ns.id === 0) return names;
  for (const { key } of ns.ipvs === null ? [] : serviceList(ns))
    names.set(`0x${key.fwmark.toString(16)}`, "mark of a service");
  for (const { saddr, sport } of [...tcpSockets(ns), ...udpSockets(ns)])
    if (saddr >>> 24 === 127) names.set(`${sport}`, "port of the resolver");
  return names;
}

/** Matches the words that may be allocated values. */
const VALUE = /\d+(?:\.\d+){3}(?:\/\d+)?|\b(?:0x|veth|br-)\w+|\b\d{5}\b/g;

/** Returns the state that orchestrators leave alone in a host's namespace. Docker marks its IPsec policies. */
const hostStateOf = (ns: NetNs): string[] => [
  ...ns.sysctl.names().flatMap((name) => (isSetting(name) ? `${name} ${ns.sysctl.get(name)}` : [])),
  ...ns.devices().flatMap((dev) => {
    const prefixes = addressesOf(dev).map(({ prefixLen }) => prefixLen);
    return dev.master === null ? `${dev.name} ${dev.mtu} ${prefixes} ${qdiscsOf(dev).length}` : [];
  }),
  ...xfrmOf(ns).policies.flatMap(({ spec }) => (spec.mark.mask === 0 ? JSON.stringify(spec.sel) : [])),
  ...(ns.ipvs === null ? [] : serviceList(ns)).map(({ key }) => JSON.stringify(key)).sort(),
];

/** Returns one line for each object, with names for the allocated values. The invariants compare the overlay's routes. */
export function configurationOf(lab: Lab, ns: NetNs): string[] {
  const names = allocatedIn(ns);
  const routes = routeDump(ns).filter(
    ({ protocol, dev, onlink }) =>
      protocol !== RTPROT_KERNEL && !(onlink && lab.orchestrators.isInternalDevice(dev!)),
  );
  const pinned = neighbourDump(ns).filter(
    ({ nudState, dev }) => nudState === NUD_PERMANENT && !isTunnelDevice(dev),
  );
  return [
    ...everyRule(ns).map(identityOf),
    ...filterStateOf(ns),
    ...routes.map((route) => routeSpec(ns, route)),
    ...ruleDump(ns).map((rule) => policyRuleSpec(ns, rule)),
    ...pinned.map(({ ip }) => formatIp(ip)),
    ...(ns.id === 0 ? hostStateOf(ns) : []),
  ].map((line) => line.replace(VALUE, (word) => names.get(word) ?? word));
}
