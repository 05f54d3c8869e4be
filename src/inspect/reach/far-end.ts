/** Finds out how the requests of a prober arrive, as if every port had a server. Call it inside `inSnapshot`. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Skb } from "../../engine/core/skb.ts";
import type { Sock } from "../../engine/socket/sock.ts";
import { UdpSock } from "../../engine/socket/udp-sock.ts";
import { formatIpNumber } from "../../engine/wire/ip-number.ts";
import { actsAsHost } from "../../lab/network/named-hosts.ts";
import { placeOf } from "../../lab/network/underlay.ts";
import { DESTINATION, PORT, SOURCE } from "../../lab/rules/ranges.ts";
import type { Header, Sender } from "./entry.ts";
import type { Delivery, Flight } from "./flight.ts";
import type { ReachOutcome, SeenAddress } from "./types.ts";
import { isTunnelSocket } from "./watch/sockets.ts";
import { headerOf } from "./watch/watcher.ts";
import { DIALLED_PORT } from "./wording.ts";

export class FarEnds {
  private readonly sender: Sender;
  private readonly assumed = new Map<NetNs, Sock>();

  constructor(sender: Sender) {
    this.sender = sender;
  }

  /** Returns the socket that stands in where nothing listens. */
  serverIn(ns: NetNs): Sock {
    return this.assumed.getOrInsertComputed(ns, () => new UdpSock(ns));
  }

  /** Records a packet outside all tunnels that has passed POSTROUTING. */
  noteExit(ns: NetNs, skb: Skb, flight: Flight): void {
    const { lab } = this.sender;
    const dev = skb.dst?.dev;
    flight.header = headerOf(skb);
    if (dev && actsAsHost(lab, ns) && !lab.orchestrators.isInternalDevice(dev))
      flight.exits.push(`${dev.name} of ${placeOf(ns)}`);
  }

  /** Adds `farEnd` to an outcome. `delivery` is absent if the request has left the lab. */
  addTo(outcome: ReachOutcome, dialled: Header, request: Flight, delivery?: Delivery): ReachOutcome {
    const { header } = delivery ?? request;
    if (header.length === 0) return outcome;
    const seen = (field: number): SeenAddress | null =>
      header[field] === dialled[field] && (field !== SOURCE || this.sender.isForeign(dialled[field]))
        ? null
        : {
            address: formatIpNumber(header[field]),
            shift: `${BigInt(header[field]) - BigInt(dialled[field])}`,
          };
    const isAssumed = delivery !== undefined && delivery.sock === this.assumed.get(delivery.ns);
    const isTunnel = isTunnelSocket(delivery?.sock ?? null);
    const socket = delivery === undefined ? null : isAssumed ? "assumed" : isTunnel ? "tunnel" : "server";
    return {
      ...outcome,
      ...(isAssumed && header[PORT] === dialled[PORT] && { port: DIALLED_PORT }),
      farEnd: { source: seen(SOURCE), destination: seen(DESTINATION), exits: request.exits, socket },
    };
  }
}
