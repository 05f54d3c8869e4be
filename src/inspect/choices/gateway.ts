/** A route chooses one router of a pair by its own address, although the pair has a floating one. */

import { formatIp } from "../../engine/wire/ip-address.ts";
import { type Contender, contendersFor, contendersIn } from "../../lab/network/floating.ts";
import { hopText, matchingRoute } from "../../lab/network/underlay.ts";
import { placeText } from "../../util/place-text.ts";
import { fault } from "../failure/failure.ts";
import { isIn, routeObject } from "../failure/object.ts";
import { isOwnAddress } from "../fix/floating.ts";
import { remedy } from "../fix/remedy.ts";
import { rerouting, routeSpec } from "../fix/route-edits.ts";
import type { Choice, ChoiceAt } from "./choice.ts";

export const pairedGateway: ChoiceAt = ({ lab, wire }, hop, ns, later): Choice<Contender> | null => {
  const gateway = hop.decisions.findLast((one) => one.kind === "route")?.hopAddr ?? 0;
  const own = contendersIn(lab).find(
    (one) => isIn(later.at(-1) ?? hop, one.dev.ns) && isOwnAddress(one, gateway),
  );
  const route = own && matchingRoute(ns, wire.daddr);
  if (own === undefined || route?.gateway !== gateway) return null;
  return {
    chosen: own,
    others: contendersFor(lab, own.address).filter(({ dev }) => dev.ns !== ns),
    // A backup that is in order could forward too, so its own fault remains the cause.
    delivers: ({ state }) => (state === "BACKUP" ? undefined : state === "MASTER"),
    fault(master) {
      const message = `${placeText(hop)} has the route \`${routeSpec(ns, route)}\`, whose gateway is the own address of ${placeText(own)}. keepalived has the floating gateway ${formatIp(own.address)} on ${placeText(master)}`;
      const steps = rerouting(ns, route, hopText(route.dev!, own.address));
      return fault("no-route", routeObject(ns, route), message, [remedy(steps)]);
    },
  };
};
