/**
 * Checks Raft's safety properties (Raft paper, figure 3) under random message loss, reordering, partitions,
 * restarts, compaction and membership changes. A failure names its seed.
 */

import { expect, it } from "vitest";
import type { Entry, RaftId } from "../../../src/swarm/raft/messages.ts";
import { Prng } from "../../../src/util/prng.ts";
import { sampleSize } from "../../support/sample.ts";
import { Group } from "./group.ts";

const RUNS = sampleSize(30, 100);
const STEPS = 600;

function describeEntry({ term, type, data }: Entry): string {
  return `term ${term}: ${type === "EntryNormal" ? data : `${data.type} ${data.nodeId}`}`;
}

/** Checks each state of a group against all its earlier states. */
class SafetyChecker {
  /** The longest sequence of payloads that any member has applied. */
  applied: readonly unknown[] = [];
  private readonly group: Group;
  private readonly seed: number;
  private readonly leaders = new Map<number, RaftId>();
  /** The content of every entry seen so far, and the term of its predecessor, by term and index. */
  private readonly facts = new Map<string, string | number>();
  /** Committed entries by index, each with the term in which it was first seen committed. */
  private readonly committed = new Map<number, { readonly entry: Entry; readonly term: number }>();

  constructor(group: Group, seed: number) {
    this.group = group;
    this.seed = seed;
  }

  check(): void {
    this.checkElectionSafety();
    this.checkLogMatching();
    this.checkLeaderCompleteness();
    this.checkStateMachineSafety();
  }

  /** A term has at most one leader. */
  private checkElectionSafety(): void {
    for (const { term, config } of this.group.leaders) {
      const first = this.leaders.get(term) ?? config.id;
      expect(config.id, `seed ${this.seed}: two leaders in term ${term}`).toBe(first);
      this.leaders.set(term, config.id);
    }
  }

  /**
   * Logs that share an entry are identical up to it. That follows by induction if an index and term always have
   * the same content and the same preceding term.
   */
  private checkLogMatching(): void {
    for (const { log } of this.group.members.values())
      for (const entry of log.storage.entries) {
        const name = `entry ${entry.term}/${entry.index}`;
        this.expectConstant(`content of ${name}`, describeEntry(entry));
        const previous = log.termOf(entry.index - 1);
        if (previous !== null) this.expectConstant(`term before ${name}`, previous);
      }
  }

  private expectConstant(fact: string, value: string | number): void {
    const first = this.facts.get(fact);
    if (first === undefined) this.facts.set(fact, value);
    else if (value !== first)
      expect.fail(`seed ${this.seed}: log matching: ${fact} is ${value}, was ${first}`);
  }

  /** A leader has every entry committed up to its term. State machine safety covers the compacted ones. */
  private checkLeaderCompleteness(): void {
    for (const { log, term } of this.group.members.values())
      for (const entry of log.storage.entries)
        if (entry.index <= log.committed && !this.committed.has(entry.index))
          this.committed.set(entry.index, { entry, term });
    for (const leader of this.group.leaders)
      for (const [index, { entry, term }] of this.committed)
        if (term <= leader.term && index >= leader.log.firstIndex && leader.log.termOf(index) !== entry.term)
          expect.fail(
            `seed ${this.seed}: leader completeness: term ${leader.term} lacks entry ${entry.term}/${index}`,
          );
  }

  /** All members apply the same payloads in the same order. */
  private checkStateMachineSafety(): void {
    for (const list of this.group.applied.values()) {
      const [short, long] = list.length < this.applied.length ? [list, this.applied] : [this.applied, list];
      expect(long.slice(0, short.length), `seed ${this.seed}: applied entries diverge`).toEqual(short);
      this.applied = long;
    }
  }
}

/** Runs one random schedule, then heals the group and checks that it commits again. Returns the applied payloads. */
function runSchedule(seed: number): readonly unknown[] {
  const prng = new Prng(seed, "raft");
  const size = 1 + prng.below(5);
  const ids = Array.from({ length: size }, (_, i) => BigInt(i + 1));
  const group = new Group((bound) => prng.below(bound), 300);
  for (const id of ids) group.add(id, ids);
  const checker = new SafetyChecker(group, seed);
  let proposals = 0;
  const tick = (count: number): void => {
    for (let i = 0; i < count; i++) for (const id of ids) group.on(id, (raft) => raft.tick());
  };
  const actions = [
    () => tick(prng.below(8)),
    () => group.on(prng.pick(ids), (raft) => raft.tick()),
    () => {
      prng.shuffle(group.queue);
      if (prng.below(4) === 0) for (const message of group.queue.splice(3)) group.lose(message);
      group.deliver();
    },
    () => group.deliver(),
    () => group.deliver(),
    () =>
      group.leaders.at(-1) && group.on(group.leaders.at(-1)!.config.id, (raft) => raft.propose(++proposals)),
    () => group.on(prng.pick(ids), (raft) => raft.propose(++proposals)),
    () => group.restart(prng.pick(ids)),
    () => group.cut.add(`${prng.pick(ids)} ${prng.pick(ids)}`),
    () => {
      // An isolated leader appends entries that conflict with those of its successor.
      const isolated = group.leaders.at(-1)?.config.id;
      if (isolated === undefined) return;
      group.cut.clear();
      for (const id of ids) group.cut.add(`${isolated} ${id}`).add(`${id} ${isolated}`);
      group.on(isolated, (raft) => raft.propose(++proposals));
      tick(10);
    },
    () => group.cut.clear(),
    () => group.cut.clear(),
    () => group.cut.clear(),
    () => group.compact(prng.pick(ids), prng.below(5)),
    () => group.on(prng.pick(ids), (raft) => raft.transferLeadership(prng.pick(ids))),
    () => {
      const nodeId = prng.pick(ids);
      const type = prng.below(2) === 0 ? "ConfChangeAddNode" : "ConfChangeRemoveNode";
      const leader = group.leaders[0];
      // The application must not remove the last members, so the schedule does not either.
      if (leader === undefined || (type === "ConfChangeRemoveNode" && leader.members.progress.size < 3))
        return;
      if (nodeId !== leader.config.id)
        group.on(leader.config.id, (raft) => raft.proposeConfChange({ type, nodeId, context: null }));
    },
  ];
  for (let i = 0; i < STEPS; i++) {
    prng.pick(actions)();
    checker.check();
  }
  group.cut.clear();
  // Once healed, the group must elect a leader and commit again.
  for (let i = 0; i < 120; i++) {
    tick(1);
    for (let round = 0; round < 4; round++) group.deliver();
    checker.check();
  }
  const leader = group.leaders.find(({ members }) => members.progress.size > 0);
  expect(leader, `seed ${seed}: no leader`).toBeDefined();
  group.on(leader!.config.id, (raft) => raft.propose("last"));
  for (let round = 0; round < 20; round++) {
    group.on(leader!.config.id, (raft) => raft.tick());
    group.deliver();
  }
  for (const id of leader!.members.progress.keys())
    expect(group.applied.get(id)!.at(-1), `seed ${seed}: member ${id}`).toBe("last");
  return checker.applied;
}

it(`keeps the safety properties in ${RUNS} random schedules with 1 to 5 members`, () => {
  let applied = 0;
  for (let seed = 1; seed <= RUNS; seed++) applied += runSchedule(seed).length;
  // Schedules that commit nothing would pass trivially.
  expect(applied).toBeGreaterThan(5 * RUNS);
});
