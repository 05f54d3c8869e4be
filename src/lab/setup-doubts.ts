/** The reasons why a lab may not be the one that its author meant. */
import type { Omission } from "../engine/core/notes.ts";
import type { Doubt } from "./verdict.ts";

const anyOf = (...patterns: readonly RegExp[]): string => patterns.map(({ source }) => source).join("|");

/** The words before a command that only say where or when it runs. */
const WRAPPER = new RegExp(
  `^(?:${anyOf(
    /sudo|time|env|busybox|if|then|else|while|until|do|[!{]|\w+=\S*/,
    /timeout(?: -\S+)* \d\S*|ip netns exec \S+|nsenter(?: -\S+| \d+)*|ssh \S+/,
    /docker (?:compose )?exec(?: -\S+)* \S+|kubectl (?:\S+ )*?exec .*? --/,
    /docker run --rm(?: --(?:net|network|name|dns) \S+| -[it]+| --net\S+)* [^-\s]\S*/,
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
    /docker(?: \w+)? (?:ls|ps|inspect|info|logs|port)|kubectl(?: -n \S+)? (?:get|describe|logs)/,
  )})(?: |$)`,
);

/** Reports whether a command line only sends requests and reads state. An unknown command does not. */
export function onlyObserves(line: string): boolean {
  return line
    .replace(/\b(?:ba)?sh -c (?:'([^']*)'|"([^"]*)")/g, "$1$2")
    .replace(/'[^']*'|"[^"]*"|\$\([^()]*\)/g, "_")
    .replace(/\\\n|\d?>&\d|&>|\s#.*/g, " ")
    .split(/[;&|()\n]/)
    .every((command) => {
      let rest = command.trim().replace(/\s+/g, " ");
      while (WRAPPER.test(rest)) rest = rest.replace(WRAPPER, "");
      return rest === "" || OBSERVER.test(rest);
    });
}

export const omissionDoubt = ({ what }: Omission): Doubt => ({
  kind: "not-modelled",
  what: `${what} is not modelled`,
  remedy: "remove it, or replace it with rules or servers that have the same effect",
});
