/** Parses the commands of the lab console (`lab$`), which control time, captures, links and machine power. */

import type { SegmentOptions } from "../../engine/drivers/segment.ts";
import { type InterfaceName, parseInterfaceName } from "../../engine/interface-name.ts";
import type { NatOptions } from "../../engine/nat-gateway/options.ts";
import { GATEWAY_KEYS, GatewayKeyError, gatewayOptions } from "../../engine/nat-gateway/settings.ts";
import { SIGNALS } from "../../host/signals.ts";
import { UsageError } from "../../util/errors.ts";
import { distinct } from "../../util/group-by.ts";
import { suggestion } from "../../util/suggestion.ts";
import type { LabSpec } from "../lab.ts";
import { checkChanges, gatewayValue } from "./nat-console.ts";
import { segmentOption } from "./segment-option.ts";
import { parseDuration } from "./units.ts";

export type LabCommand =
  | { readonly kind: "help" }
  | { readonly kind: "wait-converged" }
  | { readonly kind: "wait-for"; readonly machine: string }
  /** `input` is a line with its newline, null for Ctrl-D, or a signal. */
  | { readonly kind: "type"; readonly machine: string; readonly input: string | null | number }
  | { readonly kind: "wait" | "skip"; readonly durationNs: number }
  /** `atNs` counts from the start of the lab. */
  | { readonly kind: "wait-until"; readonly atNs: number }
  | {
      readonly kind: "capture-start";
      readonly name: string;
      readonly promiscuous: boolean;
      readonly interfaces: readonly InterfaceName[];
    }
  /** A null `name` selects the most recently started capture. */
  | {
      readonly kind: "capture-stop";
      readonly name: string | null;
      /** The interfaces to remove. If empty, the whole capture stops. */
      readonly interfaces: readonly InterfaceName[];
    }
  /** A null `machine` selects all machines on the segment. */
  | { readonly kind: "cut" | "heal"; readonly segment: string; readonly machine: string | null }
  | { readonly kind: "crash" | "boot" | "freeze" | "thaw"; readonly machine: string }
  | { readonly kind: "set"; readonly segment: string; readonly options: Partial<SegmentOptions> }
  | { readonly kind: "nat-list"; readonly machine: string }
  | { readonly kind: "nat-flush"; readonly machine: string }
  | { readonly kind: "nat-set"; readonly machine: string; readonly changes: NatOptions }
  | { readonly kind: "partition"; readonly groups: readonly (readonly string[])[] };

/** An invalid console command, with the offset of the error in its text. */
export class LabCommandError extends UsageError {
  readonly offset: number;
  constructor(message: string, offset: number) {
    super(message, 2);
    this.name = "LabCommandError";
    this.offset = offset;
  }
}

/** One form of a console command. */
export interface ConsoleCommand {
  readonly name: string;
  readonly usage: string;
  readonly summary: string;
}

const form = (usage: string, summary: string): ConsoleCommand => ({
  name: usage.split(" ")[0],
  usage,
  summary,
});

/** The console commands, for the parser, usage errors, `help` and the manual. */
export const CONSOLE_COMMANDS: readonly ConsoleCommand[] = [
  form("wait DURATION", "advance virtual time, such as 30s or 200ms"),
  form("wait until TIME", "advance to a time since the lab started"),
  form("wait until converged", "wait until gossip has reached every node"),
  form("wait for MACHINE", "wait for a [running] command, print its output"),
  form("skip DURATION", "like wait, but omit an idle swarm's traffic"),
  form("capture start NAME [--promiscuous] [IFACE...]", "start a capture, or add interfaces to it"),
  form("capture stop [NAME [IFACE...]]", "stop a capture, or remove interfaces from it"),
  form("cut SEGMENT MACHINE", "disconnect a machine from a segment"),
  form("heal SEGMENT [MACHINE]", "undo cut and partition on a segment"),
  form("set SEGMENT KEY=VALUE...", "change a segment, such as loss=1% latency=40ms"),
  form("set GATEWAY KEY=VALUE...", "change a NAT gateway, such as tcp=30s"),
  form("nat GATEWAY", "list a NAT gateway's settings and mappings"),
  form("nat GATEWAY flush", "remove a NAT gateway's mappings"),
  form("partition GROUP | GROUP...", "block traffic between groups of machines"),
  form("crash MACHINE", "power off a machine without a shutdown"),
  form("boot MACHINE", "power on a machine"),
  form("freeze MACHINE", "pause a machine, like a paused VM"),
  form("thaw MACHINE", "resume a frozen machine"),
  form("type MACHINE INPUT", 'give a [running] command "LINE", ^C, ^D or KILL'),
  form("help", "list the console commands"),
];

/** The names of the console commands. */
export const CONSOLE_COMMAND_NAMES: readonly string[] = distinct(CONSOLE_COMMANDS.map(({ name }) => name));

/** The column of the summaries in `help`. A longer usage has a line of its own, so that the text fits 80 columns. */
const SUMMARY_COLUMN = 32;

