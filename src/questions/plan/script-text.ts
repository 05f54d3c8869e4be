/** Writes a plan as a POSIX script, which runs on the operator's computer and calls the machines with ssh. */

import { DISCARD_VARIABLE, type Discard, type Leftovers } from "../../check/deployment/deployment.ts";
import { COUNT, COUNTED, SEND } from "../../check/deployment/port-probes.ts";
import { entered, type PlanStep, type Step } from "../../inspect/fix/remedy.ts";
import { type ShellFunction, withCallees } from "../../inspect/fix/shell-function.ts";
import { command } from "../../inspect/fix/shell-line.ts";
import { numbersOf } from "../../repair/plan/plain.ts";
import { folded } from "../../repair/shell/folding.ts";
import { journalDirectory, journalVariables } from "../../repair/shell/journal.ts";
import { RECORDING } from "../../repair/shell/journal-functions.ts";
import { freeName } from "../../repair/shell/lasting.ts";
import { probeOf } from "../../repair/shell/port-test.ts";
import { changesCluster } from "../../repair/shell/repetition.ts";
import { AWAIT_PORT, GATEWAY_WAIT_S, LIMIT_S, RUNNER, START } from "../../repair/shell/script-runner.ts";
import { aligned } from "../../util/aligned.ts";
import { groupBy } from "../../util/group-by.ts";
import { wrap } from "../../util/wrap.ts";
import { discardLines } from "./discards.ts";
import { type Handover, isManual, type Script, type ScriptItem } from "./script.ts";
import { disruptionText } from "./table.ts";

const commentOf = (text: string): string[] =>
  wrap(`  ${text}`, "  ")
    .split("\n")
    .map((line) => `# ${line.slice(2)}`);

const HEADER = [
  "This script applies a plan of `meshwire check`. Run it with sh on a computer that reaches each machine with ssh, as root or as a user whose sudo needs no password.",
  "It stops at the first command that fails, and you can stop it with Ctrl-C. A further run skips the changes that are in place, and repeats the tests and settings that later steps need.",
  `MESHWIRE_SSH replaces the command ssh. MESHWIRE_WAIT is the longest wait for a change on a gateway (default: ${GATEWAY_WAIT_S} s). MESHWIRE_LIMIT is the longest time for a command (default: ${LIMIT_S.usual} s, or ${LIMIT_S.slow} s for updates and copies). ${DISCARD_VARIABLE} names the services whose anonymous volumes the plan may delete.`,
  "The function `plan` has the steps. `on MACHINE` runs its further arguments there, or the lines up to END, and `ask` keeps their output. A further run repeats a `check`, makes an `ensure` again if it is gone, and skips a `once`. `until` names the later command that makes one obsolete. The functions that the machines call follow in `library`.",
];

/** Returns a call that gets `statements` as its standard input. */
function withInput(call: string, statements: readonly string[]): string[] {
  const end = freeName("END", (one) => statements.join("\n").split("\n").includes(one));
  return [...folded(`${call} <<'${end}'`), ...statements, end];
}

function definitionOf({ name, comment, lines }: ShellFunction): string[] {
  const short = folded(`${name}() { ${lines[0]}; }`);
  const isShort = lines.length === 1 && short.length === 1;
  return [
    `# ${comment}`,
    ...(isShort ? short : [`${name}() {`, ...lines.flatMap((line) => folded(`  ${line}`)), "}"]),
  ];
}

function libraryLines({ plan, items }: Script, further: readonly ShellFunction[]): string[] {
  const used = items.flatMap(({ steps }) => steps).flatMap(({ code }) => code?.uses ?? []);
  const lines = [
    "PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin",
    journalVariables(plan),
    ...withCallees([...RECORDING, ...used, ...further]).flatMap(definitionOf),
  ];
  return [
    "# Prints the functions that each call sends to its machine.",
    "library() {",
    ...withInput("  cat", lines),
    "}",
  ];
}

const saying = (lines: readonly string[], call = "say"): string =>
  `${call} ${lines.map((line) => command(line)).join(" \\\n  ")}`;
const paragraph = (text: string, indent = ""): string[] => wrap(text, indent).split("\n");

/** Returns a row for each entry of `set GATEWAY open=PORT:HOST@SOURCES,...`. */
function ruleRows({ machine, operands }: Step): string[][] {
  return operands!.flatMap((entry) => {
    const [target, sources = "anywhere"] = entry.split("@");
    const [port, ...host] = target.split(":");
    return sources.split("+").map((source) => {
      const [action, from] = source === "none" ? ["close", "anywhere"] : ["open", source];
      return [machine, action, port, host.join(":"), from];
    });
  });
}

