/** VRRP chooses the machine that holds a floating address. */

import { type Contender, contendersFor } from "../../lab/network/floating.ts";
import { portText } from "../../lab/network/wire-packet.ts";
import { placeText } from "../../util/place-text.ts";
import { noListenerFault } from "../causes/no-listener.ts";
import { fault } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import { accepts, type Choice, type ChoiceAt, metClosedPort } from "./choice.ts";

/** Says why a master has not given way to a backup. */
function whyKept({ instance: own }: Contender, backup: Contender): string {
  const failed = own.scripts.find(({ succeeds }) => succeeds === false)?.config;
  if (failed === undefined)
    return own.scripts.length === 0
      ? "Its instance tracks no script that would notice"
      : "None of its scripts has failed so far";
  const { priority, config } = backup.instance;
  const start = `Its script \`${failed.command}\` fails, but with \`weight ${failed.weight}\``;
  const advice = "Without `weight`, a failed script gives the address up";
  if (!config.preempts)
    return `${start} that only lowers its priority, and \`nopreempt\` keeps ${placeText(backup)} from taking over. ${advice}`;
  return own.priority < priority
    ? `${start} ${placeText(backup)} takes over only after three advertisements`
    : `${start} its priority is still ${own.priority}, and ${placeText(backup)} has ${priority}. ${advice}`;
}

export const addressHolder: ChoiceAt = (failure, hop, ns, later): Choice<Contender> | null => {
  if (later.length > 0 || !metClosedPort(failure)) return null;
  const { lab, wire } = failure;
  const all = contendersFor(lab, wire.daddr);
  const chosen = all.find(({ dev, state }) => dev.ns === ns && state === "MASTER");
  if (chosen === undefined) return null;
  return {
    chosen,
    others: all.filter((one) => one !== chosen && (one.state === "BACKUP" || one.state === "MASTER")),
    delivers: (one) => one !== chosen && accepts(failure, one.dev.ns, wire.daddr, wire.dport),
    fault(other) {
      const isSplit = other.state === "MASTER";
      const why = isSplit
        ? "Both are masters, so they miss or reject each other's advertisements"
        : whyKept(chosen, other);
      const message = `keepalived keeps ${hop.after.dst} on ${placeText(hop)}, where nothing listens on ${portText(wire)}, although ${placeText(other)} has a server. ${why}`;
      return {
        ...fault("no-listener", objectAt(ns, "service", "keepalived"), message),
        evidence: [noListenerFault(failure)!.message],
        ...(isSplit && { contested: wire.daddr }),
      };
    },
  };
};
