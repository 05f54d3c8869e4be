/** States which clients a query from `outside` covers, and what it leaves out. */

import { RTN_LOCAL } from "../../engine/core/dst.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import { nicOf } from "../../engine/drivers/nic.ts";
import { opaqueOf } from "../../engine/drivers/opaque.ts";
import { ipv4Of } from "../../engine/ipv4/ipv4-net.ts";
import { ipRouteOutput } from "../../engine/ipv4/route/route.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { isDefault, nextHopsOf } from "../import/entrances.ts";
import type { Doubt } from "../verdict.ts";
import { dumpedLinks } from "./dumps.ts";
import type { HostScope } from "./host-scope.ts";
import { parseAddresses, parsePorts, type Scope } from "./query.ts";
import {
  addressTexts,
  type Box,
  has,
  MAX_PORT,
  overlaps,
  portTexts,
  prefixRange,
  type Ranges,
  rangesOf,
  SOURCE,
  SOURCE_PORT,
  single,
  sizeOf,
  subtract,
  union,
} from "./ranges.ts";
import { assumptionsOf } from "./rule-host.ts";
import { LOOPBACK, type Surface, TUNNELS } from "./surface.ts";
import type { ReachCoverage, ReachOptions, ReachQuery } from "./types.ts";
import { shortList } from "./wording.ts";

/** Returns the devices that may receive packets from elsewhere, but are no entrances. */
function otherDevices(surface: Surface): NetDevice[] {
  const used = surface.entrances().flatMap(({ dev, inlets }) => [dev, ...inlets.map(({ port }) => port)]);
  const devices = surface.hosts().flatMap((ns) => ns.devices());
  const isTunnel = (dev: NetDevice): boolean =>
    TUNNELS.includes(dev.ops.kind) || devices.some((port) => port.master === dev && isTunnel(port));
  return devices.filter(
    (dev) =>
      dev.isUp && !used.includes(dev) && (addressesOf(dev).length > 0 ? isTunnel(dev) : nicOf(dev) !== null),
  );
}

function clientsOf(surfaces: readonly Surface[]): ReachCoverage["clients"] {
  const remote = union(surfaces.map((surface) => single(surface.remote)));
  const neighbours = surfaces
    .flatMap((surface) => surface.entrances())
    .flatMap(({ clients, dev }) =>
      addressTexts(subtract(clients, remote)).map((address) => ({ address, link: dev.name })),
    );

  return [
    ...addressTexts(remote).map((address) => ({ address, link: null })),
    ...neighbours.filter(
      ({ address }, i) => neighbours.findIndex((other) => other.address === address) === i,
    ),
  ];
}

/** Returns the key `coverage` of a result, if the query is from `outside`. */
export function coverageOf(
  { hosts, sources, sourcePorts, ports, protocols }: Scope,
  query: ReachOptions,
): { coverage?: ReachCoverage } {
  if (hosts === null) return {};
  const surfaces = [...hosts.surfaces.values()];
  const devices = [...new Set(surfaces.flatMap(otherDevices).map(({ name }) => name))];
  const forwards = surfaces.some((surface) =>
    surface.hosts().some((ns) => ipv4Of(ns).confAll.forwarding !== 0),
  );
  const tried = union(hosts.boxes.map((box) => box[SOURCE]));
  const assumptions = [
    ...new Set(surfaces.flatMap(({ rules }) => (rules === undefined ? [] : assumptionsOf(rules)))),
  ];
  const omitted = [
    sources === null ? "sources that rules name (--source any)" : query.source !== "any" && "other sources",
    sources === null &&
      query.open !== undefined &&
      assumptions.length === 0 &&
      `--open for remote clients (--source ${formatIp4(surfaces[0].remote | 0)})`,
    sizeOf(sourcePorts) < MAX_PORT && "other source ports",
    query.to === undefined
      ? forwards && `forwarding to other machines (${assumptions.length === 0 ? "--to" : "needs a dump"})`
      : query.to !== "any" && "other destinations",
    (sizeOf(ports) < MAX_PORT || protocols.length === 1) && "other ports",
    query.to === undefined &&
      surfaces.some(({ exposed }) => exposed.some((one) => one.translatesLoopback)) &&
      "ports published on loopback, which a neighbour may reach (--to 127.0.0.1)",
    devices.length > 0 && `clients on ${shortList(devices)} (--entrance)`,
    "IPv6 rules",
    "firewalls outside the host",
  ].filter((text) => text !== false);
  return {
    coverage: {
      clients:
        sources === null
          ? clientsOf(surfaces).filter(({ address }) => overlaps(tried, parseAddresses(address, "")))
          : [],
      sources: addressTexts(tried),
      martians: addressTexts(union(surfaces.map((surface) => surface.martians()))),
      sourcePorts: portTexts(sourcePorts),
      omitted,
      ...(assumptions.length > 0 && { assumptions }),
    },
  };
}

