/** Completes the routes, policy rules and marks to which other objects lead. */

import { IFF_NOARP } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { ruleDump } from "../../engine/ctl/rule.ts";
import { RT_TABLE_MAIN } from "../../engine/inet/fib.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { ipRoute, ipRule, iptables } from "../../inspect/fix/remedy.ts";
import { actsAsRouter, isNamedHost } from "../../lab/network/named-hosts.ts";
import {
  attachmentsLike,
  contains,
  hopText,
  isPrivate,
  isTunnelDevice,
  matchingRoute,
  routeTo,
  subnetText,
} from "../../lab/network/underlay.ts";
import type { Role } from "../../lab/rules/clause.ts";
import { mayMatch } from "../../lab/rules/conditions.ts";
import { isSourceNat } from "../../lab/rules/view.ts";
import { distinct } from "../../util/group-by.ts";
import type { Edit } from "../listers/edit.ts";
import { type Configuration, fieldsIn, valuesIn } from "../settings/configuration.ts";
import { addedPolicyRules, addedRoutes } from "../settings/network-settings.ts";
import type { Finder } from "./correction.ts";
import { atPackets, COSTS, completion } from "./correction.ts";
import { bitsOf, isLoose } from "./marks.ts";

/** Returns the marks or tables that some object has in one role, and none in the other. */
const unpaired = (config: Configuration, ns: NetNs, role: Role, other: Role): string[] =>
  distinct(
    fieldsIn(config, ns, role)
      .filter((one) => isLoose(config, one, other))
      .map(({ value }) => value),
  );

/** Returns the tunnels of a namespace, and the routers on its links, as next hops. */
function nextHops({ lab, addresses }: Configuration, ns: NetNs, like: number): string[] {
  const routers = addresses.filter(({ dev }) => dev.ns !== ns && actsAsRouter(lab, dev.ns));
  return attachmentsLike(ns, like).flatMap((own) =>
    isTunnelDevice(own.dev) && (own.dev.flags & IFF_NOARP) !== 0
      ? hopText(own.dev, 0)
      : routers.filter(({ addr }) => contains(own, addr)).map(({ addr }) => hopText(own.dev, addr)),
  );
}

/** A table that a policy rule selects has no way out, or no way back to a link of the machine. */
const routesOfTables: Finder = ({ config }, { ns, after }) =>
  addedPolicyRules(ns)
    .filter(({ table }) => table !== RT_TABLE_MAIN)
    .flatMap(({ table }) => {
      const address = after.daddr!;
      const [route, link] = [
        matchingRoute(ns, address, table),
        attachmentsLike(ns, address).find((one) => contains(one, address)),
      ];
      const add = (prefix: string, hop: string, predicate: string): Edit =>
        completion(
          objectAt(ns, "route", `${prefix} table ${table}`),
          "no-route",
          `has a policy rule for table ${table}, ${predicate}`,
          ipRoute(ns, "add", prefix, `${hop} table ${table}`),
          // A mistyped route to that link comes first.
          { cost: COSTS.omitted + (link ? 2 * COSTS.unlike : 0) },
        );
      if (route === undefined)
        return link
          ? []
          : nextHops(config, ns, address).map((hop) =>
              add("default", hop, `but that table has no route to ${after.dst}`),
            );
      const isCopied = addedRoutes(ns).some((one) => one.table !== RT_TABLE_MAIN && one.prefixLen > 0);
      return link && route.prefixLen === 0 && isCopied
        ? [
            add(
              subnetText(link),
              `dev ${link.dev.name}`,
              `whose default route also takes the packets for ${link.dev.name}`,
            ),
          ]
        : [];
    });

