/** Judges the plan of `check` for a generated lab by requests in a fresh run, and by what its commands touch. */

import type { FixCommand } from "../../../src/inspect/types.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { withStandInCipher } from "../../../src/lab/file/unread-traffic.ts";
import { CHECK } from "../../../src/questions/check.ts";
import { stepLines } from "../../../src/questions/plan/text.ts";
import { answer } from "../../../src/questions/question.ts";
import { subjectOf } from "../../../src/questions/start.ts";
import { needsScript } from "../../../src/repair/plan/plain.ts";
import type { PlanItem } from "../../../src/repair/plan/types.ts";
import { UNRECORDED } from "../../../src/repair/trial/settle.ts";
import type { Generated } from "./labs.ts";
import { belongings, type Shell } from "./usage.ts";

/** Asks `check` about the text of a lab file. */
export const subjectOfSource = (source: string, file = "lab.md") =>
  subjectOf(withStandInCipher(loadLabFile(file, source)), { err() {}, progress() {} });

export const checkSource = (source: string) => answer(CHECK, subjectOfSource(source), {});

export function withPlan(source: string, commands: readonly FixCommand[]): string {
  const lines = commands.map(({ machine, command }) => `${machine}$ ${command}\n`);
  return `${source}\n\`\`\`console\n${lines.join("")}lab$ wait 120s\n\`\`\`\n`;
}

/** Appends the commands of a printed plan, as a reader would copy them. */
export function withPrinted(source: string, text: string): string {
  const lines = text.match(/(?<=^ {7})(?!\(\d).*\n/gm) ?? [];
  return `${source}\n~~~console\n${lines.join("")}lab$ wait 120s\n~~~\n`;
}

function start(source: string): Shell {
  const run = new LabFileRun(withStandInCipher(loadLabFile("lab.md", source)), UNRECORDED);
  run.run();
  return run.live;
}

/** Returns the first request that fails, or null. Each node must reach the task of every node, and get large responses. */
export const failedRequest = (lab: Generated, source: string): string | null => failureIn(lab, start(source));

function failureIn({ nodes, isSwarm }: Generated, live: Shell): string | null {
  const ready = live.shell("n1", isSwarm ? "docker node ls" : "kubectl get nodes").stdout.match(/\sReady\s/g);
  if (ready?.length !== nodes.length) return `${ready?.length ?? 0} of ${nodes.length} nodes are ready`;
  for (const node of nodes) {
    const url = `$(hostname -I | cut -d' ' -f1):30080`;
    const names = new Set<string>();
    // kube-proxy picks endpoints at random.
    for (let i = 0; i < 20 * nodes.length && names.size < nodes.length; i++) {
      const small = live.shell(node, `curl -sS -m 5 ${url}`);
      if (small.status !== 0) return `${node}: ${small.text.trim()}`;
      names.add(/Hostname: (\S+)/.exec(small.stdout)![1]);
    }
    if (names.size < nodes.length) return `${node} reaches only ${[...names].join(", ")}`;
    for (const _ of nodes) {
      const large = live.shell(node, `curl -sS -m 10 -o /dev/null ${url}/data?size=20000`);
      if (large.status !== 0) return `${node}: ${large.text.trim()}`;
    }
  }
  return null;
}

const FORBIDDEN =
  /^(isp\d|client)\$|^lab\$ (?!wait |set gw\d+ (open|hairpin)=)|iptables -[FPX]|ufw (disable|reset|default)|service rm/;

/** Types a plan, restarts and reboots, and returns the first failure or loss. It knows only what commands print. */
function harmOf(lab: Generated, steps: readonly PlanItem[]): string | null {
  const live = start(lab.source);
  const before = belongings(live, lab.nodes);
  const outputs = new Map<string, string>();
  for (const { machine, command, output } of steps.flatMap(({ commands }) => commands)) {
    const typed = command.replace(/<[\w.-]+>/g, (name) => outputs.get(name) ?? name);
    const { status, stdout, text } = live.shell(machine, typed);
    if (status !== 0) return `${machine}$ ${command}: ${text.trim()}`;
    if (output !== undefined) outputs.set(output, stdout.trim());
  }
  const look = (when: string, wanted: readonly string[]): string | null => {
    live.shell("lab", "wait 120s");
    const after = belongings(live, lab.nodes);
    const lost = wanted.find((line) => !after.includes(line));
    const error = lost === undefined ? failureIn(lab, live) : `this is gone: ${lost}`;
    return error && `${when}, ${error}`;
  };
  // With or without a plan, a container cannot attach to an overlay while its daemon is locked.
  const lasting = before.filter((line) => !lab.usage!.hasAutolock || !line.includes(": solo "));
  return look("after the plan", before) ?? restartAll(live, lab) ?? look("after restarts", lasting);
}

function restartAll(live: Shell, { nodes, usage }: Generated): string | null {
  // Before the plan, the managers may have no leader that could tell it.
  const key = live.shell("n1", "docker swarm unlock-key -q").stdout.trim();
  const managers = nodes.slice(0, usage!.managers);
  const steps = [
    ...managers.map((name) => [name, name, "systemctl restart docker"]),
    ...["n1", nodes.at(-1)!].map((name) => [name, "lab", `crash ${name}`]),
  ];
  for (const [name, machine, command] of steps) {
    const { status, text } = live.shell(machine, command);
    if (status !== 0) return `${command}: ${text.trim()}`;
    if (machine === "lab") live.shell("lab", `boot ${name}`);
    live.shell("lab", "wait 30s");
    if (usage!.hasAutolock && managers.includes(name)) live.shell(name, `echo ${key} | docker swarm unlock`);
    live.shell("lab", "wait 30s");
  }
  return null;
}

export interface Verdict {
  readonly status: string;
  readonly advice: string | null;
  /** Why the answer is wrong; null if it is right, or admits that it has no plan. */
  readonly error: string | null;
  /** The CPU time of `check`, in seconds. */
  readonly cpuS: number;
}

/** With `isTyped`, it types the printed commands, unless those are only for reading. */
export function judgeLab(lab: Generated, isTyped = false): Verdict {
  const began = process.cpuUsage();
  const { status, commands, steps, advice } = checkSource(lab.source).plan!;
  const { user, system } = process.cpuUsage(began);
  const forbidden = commands
    .map(({ machine, command }) => `${machine}$ ${command}`)
    .find((line) => FORBIDDEN.test(line));
  const claims = status === "verified" || status === "not-needed";
  const repaired =
    isTyped && !needsScript(steps)
      ? withPrinted(lab.source, `${stepLines(steps).join("\n")}\n`)
      : withPlan(lab.source, commands);
  const judge = () =>
    lab.usage !== undefined && status === "verified" ? harmOf(lab, steps) : failedRequest(lab, repaired);
  const error =
    lab.mistakes.length === 0 && status !== "not-needed"
      ? "a healthy lab did not pass"
      : (forbidden ?? (claims ? judge() : null));
  return { status, advice, error, cpuS: (user + system) / 1e6 };
}
