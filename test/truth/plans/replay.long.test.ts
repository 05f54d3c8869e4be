/** Repeats each stored run of a plan in the emulation, with the same judge as on real Docker. */

import { expect, test } from "vitest";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { UNRECORDED } from "../../../src/repair/trial/settle.ts";
import { Rehearsal } from "../../rig/plan/rehearsal.ts";
import { loadSwarmLab } from "../../rig/plan/swarm-lab.ts";
import type { Phase } from "../../rig/plan/transcript.ts";
import { emulatedMachines } from "./emulated.ts";
import { RECORDINGS } from "./transcripts.ts";

/** Which of the requests of a broken cluster fail depends on timing and placement. */
const comparable = ({ name, commands, faults, losses }: Phase) => ({
  name,
  statuses: commands.map(({ machine, command, status }) => `[${status}] ${machine}$ ${command}`),
  works: faults.length === 0,
  losses,
});

test.each(RECORDINGS)(
  "$file has the statuses and judgements of real Docker",
  async ({ labPath, transcript }) => {
    const { entrances, phases } = transcript;
    const lab = loadSwarmLab(labPath);
    const plan = transcript.scripted ?? phases.find(({ name }) => name === "plan")!.commands;
    const replayed = await new Rehearsal(
      emulatedMachines(new LabFileRun(lab.loaded, UNRECORDED).live),
      lab,
      entrances,
    ).run(plan, phases.at(-1)!.name);
    const faults = replayed.flatMap(({ name, faults }) => faults.map((fault) => `${name}: ${fault}`));
    expect(replayed.map(comparable), faults.join("\n")).toEqual(phases.map(comparable));
  },
);
