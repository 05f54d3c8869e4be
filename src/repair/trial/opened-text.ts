/** Describes what else a verified fix opens, for the terminal and the browser. */

import type { ReachChange } from "../../inspect/reach/types.ts";
import { addressList, endText, isOpen, shortList } from "../../inspect/reach/wording.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import type { Effects } from "./goal.ts";

export const UNMEASURED_NOTE =
  "The search for the effects of the fix stopped at its limit. `meshwire diff` of the lab with and without the fix searches further.";

export const UNEXAMINED_BANS_NOTE =
  "It is undecided whether the fix lifts a ban, because the search for bans stopped at its limit. After the fix, repeat the request from a banned client.";

/** Precedes the senders that the gate has left out. */
export const SKIPPED_SENDERS = "The fix was not measured from";

/** Precedes what a repair opens to the hosts that the lab lacks. */
export const GAINED = "Beyond the lab's machines, it opens";

/** Starts the reason why a repair is larger than another. */
export const PASSED_OVER = "A smaller change";

/** Reports whether even a short answer must have a note. */
export const isKeyNote = (note: string): boolean => note.startsWith(GAINED) || note.startsWith(PASSED_OVER);

export const isLimitNote = (note: string): boolean =>
  note === UNMEASURED_NOTE || note === UNEXAMINED_BANS_NOTE || note.startsWith(SKIPPED_SENDERS);

/** Returns a heading, and one line for each service that the fix opens. */
export function openedText({ opens, notes }: Pick<Effects, "opens" | "notes">): {
  heading: string;
  lines: string[];
} {
  const endsOf = ({ after }: ReachChange): string => shortList(distinct(after.filter(isOpen).map(endText)));
  const lines = groupBy(opens, (one) => `${one.ports}/${one.protocol} ${endsOf(one)}`).map((group) => {
    const [{ protocol, ports }] = group;
    const [sources, destinations] = (["sources", "destinations"] as const).map((key) =>
      distinct(group.flatMap((one) => one[key])),
    );
    const services = shortList(ports.map((range) => `${range}/${protocol}`));
    return `${services} of ${addressList(destinations)} from ${shortList(sources)}, to ${endsOf(group[0])}`;
  });
  const none = notes.includes(UNMEASURED_NOTE)
    ? "It is undecided whether it opens other ports."
    : notes.some((note) => note.startsWith(GAINED))
      ? "It opens no other port to the lab's machines."
      : notes.length > 0
        ? "No other opened port was found."
        : "With the lab's routes and servers, it opens no other TCP or UDP port to the client or to outside hosts.";
  return { heading: lines.length > 0 ? "It also opens:" : none, lines };
}