/** A named namespace has a link to another that could forward its packets, and no default route through it. */
const routesOfNamespaces: Finder = ({ config }, { ns, before, after, isReply }) =>
  [after.daddr, before.saddr].flatMap((address) => {
    if (!isNamedHost(config.lab, ns) || address === undefined || routeTo(ns, address) !== null) return [];
    // A public server has no route to private clients. Their router must translate them.
    const isPrivateClient = isPrivate(address) && isReply === (address === after.daddr);
    const mayLackNat =
      isPrivateClient &&
      config.settings.some(({ rule }) => rule && isSourceNat(rule) && mayMatch(rule, { src: address }));
    const doubt = mayLackNat ? "a source NAT rule may be meant for this request instead" : undefined;
    return attachmentsLike(ns, address)
      .filter((own) => isPrivate(own.addr) || !isPrivateClient)
      .flatMap((own) =>
        config.addresses
          .filter(({ dev, addr, machine }) => dev.ns !== ns && machine === own.machine && contains(own, addr))
          .map(({ addr }) =>
            completion(
              objectAt(ns, "route", "default"),
              "no-route",
              `has no route to ${formatIp(address)}`,
              ipRoute(ns, "add", "default", hopText(own.dev, addr)),
              // One of its other routes may be mistyped.
              addedRoutes(ns).length === 0
                ? { cost: COSTS.omitted, doubt }
                : { cost: COSTS.omitted + 2 * COSTS.unlike, doubt: "a narrower route may be meant" },
            ),
          ),
      );
  });

/** No policy rule selects a table, or tests a mark. */
const rulesForTables: Finder = ({ config }, { ns, before }) => {
  const like = before.daddr!;
  const marks = unpaired(config, ns, "new-mark", "mark").map(
    (one) => `fwmark ${one.replace("/0xffffffff", "")}`,
  );
  const [sender] = config.within(before.src ?? "");
  const source = sender && `from ${sender.dev.ns === ns ? before.src : subnetText(sender)}`;
  return valuesIn(config, ns, "in-table").flatMap((table) => {
    const isUnused = unpaired(config, ns, "in-table", "table").includes(table);
    const isMasked = ruleDump(ns).some(({ fwmask, invert }) => invert || (fwmask !== 0 && ~fwmask !== 0));
    // A rule with a mask may test the mark after all.
    if (isMasked && !isUnused) return [];
    // A rule for a machine's own address takes all its traffic, so the table must lead through that address's link.
    const isOwnLink = sender?.dev.ns === ns && matchingRoute(ns, like, Number(table))?.dev === sender.dev;
    const selectors = marks.length > 0 ? marks : source && (isUnused || isOwnLink) ? [source] : [];
    return selectors.map((selector) =>
      completion(
        objectAt(ns, "policy-rule", `lookup ${table}`),
        "no-route",
        `has routes in table ${table}, but no policy rule selects them for the packet`,
        ipRule(ns, "rules", `${selector} lookup ${table}`, like),
      ),
    );
  });
};

/** An IPVS service or a policy rule waits for a mark that the packet does not get. */
const marking: Finder = ({ config }, { ns, before, protocol, isReply, in: input, marks }) => {
  const add = (match: string, target: string, predicate: string): Edit =>
    completion(
      objectAt(ns, "rule", target),
      "firewall",
      predicate,
      iptables(
        ns,
        "mangle",
        `-A ${input === "" ? "OUTPUT" : "PREROUTING"} ${match} -j ${target}`,
        before.daddr!,
      ),
    );
  const isSaved = config.in(ns).some(({ rule }) => rule?.action === "CONNMARK");
  if (isReply)
    return isSaved
      ? [
          add(
            input === "" ? "" : `-i ${input}`,
            "CONNMARK --restore-mark",
            "marks connections, but does not give that mark to their replies",
          ),
        ]
      : [];
  return unpaired(config, ns, "mark", "new-mark").flatMap((mark) => {
    // The user's rules have given the packet another mark in those bits.
    if ((marks?.at(-1)?.after ?? 0) & bitsOf({ value: mark }).mask) return [];
    const predicate = `waits for the mark ${mark}, but no rule sets it`;
    // A virtual service is for all its clients. Nothing shows who else may take a special route.
    const isRouted = input !== "" && !config.in(ns).some(({ object }) => object.kind === "ipvs");
    return [
      ...(isSaved && input !== ""
        ? [add(`-i ${input} -m conntrack --ctstate NEW`, `CONNMARK --set-mark ${mark}`, predicate)]
        : []),
      ...(before.dport === undefined
        ? []
        : [
            add(
              `${isRouted ? `-s ${before.src} ` : ""}-d ${before.dst} -p ${protocol} --dport ${before.dport}`,
              `MARK --set-mark ${mark}`,
              predicate,
            ),
          ]),
    ];
  });
};

export const omittedRoutes = atPackets(routesOfTables, routesOfNamespaces, rulesForTables, marking);
