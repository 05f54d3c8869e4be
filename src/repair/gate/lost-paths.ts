/** Finds the losses that the comparison of working traffic cannot show: single ports without a server, and absent clients. */

import { diffReach } from "../../inspect/reach/diff.ts";
import { reach } from "../../inspect/reach/reach.ts";
import type { ReachRanges } from "../../inspect/reach/types.ts";
import { reachesSocket } from "../../inspect/reach/wording.ts";
import { OUTSIDE } from "../../lab/import/outside.ts";
import { placeText } from "../../util/place-text.ts";
import { failedTrails, hasDesign, type Move, type Note, note, remarks } from "../trial/goal.ts";
import { type AbsentChange, lostAbsentPing, onProgress } from "./absent-access.ts";
import { blockedPath, isGuess, rangeText } from "./correction-gate.ts";
import { Circumstances } from "./exemptions.ts";
import { type Exposure, sharesTarget } from "./exposure.ts";
import { stoppedPing } from "./pings.ts";
import { STRANGER } from "./stand-ins.ts";
import { isForPeers } from "./strangers.ts";

const rewritesRule = (move: Move): boolean =>
  isGuess(move) && move.fault.correction!.present !== null && move.fault.code === "firewall";

/** Describes, as a clause, a path without a server that a guess blocks. */
export function blockedPort({ before, after, moves, diffs, routers }: Exposure): string | undefined {
  if (hasDesign(moves) || !moves.some(rewritesRule)) return undefined;
  for (const { from, changes } of diffs) {
    const outbound = diffReach(before, after, { from, to: STRANGER, onProgress }).changes;
    const blocked = blockedPath(
      moves,
      [...changes, ...outbound].filter((one) => !routers.hasConnection(from, one)),
    );
    if (blocked !== undefined) return `it blocks ${rangeText(blocked)}`;
  }
  return undefined;
}

/** Describes, as a clause, what a host outside the lab loses. Where its stand-in has the same connection, that one is judged. */
export function absentLoss(exposure: Exposure): string | undefined {
  const { before, moves, diffs, absent } = exposure;
  const isShared = (loss: AbsentChange): boolean =>
    diffs
      .flatMap(({ from, changes }) => (from === loss.from ? changes : []))
      .some((own) => own.before.some(reachesSocket) && sharesTarget(own, loss));
  const isCut = (change: AbsentChange): boolean =>
    change.before.some(
      (was) =>
        !change.after.every(({ verdict, at }) => verdict === "closed" && at === was.at) &&
        new Circumstances(exposure).exemptionOf({ from: null, change, was, how: "cut" }) === undefined,
    );
  const lost = absent.losses.find((one) => !isShared(one) && !isForPeers(before, one) && isCut(one));
  if (lost !== undefined) return `it closes ${rangeText(lost)}, which may be a client`;
  const ping = failedTrails(moves).find(({ connection }) => connection.protocol.startsWith("icmp"));
  return ping && lostAbsentPing(exposure, ping.connection.address);
}

export function routerNotes(exposure: Exposure): Note[] {
  const loss = exposure.access.routerLoss ?? stoppedPing(exposure, true);
  return loss === undefined ? [] : [note("traffic", `The fix affects a router's own traffic: ${loss}.`)];
}

/** Returns the TCP ports of the called address whose replies to the client are still lost. */
function unansweredRows({ after, moves, from }: Exposure, ports?: string): ReachRanges[] {
  const [hop] = failedTrails(moves).at(0)?.request.hops ?? [];
  if (!hop || placeText(hop) !== from || moves.every(({ remedy }) => remedy.effect === "corrects")) return [];
  // `outside` stands for several clients, of which one has asked.
  const sender = from === OUTSIDE ? { from, source: hop.before.src } : { from };
  const { rows } = reach(after, {
    ...sender,
    ...(ports && { ports }),
    to: hop.before.dst,
    protocol: "tcp",
    onProgress,
  });
  return rows.filter(({ outcomes }) => outcomes.some(({ verdict }) => verdict === "unanswered"));
}

/** Nobody means to admit a request and lose its reply, so this names another port of the server that still does. */
export function unansweredNotes(exposure: Exposure): Note[] {
  const [row] = unansweredRows(exposure);
  return remarks(row ? [`${rangeText(row)} still gets no reply.`] : []);
}

/** Describes, as a clause, a service that the moves open while the called one still loses its replies. */
export function openedInstead(exposure: Exposure): string | undefined {
  const called = failedTrails(exposure.moves).at(0)?.connection;
  const other = exposure.opens.find(({ after }) => after.some(reachesSocket));
  if (called?.protocol !== "tcp" || other === undefined) return undefined;
  const [row] = unansweredRows(exposure, String(called.dport));
  return row && `it opens ${rangeText(other)}, but the request still gets no reply`;
}
