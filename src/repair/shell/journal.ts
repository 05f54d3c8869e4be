/**
 * Lets each machine record the commands of a plan, so that a further run knows which of them must still hold. The
 * cluster's state could not tell that, because a plan undoes some of its own steps.
 */

import type { Change } from "../../check/deployment/deployment.ts";
import {
  block,
  entered,
  isForConsole,
  type PlanStep,
  type Step,
  subshell,
} from "../../inspect/fix/remedy.ts";
import { oneLineDefinition, type ShellCode, withCallees } from "../../inspect/fix/shell-function.ts";
import {
  allOf,
  command,
  orFail,
  placeholder,
  printed,
  printLines,
  retried,
  stopUnless,
  type Test,
} from "../../inspect/fix/shell-line.ts";
import { tolerantCode } from "./in-place.ts";
import {
  FORGET,
  IN_TURN,
  NEW,
  OPEN_JOURNAL,
  RECORDING,
  REFUSE_REPEAT,
  RESUME,
  STARTED,
  TRACK,
} from "./journal-functions.ts";
import { followersOf, type Repetition, repetitionOf } from "./repetition.ts";

/** It is part of a directory's name, so that no plan reads records in another format. */
const FORMAT = 2;
/** The comparison and the opening of the journal are the first two changes. */
const FIRST_RECORDED = 3;
/** A daemon may finish a command after its client has reported a timeout. */
const COMPLETION_LIMIT_S = 60;
/** Typed commands read these from a file. */
const STORED = withCallees([...RECORDING, IN_TURN]);

/** Tests whether this very plan has run on a machine before. */
export const HAS_RUN_HERE = 'test -d "$effects"';

export const journalDirectory = (plan: string): string => `/var/lib/meshwire/${FORMAT}-${plan}`;

/** Returns the statement that tells the functions where the records of a plan are. */
export const journalVariables = (plan: string): string =>
  `journal=${journalDirectory(plan)} effects=/var/cache/meshwire/${FORMAT}-${plan}`;

/** Returns the code that skips a step which is in place, or else runs it. `followers` are the IDs of {@link followersOf}. */
function recordedCode(one: Step, { listing }: Repetition, followers: readonly string[]): ShellCode {
  const { code, line, done, present, atBoot } = one;
  const { statements: action, uses = [] } = code ?? tolerantCode(one);
  const canTell = (listing ?? done ?? present) !== undefined;
  const forgetting = canTell && followers.length > 0 ? [command(FORGET.name, ...followers)] : [];
  const all = [...uses, ...forgetting.map(() => FORGET)];
  if (done !== undefined) {
    const wait = retried(done, COMPLETION_LIMIT_S, (test) => [`${test} && skip`, ...forgetting, ...action]);
    return { ...wait, uses: [...all, ...wait.uses!] };
  }
  if (listing === undefined) {
    const skipping = present === undefined ? [] : [`finished && ${present} && skip`];
    return { statements: [...skipping, ...forgetting, ...action], uses: all };
  }
  // Whatever has removed a rule may have renumbered its chain, so it returns as it does at boot.
  const isPositioned = one.netns === null && atBoot !== undefined && allOf(...atBoot) !== line;
  const again = [...forgetting, ...(isPositioned ? [...atBoot, "exit"] : [])];
  const statements = [
    command(TRACK.name, ...listing.map((each) => entered(one, each))),
    ...(again.length === 0 ? [] : [`if had_effect; then ${again.join("; ")}; fi`]),
    ...action,
  ];
  return { statements, uses: [...all, TRACK] };
}

const progressOf = (machine: string): string => `progress-${machine}`;
const progressWord = (machine: string): string => command(placeholder(progressOf(machine)));

const hasProgress = (machine: string): Test => ({
  line: `echo ${progressWord(machine)} | grep -qE '^(${NEW}|0)'`,
  failure: `The comparison on ${machine} has not passed.`,
});

/** Writes the steps of one plan. A plan is under way while the first of its machines has a record. */
export class Journal {
  private readonly plan: string;
  private readonly machines: readonly string[];
  private readonly turns = new Map<string, number>();
  private readonly isDisruptive: boolean;
  /** The recorded steps that have a `repair`, by ID. */
  private readonly repairable = new Map<string, Step>();

  /** `plan` is an ID that no other plan has. One that `isDisruptive` does not start again once it is complete. */
  constructor(plan: string, machines: readonly string[], isDisruptive: boolean) {
    this.isDisruptive = isDisruptive;
    this.plan = plan;
    this.machines = machines;
  }

  /**
   * Returns a machine's first step. It runs `always`, and then `ifNew` unless the plan is under way. Each machine adds
   * its progress to that of the one before it, so the last one prints that of the plan.
   */
  inquiry(machine: string, always: ShellCode, ifNew: ShellCode): PlanStep {
    const previous = this.machines[this.machines.indexOf(machine) - 1];
    const resuming = `${command(RESUME.name, machine)} ${previous === undefined ? "first" : progressWord(previous)}`;
    const refusal = this.refusesOn(machine) ? [REFUSE_REPEAT] : [];
    const statements = [
      ...always.statements,
      resuming,
      ...ifNew.statements,
      ...refusal.map(({ name }) => command(name, machine)),
      `echo ${NEW}`,
    ];
    const uses = [...(always.uses ?? []), ...(ifNew.uses ?? []), RESUME, ...refusal];
    const guards = previous === undefined ? [] : [hasProgress(previous)];
    return { ...this.unrecorded(machine, { statements, uses }, guards), binds: progressOf(machine) };
  }

