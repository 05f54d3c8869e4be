/** A remedy is a list of typed steps. No decision reads their shell text, which shell-line.ts writes. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { NftTable } from "../../engine/netfilter/nft/nft-table.ts";
import { type IpAddr, type IpFamily, ipFamily, isIp6 } from "../../engine/wire/ip-address.ts";
import { deviceArguments } from "../../userland/net/ip/link-args.ts";
import { iptablesProgram } from "../../userland/net/iptables/backend.ts";
import { distinct } from "../../util/group-by.ts";
import type { FixCommand } from "../types.ts";
import { oneLineDefinition, type ShellCode, type ShellFunction, withCallees } from "./shell-function.ts";
import {
  command,
  concatenated,
  polled,
  renamed,
  retried,
  type Test,
  untilPassed,
  WAIT_LIMIT_S,
  type Word,
  wordsOf,
} from "./shell-line.ts";

export const RULE_KINDS = ["iptables", "ip6tables", "nft", "ufw", "firewalld"] as const;
/** The steps that the lab's console runs. `hardware` is a link, or a machine's power. */
const CONSOLE_KINDS = ["gateway", "hardware", "wait"] as const;
/** `route` includes policy rules, and `entry` is one of the neighbour or conntrack table. */
type KernelKind = "sysctl" | "module" | "route" | "interface" | "entry" | "wireguard" | "ipsec" | "ipvs";
/**
 * `workload` goes through an orchestrator's own commands, such as `docker` and `kubectl`. A `condition` changes nothing:
 * it tests something, or waits for it.
 */
type ProgramKind = "file" | "daemon" | "workload" | "condition";
export type StepKind = (typeof RULE_KINDS | typeof CONSOLE_KINDS)[number] | KernelKind | ProgramKind;

export interface Step {
  readonly kind: StepKind;
  /** The machine that it changes; `lab` for a link or a wait. */
  readonly machine: string;
  /** The file of the namespace that it changes; null for the host's. */
  readonly netns: string | null;
  /** What it changes, such as a netfilter table, a parameter, a prefix, a device or a service. */
  readonly object: string;
  /** Who maintains that object. A step only ever restores an orchestrator's, so the connections that it opens are intended. */
  readonly owner: "user" | "orchestrator";
  /** The command, as typed inside the namespace. */
  readonly line: string;
  /** The arguments from which `line` was written, if it runs one program. */
  readonly words?: readonly Word[];
  /** What a person would type, if that differs from `line`; null if only a script needs the step. */
  readonly plain?: string | null;
  /** It moves a manager or protects data, so its plan must not be typed without its guards. */
  readonly needsScript?: true;
  /** The devices, addresses and other values that it names. */
  readonly operands?: readonly string[];
  /** Present if the lab cannot run `line`, because it lacks the program or `line` has a placeholder for a secret. */
  readonly standIn?: StandIn;
  /** The lines that repeat it at boot, if they differ from `line`. Empty if it must not be repeated. */
  readonly atBoot?: readonly string[];
  /** The tunnel whose wg-quick unit it enables. */
  readonly enablesTunnel?: string;
  /** For an exception in a firewall: the `identityOf` the rule that it overtakes, and the destination port that it admits. */
  readonly passes?: { readonly rule: string; readonly port: number };
  /** For an exception that admits one client: the same for all clients of its kind. The gate chooses between them. */
  readonly wider?: Step;
  /** The variant of iptables that it calls, if that may differ from `kind`. */
  readonly program?: string;
  /** Its form in a script, and in a plan with a journal, if that differs from `line`. */
  readonly code?: ShellCode;
  /** It may take longer than {@link WAIT_LIMIT_S}. */
  readonly isSlow?: boolean;
  /** What its machine must have. A plan tests that before its first change. */
  readonly needs?: readonly Test[];
  /** Its precondition on other machines. The journal covers the earlier steps on its own. */
  readonly guard?: Test;
  /** Its test of completion, if the exit status does not tell, or a second run would fail. */
  readonly done?: Test;
  /** A line that tests whether the change of an earlier run is still there. */
  readonly present?: string;
  /** If it has run before, a further run starts with this code, because a part of it alone would fail the earlier tests. */
  readonly repair?: ShellCode;
  /** A further run repeats it, unless a later step that `alters` one of these subjects has begun. */
  readonly restsOn?: readonly string[];
  /** The subject whose state it replaces, such as a node's membership. */
  readonly alters?: string;
  /** The line to type, with all guards of its plan. Only such a step runs its `guard`, `done` and `present`. */
  readonly guardedLine?: string;
}

