/** Judges the plan of `check` for a generated lab by requests in a fresh run, and by what its commands touch. */

import type { FixCommand } from "../../../src/lab/diagnosis/types.ts";
import { LabFileRun, loadLabFile } from "../../../src/lab/file/run.ts";
import { CHECK } from "../../../src/questions/check.ts";
import { answer } from "../../../src/questions/question.ts";
import { subjectOf, UNRECORDED } from "../../../src/questions/start.ts";
import type { Generated } from "./labs.ts";

/** Asks `check` about the text of a lab file. */
export const subjectOfSource = (source: string) =>
  subjectOf(loadLabFile("lab.md", source), { err() {}, progress() {} });

export const checkSource = (source: string) => answer(CHECK, subjectOfSource(source), {});

export function withPlan(source: string, commands: readonly FixCommand[]): string {
  const lines = commands.map(({ machine, command }) => `${machine}$ ${command}\n`);
  return `${source}\n\`\`\`console\n${lines.join("")}lab$ wait 120s\n\`\`\`\n`;
}

/** Returns the first request that fails, or null. Each node must reach the task of every node, and get large responses. */
export function failedRequest({ nodes, isSwarm }: Generated, source: string): string | null {
  const run = new LabFileRun(loadLabFile("lab.md", source), UNRECORDED);
  run.run();
  const { live } = run;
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

export interface Verdict {
  readonly status: string;
  /** Why the answer is wrong; null if it is right, or admits that it has no plan. */
  readonly error: string | null;
  /** The CPU time of `check`, in seconds. */
  readonly cpuS: number;
}

export function judgeLab(lab: Generated): Verdict {
  const start = process.cpuUsage();
  const { status, commands } = checkSource(lab.source).plan!;
  const { user, system } = process.cpuUsage(start);
  const forbidden = commands
    .map(({ machine, command }) => `${machine}$ ${command}`)
    .find((line) => FORBIDDEN.test(line));
  const claims = status === "verified" || status === "not-needed";
  const error =
    lab.mistakes.length === 0 && status !== "not-needed"
      ? "a healthy lab did not pass"
      : (forbidden ?? (claims ? failedRequest(lab, withPlan(lab.source, commands)) : null));
  return { status, error, cpuS: (user + system) / 1e6 };
}
