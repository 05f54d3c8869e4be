/** Lists the systemd units that run in a lab, and their failures. */

import { command } from "../../inspect/fix/shell-line.ts";
import type { Lab } from "../../lab/lab.ts";
import { isUfwEnabled } from "../../userland/net/ufw/settings.ts";
import { isTunnelUnit } from "../../userland/system/systemd/boot.ts";
import { copiesOf, enablementOf } from "../../userland/system/systemd/install.ts";
import { isActive } from "../../userland/system/systemd/jobs.ts";
import { Units } from "../../userland/system/systemd/loader.ts";
import type { Unit } from "../../userland/system/systemd/unit.ts";
import type { Failure, LoadPlan } from "./plan.ts";

const PROXIES = ["haproxy", "nginx"];
/** They come with every machine, but run only what the user has written. */
const LOCAL_PACKAGES = ["rc-local", "systemd-modules-load"];

export interface RunningUnit {
  readonly name: string;
  readonly machine: string;
  readonly isEnabled: boolean;
  /** Its [Install] section asks for no link, so `systemctl enable` does nothing. */
  readonly isStatic: boolean;
  /** The files that keep `systemctl enable` from making its links. */
  readonly copies: readonly string[];
  /** It is the user's own command, which need not run again after a boot. */
  readonly isLocal: boolean;
  /** Its restart stops the containers of its machine, which that of k3s does not. */
  readonly holdsContainers: boolean;
}

const described = (units: Units, unit: Unit, orchestrator?: string): RunningUnit => ({
  name: unit.name,
  machine: units.machine.name,
  isEnabled: unit.name === "rc-local" || enablementOf(units, unit) === "enabled",
  isStatic: enablementOf(units, unit) === "static",
  copies: copiesOf(units, unit),
  holdsContainers: unit.name === orchestrator,
  isLocal: unit.package === undefined || LOCAL_PACKAGES.includes(unit.name),
});

/** Returns the units that the lab has started or enabled, and the `known` ones, which a boot may have forgotten. */
export function runningUnits(lab: Lab, known: readonly RunningUnit[] = []): RunningUnit[] {
  const nodes = lab.orchestrators.nodes();
  return lab.spec.machines.flatMap(({ name: machine, orchestrator, imported }) => {
    const host = lab.machine(machine);
    if (imported || !host.isOn || host.isFrozen) return [];
    const units = new Units(host);
    const isAgent = nodes.some(({ name, isManager }) => name === machine && !isManager);
    const names = [
      orchestrator === "kubernetes" ? `k3s${isAgent ? "-agent" : ""}` : (orchestrator ?? []),
      [...host.activeUnits.keys()],
      units.entries.flatMap(({ parent, name }) => (parent.endsWith(".wants") ? name : [])),
      isUfwEnabled(host.files) ? "ufw" : [],
      known.flatMap((one) => (one.machine === machine ? one.name : [])),
    ];
    // A one-shot unit without RemainAfterExit= is inactive once it has done its work.
    const isDone = ({ name, type, remainsAfterExit }: Unit): boolean =>
      type === "oneshot" && !remainsAfterExit && host.unitRun(name).hasStarted && !host.unitErrors.has(name);
    return [...new Set(names.flat().flatMap((name) => units.find(name) ?? []))]
      .filter((unit) => unit.isService && (isActive(units, unit) || isDone(unit)))
      .map((unit) => described(units, unit, orchestrator));
  });
}

export interface StoppedUnit extends RunningUnit {
  /** The error with which it has failed. */
  readonly error?: string;
}

/** Returns the units that have failed. Each counts as local, because only its effects show that it is missed. */
export const failedUnits = (lab: Lab): StoppedUnit[] =>
  [...lab.machines.values()].flatMap((machine) => {
    const units = new Units(machine);
    return [...machine.unitErrors].flatMap(([name, error]) => {
      const unit = units.find(name);
      return unit === undefined ? [] : { ...described(units, unit), isLocal: true, error };
    });
  });

/** Returns the units that run in the control and not here, and those that have failed only here. */
export function stoppedUnits(
  lab: Lab,
  running: readonly RunningUnit[],
  control?: { readonly units: readonly RunningUnit[]; readonly failed: readonly RunningUnit[] },
): StoppedUnit[] {
  if (control === undefined) return [];
  const notIn = (some: readonly RunningUnit[]) => (unit: RunningUnit) =>
    !some.some(({ name, machine }) => name === unit.name && machine === unit.machine);
  const missing = control.units
    .filter(notIn(running))
    .map((unit) => ({ ...unit, error: lab.machine(unit.machine).unitErrors.get(unit.name) }));
  return [...missing, ...failedUnits(lab).filter(notIn([...missing, ...control.failed]))];
}

/** Returns a row for each built-in unit, except the one that would stop the client's container. */
export const unitFailures = (units: readonly RunningUnit[], client: LoadPlan): Failure[] =>
  units
    .filter(({ isLocal }) => !isLocal)
    .filter(
      ({ holdsContainers, machine }) =>
        !(holdsContainers && machine === client.machine && client.netns !== "host"),
    )
    .map(({ name, machine }) => {
      const verbs = isTunnelUnit(name) || PROXIES.includes(name) ? ["stop", "start"] : ["restart"];
      const [first, ...undo] = verbs.map((verb) => command("systemctl", verb, name));
      return { name: `${verbs[0]} ${name} ${machine}`, commands: [first], undo, prompt: machine, machine };
    });
