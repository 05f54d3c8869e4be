/** Finds the operators whom a repair would lock out. Every machine is assumed to run sshd, and every routed prefix to have a client. */

import { REMOTE6 } from "../../check/invariants/tunnel-leaks.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import type { FibAlias } from "../../engine/inet/fib.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import { formatIp, type IpAddr, ipFamily } from "../../engine/wire/ip-address.ts";
import { ipOfNumber } from "../../engine/wire/ip-number.ts";
import { isRealServersVip } from "../../inspect/causes/address-owner.ts";
import { routesThrough } from "../../lab/import/entrances.ts";
import type { Lab } from "../../lab/lab.ts";
import { listenersOf } from "../../lab/listeners.ts";
import { translates } from "../../lab/network/translation.ts";
import {
  type Attachment,
  applianceOn,
  contains,
  hopText,
  interfacesWith,
  isInvented,
  routesOf,
  subnetText,
  underlayOf,
} from "../../lab/network/underlay.ts";
import { routeRange, setOf, single, sizeOf, subtract, union } from "../../lab/rules/ranges.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { listText } from "../../util/list-text.ts";
import { type Effects, note } from "../trial/goal.ts";
import { isDumped } from "../trial/trial.ts";
import type { RouterTraffic } from "./routers.ts";
import { type Login, probeLogins, SSH_PORT } from "./ssh-probes.ts";
import { STRANGER } from "./stand-ins.ts";

/** The most addresses that each machine of the lab calls. Those of the changed machines come first. */
const MAX_ADDRESSES = 16;
const INTERNET = { 4: parseIp4(STRANGER)!, 6: REMOTE6 };

interface Access extends Login {
  /** The client's machine or network, in a sentence. */
  readonly origin: string;
  /** The interface and next hop that lead to an assumed client. */
  readonly exit?: string;
  /** The machines of the lab in an assumed client's prefix. */
  readonly neighbours?: readonly string[];
  /** Nothing shows that another next hop leads there too. */
  readonly needsExit?: boolean;
}

/** Returns the addresses of the hosts, except those that only stand for the surroundings of dumps. */
function hostAddresses(lab: Lab): Attachment[] {
  return [...underlayOf(lab), ...underlayOf(lab, REMOTE6)].filter(({ machine }) => !isInvented(lab, machine));
}

/** Returns an address that no host has, and for which a route is the best of its table. */
function clientBehind(route: FibAlias, hosts: readonly Attachment[]): IpAddr | undefined {
  const { dst, prefixLen, family, table, dev, gateway } = route;
  const prefix = routeRange(route);
  const usable = sizeOf(prefix) > 2 ? subtract(prefix, setOf(prefix)) : prefix;
  const inner = routesOf(dev!.ns).filter((one) => contains({ addr: dst, prefixLen }, one.dst));
  const narrower = inner.filter((one) => one.table === table && one.prefixLen > prefixLen);
  const taken = union([setOf([gateway, ...hosts.map(({ addr }) => addr)]), ...narrower.map(routeRange)]);
  const last = subtract(prefixLen === 0 ? single(INTERNET[family]) : usable, taken).at(-1);
  return last === undefined ? undefined : ipOfNumber(last);
}

/** Returns a login to an interface from each prefix that is routed through it. */
function assumedAccesses(lab: Lab, own: readonly Attachment[], hosts: readonly Attachment[]): Access[] {
  const [{ machine: server, dev, addr }] = own;
  // The gateways of a real host exist, even if they have no dump.
  const exists = (gateway: IpAddr) => isDumped(lab, server) || interfacesWith(lab, gateway).length > 0;
  return routesThrough(dev, ipFamily(addr)).flatMap((route) => {
    const { dst, prefixLen, gateway } = route;
    const address = clientBehind(route, hosts);
    if (address === undefined || (gateway !== 0 && !exists(gateway))) return [];
    const prefix = { addr: dst, prefixLen };
    const nextHop = gateway || address;
    const others = hosts.filter(
      (one) => prefixLen > 0 && one.machine !== server && contains(prefix, one.addr),
    );
    return {
      client: address,
      device: dev.name,
      server,
      address: own.find((one) => contains(one, nextHop))?.addr ?? addr,
      origin: prefixLen === 0 ? "the internet" : subnetText(prefix),
      exit: hopText(dev, nextHop),
      neighbours: others.map(({ machine }) => machine),
      // Where the lab has a host, its own connections judge a new path.
      needsExit: prefixLen > 0 && others.length === 0,
    };
  });
}