/** Names a part of a set, or the rest if that is smaller. */
function partText(part: Ranges, whole: Ranges, noun: string, texts: (set: Ranges) => string[]): string[] {
  const rest = subtract(whole, part);
  if (rest.length === 0) return [];
  const [prefix, set] = sizeOf(rest) < sizeOf(part) ? ["except from", rest] : ["from", part];
  return [`${prefix} ${noun}${noun === "" ? "" : sizeOf(set) > 1 ? "s " : " "}${shortList(texts(set))}`];
}

/** Returns what sets some packets apart, such as `neighbours only` or `from source port 53`, or "" if nothing does. */
export function conditionText(
  box: Box,
  { clients, sources, martians, sourcePorts, assumptions }: ReachCoverage,
): string {
  const own = clients.filter(({ address }) => overlaps(box[SOURCE], parseAddresses(address, "")));
  const others = clients.filter((client) => !own.includes(client));
  const links = own.flatMap(({ link, address }) =>
    link === null ? [] : others.some((other) => other.link === link) ? `${link} (${address})` : link,
  );
  const kinds = [
    ...(links.length < own.length ? ["remote clients"] : []),
    ...(links.length === 0
      ? []
      : [
          others.every(({ link }) => link === null)
            ? "neighbours"
            : `neighbours on ${shortList([...new Set(links)])}`,
        ]),
  ];
  return [
    ...(others.length > 0
      ? [`${assumptions === undefined ? kinds.join(" and ") : `on ${shortList(links, 8)}`} only`]
      : []),
    ...(clients.length > 0
      ? []
      : partText(
          box[SOURCE],
          subtract(parseAddresses(sources.join(), ""), parseAddresses(martians.join(), "")),
          "",
          addressTexts,
        )),
    ...partText(box[SOURCE_PORT], parsePorts(sourcePorts.join(), ""), "source port", portTexts),
  ].join(", ");
}

/** Returns the doubts about hosts and devices that no probe enters as a real packet would. */
function entranceDoubts(surface: Surface): Doubt[] {
  const skipped = (what: string, remedy: string): Doubt => ({ kind: "skipped", what, remedy });
  const entrances = surface.entrances().map(({ dev }) => dev);
  const unprobed = otherDevices(surface).filter(
    (dev) => opaqueOf(dev) !== null && opaqueOf(dev)!.leaves !== true,
  );
  const unrouted = entrances.filter(
    (dev) =>
      dev.isUp &&
      addressesOf(dev).some(({ local }) => ipRouteOutput(dev.ns, local, 0, 0, 0)?.type !== RTN_LOCAL),
  );
  return [
    ...unrouted.map(({ name, ns }) =>
      skipped(
        `${ns.kernel.name} has no local route for its own address on ${name}`,
        "collect the dump again",
      ),
    ),
    ...unprobed.map(({ name, ns }) =>
      skipped(`no probe entered ${ns.kernel.name} through ${name}`, `add --entrance ${name}`),
    ),
    ...surface.hosts().flatMap((ns): Doubt[] => {
      const own = entrances.filter((dev) => dev.ns === ns).map(({ name }) => name);
      if (own.length === 0)
        return [
          skipped(`no NIC of ${ns.kernel.name} leads to an IPv4 address`, "name a device with --entrance"),
        ];
      return dumpedLinks(surface.dumps.namespaces.get(ns)!)
        .filter(({ ifname, linkinfo }) => own.includes(ifname) && linkinfo?.info_kind === "openvswitch")
        .map(({ ifname }) => ({
          kind: "not-modelled",
          what: `the flows of Open vSwitch may divert packets before ${ifname} of ${ns.kernel.name}`,
          remedy: "scan the real host",
        }));
    }),
  ];
}

/** Returns the doubts about what the probes missed: an entrance, or an entry of `--to` that no host has or routes inwards. */
export function coverageDoubts({ surfaces, privateOf }: HostScope, { to = "any" }: ReachQuery): Doubt[] {
  const known = [...surfaces.values()].flatMap(({ exposed }) =>
    exposed.flatMap(({ ns, routed, uplinks, entrances }) => {
      const inward = nextHopsOf(ns).filter(
        (route) => !isDefault(route) && route.dev !== (uplinks[0] ?? entrances[0]).dev,
      );
      return [routed, LOOPBACK, rangesOf(inward.map(({ dst, prefixLen }) => prefixRange(dst, prefixLen)))];
    }),
  );
  const missed = to.split(",").filter((word) => {
    const addresses = parseAddresses(word, "--to", [...surfaces.keys()]);
    return (
      !known.some((set) => overlaps(set, addresses)) &&
      ![...privateOf.keys()].some((addr) => has(addresses, addr))
    );
  });
  return [
    ...[...surfaces.values()].flatMap(entranceDoubts),
    ...missed
      .filter((word) => word !== "any")
      .map(
        (word): Doubt => ({
          kind: "skipped",
          what: `no host has the address ${word.trim()}`,
          remedy: "correct --to, or give the address of a 1:1 NAT with --public-address",
        }),
      ),
  ];
}
