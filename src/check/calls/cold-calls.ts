/** Chooses the calls that a cluster repeats from a cold start, and their turns. */

import type { Lab } from "../../lab/lab.ts";
import type { ColdExchange } from "../../search/exchange/cold-trial.ts";
import { distinct } from "../../util/group-by.ts";
import { isLarge } from "../duties/focus.ts";
import type { Call } from "./calls.ts";

/** The node whose packets start the part of a call that is between nodes. */
const senderOf = ({ duty, from, to }: Call): string => (duty === "published-ports" ? to : from.kernel.name);

const receiversOf = (call: Call): string[] =>
  distinct(call.servers.map(({ kernel }) => kernel.name)).filter((name) => name !== senderOf(call));

/**
 * Returns one required call of each duty between each two nodes. One node sends at a time. In a large cluster, the nodes of a
 * site share a turn, except for the calls that could open the path for each other. The large messages have already
 * passed without learned path MTUs.
 */
export function coldCalls(lab: Lab, calls: readonly Call[]): ColdExchange[] {
  const sites = new Map(
    lab.spec.machines.map(({ name, nics }) => [name, nics.map(({ segment }) => segment).join()]),
  );
  const isShared = isLarge(lab);
  const turnOf = (call: Call): string => {
    const sender = senderOf(call);
    const groupOf = (node: string): string | undefined => (isShared ? sites.get(node) : node);
    const group = groupOf(sender)!;
    // The client of a published port is another machine, whose request opens the path between the two.
    if (groupOf(call.from.kernel.name) !== group) return `${group} called`;
    const [receiver] = receiversOf(call);
    const isInside = (call.duty === "control" || call.duty === "overlay") && groupOf(receiver) === group;
    return isInside ? `inside ${receiver < sender}` : group;
  };
  const required = calls.filter(
    (one) => one.option === undefined && !one.isOptional && receiversOf(one).length > 0,
  );
  return [...Map.groupBy(required, ({ branch }) => branch).values()]
    .flatMap((own) => distinct(own, (one) => `${one.duty} ${senderOf(one)} ${receiversOf(one)}`))
    .map((one) => ({ ...one, turn: turnOf(one), hasFragments: false, needsOnlyStart: true }));
}
