/** Writes the read-only commands that confirm each machine's identity, and compare a real cluster with its lab. */

import { type Change, DISCARD_VARIABLE, type Protection } from "../../check/deployment/deployment.ts";
import type { Assumed, Facts, Premises } from "../../check/deployment/facts.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { block, type PlanStep, type Step, subshell } from "../../inspect/fix/remedy.ts";
import {
  FAIL,
  RETRY,
  type ShellCode,
  type ShellFunction,
  shellFunction,
} from "../../inspect/fix/shell-function.ts";
import { command, installed, messageWords, printed, type Test } from "../../inspect/fix/shell-line.ts";
import type { Lab } from "../../lab/lab.ts";
import { runQuietly } from "../../lab/live/quiet-shell.ts";
import { attachmentsIn, segmentOf } from "../../lab/network/underlay.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { HAS_RUN_HERE, type Journal } from "./journal.ts";
import { RESUMED } from "./journal-functions.ts";

const QUERY_LIMIT_NS = 30 * SEC;

const ADVICE =
  "Add to the lab file what only the cluster has, remove what only the lab has, and run meshwire check again.";
const LATER_ADVICE =
  "Do not undo the finished steps, and do not add them to the lab file: the new plan takes them over.";
const MIDWAY_ADVICE = "Remove what only the cluster has, and add it again when the plan is complete.";
const COMPLETED = "This plan has already been applied here, so there may be nothing left to do.";
const STRANGER = "Call the right machine, or correct the lab file.";

const DIFFERS = shellFunction("differs MESSAGE reports a difference from the lab.", [
  `printf '%s\\n' "$*" >&2; differences=yes`,
]);
const LINES = shellFunction("lines WORD... prints each word as a line.", [`printf '%s\\n' "$@"`]);
const ONLY = shellFunction(
  "only OWNER LIST OTHER reports the lines of a list that the other one lacks.",
  [
    `extra=$(lines "$2" | grep . | grep -vxF -e "$3") || return 0`,
    `differs "$(lines "$extra" | sed "s/^/Only $1 has /")"`,
  ],
  DIFFERS,
  LINES,
);
const WITHIN = shellFunction(
  "within LINE... tests that $real has no other lines.",
  [`only 'the cluster' "$real" "$(lines "$@")"`],
  ONLY,
);
const INCLUDES = shellFunction(
  "includes LINE... tests that $real has these lines.",
  [`only 'the lab' "$(lines "$@")" "$real"`],
  ONLY,
);
const SAME = shellFunction(
  "same LINE... tests both. Once the plan is $midway, it has removed some lines itself.",
  ['within "$@"; [ -n "$midway" ] || includes "$@"'],
  WITHIN,
  INCLUDES,
);

const IS_NAMED = shellFunction(
  "is_named HOSTNAME stops on any other machine.",
  [`[ "$(hostname)" = "$1" ] || fail "This machine is $(hostname), not $1." ${command(STRANGER)}`],
  FAIL,
);

const HAS_ADDRESSES = shellFunction(
  "has_addresses ADDRESS... tests that this machine has them.",
  [
    'for address in "$@"; do',
    `  ip -o addr | grep -qF -e " $address/" -e " $address peer " || differs "Only the lab has the address $address"`,
    "done",
  ],
  DIFFERS,
);

const CONCLUDE = shellFunction(
  "conclude MACHINE stops if a difference was reported.",
  [
    '[ -n "$differences" ] || return 0',
    'lines "The plan stops, because $1 differs from the lab." >&2',
    `if [ -n "$midway" ]; then lines ${messageWords(MIDWAY_ADVICE)}`,
    `elif [ -e $journal/machine ]; then lines ${messageWords(`${ADVICE} ${LATER_ADVICE}`)}`,
    `elif ${HAS_RUN_HERE}; then lines ${messageWords(COMPLETED)}`,
    `else lines ${messageWords(ADVICE)}`,
    "fi >&2",
    "exit 1",
  ],
  LINES,
);

