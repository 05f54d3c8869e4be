/** Configures a router that the import has invented, beyond the addresses of its NICs. Addresses are int32 values. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { addressAdd, addressDel, addresses6Of, addressesOf } from "../../engine/ctl/address.ts";
import { iptAppend } from "../../engine/ctl/iptables.ts";
import { routeAdd } from "../../engine/ctl/route.ts";
import { formatIp4, isPrivateIp4 } from "../../engine/wire/address.ts";
import type { Announced } from "./announced.ts";
import type { NodeDump } from "./dump.ts";
import { succeeds } from "./problems.ts";
import { answeredOf, unansweredOf } from "./shared-links.ts";

export const PRIVATE_RANGES = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"];

interface Translation extends Announced {
  /** The dumped machine that is called at `address`, and the address to which the stand-in forwards. */
  readonly machine: string;
  readonly inner: number;
}

export interface StandInRouter {
  readonly aliases: readonly { readonly device: string; readonly address: number }[];
  readonly routes: readonly { readonly dst: number; readonly dstLen: number; readonly gateway: number }[];
  /** A gateway has its inside on eth0, and its outside on eth1. */
  readonly translations: readonly Translation[];
}

/** Returns the chain and text of each rule in the nat table. The stand-in is the best gateway there could be: it passes everything, also in a hairpin. */
export function natRules({ translations }: StandInRouter): [chain: string, rule: string][] {
  if (translations.length === 0) return [];
  const rules: [string, string][] = [];
  const append = (chain: string, rule: string) => rules.push([chain, rule.replaceAll("  ", " ")]);
  const ordered = translations.toSorted((a, b) => Number(!a.ports) - Number(!b.ports));
  const sources: string[] = [];
  for (const { address, inner, ports } of ordered) {
    const [outside, inside] = [formatIp4(address), formatIp4(inner)];
    const [inward, outward] = ports ? [`-p udp --dport ${ports[0]}`, `-p udp --sport ${ports[1]}`] : ["", ""];
    append(
      "PREROUTING",
      `-d ${outside} ${inward} -j DNAT --to-destination ${inside}${ports ? `:${ports[1]}` : ""}`,
    );
    sources.push(`-s ${inside} ${outward} -j SNAT --to-source ${outside}${ports ? `:${ports[0]}` : ""}`);
  }
  for (const rule of sources) append("POSTROUTING", `-m conntrack --ctstate DNAT ${rule}`);
  for (const rule of sources) append("POSTROUTING", `-o eth1 ${rule}`);
  // A gateway does not translate between private networks, unless its own outside is one.
  for (const range of translations.every(({ address }) => !isPrivateIp4(address)) ? PRIVATE_RANGES : [])
    append("POSTROUTING", `-d ${range} -j RETURN`);
  append("POSTROUTING", `-o eth1 -j SNAT --to-source ${formatIp4(translations[0].address)}`);
  return rules;
}

export function configureStandIn(ns: NetNs, standIn: StandInRouter): void {
  for (const name of ns.sysctl.names().filter((one) => /\.(send_redirects|rp_filter)$/.test(one)))
    ns.sysctl.set(name, "0");
  for (const { device, address } of standIn.aliases)
    succeeds(() => addressAdd(ns.device(device)!, { local: address, prefixLen: 32 }));
  for (const route of standIn.routes) succeeds(() => routeAdd(ns, route));
  for (const [chain, rule] of natRules(standIn)) iptAppend(ns, "nat", chain, rule);
}

/** Takes from the stand-ins each address that got no reply in some dump, and a reply in none. */
export function silenceFailedNeighbours(standIns: readonly NetNs[], dumps: readonly NodeDump[]): void {
  const hosts = dumps.flatMap(({ namespaces }) => namespaces.slice(0, 1));
  const answering = hosts.flatMap(answeredOf);
  const silent = hosts.flatMap(unansweredOf).filter((address) => !answering.includes(address));
  for (const dev of standIns.flatMap((ns) => ns.devices()))
    for (const { local, prefixLen } of [...addressesOf(dev), ...addresses6Of(dev)].filter((one) =>
      silent.includes(one.local),
    ))
      succeeds(() => addressDel(dev, local, prefixLen));
}
