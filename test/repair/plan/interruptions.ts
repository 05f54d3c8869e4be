/** Interrupts the script of a plan after its steps, disturbs the cluster, and judges each further run. */

import { expect } from "vitest";
import { command } from "../../../src/inspect/fix/shell-line.ts";
import { expectRepaired, type Started } from "./scripts.ts";

interface Call {
  readonly machine: string;
  /** Its commands, without the library and without continued lines. */
  readonly text: string;
}

const callOf = (machine: string, input: string): Call => ({
  machine,
  text: input.slice(input.indexOf("\n(\n")).replace(/ \\\n +/g, " "),
});

function entryOf(input: string): { entry: string; id: string; until: string } {
  const [entry = "", id = "", until = ""] =
    /^(?:check|ensure|once) (\S+)(?: until (\S+))?$/m.exec(input) ?? [];
  return { entry, id, until };
}

const DISRUPTIVE =
  /swarm leave$|leave --force$|node demote|network rm \w|network disconnect|--(publish|network)-rm|restart /m;

/** What an operator would type to take a command back. */
const INVERSES: readonly (readonly [RegExp, string])[] = [
  [/(?<!')\b(iptables(?: -t \w+)?) -[IA] (\S+)(?: \d+)? ([^&;|'\n]*-j[^&;|'\n]*)$/m, "$1 -D $2 $3"],
  [/^ *ufw (?:insert \d+ |prepend )?(.*)/m, "ufw delete $1"],
  [/^ *ip route (?:add|replace) (.*)/m, "ip route del $1"],
  [/systemctl enable --now (\S+)/, "systemctl disable --now $1; rm /etc/wireguard/wg-mesh.*"],
  [/^at_boot /m, "systemctl disable meshwire; rm /usr/local/sbin/meshwire.sh"],
  // A manager that leaves without a demotion can take the quorum with it.
  [
    /docker swarm join --token/,
    'timeout 30 docker node demote "$(docker info -f {{.Swarm.NodeID}})"; sleep 10; docker swarm leave',
  ],
  [
    /docker service update .*--(?:constraint-add|publish-rm|network-rm) .* (\S+)$/m,
    "docker service rollback -d $1",
  ],
  [
    /docker service update [^|\n]*--publish-add (\S+)[^|\n]* ([\w-]+)(?: \|\||$)/m,
    "docker service update -d --publish-rm $1 $2",
  ],
  [/docker network create .* (\S+)$/m, "echo y | docker network rm $1"],
  [/docker network disconnect (.*)/, "docker network connect $1"],
  [/docker network connect.* (\S+ \S+)$/m, "docker network disconnect $1"],
  [/^save_raft$/m, "rm -r /var/lib/docker/swarm-backup.*"],
  [/^set (\S+) open=([^@,]+)(?![^,]*@none)/, "set $1 open=$2@none"],
];

function inversesOf({ machine, text }: Call): Call[] {
  return INVERSES.flatMap(([pattern, inverse]) => {
    const found = pattern.exec(text);
    return found === null ? [] : { machine, text: inverse.replace(/\$(\d)/g, (_, i) => found[i]) };
  });
}

const reboot = ({ deployment, nodes }: Started, name: string): Call[] => [
  ...[`crash ${name}`, `boot ${name}`].map((text) => ({ machine: "lab", text })),
  // A worker may be a manager for the moment, and need the unlock key too. The client then waits for a quorum.
  ...deployment
    .afterBoot(nodes[0])
    .map(({ line }) => ({ machine: name, text: command("timeout", 30, "sh", "-c", line) })),
];

/** Returns the input of a call without the functions that it does not name. Parsing those is a quarter of its cost. */
function abridged(input: string): string {
  const unused = new Map<string, string>();
  const rest = input.replace(/^# .*\n((\w+)\(\) \{(?: .*|\n[\s\S]*?\n\})\n)/gm, (_, definition, name) => {
    unused.set(name, definition);
    return "";
  });
  const parts = [rest];
  for (const part of parts)
    for (const word of part.match(/\w+/g)!) {
      if (unused.has(word)) parts.push(unused.get(word)!);
      unused.delete(word);
    }
  return parts.reverse().join("");
}

export type Disturbance = "a reboot of the manager" | "a reboot of another node" | "an undone step";

/** One cluster, whose plan advances from one interruption to the next. */
export class InterruptedPlan {
  readonly stepCount: number;
  private readonly started: Started;
  /** The calls of the latest run that were not skipped. */
  private calls: Call[] = [];
  /** The last step that has run, and its changes. */
  private step = 0;
  private changes: Call[] = [];
  private readonly begun = new Set<string>();

  constructor(started: Started) {
    this.started = started;
    this.stepCount = started.script.match(/^step \d+ /gm)!.length;
    started.operator.lineOf = (_, input) => command("sh", "-c", abridged(input));
    started.operator.afterCall = (machine, input, { stderr }) => {
      const { entry, id, until } = entryOf(input);
      if (!stderr.includes("Skipped")) this.calls.push(callOf(machine, input));
      else if (this.begun.has(until)) this.omit(`on ${machine} '${entry}'`);
      if (id !== "") this.begun.add(id);
      return false;
    };
  }

  /** Runs the script, which must get through this step. After the last one, the cluster must work. Returns the output. */
  async advance(step: number): Promise<string> {
    const { status, text } = await this.run(step + 1);
    const isLast = step === this.stepCount;
    expect([status, text.includes("Interrupted")], `after step ${this.step}: ${text}`).toEqual(
      isLast ? [0, false] : [1, true],
    );
    this.step = step;
    this.changes = this.calls.filter(({ text }) => new RegExp(`^(ensure|once) ${step}\\.`, "m").test(text));
    if (isLast) await expectRepaired(this.started);
    return text;
  }

  /** The calls of the latest run that have disrupted something. */
  get disruptions(): Call[] {
    return this.calls.filter(({ text }) => DISRUPTIVE.test(text));
  }

  /** Describes the cluster, for the message of a failure. */
  async state(): Promise<string> {
    const { machines, nodes } = this.started;
    const tasks = "docker service ps --no-trunc -f desired-state=running $(docker service ls -q)";
    const line = `docker node ls && docker service ls && ${tasks} || journalctl -u docker | tail -n 8`;
    const { stdout, stderr } = await machines.query(nodes[0], line);
    return stdout + stderr;
  }

  /** Leaves a disturbance that the script must overcome by itself. Returns false if it does not apply. */
  async disturb(disturbance: Disturbance): Promise<boolean> {
    const { started } = this;
    const commands =
      disturbance === "an undone step"
        ? this.changes.toReversed().flatMap(inversesOf)
        : reboot(started, started.nodes[disturbance === "a reboot of the manager" ? 0 : 1]);
    await this.type(commands);
    return commands.length > 0;
  }

  /** Returns the output of a run while the tunnel is down; null if there is none yet. */
  async withoutTunnel(): Promise<string | null> {
    const {
      trial,
      nodes: [, machine],
    } = this.started;
    if (!trial.lab.machine(machine).hostNs.device("wg-mesh")) return null;
    return this.blocked(
      [{ machine, text: "ip link set wg-mesh down" }],
      [{ machine, text: "systemctl restart wg-quick@wg-mesh" }],
    );
  }

  /** Returns the output of a run without the ports that the last step has opened on gateways; null if it has opened none. */
  async withoutPorts(): Promise<string | null> {
    const { manual, script } = this.started;
    const openings = manual
      .filter(({ title }) => script.includes(`'[${this.step}/${this.stepCount}] ${title.slice(0, 50)}`))
      .flatMap(({ commands }) => commands.map((text) => ({ machine: "lab", text })));
    const closings = openings.flatMap(inversesOf);
    return closings.length === 0 ? null : this.blocked(closings, openings);
  }

  /** Only the operator can remove such a fault, so the script must stop before it disrupts anything more. */
  private async blocked(fault: readonly Call[], repair: readonly Call[]): Promise<string> {
    await this.type(fault);
    const { status, text } = await this.run(null);
    expect([status, this.disruptions], `after step ${this.step}: ${text}`).toEqual([1, []]);
    await this.type(repair);
    return text;
  }

  /** Only the records make a command obsolete, and they only grow. Once a run has skipped it for that, later runs save the call. */
  private omit(call: string): void {
    const { operator } = this.started;
    operator.script = operator.script.replace(call, ":");
  }

  private async type(commands: readonly Call[]): Promise<void> {
    for (const { machine, text } of commands) await this.started.machines.type(machine, text);
    await this.started.machines.wait(10);
  }

  private run(interruptAt: number | null): Promise<{ status: number; text: string }> {
    this.calls = [];
    this.started.operator.interruptAt = interruptAt;
    return this.started.operator.run(0);
  }
}
