/** Small labs with a proxy on `lb`, and servers on `a` and `b`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { readLabFile } from "../../../src/cli/io/files.ts";
import { useRealPrograms } from "../../../src/cli/real/real-programs.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

const FENCE = "```";

export interface ProxyLab {
  readonly commands: string;
  readonly files?: Readonly<Record<string, string>>;
  readonly orchestrator?: "docker" | "kubernetes";
}

/** No timeout may expire because the computer is busy. */
export const HAPROXY = `defaults
  mode http
  timeout connect 90s
  timeout client 90s
  timeout server 90s
listen site
  bind :80`;

/** Returns the path of the lab file. */
export function writeLab(directory: string, { commands, files = {}, orchestrator }: ProxyLab): string {
  const blocks = Object.entries(files).map(([name, text]) => `${FENCE}text ${name}\n${text}\n${FENCE}\n`);
  const path = join(directory, "lab.md");
  const source = `---
segments: { lan: { subnet: 10.8.0.0/24 } }
machines:
  client: { lan: 10.8.0.99 }
  a: { lan: 10.8.0.11 }
  b: { lan: 10.8.0.12 }
  lb: { lan: 10.8.0.13${orchestrator ? `, ${orchestrator}: true` : ""} }
---
${blocks.join("")}${FENCE}console
a$ whoami --port 80 &
b$ whoami --port 80 &
${commands.replace(/^ +/gm, "")}
${FENCE}
`;
  writeFileSync(path, source);
  return path;
}

/** Runs a lab in this process. `outputs` are those of the commands on `client`. */
export function runLab(directory: string, lab: ProxyLab, ...programs: string[]) {
  const run = new LabFileRun(readLabFile(writeLab(directory, lab), null), {
    traces: false,
    recordRun: false,
  });
  const real = useRealPrograms(run.live.lab, programs);
  try {
    run.run();
  } finally {
    real?.close();
  }
  const outputs = run.results
    .filter(({ command }) => command.machine === "client")
    .map(({ result }) => result.text.trim());
  const transcript = run.results.map(({ command, result }) => `$ ${command.text}\n${result.text}`).join("");
  return { outputs, transcript, lab: run.live.lab, judgement: run.judgement };
}
