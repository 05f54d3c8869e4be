/** Compares a network with its own past: what has an event changed for good, and which of that does the request need? */

import { type IpAddr, parseIp } from "../../../engine/wire/ip-address.ts";
import { causeOf } from "../../../inspect/command/faults.ts";
import { type Fault, fault, forRealHosts, isKnown, isSameCause } from "../../../inspect/failure/failure.ts";
import { isSameObject } from "../../../inspect/failure/object.ts";
import { stepsKey } from "../../../inspect/fix/remedy.ts";
import type { Cause } from "../../../inspect/types.ts";
import type { Lab } from "../../../lab/lab.ts";
import { isFloating, isOnLink } from "../../../lab/network/floating.ts";
import { interfacesWith } from "../../../lab/network/underlay.ts";
import type { Move, Outcome } from "../../../repair/trial/goal.ts";
import { type Inventory, inventoryOf } from "../../../search/settings/inventory.ts";
import { placeText } from "../../../util/place-text.ts";
import { plural } from "../../../util/plural.ts";
import { isEndOfPath, ROUTING } from "../rank.ts";
import { cureOf } from "./cure.ts";
import type { Event, Past } from "./event.ts";
import { type Change, changesOf, following, isFact, type Part, undoing, updatedSteps } from "./parts.ts";
import { failedUnitTexts, failoverTexts } from "./programs.ts";
import { type Succession, successionsOf, twinOf } from "./successions.ts";
import { type Action, linesOf } from "./timeline.ts";

const MAX_CLAUSES = 3;
const NOT_MINIMAL = "Whether the request needs each of these changes was not examined.";
/** These kinds of object have no state besides their listing. */
const STATIC_KINDS: readonly string[] = ["rule", "parameter", "route", "policy-rule"];

/** keepalived maintains its addresses itself, so they are no settings. */
function isOfKeepalived(lab: Lab, { old, now }: Change): boolean {
  const { address, dev } = (old ?? now)!;
  return address !== undefined && isFloating(lab, address.addr) && isOnLink(dev!);
}

/** The inventory lists an interface that is down, and a missing connected route, as if they were additions. */
const isDown = ({ old, now }: Change): boolean =>
  old === undefined && now!.object.kind === "interface" && now!.unset !== undefined;
const isDefect = ({ old, now }: Change): boolean =>
  old === undefined && now!.set === undefined && now!.unset !== undefined;

export class Incident {
  readonly event: Event;
  /** The event has removed or replaced settings. After an outage that lasts, or an addition, the usual search comes first. */
  readonly isLoss: boolean;
  private readonly past: Past;
  private readonly symptom: Fault;
  private readonly lines: readonly number[];
  private readonly earlier: readonly Action[];
  private readonly successions: readonly Succession[];
  private readonly end: Inventory;
  private readonly changes: readonly Change[];
  /** The cause of the restoration, once that has worked. */
  cause: Fault | undefined;

  /** `symptom` is the first fault that the packets have met. */
  constructor(past: Past, event: Event, symptom: Fault) {
    const {
      actions,
      loaded,
      trial: { lab },
    } = past;
    this.past = past;
    this.event = event;
    this.symptom = symptom;
    this.lines = linesOf(loaded, event.action, event.pause);
    this.earlier = actions.slice(0, actions.indexOf(event.action));
    const recent = (event.pause ? this.earlier.slice(actions.indexOf(event.pause) + 1) : []).flatMap(
      ({ program }) => program?.args ?? [],
    );
    this.successions = successionsOf(
      event.before,
      lab,
      recent.map((arg) => arg.split("/")[0]),
    );
    this.end = inventoryOf(lab);
    const after = event.after === lab ? this.end : inventoryOf(event.after);
    this.changes = changesOf(inventoryOf(event.before), after, this.end).filter(
      (one) => !isOfKeepalived(lab, one),
    );
    // If the packets still meet the interface that is down, no backup path has taken over.
    const isAvoided = (one: Change): boolean => isDown(one) && !isSameObject(one.now!.object, symptom.object);
    const lasts = this.changes.some(
      (one) => one.isOwn && (isAvoided(one) || (one.old && !twinOf(lab, one.old.ns))),
    );
    this.isLoss =
      !lasts && (this.successions.length > 0 || this.undoable().some(({ old }) => old && !old.isContainer));
  }

  /** A sentence without its full stop. */
  private get since(): string {
    const [first, ...inner] = this.lines;
    const place = first === undefined ? "a call of `shell`" : `line ${first}`;
    return `The request worked before ${place}${inner.length > 0 ? `, which runs line ${inner.at(-1)}` : ""}`;
  }