/** Returns the output of `help`: one entry for each form of a command. */
export function consoleHelp(): string {
  const indent = " ".repeat(SUMMARY_COLUMN);
  const pad = (usage: string) =>
    usage.length + 2 > SUMMARY_COLUMN ? `${usage}\n${indent}` : usage.padEnd(SUMMARY_COLUMN);
  return [
    ...CONSOLE_COMMANDS.map(({ usage, summary }) => pad(usage) + summary),
    "",
    "IFACE is MACHINE, MACHINE/DEVICE or MACHINE/NETNS/DEVICE (default: all).",
    "GROUP is a comma-separated list of machines, such as n1,n2.",
    "",
  ].join("\n");
}

/** The syntax of machine, segment and capture names, and its description for error messages. */
export const NAME = /^[A-Za-z0-9][A-Za-z0-9_.-]*$/;
export const NAME_RULE = "use letters, digits, `.`, `-` and `_`, and start with a letter or digit";

interface Token {
  readonly text: string;
  readonly offset: number;
}

function knownWord({ text, offset }: Token, what: string, known: readonly string[]): string {
  if (known.includes(text)) return text;
  throw new LabCommandError(`unknown ${what} \`${text}\`${suggestion(text, known)}`, offset);
}

class ArgumentReader {
  private readonly tokens: readonly Token[];
  private index = 0;
  readonly end: number;

  constructor(text: string) {
    this.tokens = [...text.matchAll(/\S+/g)].map((found) => ({ text: found[0], offset: found.index }));
    this.end = text.length;
  }

  get rest(): readonly Token[] {
    return this.tokens.slice(this.index);
  }

  /** Returns an error that ends with the usage of the command. */
  usageError(message: string, offset: number): LabCommandError {
    const forms = CONSOLE_COMMANDS.filter(({ name }) => name === this.tokens[0]?.text);
    const usage = forms.map((one) => `\`${one.usage}\``).join(" or ");
    const hint = usage === "" ? `available: ${CONSOLE_COMMAND_NAMES.join(", ")}` : `usage: ${usage}`;
    return new LabCommandError(`${message}; ${hint}`, offset);
  }

  next(what: string): Token {
    const token = this.tokens[this.index++];
    if (token === undefined) throw this.usageError(`missing ${what}`, this.end);
    return token;
  }

  oneOf(what: string, known: readonly string[]): string {
    return knownWord(this.next(what), what, known);
  }

  finish(): void {
    const token = this.tokens[this.index];
    if (token !== undefined) throw this.usageError(`unexpected argument \`${token.text}\``, token.offset);
  }
}

/** Parses a console command. Throws {@link LabCommandError}. */
export function parseLabCommand(text: string, spec: LabSpec): LabCommand {
  const reader = new ArgumentReader(text);
  const verb = reader.oneOf("console command", CONSOLE_COMMAND_NAMES);
  const command = verb === "type" ? parseType(reader, spec, text) : parseVerb(verb, reader, spec);
  reader.finish();
  return command;
}

function parseVerb(verb: string, reader: ArgumentReader, spec: LabSpec): LabCommand {
  const machines = spec.machines.map(({ name }) => name);
  const segments = spec.segments.map(({ name }) => name);
  switch (verb) {
    case "help":
      return { kind: "help" };
    case "wait":
      return parseWait(reader, machines);
    case "skip":
      return { kind: "skip", durationNs: timeOf(reader.next("duration"), "duration") };
    case "capture":
      return parseCapture(reader, machines);
    case "cut":
    case "heal":
      return {
        kind: verb,
        segment: reader.oneOf("segment", segments),
        machine: reader.rest.length === 0 && verb === "heal" ? null : reader.oneOf("machine", machines),
      };
    case "crash":
    case "boot":
    case "freeze":
    case "thaw":
      return { kind: verb, machine: reader.oneOf("machine", machines) };
    case "set":
      return parseSet(reader, spec);
    case "nat": {
      const machine = reader.oneOf("NAT gateway", gatewayNames(spec));
      if (reader.rest.length === 0) return { kind: "nat-list", machine };
      reader.oneOf("subcommand", ["flush"]);
      return { kind: "nat-flush", machine };
    }
    default:
      return parsePartition(reader, machines);
  }
}

const KEYS: Record<string, number | null> = { "^C": SIGNALS.INT, "^D": null, KILL: SIGNALS.KILL };

function parseType(reader: ArgumentReader, spec: LabSpec, text: string): LabCommand {
  const machine = reader.oneOf(
    "machine",
    spec.machines.map(({ name }) => name),
  );
  const offset = reader.rest[0]?.offset ?? reader.end;
  if (text[offset] !== '"')
    return { kind: "type", machine, input: KEYS[reader.oneOf("key", Object.keys(KEYS))] };
  while (reader.rest.length > 0) reader.next("line");
  try {
    return { kind: "type", machine, input: `${JSON.parse(text.slice(offset))}\n` };
  } catch {
    throw reader.usageError("expected one line in double quotes, as in JSON", offset);
  }
}