/** Returns the statements that put a list into `$real`. */
const reading = ({ query, filter }: Facts, onFailure: string): string[] => [
  `real=$(${query}) || ${onFailure}`,
  ...(filter === undefined ? [] : [`real=$(lines "$real" | ${filter})`]),
];

const factStatements = (facts: Facts): string[] => [
  ...reading(facts, "differences=yes"),
  command(facts.relation, ...new Set(facts.lines)),
];

/** Keeps the order of the planner's lines, and those of its allowances and demands that the output satisfies. */
function withOutput(facts: Facts, output: readonly string[]): Facts {
  const { lines, relation } = facts;
  const kept = relation === "within" ? lines : lines.filter((line) => output.includes(line));
  return { ...facts, lines: distinct([...kept, ...(relation === "includes" ? [] : output)]) };
}

/** Reports whether a machine can run commands when the plan starts. */
export const isAwake = (lab: Lab, name: string): boolean =>
  lab.machine(name).isOn && !lab.machine(name).isFrozen;

/** Takes the expected lines from the lab's own output, so that a lab equals itself. A query that cannot run yet keeps the planner's. */
export function askedInLab(lab: Lab, { nodes, cluster, isLate }: Premises): Premises {
  const asked = (assumed: Assumed): Assumed => {
    const { machine, uses = [] } = assumed;
    if (!isAwake(lab, machine)) return assumed;
    const facts = assumed.facts.map((one) => {
      const line = subshell({
        statements: [...reading(one, "exit"), 'lines "$real"'],
        uses: [LINES, ...uses],
      });
      const output = runQuietly(lab, machine, line, QUERY_LIMIT_NS);
      return output === null ? one : withOutput(one, output.split("\n").filter(Boolean));
    });
    return { ...assumed, facts };
  };
  return { nodes: nodes.map(asked), cluster: isLate ? cluster : asked(cluster), isLate };
}

const comparing = (comment: string, { setUp = [], uses = [], facts }: Assumed): ShellFunction =>
  shellFunction(
    comment,
    [
      ...setUp,
      ...facts.filter((one) => one.neverGrows).flatMap(factStatements),
      '[ -z "$midway" ] || return 0',
      ...facts.filter((one) => !one.neverGrows).flatMap(factStatements),
    ],
    FAIL,
    RETRY,
    SAME,
    ...uses,
  );

const needStatement = ({ line, failure }: Test): string => `${line} || differs ${messageWords(failure)}`;

/** Returns the addresses by which a machine is known. */
export const addressesOf = (lab: Lab, machine: string): string[] =>
  attachmentsIn(lab.machine(machine).hostNs).flatMap(({ dev, addr }) =>
    segmentOf(lab, dev) === undefined ? [] : formatIp(addr),
  );

/** A lab's name for a router or a hub is only a label, so their addresses must do. */
function nameTest(lab: Lab, machine: string): ShellCode {
  const { imported, orchestrator } = lab.spec.machines.find(({ name }) => name === machine)!;
  const hostname = imported?.dump.machine ?? (orchestrator && lab.machine(machine).hostname);
  return hostname ? { statements: [command(IS_NAMED.name, hostname)], uses: [IS_NAMED] } : { statements: [] };
}

export class Comparison {
  private readonly premises: Premises | null;
  /** By machine. Nodes with equal premises share a function. */
  private readonly ofNodes = new Map<string, ShellFunction>();

  /** Without `premises`, it only confirms that the machines are those of the lab, and can run the plan. */
  constructor(premises: Premises | null) {
    this.premises = premises;
    const groups = groupBy(premises?.nodes ?? [], ({ setUp, facts }) => JSON.stringify([setUp, facts]));
    for (const [i, group] of groups.entries()) {
      const compare = comparing(
        `compare_node${i === 0 ? "" : i + 1} compares what a node knows by itself with the lab.`,
        group[0],
      );
      for (const { machine } of group) this.ofNodes.set(machine, compare);
    }
  }

