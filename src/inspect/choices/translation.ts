/** The routes of a reply choose whether it returns through each namespace that has translated its request. */

import { transitOf } from "../../engine/trace/hops.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import { entryOf, namespaceOf } from "../../lab/network/underlay.ts";
import { placeText } from "../../util/place-text.ts";
import { bypassed, catchAllFault, changesDestination, wrongSourceText } from "../causes/nat.ts";
import type { Failure } from "../failure/failure.ts";
import type { Choice, ChoiceAt } from "./choice.ts";

/** Describes a reply that its host sends through another interface than the request's, and so away from the gateway. */
function strayText({ lab, request, journey, machine, connection }: Failure, gateway: Hop): string | null {
  const keepsSource = request.hops.at(-1)!.before.saddr === gateway.before.saddr;
  if (!keepsSource || journey.hops.some((hop) => hop.machine === gateway.machine)) return null;
  const plain = request.hops.filter((hop) => hop.netns === "host" && transitOf(hop) === undefined);
  const [arrival, departure] = [plain.at(-1), journey.hops.find((hop) => hop.netns === "host")];
  const isAway = machine === connection.at.machine || plain.every((hop) => hop.machine !== machine);
  if (arrival === undefined || departure?.machine !== arrival.machine || !isAway) return null;
  const entry = entryOf(namespaceOf(lab, arrival.machine, "host"), arrival);
  if (departure.interfaces.includes(entry)) return null;
  return `the reply bypasses it: ${arrival.machine} receives the request on ${entry}, but routes the reply through ${departure.interfaces.at(-1)}`;
}

export const returnPath: ChoiceAt = (failure, hop, _, later): Choice<Hop> | null => {
  const { packet, wire, request, journey, connection } = failure;
  // A tunnel that ends at the client by mistake has not bypassed anything.
  if (!packet.isReply || wire.isTunnel || later.length > 0) return null;
  const isOn = (hops: readonly Hop[], place: Hop): boolean =>
    hops.some((one) => placeText(one) === placeText(place));
  // A reply undoes the last translation first, and the outer gateways do not recognize it without that.
  const index = request.hops.findLastIndex((one) => changesDestination(one) && !isOn(journey.hops, one));
  const gateway = request.hops[index];
  if (gateway === undefined || gateway.before.saddr !== gateway.after.saddr) return null;
  const [outside, inside] = [request.hops.slice(0, index), request.hops.slice(index)];
  // A server next to the gateway has no reason to hand its reply to another router.
  const isDetour = inside.length === 2 && journey.hops.length === 2 && !isOn(request.hops, hop);
  const beyond = isDetour ? hop : journey.hops.find((one) => isOn(outside, one) && !isOn(inside, one));
  const effect =
    strayText(failure, gateway) ??
    (beyond &&
      (hop.machine === connection.at.machine
        ? wrongSourceText(failure)
        : `the reply bypasses it and goes straight to ${placeText(beyond)}`));
  return {
    chosen: hop,
    others: [gateway],
    // A reply that was lost before it passed the gateway may have been on its way there.
    delivers: (one) => one === gateway || (effect === undefined ? undefined : false),
    // The reply is not at fault if the request should never have been translated.
    fault: () => catchAllFault(failure) ?? bypassed(failure, gateway, effect!),
  };
};
