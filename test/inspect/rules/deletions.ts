/** Deletes rules of an orchestrator on the node n1, in a lab or in its dumps, and judges the diagnosis. */

import { formatIp4 } from "../../../src/engine/wire/address.ts";
import { diagnoseCommand } from "../../../src/inspect/command/observation.ts";
import { commandsOf } from "../../../src/inspect/fix/remedy.ts";
import { deletion } from "../../../src/inspect/fix/rule-edits.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { collectScript } from "../../../src/lab/import/collect-script.ts";
import { attachmentsIn } from "../../../src/lab/network/underlay.ts";
import { ORCHESTRATORS } from "../../../src/lab/registry.ts";
import { rulesOf } from "../../../src/lab/rules/view.ts";
import { holdUpkeep } from "../../../src/repair/trial/settle.ts";

interface Setup {
  readonly key: string;
  readonly settings: string;
  readonly commands: readonly string[];
  /** The client, as a machine or `box`, and what it calls. */
  readonly requests: readonly string[];
}

export const docker = (profile: string): Setup => ({
  key: "docker",
  settings: `profile: ${profile}`,
  commands: [
    "docker swarm init",
    "docker service create --name web -p 8080:80 whoami",
    "docker network create --subnet 172.30.0.0/24 app",
    "docker run -d --name api --network app -p 81:80 whoami",
    "docker run -d --name box --network app nicolaka/netshoot sleep 1d",
  ],
  requests: [
    "box 192.168.7.50",
    "box 172.30.0.2",
    "pc 192.168.7.11:81",
    "pc 192.168.7.11:8080",
    "n1 127.0.0.1:8080",
  ],
});

const apply = (kind: string, name: string, spec: string) =>
  `echo '{ apiVersion: v1, kind: ${kind}, metadata: { name: ${name}, labels: { app: ${name} } }, spec: { ${spec} } }' | kubectl apply -f -`;

export const kubernetes = (proxy: string): Setup => ({
  key: "kubernetes",
  settings: `kubernetes: { proxy: ${proxy} }`,
  commands: [
    "iptables -P FORWARD DROP",
    apply("Pod", "web", "nodeName: n2, containers: [{ name: main, image: whoami }]"),
    apply(
      "Pod",
      "box",
      "nodeName: n1, containers: [{ name: main, image: nicolaka/netshoot, args: [sleep, 1d] }]",
    ),
    apply(
      "Service",
      "web",
      "type: NodePort, clusterIP: 10.96.0.20, selector: { app: web }, ports: [{ port: 80, nodePort: 30080 }]",
    ),
  ],
  requests: ["box 192.168.7.50", "box 10.96.0.20", "n1 10.96.0.20", "pc 192.168.7.11:30080"],
});

const NODES = ["n1", "n2"];

/** With `isDumped`, the nodes come from dumps. */
export const sourceOf = (
  { key, settings, commands }: Setup,
  more: readonly string[],
  isDumped = false,
) => `---
${isDumped ? "" : settings}
segments: { lan: { subnet: 192.168.7.0/24 } }
machines:
  gw: { lan: 192.168.7.1, forward: true }
  pc: { lan: 192.168.7.50 }
${NODES.map((name, i) => `  ${name}: { ${isDumped ? `import: ${name}` : `lan: 192.168.7.1${i + 1}, ${key}: true`} }`).join("\n")}
---
\`\`\`console
pc$ whoami --port 80 &
${isDumped ? "" : commands.map((command) => `n1$ ${command}`).join("\n")}
lab$ wait 3s
${more.map((command) => `n1$ ${command}`).join("\n")}
\`\`\`
`;

export function start(setup: Setup, changes: readonly string[], dumps?: Record<string, string>) {
  const loaded = loadLabFile(
    "lab.md",
    sourceOf(setup, changes, dumps !== undefined),
    null,
    (name) => dumps?.[name] ?? null,
  );
  const machines = loaded.spec.machines.map((machine) =>
    machine.imported
      ? { ...machine, imported: { ...machine.imported, standIns: { except: [/^dockerd$/] } } }
      : machine,
  );
  const run = new LabFileRun(
    { ...loaded, spec: { ...loaded.spec, machines } },
    { traces: true, recordRun: false },
  );
  run.run();
  holdUpkeep(run.live.lab, true);
  return run.live;
}

type Live = ReturnType<typeof start>;

export function dumpsOf(live: Live): Record<string, string> {
  const script = collectScript(ORCHESTRATORS.map(({ dumps }) => dumps));
  return Object.fromEntries(
    NODES.map((name) => [name, live.shell(name, `sh -c '${script.replaceAll("'", "'\\''")}'`).stdout]),
  );
}

/** Returns the command that deletes each rule. */
export const deletionsOf = ({ lab }: Live): string[] =>
  (["mangle", "nat", "filter"] as const)
    .flatMap((stage) => rulesOf(lab.machine("n1").hostNs, stage))
    .map((rule) => deletion(rule)[0].line);

/** Returns the cause of the first request that fails, and whether all work after its first remedy; null if none fails. */
export function judge(live: Live, { requests }: Setup): { message: string; isRepaired: boolean } | null {
  const send = (request: string) => {
    const [client, target] = request.split(" ");
    const containers = live.lab.machine("n1").kernel.namespaces.flatMap(attachmentsIn);
    const box = containers.find(({ addr }) => /^(172.30.0.3|10.244.0.[2-9])$/.test(formatIp4(addr)))!;
    const machine = client === "box" ? "n1" : client;
    const text = `${client === "box" ? `nsenter --net=${box.dev.ns.path} ` : ""}curl -sSf -m 2 ${target}`;
    return { machine, text, result: live.shell(machine, text) };
  };
  const failed = requests.find((request) => send(request).result.status !== 0);
  if (failed === undefined) return null;
  const [{ message, remedies }] = diagnoseCommand(live.lab, () => send(failed)).faults;
  for (const { machine, command } of remedies.slice(0, 1).flatMap(commandsOf)) live.shell(machine, command);
  return { message, isRepaired: requests.every((request) => send(request).result.status === 0) };
}