  /** Adds the failovers and the failed units since the event to a message. The fault of a withdrawn address has them already. */
  private withFailovers(message: string): string {
    const [{ before }, { lab }] = [this.event, this.past.trial];
    const texts = [
      ...(this.symptom.withdrawn ? [] : failoverTexts(before, lab)),
      ...failedUnitTexts(before, lab),
    ];
    return [message, ...texts.slice(0, MAX_CLAUSES)].join(". ");
  }

  private get place(): Pick<Cause, "file" | "line"> {
    return this.lines.length === 0 ? {} : { file: this.past.loaded.labFile.source.file, line: this.lines[0] };
  }

  private get formerAddresses(): IpAddr[] {
    return this.successions.flatMap(({ object, from }) => (object.kind === "address" ? parseIp(from)! : []));
  }

  /** Nobody has used the network yet, and later rules build on the change. To undo it could lift a ban among them. */
  private get isSetUp(): boolean {
    const rules = this.changes.filter(({ old, now }) => (old ?? now)!.rule !== undefined);
    return this.event.pause === undefined && rules.length > 0 && rules.every(({ old }) => old === undefined);
  }

  private undoable(): Change[] {
    if (this.isSetUp) return [];
    const typed = this.past.actions.flatMap(({ program }) => (program?.name === "wg" ? program.args : []));
    const isTyped = ({ old, now }: Change): boolean =>
      [old, now].some((one) => typed.includes(one?.set?.[0].operands?.at(-1) ?? ""));
    // An endpoint that a peer has only learned is no setting.
    const isLearned = (one: Change): boolean =>
      one.old?.mayBeLearned === true &&
      !isTyped(one) &&
      !(one.now !== undefined && this.event.action.program?.ns?.kernel.name === one.old.object.machine);
    const isFormer = ({ old }: Change): boolean =>
      this.successions.some(({ object }) => old && isSameObject(object, old.object));
    return this.changes.filter(
      (one) =>
        (one.old !== undefined || isDefect(one)) &&
        !isFact(this.past.trial.lab, one) &&
        !isLearned(one) &&
        !isFormer(one),
    );
  }

  private partsOf(changes: readonly Change[]): Part[] {
    const { trial, loaded } = this.past;
    const undone = changes
      .map((one) => undoing(trial.lab, loaded.labFile.source.file, one, this.changes, this.earlier))
      .map((one) => ({ ...one, steps: updatedSteps(one.steps, one.item, this.successions) }));
    return [...following(this.end, this.successions), ...undone];
  }

  private faultOf(parts: readonly Part[]): Fault {
    const { symptom } = this;
    const shown = parts.filter(({ item, isBan }) => !item.isContainer && !isBan);
    const { object, code } = shown.at(0)?.item ??
      parts.at(0)?.item ?? { ...this.successions[0], code: "no-neighbour" as const };
    const clauses = [
      ...this.successions
        .map(({ object, from, to }) => `${placeText(object)} has the ${object.kind} ${to} instead of ${from}`)
        .slice(0, MAX_CLAUSES),
      ...(shown.length > 0 ? shown : parts).slice(0, MAX_CLAUSES).map(({ text }) => text),
    ];
    // Where the packets show the fault on that machine, their code says more than the kind of the setting.
    const isSeen =
      placeText(symptom.object) === placeText(object) &&
      (!isEndOfPath(symptom) ||
        (symptom.code === code && symptom.object.kind === object.kind) ||
        [code, symptom.code].every((one) => ROUTING.includes(one)));
    const message = this.withFailovers(`${this.since}. Since then, ${clauses.join(", and ")}`);
    return {
      ...fault(
        isSeen ? symptom.code : code,
        object,
        isSeen ? `${message}. The result: ${symptom.message}` : message,
      ),
      evidence: [
        ...(isKnown(symptom) && !isSeen ? [`the result: ${symptom.message}`] : []),
        ...symptom.evidence,
      ],
      trails: symptom.trails,
      ...this.place,
    };
  }

