/**
 * Tab completion of commands, subcommands, options, and the names in the lab. It only reads state and sends
 * no packets.
 */

import { CONSOLE_COMMAND_NAMES } from "../lab/live/lab-command.ts";
import type { LiveLab } from "../lab/live/live-lab.ts";
import { TRACE_FORMAT } from "../questions/trace.ts";
import { TOOLS } from "../userland/registry.ts";
import { BUILTINS } from "../userland/shell/builtins/index.ts";
import { UTILITIES } from "../userland/text/table.ts";
import { promptFlags } from "./ask.ts";
import { PROMPT_COMMANDS, PROMPT_QUESTIONS } from "./help.ts";

/** Words that are followed by a command. */
const BEFORE_COMMAND = /^(?:sudo|time|nohup|command|exec|watch|xargs|then|do|else|if|while|until|!|\{|\()$/;
const IP_OBJECTS = "address link route neigh rule netns nexthop tunnel xfrm".split(" ");
const IP_VERBS = "show add del set change replace get flush exec list".split(" ");
const TABLES = ["filter", "nat", "mangle", "raw"];
const CHAINS = "INPUT OUTPUT FORWARD PREROUTING POSTROUTING".split(" ");

/** Returns the candidates and the end of the line that they replace, as readline expects. */
export function complete(live: LiveLab, machine: string, line: string): [string[], string] {
  const machines = [...live.lab.machines.keys(), "lab"];
  const [, at, rest = line] = /^\s*@(\S+)\s+(.*)$/.exec(line) ?? [];
  const here = at !== undefined && machines.includes(at) ? at : machine;
  const word = /[^\s|;&]*$/.exec(line)![0];
  if (word.startsWith("@") && line.trim() === word)
    return matching(
      [...machines, "freeze", "thaw"].map((name) => `@${name}`),
      word,
    );
  const words = lastCommand(rest.slice(0, rest.length - word.length));
  if (here === "lab") return matching(consoleCandidates(live, words), word);
  return matching(shellCandidates(live, here, words, word), word);
}

function matching(all: readonly string[], word: string): [string[], string] {
  const hits = [...new Set(all)].filter((name) => name.startsWith(word)).sort();
  // A unique match is complete, so a space follows it.
  const [only] = hits;
  return [hits.length === 1 && !/[=/]$/.test(only) ? [`${only} `] : hits, word];
}

/** Returns the words of the last simple command in `text`, without prefixes and assignments. */
function lastCommand(text: string): string[] {
  const words = text
    .split(/\|\|?|&&?|;|\$\(/)
    .at(-1)!
    .trim()
    .split(/\s+/)
    .filter((one) => one !== "");
  while (words.length > 0 && (BEFORE_COMMAND.test(words[0]) || /^\w+=/.test(words[0]))) words.shift();
  return words;
}

function consoleCandidates(live: LiveLab, [verb, ...more]: readonly string[]): readonly string[] {
  if (verb === undefined) return [...CONSOLE_COMMAND_NAMES, "check", "report", "history"];
  const { spec } = live.lab;
  const gateways = [...live.lab.gateways.keys()];
  if (verb === "nat") return more.length === 0 ? gateways : ["flush"];
  if (verb === "set" && more.length === 0) return [...spec.segments.map(({ name }) => name), ...gateways];
  if (verb === "cut" || verb === "heal" || verb === "set")
    return (more.length === 0 ? spec.segments : spec.machines).map(({ name }) => name);
  if (["crash", "boot", "freeze", "thaw", "partition"].includes(verb))
    return spec.machines.map(({ name }) => name);
  if (verb === "capture" && more[0] === "stop") return live.captures.map(({ name }) => name);
  if (more.length > 0) return [];
  if (verb === "capture") return ["start", "stop"];
  return verb === "wait" ? ["until"] : [];
}

function shellCandidates(
  live: LiveLab,
  name: string,
  words: readonly string[],
  word: string,
): readonly string[] {
  const machine = live.lab.machine(name);
  const [command, ...args] = words;
  if (command === undefined)
    return [
      ...TOOLS.keys(),
      ...UTILITIES.keys(),
      ...BUILTINS.keys(),
      ...Object.keys(PROMPT_COMMANDS),
      "exit",
    ];
  if (command === "trace") {
    const start = args.findIndex((arg) => !arg.startsWith("-"));
    if (start < 0 && word.startsWith("-")) return [...promptFlags(TRACE_FORMAT).keys()];
    return shellCandidates(live, name, start < 0 ? [] : args.slice(start), word);
  }
  const question = PROMPT_QUESTIONS.find((one) => one.name === command);
  if (question !== undefined)
    return [
      ...(/^--(to|from)$/.test(words.at(-1)!) ? live.lab.machines : promptFlags(question.options)).keys(),
    ];
  if (Object.hasOwn(PROMPT_COMMANDS, command)) return [];
  const devices = machine.hostNs.devices().map((dev) => dev.name);
  const last = words.at(-1)!;
  if (last === "dev" || last === "-i" || last === "-o")
    return command === "tcpdump" ? [...devices, "any"] : devices;
  const files = [...live.filesOf(name).keys()];
  if (/^(?:>|>>|<|-[rw])$/.test(last)) return files;
  const { orchestrators } = live.lab;
  const known = orchestrators.first((orchestrator) => orchestrator.complete?.(machine, words, word));
  if (known !== null) return known;
  const inner = innerCommand(command, args);
  if (inner !== null) return shellCandidates(live, name, inner, word);
  if (command === "ip")
    return ipCandidates(
      args,
      devices,
      machine.kernel.namespaces.map((ns) => ns.name),
    );
  if (command === "iptables")
    return last === "-t" ? TABLES : [...CHAINS, ...orchestrators.conventions.flatMap(({ chains }) => chains)];
  if (/^(?:ping|curl|traceroute|tracepath|nc|dig)$/.test(command))
    return [...live.lab.machines.keys(), ...files];
  return [...files, ...devices];
}

/** Returns the command that `nsenter` or `ip netns exec` runs, or null if there is none yet. */
function innerCommand(command: string, args: readonly string[]): readonly string[] | null {
  if (command === "nsenter") return args.filter((arg) => !arg.startsWith("-"));
  if (command === "ip" && args[0] === "netns" && args[1] === "exec" && args.length > 2) return args.slice(3);
  return null;
}

function ipCandidates(
  args: readonly string[],
  devices: readonly string[],
  namespaces: readonly string[],
): readonly string[] {
  const words = args.filter((arg) => !arg.startsWith("-"));
  if (words.length === 0) return IP_OBJECTS;
  if (words[0] === "netns" && words.length > 1) return namespaces;
  return words.length === 1 ? IP_VERBS : ["dev", ...devices];
}
