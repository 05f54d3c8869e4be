/** No inventory has the state of programs. This says what keepalived has done since an event, and proposes restarts. */

import { formatIp } from "../../../engine/wire/ip-address.ts";
import { type Fault, fault, isKnown } from "../../../inspect/failure/failure.ts";
import { objectAt } from "../../../inspect/failure/object.ts";
import {
  changes,
  disruptive,
  isKind,
  type Remedy,
  run,
  stepsKey,
  wait,
} from "../../../inspect/fix/remedy.ts";
import { hostServers } from "../../../inspect/fix/server-config.ts";
import { diagnosesOf } from "../../../inspect/registry.ts";
import type { Lab } from "../../../lab/lab.ts";
import {
  type Contender,
  contendersFor,
  contendersIn,
  takeoverS,
  whyNotHeld,
} from "../../../lab/network/floating.ts";
import { namespaceOf } from "../../../lab/network/underlay.ts";
import { virtualServersIn } from "../../../lab/network/virtual-servers.ts";
import type { Move } from "../../../repair/trial/goal.ts";
import { distinct } from "../../../util/group-by.ts";
import { placeText } from "../../../util/place-text.ts";
import type { Event } from "./event.ts";

/** The time in which a proxy finds its servers healthy, in seconds. */
const START_S = 10;

/** Returns the contenders that have held their address in `before`, and no longer do. */
const deposed = (before: Lab, now: Lab): Contender[] =>
  contendersIn(now).filter(
    (one) =>
      one.state !== "MASTER" &&
      contendersFor(before, one.address).some(
        (old) => old.state === "MASTER" && placeText(old) === placeText(one),
      ),
  );

function moveText(lab: Lab, from: Contender): string {
  const to = contendersFor(lab, from.address).find(({ state }) => state === "MASTER");
  const [address, place] = [formatIp(from.address), placeText(from)];
  const change = to
    ? `moved ${address} from ${place} to ${placeText(to)}`
    : `withdrawn ${address} from ${place}`;
  return `keepalived has ${change}, because on ${place} ${whyNotHeld(lab, from)}`;
}

/** Returns a sentence, without its full stop, for each floating address that has left its holder. */
export const failoverTexts = (before: Lab, now: Lab): string[] =>
  deposed(before, now).map((one) => moveText(now, one));

/** Returns another address that a machine still holds, after it has lost one. */
const keptBy = (lab: Lab, from: Contender): Contender | undefined =>
  contendersIn(lab).find((one) => one.state === "MASTER" && placeText(one) === placeText(from));

const syncAdvice = (...both: Contender[]): string =>
  `Put the instances ${both.map(({ instance }) => instance.config.name).join(" and ")} into one vrrp_sync_group on each machine`;

/** Returns a clause if a fix has only ended a failover, during which the request failed. */
export function failbacks(before: Lab, failing: Lab, repaired: Lab): string[] {
  const left = deposed(failing, repaired).map(({ address }) => address);
  const from = deposed(before, failing).find(({ address }) => left.includes(address));
  if (from === undefined) return [];
  const kept = keptBy(failing, from);
  const text = `${formatIp(from.address)} returns to ${placeText(from)}. The request failed while it was away, so the next failover can fail too`;
  return [kept === undefined ? text : `${text}. ${syncAdvice(from, kept)}`];
}

const unitRestart = (machine: string, unit: string, waitS: number): Remedy =>
  disruptive(
    `restarts ${unit} on ${machine}`,
    run("daemon", machine, unit, "systemctl", "restart", unit),
    wait(waitS),
  );

const restartMove = (found: Fault, remedy: Remedy): Move => ({
  fault: { ...found, doubt: `the fix shows that ${remedy.steps[0].object} needs a restart, but not why` },
  remedy,
  basis: "restart",
});