function parseWait(reader: ArgumentReader, machines: readonly string[]): LabCommand {
  const first = reader.next("duration");
  if (first.text === "for") return { kind: "wait-for", machine: reader.oneOf("machine", machines) };
  if (first.text !== "until") return { kind: "wait", durationNs: timeOf(first, "duration") };
  const time = reader.next("time");
  return time.text === "converged"
    ? { kind: "wait-converged" }
    : { kind: "wait-until", atNs: timeOf(time, "time") };
}

function timeOf({ text, offset }: Token, what: "time" | "duration"): number {
  const ns = parseDuration(text);
  if (ns !== null) return ns;
  throw new LabCommandError(
    `invalid ${what} \`${text}\`: expected a number and a unit, such as \`30s\` or \`200ms\``,
    offset,
  );
}

/** Parses the remaining arguments as interfaces. */
function parseInterfaces(reader: ArgumentReader, machines: readonly string[]): InterfaceName[] {
  const found: InterfaceName[] = [];
  while (reader.rest.length > 0) {
    const { text, offset } = reader.next("interface");
    const name = parseInterfaceName(text);
    knownWord({ text: name.machine, offset }, "machine", machines);
    found.push(name);
  }
  return found;
}

function parseCapture(reader: ArgumentReader, machines: readonly string[]): LabCommand {
  const verb = reader.oneOf("subcommand", ["start", "stop"]);
  if (verb === "stop")
    return {
      kind: "capture-stop",
      name: reader.rest.length === 0 ? null : reader.next("capture name").text,
      interfaces: parseInterfaces(reader, machines),
    };
  const name = reader.next("capture name");
  if (!NAME.test(name.text))
    throw new LabCommandError(`invalid capture name \`${name.text}\`: ${NAME_RULE}`, name.offset);
  const promiscuous = reader.rest[0]?.text.startsWith("-") === true;
  if (promiscuous) reader.oneOf("option", ["--promiscuous"]);
  const interfaces = parseInterfaces(reader, machines);
  return { kind: "capture-start", name: name.text, promiscuous, interfaces };
}

const gatewayNames = ({ machines }: LabSpec): string[] =>
  machines.filter(({ nat }) => nat !== undefined).map(({ name }) => name);

function parseGatewaySet(reader: ArgumentReader, machine: string, spec: LabSpec): LabCommand {
  const changes = new Map<string, unknown>();
  const offsets = new Map<string, number>();
  try {
    do {
      const { text, offset } = reader.next("setting");
      let [key, value] = text.split(/=(.*)/s);
      if (value === undefined)
        throw new LabCommandError(`expected a setting such as \`tcp=30s\`, found \`${text}\``, offset);
      if (offsets.has(key))
        throw new LabCommandError(`\`${key}\` is given twice: separate its entries with commas`, offset);
      // A list or a mapping can contain spaces.
      while (/^[[{]/.test(value) && reader.rest[0]?.text.includes("=") === false)
        value += ` ${reader.next("value").text}`;
      offsets.set(key, offset);
      changes.set(key, gatewayValue(key, value));
    } while (reader.rest.length > 0);
    const options = gatewayOptions(Object.fromEntries(changes));
    checkChanges(spec.machines.find(({ name }) => name === machine)!.nat!.settings, options);
    return { kind: "nat-set", machine, changes: options };
  } catch (error) {
    if (!(error instanceof GatewayKeyError)) throw error;
    throw new LabCommandError(error.message, offsets.get(error.key) ?? 0);
  }
}

function parseSet(reader: ArgumentReader, spec: LabSpec): LabCommand {
  const segments = spec.segments.map(({ name }) => name);
  const gateways = gatewayNames(spec);
  const what = gateways.length === 0 ? "segment" : "segment or NAT gateway";
  const segment = reader.oneOf(what, [...segments, ...gateways]);
  const isGatewayKey = GATEWAY_KEYS.includes(reader.rest[0]?.text.split("=")[0]);
  if (gateways.includes(segment) && (isGatewayKey || !segments.includes(segment)))
    return parseGatewaySet(reader, segment, spec);
  const options: Partial<SegmentOptions> = {};
  do {
    const { text, offset } = reader.next("setting");
    const [key, value] = text.split(/=(.*)/s);
    if (value === undefined)
      throw new LabCommandError(`expected a setting such as \`loss=1%\`, found \`${text}\``, offset);
    const option = segmentOption(key, value);
    if (typeof option === "string") throw new LabCommandError(option, offset);
    options[option.option] = option.value;
  } while (reader.rest.length > 0);
  return { kind: "set", segment, options };
}

function parsePartition(reader: ArgumentReader, machines: readonly string[]): LabCommand {
  const groups: string[][] = [[]];
  const offset = reader.rest[0]?.offset ?? reader.end;
  while (reader.rest.length > 0) {
    const token = reader.next("group");
    if (token.text === "|") groups.push([]);
    else
      for (const text of token.text.split(",").filter((part) => part !== ""))
        groups.at(-1)!.push(knownWord({ ...token, text }, "machine", machines));
  }
  if (groups.length < 2 || groups.some((group) => group.length === 0))
    throw reader.usageError("expected at least two groups of machines, such as `a,b | c`", offset);
  return { kind: "partition", groups };
}