/** What a trial runs instead of the printed command. */
export interface StandIn extends Pick<Step, "words" | "guardedLine"> {
  /** A command with the same effect in the lab. It can hold a secret, so it is never printed. */
  readonly line: string;
  /** Sentences for the reader: where to get the value, or that the printed command was not run. */
  readonly note: string;
}

/** A change that may remove a cause. */
export interface Remedy {
  readonly steps: readonly Step[];
  /** How it disrupts running services; absent if it does not. */
  readonly disruption?: string;
  /**
   * - `removes` the faulty setting for all senders. `explain` prefers that if it opens nothing else in the lab.
   * - `admits` packets ahead of the rule that dropped them, which proves only where they were dropped.
   * - `reconnects` the ports of a bridge that nobody meant to filter, so what it opens is intended.
   * - `completes` the author's own objects. If that is certain, it may open what they were written to open.
   * - `corrects` one of them that serves no machine of the lab, with the same freedom.
   * - `resumes` a tunnel as the lab declares it, so a path that has only bypassed it is no loss.
   */
  readonly effect?: "completes" | "corrects" | "removes" | "admits" | "reconnects" | "resumes";
  /** What its steps do together, as an imperative such as `recreate the network web`. Default: a list of their kinds. */
  readonly action?: string;
  /** What the operator must observe from then on, in sentences. A plan prints it with the steps. */
  readonly note?: string;
  /** It serves only some clients, or imitates a program at length, so even a disruptive remedy comes first. */
  readonly isWorkaround?: true;
  /** The part of the fault that it leaves, in sentences. */
  readonly remainder?: string;
  /** It returns to settings with which the request has worked. */
  readonly isRestoration?: true;
  /** The addresses whose successors it serves, or that it returns to their owner. The connections to them are no loss. */
  readonly formerAddresses?: readonly IpAddr[];
  /** How to make it last, in sentences, if that differs from the usual place for its steps. */
  readonly persistence?: string;
  /** A machine that it changes, and that is not the operator's. Such a remedy is never printed. */
  readonly thirdParty?: string;
}

/** Shell text, or the arguments of one program. */
type Line = string | readonly Word[];

const written = (line: Line): Pick<Step, "line" | "words"> =>
  typeof line === "string" ? { line } : { line: command(...line), words: line };

/** Returns a step for each line. `at` is a namespace, or a machine's name for its host namespace. */
export function step(kind: StepKind, at: NetNs | string, object: string, ...lines: Line[]): Step[] {
  const machine = typeof at === "string" ? at : at.kernel.name;
  const netns = typeof at === "string" || at.name === "host" ? null : at.path;
  return lines.map((line) => ({ kind, machine, netns, object, owner: "user", ...written(line) }));
}