function accessesOf(
  before: Lab,
  after: Lab,
  changed: readonly string[],
  clients: readonly string[],
): Access[] {
  const hosts = hostAddresses(before);
  const remaining = hostAddresses(after);
  // No operator depends on the address of an interface that is down, or on a real server's copy of a virtual IP.
  const servers = hosts
    .filter(({ machine, dev }) => dev.isUp && after.machine(machine).isOn && !applianceOn(before, machine))
    .filter((one) => !isRealServersVip(before, one));
  const onChanged = servers.filter(({ machine }) => changed.includes(machine));
  // An operator can call a machine at its new address.
  const called = [...new Set([...onChanged, ...servers])]
    .filter(({ machine, addr }) => remaining.some((one) => one.machine === machine && one.addr === addr))
    .slice(0, MAX_ADDRESSES);
  return [
    ...clients
      .filter((client) => [hosts, remaining].every((all) => all.some(({ machine }) => machine === client)))
      .flatMap((client) =>
        called
          // A real server that gets a virtual IP calls itself there.
          .filter(({ addr }) => !interfacesWith(after, addr).some(({ machine }) => machine === client))
          .map(({ machine, addr }) => ({ client, origin: client, server: machine, address: addr })),
      ),
    ...groupBy(onChanged, ({ machine, dev, addr }) => [machine, dev.name, ipFamily(addr)].join()).flatMap(
      (own) => assumedAccesses(before, own, hosts),
    ),
  ];
}

const MAX_NAMED = 4;
const serversOf = (all: readonly Access[]): string =>
  listText(distinct(all.map(({ server }) => server)), MAX_NAMED);

/**
 * Compares SSH before and after a repair of the machines `changed`, also from the machines `clients`. If an assumed
 * client loses its route, that is a disruption and no harm: the route is the only sign of it, and may be the mistake.
 * `routerLoss` describes a login that is lost too, but is among the traffic of `routers`.
 */
export function accessEffects(
  before: Lab,
  after: Lab,
  changed: readonly string[],
  clients: readonly string[],
  routers?: RouterTraffic,
): { routerLoss: string | undefined } & Pick<Effects, "harm"> &
  Required<Pick<Effects, "disruptions" | "notes">> {
  const accesses = accessesOf(before, after, changed, clients);
  const [old, now] = [before, after].map((lab) => probeLogins(lab, accesses));
  const compared = accesses.map((access, i) => ({ ...access, was: old[i], is: now[i] }));
  // One-to-one NAT gives a router's further address to a server. The router keeps its first one on that link.
  const isGivenAway = ({ client, server, address }: Access): boolean =>
    typeof client === "string" &&
    translates(after, server, address) &&
    interfacesWith(after, address).some(({ dev }) => addressesOf(dev)[0]?.local !== address);
  const lost = compared
    .filter((one) => !isGivenAway(one))
    .filter((one) => one.was.isServed && one.was.exit === one.exit)
    .filter((one) => !one.is.isServed || (one.needsExit && one.is.exit !== one.exit));
  const locked = lost.filter(({ client, is }) => typeof client === "string" || is.isFiltered);
  const isOfRouter = ({ client, address }: Access): boolean =>
    routers?.hasPacket(typeof client === "string" ? client : null, address) === true;
  // The probe stands for every connection to the machine, so the text names SSH only where a server runs.
  const hasSshd = ({ server }: Access): boolean =>
    listenersOf(before, before.machine(server).hostNs).some(
      ({ protocol, port }) => protocol === "tcp" && port === SSH_PORT,
    );
  const reaches = ({ origin, server }: Access, when: "was" | "is"): boolean =>
    compared.some((one) => one.origin === origin && one.server === server && one[when].isServed);
  const lossText = (one: Access | undefined): string | undefined => {
    if (one === undefined) return undefined;
    const target = reaches(one, "is") ? `the address ${formatIp(one.address)} of ${one.server}` : one.server;
    return hasSshd(one)
      ? `it cuts off SSH from ${one.origin} to ${target}`
      : `it stops connections from ${one.origin} to ${target}, such as a login`;
  };
  // If the repair connects the lab's hosts of a prefix, only the clients on the old interface lose their route.
  const placeOfLoss = ({ server, origin, device, neighbours = [] }: Access): string =>
    compared.some(
      (one) =>
        one.server === server && neighbours.includes(one.origin) && !one.was.isServed && one.is.isServed,
    )
      ? `on ${device}`
      : `in ${origin}`;
  const admitted = compared.filter(
    (one) => one.was.isFiltered && one.is.isServed && !reaches(one, "was") && hasSshd(one),
  );
  return {
    harm: lossText(locked.find((one) => !isOfRouter(one))),
    routerLoss: lossText(locked.find((one) => isOfRouter(one) && !reaches(one, "is"))),
    disruptions: groupBy(
      lost.filter(({ client }) => typeof client !== "string"),
      placeOfLoss,
    ).map(
      (group) =>
        `cuts ${serversOf(group)} off from any client ${placeOfLoss(group[0])}${group.some(hasSshd) ? ", including SSH" : ""}`,
    ),
    notes: groupBy(admitted, ({ server }) => server).map((group) => {
      const origins = listText(distinct(group.map(({ origin }) => origin)), MAX_NAMED);
      return note("remark", `The fix also admits SSH from ${origins} to ${group[0].server}.`);
    }),
  };
}