  /** Returns the first change of a plan that has these steps. */
  first(
    lab: Lab,
    journal: Journal,
    machines: readonly string[],
    steps: readonly Step[],
    protection?: Protection,
  ): Change {
    const { premises } = this;
    const needs = machines.map((name) => [
      installed("flock"),
      ...steps.flatMap((one) => (one.machine === name && one.needs) || []),
    ]);
    const tests = needs.map((all) => [...new Set(all.map(needStatement))]);
    const common = tests[0].filter((test) => tests.every((all) => all.includes(test)));
    const prerequisites = shellFunction(
      "prerequisites tests what the plan needs on every machine.",
      common,
      DIFFERS,
    );
    const stepOn = (machine: string, i: number): PlanStep => {
      const calls = [...this.functionsOn(machine, premises?.isLate === false), prerequisites];
      const guard = protection?.guards.get(machine);
      // A further run may follow days later, so it looks for volumes again.
      const always = [nameTest(lab, machine), ...(guard === undefined ? [] : [guard])];
      const inquiry = journal.inquiry(
        machine,
        {
          statements: always.flatMap(({ statements }) => statements),
          uses: always.flatMap(({ uses = [] }) => uses),
        },
        {
          statements: [
            [
              command(HAS_ADDRESSES.name, ...addressesOf(lab, machine)),
              ...calls.map(({ name }) => name),
            ].join("; "),
            ...tests[i].filter((test) => !common.includes(test)),
            command(CONCLUDE.name, machine),
          ],
          uses: [HAS_ADDRESSES, ...needs[i].flatMap(({ uses = [] }) => uses), ...calls, CONCLUDE],
        },
      );
      return {
        ...inquiry,
        ...(guard && { trialVariables: `${DISCARD_VARIABLE}=${protection!.names.join()}` }),
      };
    };
    return {
      title: `Compare the ${premises === null ? "machines" : "cluster"} with the lab, and stop if they differ`,
      steps: machines.map(stepOn),
    };
  }

  /** Returns the steps that compare again before the first disruption. Unless the plan `mayPause`, only a further run needs them. */
  later(mayPause: boolean): PlanStep[] {
    return this.again((line) => (mayPause || this.premises?.isLate ? line : `if resumed; then ${line}; fi`));
  }

  /** Returns the steps with which a further run looks for what was added to a cluster that the plan has already changed. */
  midway(): PlanStep[] {
    return this.again((line) => `if resumed; then midway=yes; ${line}; fi`);
  }

  private again(statementOf: (line: string) => string): PlanStep[] {
    if (this.premises === null) return [];
    const { cluster } = this.premises;
    const machines = [
      ...[...this.ofNodes.keys()].filter((name) => name !== cluster.machine),
      cluster.machine,
    ];
    return machines.map((machine, i): PlanStep => {
      const calls = this.functionsOn(machine, true);
      const line = [...calls.map(({ name }) => name), command(CONCLUDE.name, machine)].join("; ");
      const previous = machines[i - 1];
      return {
        ...block(
          "condition",
          machine,
          "the lab",
          [`${statementOf(line)}; echo same`],
          ...calls,
          CONCLUDE,
          RESUMED,
        ),
        ...(machine !== cluster.machine && { binds: `compared-${machine}` }),
        ...(i > 0 && {
          guard: printed(`compared-${previous}`, "same", `The comparison on ${previous} has not passed.`),
        }),
      };
    });
  }

  private functionsOn(machine: string, hasControlPlane: boolean): ShellFunction[] {
    const own = this.ofNodes.get(machine);
    const cluster = this.premises?.cluster;
    return [
      ...(own === undefined ? [] : [own]),
      ...(hasControlPlane && cluster?.machine === machine
        ? [comparing("compare_cluster compares what the control plane knows with the lab.", cluster)]
        : []),
    ];
  }
}