/** Returns the step that runs one program with these arguments. */
export const run = (kind: StepKind, at: NetNs | string, object: string, ...words: Word[]): Step[] =>
  step(kind, at, object, words).map((one) => ({
    ...one,
    operands: words.flatMap((word) => (typeof word === "string" ? word.split(/[\s,/"]+/) : [])),
  }));

/** Returns one line that runs code in a subshell, so that `exit` keeps the terminal open. It defines its functions, except `known`. */
export function subshell({ statements, uses = [] }: ShellCode, known: readonly ShellFunction[] = []): string {
  const definitions = withCallees(uses).filter((one) => !known.includes(one));
  return `(${[...definitions.map(oneLineDefinition), ...statements].join("; ")})`;
}

/** Returns the step that runs several statements, or calls functions. */
export const block = (
  kind: StepKind,
  machine: string,
  object: string,
  statements: readonly string[],
  ...uses: ShellFunction[]
): Step => ({
  ...step(kind, machine, object, subshell({ statements, uses }))[0],
  code: { statements, uses },
  ...(kind === "condition" && { plain: null }),
});

/** Returns the code that calls one function. */
export const invocation = (callee: ShellFunction, ...words: Word[]): ShellCode => ({
  statements: [command(callee.name, ...words)],
  uses: [callee],
});

/** Returns the step that tests something with one function. */
export const tested = (machine: string, object: string, callee: ShellFunction, ...words: Word[]): Step[] => [
  block("condition", machine, object, invocation(callee, ...words).statements, callee),
];

export const withTests = (
  steps: readonly Step[],
  tests: Pick<Step, "needs" | "guard" | "done" | "present">,
): Step[] => steps.map((one) => ({ ...one, ...tests }));

/** Marks steps whose result must hold until a later step alters one of `subjects`, or else to the end of the plan. */
export const lastingUntil = (subjects: readonly string[], steps: readonly Step[]): Step[] =>
  steps.map((one) => ({ ...one, restsOn: [...(one.restsOn ?? []), ...subjects] }));

export const notAtBoot = (steps: readonly Step[]): Step[] => steps.map((one) => ({ ...one, atBoot: [] }));

/** Marks steps that give a subject a new state, which must hold until the next such step. */
export const altering = (subject: string, steps: readonly Step[]): Step[] =>
  lastingUntil([subject], steps).map((one) => ({ ...one, alters: subject }));

export const scriptOnly = (steps: readonly Step[]): Step[] =>
  steps.map((one) => ({ ...one, needsScript: true }));

/** Gives a step the line that trials run in its place. */
export const withStandIn = (steps: readonly Step[], line: Line, note: string): Step[] =>
  steps.map((one) => ({ ...one, standIn: { ...written(line), note } }));

/** Writes a step again with other addresses or names in its arguments, which are then quoted as they need. */
export function withNames(one: Step, rename: (text: string) => string): Step {
  const again = ({ line, words }: Step | StandIn) => written(words ? renamed(words, rename) : rename(line));
  return {
    ...one,
    ...again(one),
    ...(one.standIn && { standIn: { ...one.standIn, ...again(one.standIn) } }),
  };
}

/** Returns the step that waits until a test passes on a machine, and fails after `limitS` seconds. */
export function waitUntil(
  machine: string,
  object: string,
  test: Test,
  limitS: number = WAIT_LIMIT_S,
): Step[] {
  const code = retried(test, limitS);
  const line = test.uses === undefined ? polled(test.line, limitS, test.failure) : subshell(code);
  const plain = test.uses === undefined ? untilPassed(test.plain ?? test.line) : null;
  return [{ ...step("condition", machine, object, line)[0], plain, code, isSlow: limitS > WAIT_LIMIT_S }];
}

/** Returns the name of an interface's parameter. sysctl writes a dot in an interface name as a slash. */
export const confName = (dev: string | undefined, key: string, family: IpFamily = 4): string =>
  `net.ipv${family}.conf.${(dev ?? "all").replaceAll(".", "/")}.${key}`;

export const sysctl = (at: NetNs | string, name: string, value: string | number): Step[] =>
  run("sysctl", at, name, "sysctl", "-w", concatenated(`${name}=`, value));

/** Returns the step that runs a variant of iptables or ip6tables, such as `iptables-legacy`. */
export function xtables(at: NetNs | string, program: string, table: string, words: readonly Word[]): Step[] {
  const kind = program.startsWith("ip6") ? "ip6tables" : "iptables";
  const option = table === "filter" ? [] : ["-t", table];
  return run(kind, at, table, program, ...option, ...words).map((one) => ({ ...one, program }));
}

export function iptables(at: NetNs | string, table: string, args: string | Word[], like: IpAddr = 0): Step[] {
  const family = isIp6(like) ? "ip6" : "ip";
  const program = typeof at === "string" ? `${family}tables` : iptablesProgram(at, family);
  return xtables(at, program, table, typeof args === "string" ? wordsOf(args) : args);
}

/** Returns the step `nft VERB NOUN FAMILY TABLE WORDS`. */
export const nft = (ns: NetNs, table: NftTable, verb: string, noun: string, ...words: Word[]): Step[] =>
  run("nft", ns, table.name, "nft", verb, noun, table.family, table.name, ...words);

/** Returns the step that changes a route or a policy rule. `args` follow `ip`. */
export const routing = (at: NetNs | string, object: string, args: string, family: IpFamily = 4): Step[] =>
  run("route", at, object, "ip", ...(family === 6 ? ["-6"] : []), ...wordsOf(args));

export const ipRule = (at: NetNs | string, object: string, args: string, like: IpAddr): Step[] =>
  routing(at, object, `rule add ${args}`, ipFamily(like));

export const ipRoute = (at: NetNs | string, verb: string, prefix: string, hop = ""): Step[] =>
  routing(at, prefix, `route ${verb} ${prefix} ${hop}`, /:/.test(prefix + hop) ? 6 : 4);

export const ipLink = (at: NetNs | string, dev: string, setting: string): Step[] =>
  run("interface", at, dev, "ip", "link", "set", ...deviceArguments(dev), ...wordsOf(setting));

export const bridgeLink = ({ ns, name }: NetDevice, setting: string): Step[] =>
  run("interface", ns, name, "bridge", "link", "set", "dev", name, ...wordsOf(setting));

export const permanentNeighbour = ({ ns, name }: NetDevice, ip: string, mac: string): Step[] =>
  run("entry", ns, ip, "ip", "neigh", "replace", ip, "lladdr", mac, "dev", name, "nud", "permanent");

export const permanentRemote = ({ ns, name }: NetDevice, mac: string, vtep: string): Step[] =>
  run("entry", ns, mac, "bridge", "fdb", "replace", mac, "dev", name, "dst", vtep, "self", "permanent");

export const ipAddr = (at: NetNs | string, verb: "add" | "del", cidr: string, dev: string): Step[] =>
  run("interface", at, cidr, "ip", "addr", verb, cidr, "dev", dev);

export const neighbourRemoval = ({ ns, name }: NetDevice, address: string): Step[] =>
  run("entry", ns, address, "ip", "neigh", "del", address, "dev", name);

export const qdiscRemoval = ({ ns, name }: NetDevice): Step[] =>
  run("interface", ns, name, "tc", "qdisc", "del", "dev", name, "root");

export const setGateway = (machine: string, key: string, value: string): Step[] =>
  step("gateway", machine, key, `set ${machine} ${key}=${value}`).map((one) => ({
    ...one,
    operands: value.split(","),
  }));

/** The time for an orchestrator to replace containers, and for all nodes to learn of it, in seconds. */
export const CONVERGE_S = 30;

export const wait = (seconds: number): Step[] => step("wait", "lab", "", `wait ${seconds}s`);

/** Gives each remedy the time in which a daemon or a tunnel notices it, unless that is 0. */
export const thenWait = (remedies: readonly Remedy[], seconds: number): Remedy[] =>
  remedies.map((one) => (seconds === 0 ? one : { ...one, steps: [...one.steps, ...wait(seconds)] }));

export const remedy = (...parts: (readonly Step[])[]): Remedy => ({ steps: parts.flat() });

export const disruptive = (disruption: string, ...all: Step[][]): Remedy => ({
  ...remedy(...all),
  disruption,
});

/** Returns a remedy that writes what an orchestrator or an IKE daemon would have written. */
export const restoration = (...parts: (readonly Step[])[]): Remedy => ({
  steps: parts.flat().map((one) => ({ ...one, owner: "orchestrator" })),
});

/** Returns the `persistence` of a remedy that restores the rules of a program. */
export const rewriteAdvice = (program: string): string =>
  `${program} writes its rules again when it restarts. If they vanish again, find the program that removes them, such as a firewall script or a second daemon.`;

export const isKind = ({ kind }: Step, ...kinds: StepKind[]): boolean => kinds.includes(kind);

export const changes = ({ steps }: Remedy, ...kinds: StepKind[]): boolean =>
  steps.some((one) => isKind(one, ...kinds));

export const onlyWaits = ({ steps }: Remedy): boolean => steps.every(({ kind }) => kind === "wait");

export const isForConsole = (one: Step): boolean => isKind(one, ...CONSOLE_KINDS);

/** Reports whether a step runs in a namespace. */
export const runsIn = ({ machine, netns }: Step, ns: NetNs): boolean =>
  machine === ns.kernel.name && netns === (ns.name === "host" ? null : ns.path);

/** Returns a line that runs in the namespace of a step. */
export const entered = ({ netns }: Step, line: string): string =>
  netns === null ? line : `${command("nsenter", `--net=${netns}`)} ${line}`;

const commandOf = (one: Step, { line, guardedLine }: Step | StandIn): FixCommand => ({
  machine: isForConsole(one) ? "lab" : one.machine,
  command: guardedLine ?? entered(one, line),
});

/** Returns the commands to print. */
export const commandsOf = ({ steps }: Remedy): FixCommand[] => steps.map((one) => commandOf(one, one));

/** Returns the commands that a trial runs. Never print them. */
export const trialCommandsOf = ({ steps }: Remedy): FixCommand[] =>
  steps.map((one) => commandOf(one, one.standIn ?? one));

/** Returns the sentences to print after the commands. */
export const notesOf = ({ steps }: Remedy): string[] => [
  ...new Set(steps.flatMap(({ standIn }) => standIn?.note ?? [])),
];

export interface PlanStep extends Step {
  /** The call of the journal that precedes its `code`, such as `once 3.1`. */
  readonly entry?: string;
  /** Later steps write `<NAME>` for the output of this one, which only a run can tell. */
  readonly binds?: string;
  /** The variables that a trial sets in place of the operator, as a line of the shell. */
  readonly trialVariables?: string;
  /** It tests the result of the whole plan, so a trial runs it only once its own checks have passed. */
  readonly isFinal?: true;
}

/** Equal for the same commands in the same places, so that none is tried or printed twice. */
export const stepsKey = (...steps: readonly Step[]): string => JSON.stringify(commandsOf({ steps }));

export const distinctSteps = (steps: readonly Step[]): Step[] => distinct(steps, stepsKey);
