/** The reasons why a lab may not be the one that its author meant. */

import type { Conventions } from "./orchestrator.ts";
import type { Doubt } from "./verdict.ts";

const anyOf = (...patterns: readonly RegExp[]): string => patterns.map(({ source }) => source).join("|");

/** The words before a command that only say where or when it runs. */
const WRAPPER = new RegExp(
  `^(?:${anyOf(
    /sudo|time|env|busybox|if|then|else|while|until|do|[!{]|\w+=\S*/,
    /timeout(?: -\S+)* \d\S*|ip netns exec \S+|nsenter(?: -\S+| [\d$_]\S*)*|ssh \S+/,
  )}) `,
);

/** The commands that change no configuration. Labs often run them to show that something is blocked or absent. */
const OBSERVER = new RegExp(
  `^(?:${anyOf(
    /curl|wget|ping|arping|hping3|dig|nslookup|host|getent|telnet|traceroute|tracepath|tcpdump/,
    /(?:nc|netcat)(?!.* -\w*l)|socat(?!.*\w-(?:[Ll]|RECV|recv))|iperf3(?=.* -c)/,
    /ss|netstat|lsof|nstat|conntrack|dmesg|journalctl|ps|pgrep|pidof|which|type|command -v|ls|iptables-save/,
    /e?grep|head|tail|wc|sort|uniq|cut|tr|awk|jq|diff|cmp|cat(?!.*>)|echo|printf|sleep|test|\[\[?/,
    /true|false|read|for|done|fi|\}/,
    /iptables(?: \S+)*? -[nv]*[CLS][nv]*|ipset (?:test|list)|nft list|ufw status/,
    /(?:ip|tc|bridge|wg)(?: -\S+)*(?: \w+)? (?:show|get|list)|systemctl (?:status|is-\w+)/,
    /\w+(?: service| compose| -n \S+)? (?:logs|describe)/,
  )})(?: |$)`,
);

/** Reports whether a command line only sends requests and reads state. An unknown command does not. */
export function onlyObserves(line: string, conventions: readonly Conventions[]): boolean {
  const wrappers = [WRAPPER, ...conventions.flatMap(({ commands }) => commands.execPrefix ?? [])];
  const observers = [OBSERVER, ...conventions.map(({ commands }) => commands.query)];
  const observes = (command: string): boolean => {
    const wrapper = wrappers.find((pattern) => pattern.test(command));
    if (wrapper !== undefined) return observes(command.replace(wrapper, ""));
    return command === "" || observers.some((pattern) => pattern.test(command));
  };
  return line
    .replace(/\b(?:ba)?sh -c (?:'([^']*)'|"([^"]*)")/g, "$1$2")
    .replace(/'[^']*'|"[^"]*"|\$\((?:[^()]|\([^()]*\))*\)/g, "_")
    .replace(/\\\n|\d?>&\d|&>|\s#.*/g, " ")
    .replace(/(?<=^|; )\w+=[^\s;]*;/g, "")
    .split(/[;&|()\n]/)
    .every((command) => observes(command.trim().replace(/\s+/g, " ")));
}

/** The error messages of the shell and of the programs that configure a machine. */
const ERROR =
  /^(?:iptables(?:-\S+)?|ipset|sysctl|nginx: \[emerg\]|RTNETLINK|Cannot find device)[ :]|\b(?:Error|ERROR|error)(?::| response| from)|: (?:command )?not found$|sh: .*: No such file|Address already in use/;
/** Scripts often remove what may be absent, and create what may exist. */
const HARMLESS =
  /already exists|File exists|does a matching rule exist|No such container|^(?:curl|wget|ping):/;

/** Returns the first line that reports a failed step of a set-up. */
export const errorIn = (output: string): string | undefined =>
  output.split("\n").find((line) => ERROR.test(line) && !HARMLESS.test(line));

/** `output` is what the jobs of a machine have printed since its last command. */
export function jobDoubts(machine: string, output: string): Doubt[] {
  const error = errorIn(output);
  if (error === undefined) return [];
  return [
    {
      kind: "failed",
      what: `a job on ${machine} reported an error (${error})`,
      remedy: "correct its command",
    },
  ];
}