/** Says what the operator must do by hand. */
function manualLines(steps: readonly Step[]): string[] {
  const rules = steps.filter(({ kind, object }) => kind === "gateway" && object === "open");
  const rows = [["GATEWAY", "ACTION", "PORT", "TO", "FROM"], ...rules.flatMap(ruleRows)];
  return [
    "Make this change yourself, unless you already have:",
    ...(rules.length === 0 ? [] : aligned(rows).map((row) => `  ${row}`)),
    ...steps.filter((one) => !rules.includes(one)).map(({ line }) => `  ${line}`),
  ];
}

const PLACEHOLDER = /<([\w.-]+)>/g;

const statementsOf = (one: Step): readonly string[] => one.code?.statements ?? [entered(one, one.line)];

class Writer {
  /** The shell variable of each placeholder so far. */
  private readonly variables = new Map<string, string>();
  private readonly items: readonly ScriptItem[];
  /** The placeholders that a command of the script has. The others serve only the guards of typed commands. */
  private readonly wanted: ReadonlySet<string>;
  /** A change has its number in the answer. The records count every item, as those of earlier scripts do. */
  private readonly labels: readonly string[];

  constructor(items: readonly ScriptItem[]) {
    this.items = items;
    const numbers = numbersOf(items);
    const count = numbers.findLast((one) => one !== undefined);
    this.labels = numbers.map((one) => (one === undefined ? "check" : `${one}/${count}`));
    const text = items.flatMap(({ steps }) => steps.flatMap(statementsOf)).join("\n");
    this.wanted = new Set([...text.matchAll(PLACEHOLDER)].map(([, name]) => name));
  }

  item({ title, note, steps, handover }: ScriptItem, number: number): string[] {
    const manual = steps.filter(isManual);
    const heading = [
      ...paragraph(`[${this.labels[number - 1]}] ${title}.`, "  "),
      ...(note === undefined ? [] : paragraph(`  ${note}`, "  ")),
    ];
    return [
      saying(heading, `step ${number}`),
      ...(manual.length === 0 ? [] : [saying(manualLines(manual))]),
      ...steps
        .filter((one) => !isManual(one))
        .flatMap((one) => [...this.step(one), ...(number === 1 ? ['continue_at "$output"'] : [])]),
      ...(handover === undefined ? [] : this.handover(handover)),
    ];
  }

  /** The plan closes a temporary port again after its last change to the cluster. */
  private handover({ tests, untested }: Handover): string[] {
    const last = this.items.findLastIndex(({ steps }) => steps.some(changesCluster)) + 1;
    const waits = tests.flatMap((flow) => {
      const { socket, rule } = probeOf(flow);
      const line = command("await", flow.from, flow.to, socket, rule);
      return folded(flow.isTemporary ? `[ "$reached" -ge ${last} ] || ${line}` : line);
    });
    return [
      ...(untested.length === 0 ? [] : ["confirm 'Press Enter when you have made that change. '"]),
      ...waits,
    ];
  }

  private step(one: PlanStep): string[] {
    const { kind, line, machine, entry, binds = "", isSlow } = one;
    if (kind === "wait") return [line.replace(/^wait (\d+)s$/, "sleep $1")];
    const variable = freeName(binds.replace(/\W/g, "_"), (name) =>
      [...this.variables.values()].includes(name),
    );
    const call = command(
      ...(isSlow ? ["slowly"] : []),
      ...(this.wanted.has(binds) ? ["ask", variable] : ["on"]),
      machine,
      ...(entry === undefined ? [] : [entry]),
    );
    const lines = this.withArguments(call, statementsOf(one)) ?? this.withDocument(call, statementsOf(one));
    if (this.wanted.has(binds)) this.variables.set(binds, variable);
    return lines;
  }

  private withVariables(text: string): string {
    return text.replace(PLACEHOLDER, (whole, name) =>
      this.variables.has(name) ? `\${${this.variables.get(name)}}` : whole,
    );
  }

