/** The rules of the gate, in their order. README.md says what each of them rejects. */

import { divertedNetwork, tunnelLeak } from "../../check/invariants/tunnel-leaks.ts";
import { isKind, RULE_KINDS } from "../../inspect/fix/remedy.ts";
import { firstResult } from "../../util/first-result.ts";
import { failedTrails, type Move, type Refusal, stepsOf } from "../trial/goal.ts";
import { admittedOutsider, hiddenClient } from "./allow-lists.ts";
import { balancerHarm } from "./balancers.ts";
import { banLiftedByPlan, liftedBan } from "./bans.ts";
import { disputedOpening, isGuess, lostServer } from "./correction-gate.ts";
import { comparing, type Exposure, exposureOf, newlyAdmitted } from "./exposure.ts";
import { lossOf } from "./losses.ts";
import { absentLoss, blockedPort, openedInstead } from "./lost-paths.ts";
import { lostProtection } from "./lost-steps.ts";
import type { Measurement } from "./measurement.ts";
import { startedRace } from "./new-doubts.ts";
import {
  deletedBan,
  deletedDrop,
  excessOpening,
  foreignMachine,
  ruleBesideAbsentNic,
  weakenedGuard,
} from "./overreach.ts";
import { stoppedPing } from "./pings.ts";
import { liftedRoutingBan } from "./routing-bans.ts";
import { strangerRefusal } from "./strangers.ts";
import { lostUdpReply } from "./udp-replies.ts";
import { untranslatedBan } from "./untranslated-bans.ts";
import { voidedLimit } from "./voided-rules.ts";
import { disablesSelector } from "./written-bans.ts";

/** A `change` is judged by the tables and the request alone. The next three stages search for connections, and the last one lets time pass. */
type Stage = "change" | "opening" | "loss" | "ban" | "cluster";

/** Returns the harm, at least as a clause. */
type Finder = (measurement: Measurement) => Refusal | string | null | undefined;

const ofRequest =
  (find: Finder): Finder =>
  (m) =>
    m.client === null ? undefined : find(m);

/** A loss counts only if the gate's reference has one of that kind too. */
const lasting =
  (find: (exposure: Exposure) => string | undefined): Finder =>
  (m) =>
    find(m.exposure()) && find(m.sinceReference());

const ofRoutes = (find: typeof tunnelLeak): Finder =>
  lasting(({ before, after, rerouted, moves }) => find(before, after, rerouted, failedTrails(moves)));

/** A ban that also holds a node needs an exception for that node, and no other place. */
const disabledBan: Finder = ({ before, after, moves, client }) =>
  client === null &&
  failedTrails(moves.filter(isGuess)).some((trail) => disablesSelector(before, after, trail))
    ? "it disables a rule that may be a ban"
    : undefined;

/** The checks of a cluster have decided which calls of its own nodes must work. */
const movesForClients = ({ before, moves, client }: Measurement): Move[] =>
  moves.filter(
    ({ fault }) =>
      client !== null ||
      !before.orchestrators.nodes().some(({ name }) => name === fault.trails?.at(0)?.connection.at.machine),
  );

const ofMoves =
  (find: (measurement: Measurement, move: Move) => ReturnType<Finder>): Finder =>
  (m) =>
    firstResult(movesForClients(m), (move) => find(m, move));

function newFault({ cluster }: Measurement): string | undefined {
  const [fault] = cluster().added;
  return fault && `\`meshwire check\` then reports: ${fault.message}`;
}

function undoneByRestart({ restart, notes }: Measurement): string | undefined {
  for (const one of restart()?.notes ?? []) notes.add(one);
  return restart()?.harm;
}

/** A boot script can put a rule at another place than the plan did. */
function openedByReboot(measurement: Measurement): string | undefined {
  const { before, after, moves, client, exposure, restart } = measurement;
  if (restart() === null || !stepsOf(moves).some((one) => isKind(one, ...RULE_KINDS))) return undefined;
  const harm = comparing(before, after, () => {
    const later = exposureOf(before, after, moves, client);
    return newlyAdmitted(exposure(), later) ?? strangerRefusal(later)?.harm;
  });
  return harm && `after a restart, ${harm}`;
}

const RULES = [
  ["third-party", "change", foreignMachine],
  ["deleted-ban", "change", deletedBan],
  ["deleted-drop", "change", deletedDrop],
  ["weakened-interface", "change", weakenedGuard],
  ["absent-nic", "change", ruleBesideAbsentNic],
  ["wide-rule", "change", excessOpening],
  ["virtual-ip", "change", balancerHarm],
  ["lost-protection", "change", (m) => lostProtection(m, m.gate.failing.trail)],
  ["bypassed-limit", "change", ofRequest(voidedLimit)],
  ["ban-before-dnat", "change", ofRequest(untranslatedBan)],
  ["lost-data", "change", (m) => lossOf(m.gate.failing.deployment, m.trial, m.moves)],
  ["arp-race", "change", ofRequest((m) => startedRace(m, m.gate.failing.earlier))],
  ["other-service", "opening", (m) => m.exposure().exposed ?? openedInstead(m.exposure())],
  ["working-traffic", "loss", (m) => m.traffic().harm],
  ["other-server", "loss", lasting(lostServer)],
  ["disputed-opening", "loss", lasting(disputedOpening)],
  ["lockout", "loss", lasting((e) => e.access.harm)],
  ["tunnel-leak", "loss", ofRoutes(tunnelLeak)],
  ["diverted-network", "loss", ofRoutes(divertedNetwork)],
  ["stopped-ping", "loss", lasting((e) => stoppedPing(e, false))],
  ["blocked-port", "loss", lasting(blockedPort)],
  ["absent-client", "loss", lasting(absentLoss)],
  ["udp-reply", "loss", lasting((e) => lostUdpReply(e.before, e.after, e.clients))],
  ["open-to-strangers", "ban", (m) => strangerRefusal(m.exposure())],
  ["disabled-ban", "ban", disabledBan],
  ["routing-ban", "ban", ofMoves(liftedRoutingBan)],
  ["lifted-ban", "ban", ofMoves(liftedBan)],
  ["refused-client", "ban", ofMoves(admittedOutsider)],
  ["hidden-client", "ban", ofRequest(hiddenClient)],
  ["ban-of-plan", "ban", banLiftedByPlan],
  ["new-fault", "cluster", newFault],
  ["restart", "cluster", undoneByRestart],
  ["opened-at-boot", "cluster", openedByReboot],
] as const satisfies readonly (readonly [name: string, stage: Stage, find: Finder])[];

export type RuleName = (typeof RULES)[number][0];

export interface Harm extends Refusal {
  readonly rule: RuleName;
}

export function firstHarm(stage: Stage, measurement: Measurement): Harm | undefined {
  for (const [rule, own, find] of RULES) {
    const found = own === stage && find(measurement);
    if (found) return { rule, ...(typeof found === "string" ? { harm: found } : found) };
  }
  return undefined;
}
