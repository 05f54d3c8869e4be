/**
 * Compares the dumps of Debian 14 nodes. Their tools format differently, so rules are compared in iptables-save
 * format and interfaces by their common fields.
 */
import { canonical } from "./dumps.ts";
import type { DumpComparison } from "./lab-file-tests.ts";

const COMMANDS = [
  "iptables-save -c",
  "ipvsadm -Sn",
  "ipvsadm -Ln",
  "ipvsadm -Ln --stats",
  "ipvsadm -Lnc",
  "ip -d addr",
  "ip route show table all",
  "ip rule",
  "ip -d neigh",
  "bridge -d fdb",
  "conntrack -L -o extended",
];

function read(command: string, text: string, netns: string): string[] {
  const lines = canonical(command, text, netns);
  // Conntrack entries of tunnel packets expire within seconds of the dump.
  if (command.startsWith("conntrack"))
    return lines.filter((line) => !line.includes("dport=4789 [UNREPLIED]"));
  // A sandbox receives its neighbours' IGMP reports (40 bytes), which are not modelled.
  if (command !== "ip -d addr")
    return lines.map((line) => line.replace(/^(:PREROUTING ACCEPT) .*/, "$1").trimEnd());
  return lines
    .filter((line) => /^\d+: |^ {4}(link\/|inet )/.test(line))
    .map((line) => line.replace(/ qlen 0$|(?<=link.* brd [\w:]+) .*/, "").trimEnd());
}

export const NEWER_DUMPS: DumpComparison = { commands: COMMANDS, read, timed: true };