  /** Returns null if a statement would need escapes or several lines. `ask` accepts only values that need no quotes. */
  private withArguments(call: string, statements: readonly string[]): string[] | null {
    if (statements.some((text) => /[$"`\\\n]/.test(text) || folded(text).length > 1)) return null;
    const words = statements.map((text) => `"${this.withVariables(text)}"`);
    const line = [call, ...words].join(" ");
    return folded(line).length === 1 ? [line] : [[call, ...words].join(" \\\n  ")];
  }

  private withDocument(call: string, statements: readonly string[]): string[] {
    const used = [...this.variables].filter(([name]) =>
      statements.some((text) => text.includes(`<${name}>`)),
    );
    return withInput(
      [call, ...used.map(([, name]) => `${name}="$${name}"`), "-"].join(" "),
      statements.flatMap((text) => folded(this.withVariables(text))),
    );
  }
}

function outageText({ outages = [], disruption }: ScriptItem): string | undefined {
  if (outages.length > 0) return `Until it goes on, these may be down: ${outages.join("; ")}.`;
  return disruption && `Services may be down, because its latest step ${disruption}.`;
}

function outageLines(items: readonly ScriptItem[]): string[] {
  const texts = items.flatMap((item, i) => {
    const text = outageText(item);
    return text === undefined ? [] : { text, number: i + 1 };
  });
  return [
    "# Says what is down in the furthest step.",
    "outage() {",
    `  [ "$current" -gt 1 ] || say 'This run has changed nothing. Whatever an earlier run has stopped stays down.'`,
    "  case $reached in",
    ...groupBy(texts, ({ text }) => text).flatMap((group) =>
      folded(
        `  ${group.map(({ number }) => number).join("|")}) ${command("say", ...paragraph(group[0].text))} ;;`,
      ),
    ),
    `  *) [ "$current" -le 1 ] || say 'It keeps no service stopped at this point.' ;;`,
    "  esac",
    "}",
  ];
}

/** Adds the heading and the paths to `$leftovers`. A login script may print other lines. */
const leftoverLines = ({ heading, machines, listing }: Leftovers): string[] => [
  `leftovers=$(${saying(paragraph(heading), 'say "$leftovers"')})`,
  ...machines.flatMap((name) => [
    ...withInput(command("on", name, "-"), [listing]),
    'leftovers=$(say "$leftovers"; say "$output" | sed -n "s|^/|  $machine:/|p")',
  ]),
];

/** The cluster works by now, so a record that stays is no failure. The others go only after that of the first machine. */
function endingLines({ machines, plan, items, notes }: Script): string[] {
  const directory = journalDirectory(plan);
  const untested = items.flatMap(({ handover }) => handover?.untested ?? []);
  const texts = [
    "The plan is complete.",
    ...untested.map((title) => `No test has covered all of this step, so confirm it yourself: ${title}.`),
    ...notes,
  ];
  const listings = items.flatMap(({ leftovers }) =>
    leftovers === undefined ? [] : leftoverLines(leftovers),
  );
  return [
    ...(listings.length === 0 ? [] : ["leftovers=", ...listings]),
    ...folded(`for name in ${command(...machines)}; do`),
    `  call "$name" 'rm -r ${directory}' && continue`,
    `  say 'Delete ${directory} on each machine yourself.'`,
    "  break",
    "done",
    saying(["", ...texts.flatMap((text) => paragraph(text))]),
    ...(listings.length === 0 ? [] : ['say "$leftovers"']),
  ];
}

/** Stops before the first login, unless the operator has named each service. */
const consentLines = (discards: readonly Discard[]): string[] => [
  ...folded(command("set", "--", ...discards.map(({ service }) => service))),
  'for name in "$@"; do',
  '  case ",$discard," in *",$name,"*) continue ;; esac',
  `  ${saying([...discardLines(discards), "This run has changed nothing."])} >&2`,
  "  exit 1",
  "done",
];

export function scriptText(script: Script): string {
  const { machines, items, disruptions, discards } = script;
  const testsPorts = items.some(({ handover }) => handover?.tests.length);
  const writer = new Writer(items);
  const warning = (): string[] => [
    saying(paragraph(`This plan is disruptive. ${disruptionText(disruptions)}`)),
    saying(paragraph("A task that restarts gets a new container, and loses the files outside its mounts.")),
    "confirm 'Press Enter to start, or Ctrl-C to stop. '",
  ];
  const sections = [
    [
      "#!/bin/sh",
      ...HEADER.flatMap((text) => [...commentOf(text), "#"]),
      "# shellcheck disable=SC2016,SC2154 # the machines expand their commands, and `ask` sets variables",
    ],
    [
      "# Prints the destination of ssh for a machine. Change it here, as in user@host.",
      "host_of() {",
      "  case $1 in",
      ...machines.map((name) => `  ${command(name)}) echo ${command(name)} ;;`),
      '  *) echo "$1" ;;',
      "  esac",
      "}",
    ],
    [
      "plan() {",
      ...(discards === undefined ? [] : consentLines(discards)),
      ...(disruptions.length === 0 ? [] : warning()),
    ],
    ...items.map((item, i) => writer.item(item, i + 1)),
    [...endingLines(script), "}"],
    outageLines(items),
    libraryLines(script, testsPorts ? [COUNT, SEND, COUNTED] : []),
    [RUNNER],
    testsPorts ? [AWAIT_PORT] : [],
    [START, "plan"],
  ];
  return `${sections.flatMap((lines) => (lines.length === 0 ? [] : lines.join("\n"))).join("\n\n")}\n`;
}
