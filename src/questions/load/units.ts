/** Lists the systemd units that run in a lab, and their failures. */

import { command } from "../../inspect/fix/shell-line.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { tunnelUnit } from "../../userland/net/wg/wg-quick.ts";
import { localUnit } from "../../userland/system/local-unit.ts";
import { usedUnits } from "../../userland/system/units.ts";
import type { Failure, LoadPlan } from "./plan.ts";

export interface RunningUnit {
  readonly name: string;
  readonly machine: string;
  readonly isEnabled: boolean;
  /** It is the user's own command, which need not run again after a boot. */
  readonly isLocal: boolean;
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
        isLocal: localUnit(name, host.files) !== undefined,
      }));
  });
}

/** Returns a row for each built-in unit, except the one that would stop the client's container. */
export const unitFailures = (units: readonly RunningUnit[], client: LoadPlan): Failure[] =>
  units
    .filter(({ isLocal }) => !isLocal)
    .filter(
      ({ name, machine }) => !(name === "docker" && machine === client.machine && client.netns !== "host"),
    )
    .map(({ name, machine }) => {
      const verbs = tunnelUnit(name) === undefined ? ["restart"] : ["stop", "start"];
      const [first, ...undo] = verbs.map((verb) => command("systemctl", verb, name));
      return { name: `${verbs[0]} ${name} ${machine}`, commands: [first], undo, prompt: machine, machine };
    });
