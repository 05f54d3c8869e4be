/** Makes IPVS report its services, and turns its schedulers into choices. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { Skb } from "../../../engine/core/skb.ts";
import { ipvsOf } from "../../../engine/ipvs/ip-vs.ts";
import { FTP_DATA_PORT, FTP_PORT, type IpvsService } from "../../../engine/ipvs/service.ts";
import { ipProtocol } from "../../../engine/wire/inet.ts";
import { isIp6 } from "../../../engine/wire/ip-address.ts";
import { ipNumber } from "../../../engine/wire/ip-number.ts";
import {
  DESTINATION,
  MAX_PORT,
  maskedRange,
  PORT,
  prefixRange,
  type Range,
  SOURCE,
  SOURCE_PORT,
  single,
} from "../../../lab/rules/ranges.ts";
import type { Term } from "../packet-class.ts";
import type { Watcher } from "./watcher.ts";

function serviceTerms({ key: { addr, port } }: IpvsService): Term[] {
  const address = { field: DESTINATION, set: single(addr) };
  const ports: Range[] =
    port === FTP_PORT ? [single(port), single(FTP_DATA_PORT), [1024, MAX_PORT]] : [single(port)];
  return port === 0 ? [[address]] : ports.map((set) => [address, { field: PORT, set }]);
}

/** Returns the clients that share a template of a persistent service. */
function templateTerm(caddr: number, netmask = -1): Term {
  const set = isIp6(caddr) ? prefixRange(caddr, Math.min(128, netmask >>> 0)) : maskedRange(caddr, netmask);
  return [{ field: SOURCE, set: set ?? single(caddr) }];
}

function watchScheduler(watcher: Watcher, service: IpvsService): void {
  const { sched, options } = service;
  const varies = (field: number, value: number): boolean =>
    watcher.packets.variableOf(field, ipNumber(value)) >= 0;
  service.sched = Object.assign(Object.create(sched), {
    schedule(_: IpvsService, saddr: number, daddr: number, sport: number) {
      const { reads } = sched;
      if (reads !== "connections") {
        const isFixed =
          reads === "nothing" ||
          (reads === "destination" && !varies(DESTINATION, daddr)) ||
          (reads === "source" && !varies(SOURCE, saddr) && !options.shPort);
        if (isFixed) return sched.schedule(service, saddr, daddr, sport);
        watcher.hashes.add("hash");
      }
      // The buckets of a hash keep a real server that accepts no connections.
      const usable = service.dests.map((dest) => (dest.weight > 0 && !dest.overloaded ? dest : null));
      const dests =
        reads === "connections" || options.shFallback ? usable.filter((dest) => dest !== null) : usable;
      return dests[watcher.choose(dests.length)] ?? null;
    },
  });
}

/** Returns the function to call before IPVS handles a request of the probe. */
export function watchIpvs(watcher: Watcher, ns: NetNs): (skb: Skb) => void {
  const { services, conns } = ipvsOf(ns);
  const existing = conns.list();
  const lastSerial = existing.reduce((last, { serial }) => Math.max(last, serial), 0);
  const terms = services.map((service) => (service.key.fwmark === 0 ? serviceTerms(service) : []));
  const templates = existing
    .filter(({ template }) => template)
    .map(({ caddr, dest }) => templateTerm(caddr, dest?.service?.options.netmask));
  for (const service of services) watchScheduler(watcher, service);
  const removeNew = (): void => {
    if (conns.size === existing.length) return;
    const added = conns.list().filter(({ serial }) => serial > lastSerial);
    // A template outlives the connections that it controls.
    for (const conn of added.sort((a, b) => b.serial - a.serial)) conns.expire(conn);
  };
  return (skb) => {
    const protocol = ipProtocol(skb.view, skb.data);
    for (const [i, { key }] of services.entries())
      if (key.protocol === protocol) watcher.splitAll(skb, terms[i]);
    watcher.split(skb, [{ field: SOURCE_PORT, set: single(FTP_DATA_PORT) }]);
    watcher.splitAll(skb, templates);
    watcher.attempt.cleanups.push(removeNew);
  };
}
