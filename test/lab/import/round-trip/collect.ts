/** Runs the collect script on the machines of a lab with a fault, before and after its fix. */
import { readFileSync } from "node:fs";
import { NetworkCapture } from "../../../../src/engine/network-capture.ts";
import { formatIp4 } from "../../../../src/engine/wire/address.ts";
import { createLab } from "../../../../src/index.ts";
import { clientsOf, hostsOf } from "../../../../src/inspect/diagnosis/command-line.ts";
import { Diagnoser, isControlTraffic } from "../../../../src/inspect/diagnosis/diagnoser.ts";
import { isLookup } from "../../../../src/inspect/diagnosis/no-connection.ts";
import { loadLabFile } from "../../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../../src/lab/file/run.ts";
import { collectScript } from "../../../../src/lab/import/collect-script.ts";
import { namespaceOf } from "../../../../src/lab/network/underlay.ts";
import { ORCHESTRATORS } from "../../../../src/lab/registry.ts";
import { REPORTED } from "../../../questions/explain/hit-rate.ts";
import { PROBLEMS } from "../../../questions/explain/problems.ts";

export interface Snapshot {
  /** The causes in the lab, each as `CODE on MACHINE`. A healthy lab has none. */
  readonly causes: readonly string[];
  /** The dump of each Linux machine. A server runs containers or, in a lab without any, is not the client. */
  readonly dumps: readonly { name: string; text: string; isServer: boolean }[];
  readonly machine: string;
  /** The file of the client's namespace, or null for the host's. */
  readonly netnsPath: string | null;
  /** The request, and the same by address if it has a name. */
  readonly commands: readonly string[];
}

export const LAB_NAMES = [...Object.keys(PROBLEMS), ...Object.keys(REPORTED)];

export const COLLECT = `sh <<'COLLECT'\n${collectScript(ORCHESTRATORS.map(({ dumps }) => dumps))}COLLECT`;
const ENTER = /^(?:docker exec (?:\$\(.*?\)|\S+)|kubectl exec .*? --|ip netns exec \S+) /;
export const block = (lines: readonly string[]) => `\n\`\`\`console\n${lines.join("\n")}\n\`\`\`\n`;

function labOf(name: string) {
  if (name in REPORTED) {
    const { topology, lines, request } = REPORTED[name];
    const [, machine, command] = /^(\S+)\$ (.*)/.exec(request)!;
    return { source: `---\n${topology}\n---${block(lines)}`, machine, command };
  }
  const [machine, command, , end, last = ""] = PROBLEMS[name];
  const text = readFileSync(`captures/problems/${name}.md`, "utf8");
  const source = end === undefined ? text.split(/^## Fix/m)[0] : `${text.split(end)[0]}${last}\n\`\`\`\n`;
  return { source, machine, command };
}

/** Returns nothing if the request needs a daemon, which dumps do not have. */
function snapshot(source: string, machine: string, request: string, causes: string[]): Snapshot[] {
  const loaded = loadLabFile("lab.md", source, null, () => null);
  const run = new LabFileRun(loaded, { traces: false, recordRun: false });
  run.run();
  const { live } = run;
  const { lab } = live;
  // The client's container must outlive the request.
  const [, options, inner] = /^docker run --rm (.*?(?:alpine|netshoot)) (.*)/.exec(request) ?? [];
  if (inner !== undefined) live.shell(machine, `docker run -d --name caller ${options} sleep 9999; sleep 5`);
  const line = inner === undefined ? request : `docker exec caller ${inner}`;
  const command = line.replace(ENTER, "");
  if (/\b(docker|kubectl) /.test(command)) return [];
  lab.wait(loaded.paceNs);
  const capture = new NetworkCapture(lab, "request", { promiscuous: false, traces: true });
  const result = live.shell(machine, line);
  const { status } = result;
  capture.stop();
  const own = new Diagnoser(lab, capture.recorder).observed.filter(
    ({ connection }) =>
      !isControlTraffic(lab, connection) &&
      (line === command ? connection.at.machine === machine : connection.at.netns !== "host"),
  );
  const at = line === command ? { machine, netns: "host" } : own[0]?.connection.at;
  if (at === undefined || (causes.length === 0 && status !== 0)) return [];
  const address = own.find((one) => !isLookup(lab, one))?.connection.address;
  const name = clientsOf(result).slice(0, 1).flatMap(hostsOf).at(-1) ?? "";
  const isNamed = address !== undefined && /^[a-z]/.test(name) && !/\d\.\d+\.\d/.test(command);
  const linux = lab.spec.machines.filter((one) => one.nat === undefined && lab.machine(one.name).isOn);
  const hasNodes = linux.some(({ orchestrator }) => orchestrator !== undefined);
  return [
    {
      causes,
      machine: at.machine,
      netnsPath: at.netns === "host" ? null : namespaceOf(lab, at.machine, at.netns)!.path,
      commands: isNamed ? [command, command.replace(name, formatIp4(address))] : [command],
      dumps: linux.map((one) => ({
        name: one.name,
        text: live.shell(one.name, COLLECT).stdout,
        isServer: hasNodes ? one.orchestrator !== undefined : one.name !== machine || line !== command,
      })),
    },
  ];
}

/** Returns the lab as it is and, if `explain` has a verified fix for it, after that fix. */
export function snapshotsOf(name: string): Snapshot[] {
  const { source, machine, command } = labOf(name);
  const { causes, fix } = createLab({ source, run: false }).explain(machine, command);
  const named = causes.map((cause) => `${cause.code} on ${cause.machine}`);
  const lines = fix?.verified ? fix.commands.map((one) => `${one.machine}$ ${one.command}`) : [];
  return [
    ...snapshot(source, machine, command, named),
    ...(lines.length === 0 ? [] : snapshot(source + block(lines), machine, command, [])),
  ];
}
