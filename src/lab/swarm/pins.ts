/**
 * Validates `pins:` in the front matter, which overrides outcomes that are random on real machines. A list of
 * values can be split by start time: `{ 1490s: [...], 1560s: [...] }`.
 */

import * as z from "zod";
import { parseCidr, parseIp4 } from "../../engine/wire/address.ts";
import type { NodePin, PinLedger, Pins, TaskPin } from "../../swarm/random/pins.ts";
import type { PinnedPart } from "../../util/pinned.ts";
import { suggestion } from "../../util/suggestion.ts";
import { withoutPrototypes } from "../../util/without-prototypes.ts";
import type { LabPins, MachineSpec } from "../lab.ts";
import { parseDuration } from "../live/units.ts";
import type { PinProblem, YamlPlace } from "../orchestrator.ts";
import { unusedPin } from "../orchestrator-set.ts";
import { runsDocker } from "./conventions.ts";

const addresses = z.record(z.string(), z.string());
const lists = z.record(z.string(), z.unknown());

const task = z.strictObject({
  node: z.string().optional(),
  starts: z.int().min(1).optional(),
  id: z.string().optional(),
  up: z.unknown().optional(),
  addresses: addresses.optional(),
  networks: z.array(z.string()).optional(),
});
const service = z.strictObject({ vips: addresses.optional() });
const node = z.strictObject({
  lb: addresses.optional(),
  uptime: z.unknown().optional(),
  gossip: z.unknown().optional(),
});
const network = z.strictObject({
  subnet: z.string().optional(),
  vni: z.int().min(1).max(16777215).optional(),
});

export const pinsSchema = z.strictObject({
  tasks: z.record(z.string(), task).optional(),
  services: z.record(z.string(), service).optional(),
  nodes: z.record(z.string(), node).optional(),
  networks: z.record(z.string(), network).optional(),
  ports: lists.optional(),
  answers: lists.optional(),
  questions: lists.optional(),
  replies: lists.optional(),
  queryIds: lists.optional(),
  cookies: lists.optional(),
  queryPorts: lists.optional(),
  natPorts: lists.optional(),
  clock: lists.optional(),
  work: lists.optional(),
  pauses: lists.optional(),
  encryptions: lists.optional(),
});

export type PinsData = z.infer<typeof pinsSchema>;

/** The valid keys at each path of the schema. "*" matches a user-defined name. */
export const PIN_KEYS: Record<string, readonly string[]> = {
  pins: Object.keys(pinsSchema.shape),
  "pins/tasks/*": Object.keys(task.shape),
  "pins/services/*": Object.keys(service.shape),
  "pins/nodes/*": Object.keys(node.shape),
  "pins/networks/*": Object.keys(network.shape),
};

/**
 * A type of pinned value: a parser that returns null for invalid input, and a description for error messages.
 */
interface ValueType<T> {
  readonly parse: (value: unknown) => T | null;
  readonly example: string;
}

const integerIn = (min: number, max: number) => (value: unknown) =>
  Number.isInteger(value) && (value as number) >= min && (value as number) <= max ? (value as number) : null;
const text = (value: unknown) => (typeof value === "string" || typeof value === "number" ? `${value}` : "");

const PORT: ValueType<number> = { parse: integerIn(1, 65535), example: "a port from 1 to 65535" };
const QUERY_ID: ValueType<number> = { parse: integerIn(0, 65535), example: "a DNS query ID from 0 to 65535" };
const COOKIE: ValueType<string> = {
  parse: (value) => (/^[0-9a-f]{16}$/.test(text(value)) ? text(value) : null),
  example: 'a DNS cookie of 16 hexadecimal digits in quotes, such as "5f8205315325497e"',
};
const TYPE: ValueType<string> = {
  parse: (value) => (value === "A" || value === "AAAA" ? value : null),
  example: "`A` or `AAAA`",
};
const ADDRESS: ValueType<string> = {
  parse: (value) => (parseIp4(text(value)) === null ? null : text(value)),
  example: "an IPv4 address such as 10.0.0.5",
};
const TASK_ID: ValueType<string> = {
  parse: (value) => (/^[0-9a-z]{25}$/.test(text(value)) ? text(value) : null),
  example: "a task ID of 25 digits and lowercase letters",
};
const DURATION: ValueType<number> = {
  parse: (value) => parseDuration(typeof value === "number" ? `${value}s` : text(value)),
  example: "a duration such as `1.5s`",
};