  /**
   * Returns the change that follows the inquiries. Call {@link recorded} first. The first machine comes last, so that
   * all have a record if it has one.
   */
  opening(): Change {
    const last = this.machines.at(-1)!;
    const file = `${printLines([journalVariables(this.plan), ...STORED.map(oneLineDefinition)])} >$journal/functions`;
    const steps = this.machines.toReversed().map((machine) => {
      const own = [...this.repairable].filter(([, one]) => one.machine === machine);
      const statements = [
        `${command(OPEN_JOURNAL.name, machine)} ${progressWord(last)}`,
        ...(this.refusesOn(machine) ? [`: >${STARTED}`] : []),
        ...own.flatMap(([id, { repair }]) =>
          repair!.statements.map((line) => `[ ! -s $effects/${id} ] || ${line}`),
        ),
      ];
      const uses = [OPEN_JOURNAL, ...own.flatMap(([, { repair }]) => repair!.uses ?? [])];
      return this.unrecorded(machine, { statements, uses }, [hasProgress(last)], [file]);
    });
    return {
      title: `Record the progress in ${journalDirectory(this.plan)}`,
      steps,
      opensJournal: this.plan,
    };
  }

  /** Returns changes whose steps are recorded. */
  recorded(changes: readonly Change[]): Change[] {
    // A plan can have one step twice, and each place needs an ID of its own.
    const groups = changes.map(({ steps }) => steps.map((one) => ({ ...one })));
    const ids = new Map<Step, string>(
      groups.flatMap((steps, i) => steps.map((one, k) => [one, `${FIRST_RECORDED + i}.${k + 1}`] as const)),
    );
    const all = groups.flat().filter((one) => !isForConsole(one) && this.machines.includes(one.machine));
    const record = (one: PlanStep, k: number, steps: readonly Step[]): PlanStep => {
      if (!all.includes(one)) return one;
      if (one.repair !== undefined) this.repairable.set(ids.get(one)!, one);
      const repetition = repetitionOf(one, all.slice(all.indexOf(one) + 1));
      const { mode, until } = repetition;
      const entry = `${mode} ${ids.get(one)}${until === undefined ? "" : ` until ${ids.get(until)}`}`;
      const followers = followersOf(one, steps.slice(k + 1)).map((next) => ids.get(next)!);
      const code = recordedCode(one, repetition, followers);
      const start = [...this.nextTurn(one.machine), ...(one.guard ? [orFail(one.guard)] : []), entry];
      const typed = ({ statements, uses }: ShellCode): string =>
        subshell({ statements: [...start, ...statements], uses }, STORED);
      const standIn = one.standIn && {
        ...one.standIn,
        guardedLine: typed(recordedCode({ ...one, line: one.standIn.line }, repetition, followers)),
      };
      return { ...one, entry, code, guardedLine: typed(code), ...(standIn && { standIn }) };
    };
    return changes.map((change, i) => ({ ...change, steps: groups[i].map(record) }));
  }

  /** Returns the last change of a typed plan. It deletes the records only if every machine has come to its end. */
  ending(): Change {
    const [first, ...others] = this.machines;
    const hasEnded = (machine: string): string =>
      stopUnless(printed(`end-${machine}`, "complete", `The plan is not complete on ${machine}.`));
    const removal = command("rm", "-r", journalDirectory(this.plan));
    const stepOn = (machine: string, ...statements: string[]): PlanStep => ({
      ...block("condition", machine, "the records", statements),
      isFinal: true,
    });
    const report = (machine: string, ...statements: string[]): PlanStep => ({
      ...stepOn(machine, ...this.nextTurn(machine), ...statements, "echo complete"),
      binds: `end-${machine}`,
    });
    const steps = [
      ...others.map((name) => report(name)),
      report(first, ...others.map(hasEnded), `${removal} || exit`),
      ...others.map((name) => stepOn(name, hasEnded(first), removal)),
    ];
    return { title: "Delete the record of the progress", steps, endsJournal: true };
  }

  private refusesOn(machine: string): boolean {
    return this.isDisruptive && machine === this.machines[0];
  }

  private nextTurn(machine: string): string[] {
    const turn = (this.turns.get(machine) ?? 0) + 1;
    this.turns.set(machine, turn);
    return [`. ${journalDirectory(this.plan)}/functions || exit`, `${IN_TURN.name} ${turn}`];
  }

  /** Only the typed command has `guards` and `ending`. Records are no part of a machine's configuration, so it counts as a condition. */
  private unrecorded(
    machine: string,
    code: ShellCode,
    guards: readonly Test[],
    ending: readonly string[] = [],
  ): PlanStep {
    const statements = [
      `${journalVariables(this.plan)} run=`,
      ...guards.map(stopUnless),
      ...code.statements,
      ...ending,
    ];
    const one = block("condition", machine, "the lab", statements, ...(code.uses ?? []));
    return { ...one, code, guardedLine: one.line };
  }
}