  /** Returns the move that restores the fewest settings, if one cures the request. A new DROP policy is undone only as a last resort. */
  restoration(): Move | undefined {
    const changes = this.undoable().filter(({ old, now }) => !this.isLoss || old || now!.code !== "firewall");
    const parts = this.partsOf(changes).filter(({ steps }) => steps.length > 0);
    const cure = parts.every(({ item }) => item.isContainer) ? null : cureOf(this.past, this.event, parts);
    if (cure === null) return undefined;
    const restored = new Set(cure.steps.map((one) => stepsKey(one)));
    const left = parts.filter((one) => one.item.rule && !restored.has(stepsKey(one.steps.at(-1)!)));
    const unneeded =
      left[0] &&
      `The fix leaves ${plural(left.length, "other difference")} in the rules, which this request does not need: ${left[0].text}${left.length > 1 ? ", and so on" : ""}.`;
    const remainder = [cure.isAtLimit && NOT_MINIMAL, unneeded].filter(Boolean).join(" ") || undefined;
    const opensPolicy = cure.parts.some(({ item }) => item.object.kind === "rule" && !item.rule);
    const remedies = [
      {
        steps: cure.steps,
        isRestoration: true as const,
        remainder,
        formerAddresses: this.formerAddresses,
        ...(!opensPolicy && { effect: "completes" as const }),
      },
    ];
    const cause = forRealHosts(this.past.trial.lab, { ...this.faultOf(cure.parts), remedies });
    this.cause = cause;
    return cause.remedies[0] && { fault: cause, remedy: cause.remedies[0], basis: "detector" };
  }

  /** Returns what the event has removed or replaced, as a cause that no experiment has tested. */
  private suspicion(): Fault | undefined {
    const parts = this.partsOf(this.undoable().filter(({ old, isOwn }) => isOwn && old && !old.isContainer));
    return this.isLoss && parts.length + this.successions.length > 0 ? this.faultOf(parts) : undefined;
  }

  /** Reports whether a lab has an address again that has a successor. */
  takesBack(lab: Lab): boolean {
    return this.formerAddresses.some((one) => interfacesWith(lab, one).length > 0);
  }

  /** Reports whether the object of a fault was the same while the request worked, although other settings have changed. */
  private wasHarmless({ object, state }: Fault): boolean {
    if (state !== undefined || this.event.pause === undefined || !STATIC_KINDS.includes(object.kind))
      return false;
    // An orchestrator adds and deletes its own chains all the time.
    const changed = this.changes
      .map(({ old, now }) => (old ?? now)!)
      .flatMap((one) => (one.isContainer ? [] : one.object));
    const isIt = (other: Fault["object"]): boolean => isSameObject(other, object);
    const isUntouched =
      object.kind === "route" && changed.every((one) => placeText(one) !== placeText(object));
    const isListed = [...this.end.values()].some((one) => isIt(one.object));
    return changed.length > 0 && !changed.some(isIt) && (isListed || isUntouched);
  }

  /** Gives a fault of the usual search its line with `locate`, and a doubt if it has not changed. */
  judged(found: Fault, locate: (fault: Fault) => Fault): Fault {
    if (found === this.cause) return found;
    return {
      ...locate(found),
      ...(this.wasHarmless(found) && { doubt: found.doubt ?? "it was the same while the request worked" }),
    };
  }

  /** A correction keeps its own line, because the user edits that one. */
  private withEvent(cause: Cause): Cause {
    const { correction, file, line, evidence } = cause;
    const dated = (text: string): string => this.withFailovers(`${text}. ${this.since}`);
    const message = dated(cause.message);
    // The text prints the reason of a correction in place of the message.
    if (correction !== undefined)
      return {
        ...this.place,
        ...cause,
        message,
        correction: { ...correction, reason: dated(correction.reason) },
      };
    const isElsewhere = line !== undefined && this.lines.length > 0 && !this.lines.includes(line);
    const origin = isElsewhere ? [`its object comes from ${file}:${line}`] : [];
    return { ...cause, ...this.place, message, evidence: [...evidence, ...origin] };
  }

  /** Puts the event into the first cause. `best` is the trial that they come from. */
  dated(causes: readonly Cause[], best: Outcome | undefined): Cause[] {
    const [first, ...others] = causes;
    if (best?.moves.some((move) => move.fault === this.cause)) return [...causes];
    const restart = best?.moves.find(({ basis }) => basis === "restart");
    // Only the restart of keepalived has a cause of its own, which is a failover.
    if (restart && !isSameCause(restart.fault, this.symptom))
      return [{ ...first, ...this.place, message: `${first.message}. ${this.since}` }, ...others];
    const isOpen = (!best?.verified || restart !== undefined) && !this.symptom.isFromCluster;
    const own = (this.isLoss && this.cause) || (isOpen ? this.suspicion() : undefined);
    if (own === undefined) return [this.withEvent(first), ...others];
    return [causeOf(own), ...causes].map((one) => ({ ...one, certainty: "suspected" }));
  }
}