/** Negative for a machine that booted after the lab started. */
const UPTIME: ValueType<number> = {
  parse: (value) => {
    const sign = text(value).startsWith("-") ? -1 : 1;
    const size = DURATION.parse(typeof value === "number" ? Math.abs(value) : text(value).replace(/^-/, ""));
    return size === null ? null : sign * size;
  },
  example: "a duration such as `90s`, or `-90s` for a machine that boots after the lab starts",
};

export type CheckedPins = Pins & LabPins;

/** Validates the pins against the machines. Throws ScenarioError for the first invalid pin. */
export const checkPins = (data: PinsData, machines: readonly MachineSpec[], root: YamlPlace): CheckedPins =>
  new PinValidator(root.at("pins"), machines).check(data);

class PinValidator {
  private readonly pins: YamlPlace;
  private readonly machines: readonly string[];
  private readonly docker: readonly string[];

  constructor(pins: YamlPlace, machines: readonly MachineSpec[]) {
    this.pins = pins;
    this.machines = machines.map(({ name }) => name);
    this.docker = machines.filter(runsDocker).map(({ name }) => name);
  }

  check(data: PinsData): CheckedPins {
    const tasks = this.tasks(data.tasks ?? {});
    for (const [service, pin] of Object.entries(data.services ?? {}))
      this.addresses(pin.vips ?? {}, this.pins.at("services", service, "vips"));
    const nodes = this.nodes(data.nodes ?? {});
    for (const [network, pin] of Object.entries(data.networks ?? {}))
      if (pin.subnet !== undefined && parseCidr(pin.subnet) === null)
        throw this.pins
          .at("networks", network, "subnet")
          .error(`invalid subnet \`${pin.subnet}\`: expected an IPv4 subnet such as 10.0.1.0/24`);
    const pins: Pins = {
      ...(data.tasks === undefined ? {} : { tasks }),
      ...(data.services === undefined ? {} : { services: data.services }),
      ...(data.networks === undefined ? {} : { networks: data.networks }),
      nodes,
      answers: this.lists("answers", data.answers, ADDRESS),
      questions: this.byMachine("questions", data.questions, TYPE, this.docker),
      replies: this.byMachine("replies", data.replies, TYPE, this.docker),
      queryIds: this.byMachine("queryIds", data.queryIds, QUERY_ID, this.machines),
      cookies: this.byMachine("cookies", data.cookies, COOKIE, this.machines),
      queryPorts: this.byMachine("queryPorts", data.queryPorts, PORT, this.docker),
      natPorts: this.byMachine("natPorts", data.natPorts, PORT, this.machines),
      clock: this.byMachine("clock", data.clock, DURATION, this.machines),
      work: this.byMachine("work", data.work, DURATION, this.machines),
      pauses: this.byMachine("pauses", data.pauses, DURATION, this.machines),
      encryptions: this.byMachine("encryptions", data.encryptions, DURATION, this.docker),
    };
    return withoutPrototypes({ ...pins, ports: this.byMachine("ports", data.ports, PORT, this.machines) });
  }

  private tasks(data: NonNullable<PinsData["tasks"]>): Record<string, TaskPin> {
    const tasks: Record<string, TaskPin> = {};
    for (const [task, { id, up, ...pin }] of Object.entries(data)) {
      const place = this.pins.at("tasks", task);
      if (!/^\S+\.\d+(\/([2-9]|\d\d+))?$/.test(task))
        throw place.keyError(
          `invalid task name \`${task}\`: expected SERVICE.SLOT such as \`web.1\`, or \`web.1/2\` for the second task in that slot`,
        );
      if (pin.node !== undefined) this.checkMachine(pin.node, this.docker, place.at("node").error);
      this.addresses(pin.addresses ?? {}, place.at("addresses"));
      tasks[task] = {
        ...(pin as TaskPin),
        ...(id === undefined ? {} : { id: this.value(id, TASK_ID, place.at("id")) }),
        ...(up === undefined ? {} : { upNs: this.value(up, DURATION, place.at("up")) }),
      };
    }
    return tasks;
  }

