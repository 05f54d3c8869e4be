/** Lists the systemd units that run in a lab, and their failures. */

import { command } from "../../inspect/fix/shell-line.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { tunnelUnit } from "../../userland/net/wg/wg-quick.ts";
import { localUnit } from "../../userland/system/local-unit.ts";
import { findUnit, usedUnits } from "../../userland/system/units.ts";
import { NotModelledError } from "../../util/errors.ts";
import type { Failure, LoadPlan } from "./plan.ts";

export interface RunningUnit {
  readonly name: string;
  readonly machine: string;
  readonly isEnabled: boolean;
  /** It is the user's own command, which need not run again after a boot. */
  readonly isLocal: boolean;
  /** Its restart stops the containers of its machine, which that of k3s does not. */
  readonly holdsContainers: boolean;
}

/** Asks each machine's systemctl, also for the `known` units, since a boot forgets those that were only started. */
export function runningUnits(live: LiveLab, known: readonly RunningUnit[] = []): RunningUnit[] {
  const { lab } = live;
  const nodes = lab.orchestrators.nodes();
  return lab.spec.machines.flatMap(({ name: machine, orchestrator, imported }) => {
    const host = lab.machine(machine);
    if (imported || !host.isOn || host.isFrozen) return [];
    const is = (state: string, unit: string): boolean =>
      live.typeInNewTerminal(machine, command("systemctl", state, unit)).finish().status === 0;
    const isAgent = nodes.some(({ name, isManager }) => name === machine && !isManager);
    const daemon = orchestrator === "kubernetes" ? `k3s${isAgent ? "-agent" : ""}` : orchestrator;
    const others = known.flatMap((one) => (one.machine === machine ? one.name : []));
    return [...new Set([daemon ?? [], usedUnits(host), others].flat())]
      .filter((name) => is("is-active", name))
      .map((name) => ({
        name,
        machine,
        isEnabled: is("is-enabled", name),
        holdsContainers: name === orchestrator,
        isLocal: localUnit(name, host.files) !== undefined,
      }));
  });
}

export interface StoppedUnit extends RunningUnit {
  /** The error with which its command fails now. */
  readonly error?: string;
}

/** systemctl does not say why a unit has failed, so this runs its command. That may start it. */
function startError(live: LiveLab, { name, machine }: RunningUnit): string | undefined {
  const { files, isOn, isFrozen } = live.lab.machine(machine);
  const unit = findUnit(name, files);
  if (unit === undefined || unit.isDaemon || !isOn || isFrozen) return undefined;
  try {
    const { status, stderr } = live
      .typeInNewTerminal(machine, command("timeout", "90", ...unit.start))
      .finish();
    // wg-quick echoes its commands after this mark.
    const errors = stderr.split("\n").filter((line) => !/^(?:\[#\]|Warning|$)/.test(line));
    return status === 0 ? undefined : errors[0]?.replace(/\.$/, "");
  } catch (error) {
    if (error instanceof NotModelledError) return undefined;
    throw error;
  }
}

/** Returns the `wanted` units that are not `running`. It changes the lab, so call it last. */
export const stoppedUnits = (
  live: LiveLab,
  running: readonly RunningUnit[],
  wanted: readonly RunningUnit[] = [],
): StoppedUnit[] =>
  wanted
    .filter(({ name, machine }) => !running.some((one) => one.name === name && one.machine === machine))
    .map((unit) => ({ ...unit, error: startError(live, unit) }));

/** Returns a row for each built-in unit, except the one that would stop the client's container. */
export const unitFailures = (units: readonly RunningUnit[], client: LoadPlan): Failure[] =>
  units
    .filter(({ isLocal }) => !isLocal)
    .filter(
      ({ holdsContainers, machine }) =>
        !(holdsContainers && machine === client.machine && client.netns !== "host"),
    )
    .map(({ name, machine }) => {
      const verbs = tunnelUnit(name) === undefined ? ["restart"] : ["stop", "start"];
      const [first, ...undo] = verbs.map((verb) => command("systemctl", verb, name));
      return { name: `${verbs[0]} ${name} ${machine}`, commands: [first], undo, prompt: machine, machine };
    });