/** Proposes to restart a healthy keepalived that has lost only some of its addresses, so that the others follow them. */
export const reunions = ({ before }: Event, lab: Lab, symptom: Fault): Move[] =>
  distinct(deposed(before, lab), placeText).flatMap((from) => {
    const kept = keptBy(lab, from);
    if (from.state !== "BACKUP" || from.netns !== "host" || kept === undefined) return [];
    const message = `${moveText(lab, from)}. ${from.machine} still has ${formatIp(kept.address)}`;
    const evidence = [...(isKnown(symptom) ? [`the result: ${symptom.message}`] : []), ...symptom.evidence];
    const split = fault(symptom.code, objectAt(from.machine, "address", formatIp(from.address)), message);
    const persistence = `The next failover can separate the addresses again. ${syncAdvice(from, kept)}.`;
    const remedy = { ...unitRestart(from.machine, "keepalived", takeoverS(from)), persistence };
    return restartMove({ ...split, evidence, trails: symptom.trails }, remedy);
  });

/**
 * A proxy that no unit runs gets a reload, or its own command if it has ended. A restart of keepalived writes its IPVS table
 * again. Otherwise it would only move the traffic away from the fault, or add a failed server until the next check.
 */
function proxyRestarts(before: Lab, now: Lab, machine: string): Remedy[] {
  const host = before.machine(machine);
  const virtual = virtualServersIn(now).filter(({ ns }) => ns.kernel.name === machine);
  const rewrites = virtual.length > 0 && virtual.every(({ failed }) => failed.size === 0);
  const units = [...host.activeUnits.keys()].filter(
    (name) => (name !== "keepalived" || rewrites) && host.unitRun(name).main !== null,
  );
  const running = hostServers(now, machine);
  const servers = distinct([...running, ...hostServers(before, machine)], ({ path }) => path);
  return [
    ...units.map((name) => unitRestart(machine, name, START_S)),
    ...servers.flatMap((one) =>
      units.includes(one.name) ? [] : running.includes(one) ? one.reload : one.start,
    ),
  ];
}

/** Proposes the restarts that a detector names, then those of the proxies and servers on the path, and then its daemons. */
export function restarts({ before, working }: Event, now: Lab, symptom: Fault): Move[] {
  const trails = [...(symptom.trails ?? []), ...working.toReversed()];
  const ends = [
    ...trails.map(({ connection }) => connection.at),
    ...trails.map(({ request }) => request.fate),
  ];
  const places = distinct([...ends, ...trails.flatMap(({ request }) => request.hops)], placeText).filter(
    ({ machine }) => [before, now].every((lab) => lab.machines.get(machine)?.isOn),
  );
  const proxies = places.flatMap(({ machine, netns }) =>
    netns === "host" ? proxyRestarts(before, now, machine) : [],
  );
  // A container may have had another namespace while the request worked.
  const managed = places.flatMap(({ machine, netns }) =>
    [now, before].flatMap((lab) => {
      const ns = namespaceOf(lab, machine, netns);
      return ns === undefined ? [] : diagnosesOf(lab).flatMap((one) => one.restarts?.(ns) ?? []);
    }),
  );
  managed.sort((a, b) => Number(changes(a, "daemon")) - Number(changes(b, "daemon")));
  const named = symptom.remedies.filter(
    (one) => changes(one, "daemon") && one.steps.every((step) => isKind(step, "daemon", "wait")),
  );
  const all = [...named, ...proxies, ...managed];
  return distinct(all, ({ steps }) => stepsKey(steps[0])).map((remedy) => restartMove(symptom, remedy));
}

/** Returns a sentence, without its full stop, for each unit that has failed since `before`. */
export const failedUnitTexts = (before: Lab, now: Lab): string[] =>
  [...now.machines].flatMap(([machine, { unitErrors }]) =>
    [...unitErrors]
      .filter(([name, error]) => before.machines.get(machine)?.unitErrors.get(name) !== error)
      .map(([name, error]) => `The unit ${name} of ${machine} has failed (${error})`),
  );