  private nodes(data: NonNullable<PinsData["nodes"]>): Record<string, NodePin> {
    const nodes: Record<string, NodePin> = {};
    for (const [node, pin] of Object.entries(data)) {
      const place = this.pins.at("nodes", node);
      this.checkMachine(
        node,
        pin.lb !== undefined || pin.gossip !== undefined ? this.docker : this.machines,
        place.keyError,
      );
      this.addresses(pin.lb ?? {}, place.at("lb"));
      nodes[node] = {
        ...(pin.lb === undefined ? {} : { lb: pin.lb }),
        ...(pin.uptime === undefined ? {} : { uptimeNs: this.value(pin.uptime, UPTIME, place.at("uptime")) }),
        ...(pin.gossip === undefined
          ? {}
          : { gossipNs: this.value(pin.gossip, DURATION, place.at("gossip")) }),
      };
    }
    return nodes;
  }

  private addresses(byNetwork: Readonly<Record<string, string>>, place: YamlPlace): void {
    const taken = new Map<string, string>();
    for (const [network, addr] of Object.entries(byNetwork)) {
      this.value(addr, ADDRESS, place.at(network));
      const other = taken.get(addr);
      if (other !== undefined)
        throw place.at(network).error(`${addr} is already pinned for network \`${other}\``);
      taken.set(addr, network);
    }
  }

  private byMachine<T>(
    key: string,
    data: Readonly<Record<string, unknown>> | undefined,
    kind: ValueType<T>,
    names: readonly string[],
  ): Record<string, PinnedPart<T>[]> {
    for (const machine of Object.keys(data ?? {}))
      this.checkMachine(machine, names, this.pins.at(key, machine).keyError);
    return this.lists(key, data, kind);
  }

  private lists<T>(
    key: string,
    data: Readonly<Record<string, unknown>> | undefined,
    kind: ValueType<T>,
  ): Record<string, PinnedPart<T>[]> {
    const out: Record<string, PinnedPart<T>[]> = {};
    for (const [name, value] of Object.entries(data ?? {}))
      out[name] = this.parts(name, value, kind, this.pins.at(key, name));
    return out;
  }

  /** Parses a list, or a mapping from start times to lists. */
  private parts<T>(name: string, value: unknown, kind: ValueType<T>, place: YamlPlace): PinnedPart<T>[] {
    if (Array.isArray(value)) return [{ fromNs: 0, values: this.values(value, kind, place) }];
    if (typeof value !== "object" || value === null)
      throw place.error(
        `\`${name}\`: expected a list, or a mapping from start times to lists such as { 90s: [...] }`,
      );
    const parts = Object.entries(value).map(([startTime, list]) => {
      const fromNs = parseDuration(/^[\d.]+$/.test(startTime) ? `${startTime}s` : startTime);
      if (fromNs === null)
        throw place.at(startTime).keyError(`\`${startTime}\`: expected a time such as \`90s\``);
      if (!Array.isArray(list)) throw place.at(startTime).error(`\`${startTime}\`: expected a list`);
      return { fromNs, values: this.values(list, kind, place.at(startTime)) };
    });
    return parts.sort((a, b) => a.fromNs - b.fromNs);
  }

  private values<T>(list: readonly unknown[], kind: ValueType<T>, place: YamlPlace): T[] {
    return list.map((value, i) => this.value(value, kind, place.at(i)));
  }

  private value<T>(value: unknown, kind: ValueType<T>, place: YamlPlace): T {
    const parsed = kind.parse(value);
    if (parsed !== null) return parsed;
    const shown = typeof value === "object" ? JSON.stringify(value) : String(value);
    throw place.error(`\`${shown}\`: expected ${kind.example}`);
  }

  /** `allowed` is either all machines, or those that run Docker. */
  private checkMachine(name: string, allowed: readonly string[], error: YamlPlace["error"]): void {
    if (!this.machines.includes(name))
      throw error(`unknown machine \`${name}\`${suggestion(name, this.machines)}`);
    if (!allowed.includes(name))
      throw error(`\`${name}\` does not run Docker: add \`docker: true\` to the machine`);
  }
}

/** The messages for unused pins, by kind. */
const UNUSED: Record<string, (name: string) => string> = {
  tasks: (name) => `task \`${name}\` was never created`,
  services: (name) => `service \`${name}\` was never created`,
  networks: (name) => `network \`${name}\` was never created`,
};

/** Returns the pins of tasks, services and networks that could not be applied or were never used. */
export function pinProblems(ledger: PinLedger): PinProblem[] {
  return ledger
    .problems()
    .map(({ path, reason }) =>
      reason === null ? unusedPin(path, UNUSED[path[0]](path[1])) : { path, message: reason },
    );
}
