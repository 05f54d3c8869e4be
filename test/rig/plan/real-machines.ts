/** Builds a lab from the rig's nodes, and carries out its console commands there. */

import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { changedSettings } from "../../../src/engine/nat-gateway/settings.ts";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { formatIp4 } from "../../../src/engine/wire/address.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import type { LabSpec, MachineSpec } from "../../../src/lab/lab.ts";
import { parseLabCommand } from "../../../src/lab/live/lab-command.ts";
import { UNRECORDED } from "../../../src/repair/trial/settle.ts";
import { UsageError } from "../../../src/util/errors.ts";
import { forgetScript, type Gateway, gatewayScript } from "./gateway.ts";
import type { Machines, Result } from "./machines.ts";
import { machineScript, mtuOf, tunnelScripts } from "./setup.ts";
import type { SwarmLab } from "./swarm-lab.ts";
import type { Command } from "./transcript.ts";

const COMMAND_LIMIT_S = 900;
const QUERY_LIMIT_S = 120;
/** The time that a node's agent gets to report a timeout. */
const GRACE_S = 30;
/** These programs need systemd, or a kernel that is the machine's own. */
const NEEDS_GUEST = /\b(systemctl|ufw|modprobe|netfilter-persistent)\b/;
/** Each command gets a new bash, so variables, functions and the directory pass through a file. */
const LASTING_SHELL = `set -a; . /run/lab-shell 2>/dev/null; trap '{ export -p; declare -f; echo "cd \${PWD@Q}"; } >/run/lab-shell' EXIT`;

async function rig(...words: string[]): Promise<void> {
  try {
    await promisify(execFile)(join(import.meta.dirname, "../lab"), words);
  } catch (error) {
    throw new UsageError((error as { stderr: string }).stderr.trim().replace(/^lab: /, ""), 2);
  }
}

export class RealMachines implements Machines {
  private readonly lab: SwarmLab;
  private readonly spec: LabSpec;
  private readonly directory: string;
  /** The machines that run their own kernel. The others are namespaces. */
  private readonly guests: ReadonlySet<string>;
  private readonly gateways = new Map<string, Gateway>();

  /** `directory` holds the nodes of the rig. */
  constructor(lab: SwarmLab, plan: readonly Command[], directory: string) {
    this.lab = lab;
    this.spec = lab.loaded.spec;
    this.directory = directory;
    this.guests = new Set([
      ...this.spec.machines.flatMap(({ name, orchestrator }) => (orchestrator === undefined ? [] : name)),
      ...(this.spec.tunnels ?? []).flatMap(({ peers }) => peers.map(({ machine }) => machine)),
      ...[...lab.commands, ...plan].flatMap(({ machine, command }) =>
        NEEDS_GUEST.test(command) ? machine : [],
      ),
    ]);
    for (const { name, nics, nat } of this.spec.machines) {
      if (nat === undefined) continue;
      const index = nics.findIndex(({ segment }) => segment === nat.outside);
      this.gateways.set(name, {
        settings: nat.settings,
        device: `eth${index}`,
        address: nics[index].address,
      });
    }
  }

  /** Starts and configures all machines. Throws UsageError if the rig fails. */
  async build(): Promise<void> {
    const { live } = new LabFileRun(this.lab.loaded, UNRECORDED);
    const starts = this.spec.machines.map(async (machine) => {
      const route = live.shell(machine.name, "ip route show default").stdout.trim();
      await this.boot(machine);
      await this.configure(machine.name, machineScript(this.lab, live.lab, machine, route));
    });
    // No machine may still be starting when a failure removes them.
    await Promise.allSettled(starts);
    await Promise.all(starts);
    for (const tunnel of this.spec.tunnels ?? [])
      for (const [name, script] of tunnelScripts(tunnel)) await this.configure(name, script);
  }

  remove(): Promise<void> {
    return rig("down");
  }

  type(machine: string, command: string): Promise<Result> {
    return machine === "lab"
      ? this.runConsole(command)
      : this.run(machine, `${LASTING_SHELL}\n${command}`, COMMAND_LIMIT_S);
  }

  query(machine: string, command: string): Promise<Result> {
    return this.run(machine, command, QUERY_LIMIT_S);
  }

  wait(seconds: number): Promise<void> {
    return sleep(seconds * 1000);
  }

  now(): number {
    return performance.now() / 1000;
  }

  private async boot(machine: MachineSpec): Promise<void> {
    const { name, nics, orchestrator } = machine;
    const { segments, machines } = this.spec;
    const links = nics.map(({ segment, address }, i) => {
      const bridge = segments.findIndex((one) => one.name === segment);
      const mac = [0x52, 0x54, 0, 0, machines.indexOf(machine), i].map((n) =>
        n.toString(16).padStart(2, "0"),
      );
      const prefix = `${formatIp4(address)}/${segments[bridge].prefixLen}`;
      return [`br${bridge}`, mac.join(":"), prefix, mtuOf(this.spec, segment)].join();
    });
    const kind = orchestrator !== undefined ? ["--docker"] : this.guests.has(name) ? [] : ["--namespace"];
    await rig("add", name, ...links, ...kind);
    const gateway = this.gateways.get(name);
    if (gateway !== undefined) await this.configure(name, gatewayScript(gateway));
  }

  private async configure(machine: string, script: string): Promise<void> {
    const { status, stderr } = await this.run(machine, `set -e\n${script}`, COMMAND_LIMIT_S);
    if (status !== 0) throw new UsageError(`${machine} could not be set up: ${stderr.trim()}`, 2);
  }

  private async runConsole(text: string): Promise<Result> {
    const command = parseLabCommand(text, this.spec);
    if (command.kind === "wait" || command.kind === "skip") await this.wait(command.durationNs / SEC);
    if (command.kind === "crash") await rig("down", "--keep", command.machine);
    if (command.kind === "boot")
      await this.boot(this.spec.machines.find(({ name }) => name === command.machine)!);
    if (command.kind === "nat-flush") await this.configure(command.machine, "conntrack -F");
    if (command.kind === "nat-set") {
      const before = this.gateways.get(command.machine)!;
      const gateway = { ...before, settings: changedSettings(before.settings, command.changes) };
      this.gateways.set(command.machine, gateway);
      await this.configure(
        command.machine,
        `${gatewayScript(gateway)}\n${forgetScript(gateway, before.settings)}`,
      );
    }
    return { status: 0, stdout: "", stderr: "" };
  }

  /** Writes to the queue of guest/lab-agent itself, because `lab run` would start Python for each command. */
  private async run(machine: string, command: string, limitS: number): Promise<Result> {
    const path = join(this.directory, machine, "queue", randomUUID());
    const isUp = () => existsSync(join(this.directory, machine, "node.json"));
    writeFileSync(`${path}.tmp`, JSON.stringify({ cmd: command, timeout: limitS }));
    renameSync(`${path}.tmp`, `${path}.req`);
    for (const end = this.now() + limitS + GRACE_S; !existsSync(`${path}.res`); await sleep(100))
      if (this.now() > end || !isUp())
        return { status: 255, stdout: "", stderr: `no response from ${machine}\n` };
    const { rc, out, err } = JSON.parse(readFileSync(`${path}.res`, "utf8"));
    rmSync(`${path}.res`);
    return { status: rc, stdout: out, stderr: err };
  }
}
