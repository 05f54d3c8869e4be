/** Makes a NAT gateway report its open ports and mappings. */

import type { HookFn } from "../../../engine/core/hooks.ts";
import type { NatGateway } from "../../../engine/nat-gateway/gateway.ts";
import { eventOf } from "../../../engine/trace/events.ts";
import { ipProtocol } from "../../../engine/wire/inet.ts";
import {
  DESTINATION,
  PORT,
  prefixRange,
  type Range,
  rangesOf,
  SOURCE,
  single,
  spansOf,
} from "../../../lab/rules/ranges.ts";
import type { PortMap, Term } from "../packet-class.ts";
import { mappingsOf } from "./mappings.ts";
import type { Watcher } from "./watcher.ts";

/** The addresses for which `isPrivateIp4` holds. A firewall treats them differently. */
const PRIVATE = rangesOf(spansOf("10.0.0.0/8", "100.64.0.0/10", "172.16.0.0/12", "192.168.0.0/16"));

/** Returns the inside and public addresses that a gateway treats specially. */
export const gatewayAddresses = ({ settings }: NatGateway): Range[] =>
  [
    ...settings.public.flatMap(({ insideAddr, publicAddr }) => [insideAddr, publicAddr]),
    ...settings.open.map(({ insideAddr }) => insideAddr),
  ].map(single);

/** Returns the packets that an open port may admit, each with its protocol. */
function openTerms({ settings }: NatGateway): [proto: number, Term][] {
  return settings.open.flatMap(({ proto, port, sources }): [number, Term][] => {
    const atPort = { field: PORT, set: single(port) };
    if (sources === null) return [[proto, [atPort]]];
    const set = rangesOf(sources.map(({ addr, prefixLen }) => prefixRange(addr, prefixLen, 4)));
    return [
      [proto, [atPort]],
      [proto, [...(port === 0 ? [] : [atPort]), { field: SOURCE, set }]],
    ];
  });
}

/** Returns a function that wraps the hook functions of a gateway. */
export function watchGateway(watcher: Watcher, gateway: NatGateway): (fn: HookFn) => HookFn {
  const { table } = gateway;
  const terms = openTerms(gateway);
  const mappings = mappingsOf(table);
  table.startProbing();
  const restore = (): void => table.rollBack();
  const { first, last } = gateway.settings.ports;
  return (fn) =>
    (ns, skb, ...rest) => {
      if (!watcher.follows(skb)) return fn(ns, skb, ...rest);
      const { attempt } = watcher;
      const { records } = skb.trace!;
      const protocol = ipProtocol(skb.view, skb.data);
      if (!attempt.cleanups.includes(restore)) attempt.cleanups.push(restore);
      let insidePorts: PortMap | null = null;
      // Only an inbound packet has a public destination, and the reply to the probe has a session.
      if (!attempt.isReply) {
        for (const [proto, term] of terms) if (proto === protocol) watcher.split(skb, term);
        for (const one of mappings) if (one.proto === protocol) insidePorts ??= one.split(watcher, skb);
      }
      if (!attempt.isReply && gateway.settings.mapping === "none")
        for (const field of [SOURCE, DESTINATION]) watcher.split(skb, [{ field, set: PRIVATE }]);
      const port = insidePorts === null ? -1 : watcher.variableOf(skb, PORT);
      const known = records.length;
      const verdict = fn(ns, skb, ...rest);
      for (const record of records.slice(known)) {
        const { event, change } = eventOf(record, "gateway")?.decision ?? {};
        if (event === "admitted" && insidePorts !== null) watcher.packets.mapPort(port, insidePorts);
        const isNew = event === "mapped" || event === "remapped";
        if (isNew && change !== undefined && change.from[1] !== change.to[1])
          attempt.randomPorts.set(change.to[1], [first, last]);
      }
      return verdict;
    };
}
