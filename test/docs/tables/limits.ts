/** The tables of limits. The argument names the group. */

import { MAX_CAPTURE_GIB } from "../../../src/cli/capture/capture-files.ts";
import { MAX_INPUT_MIB } from "../../../src/cli/io/files.ts";
import { MAX_LOAD_RUNS } from "../../../src/cli/load/load.ts";
import { MAX_RULES, MAX_SET_ELEMENTS } from "../../../src/engine/netfilter/size-limits.ts";
import { MAX_BLOCK_BYTES } from "../../../src/engine/pcap/pcapng-decoder.ts";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { CROWDED_ENTRIES, MAX_ENTRIES, SERIALS, SPARED_EPOCHS } from "../../../src/engine/wire/ip6-table.ts";
import { MAX_PROXY_HOPS } from "../../../src/host/wire.ts";
import { MAX_MANIFEST_OBJECTS } from "../../../src/kube/api/manifest.ts";
import { MAX_REPLICAS as MAX_PODS, MAX_PODS_PER_NODE } from "../../../src/kube/api/settings.ts";
import { MAX_ALIGNED_PAIRS, MAX_DIFF_LINES } from "../../../src/lab/file/alignment.ts";
import { MAX_MATCH_ATTEMPTS } from "../../../src/lab/file/line-pattern.ts";
import { MAX_RULE_LINES } from "../../../src/lab/import/rule-file/rule-file.ts";
import {
  MAX_CLUSTER_WAIT_DAYS,
  MAX_EXCHANGES,
  MAX_LAB_DAYS,
  MAX_MACHINES,
  MAX_TUNNEL_LINKS,
  MAX_WAIT_EVENTS,
} from "../../../src/lab/limits.ts";
import { COMMAND_LIMIT_NS } from "../../../src/lab/live/terminal.ts";
import {
  MAX_LOAD_HOURS,
  MAX_OPEN_REQUESTS,
  MAX_POOL,
  MAX_RATE,
  MAX_REQUESTS,
} from "../../../src/questions/load/plan.ts";
import { MAX_FRAMES } from "../../../src/questions/stitch/decode.ts";
import { MAX_FILES } from "../../../src/questions/stitch/stitch.ts";
import { MAX_CONTAINERS, MAX_PUBLISHED_PORTS, MAX_REPLICAS } from "../../../src/swarm/dockerd/limits.ts";
import { MAX_NESTING, MAX_PROCESSES, MAX_TEXT, MAX_WORDS } from "../../../src/userland/command/limits.ts";
import { MAX_SCRIPT_ITERATIONS } from "../../../src/userland/shell/runtime/activity.ts";
import { MAX_ITERATIONS } from "../../../src/userland/shell/runtime/loop-progress.ts";
import { MAX_OUTPUT } from "../../../src/userland/shell/runtime/streams.ts";
import { MAX_DIGITS } from "../../../src/userland/text/bc.ts";
import { MAX_COMPARED_PAIRS } from "../../../src/userland/text/diff.ts";
import { MAX_NUMBERS } from "../../../src/userland/text/echo.ts";
import { MAX_VALUE_SIZE } from "../../../src/userland/text/jq/run.ts";
import { MAX_ELEMENTS, MAX_STEPS, STEPS_PER_INPUT_CHAR } from "../../../src/userland/text/work.ts";
import { MAX_ALIASES, MAX_EXPANDED_NODES, MAX_YAML_LENGTH } from "../../../src/util/yaml-limits.ts";
import { table } from "../markdown.ts";

const count = (value: number) => value.toLocaleString("en-US");
const mebibytes = (bytes: number) => `${bytes >> 20} MiB`;

const GROUPS: Readonly<Record<string, readonly (readonly [resource: string, limit: string])[]>> = {
  lab: [
    ["An input file, such as a dump, rule file or baseline", `${MAX_INPUT_MIB} MiB`],
    ["Lines of a rule file, without comments and set elements", count(MAX_RULE_LINES)],
    ["A pcapng block (`pcap` streams files of any size)", mebibytes(MAX_BLOCK_BYTES)],
    ["Capture files of one `stitch`", count(MAX_FILES)],
    ["Frames in those files", count(MAX_FRAMES)],
    ["Machines", count(MAX_MACHINES)],
    ["Pairs of peers that `tunnels` connect", count(MAX_TUNNEL_LINKS)],
    ["Running containers on one machine", count(MAX_CONTAINERS)],
    ["Replicas of one service", count(MAX_REPLICAS)],
    ["Replicas of one Kubernetes workload (`kubectl` fails)", count(MAX_PODS)],
    ["Pods that are scheduled to one node (the others stay pending)", count(MAX_PODS_PER_NODE)],
    ["Proxies that one TCP connection passes (the next one closes it)", count(MAX_PROXY_HOPS)],
    ["Published ports of one service or container, with ranges expanded", count(MAX_PUBLISHED_PORTS)],
    [
      "A Compose file or manifest, with aliases expanded (the command fails)",
      `${mebibytes(MAX_YAML_LENGTH)}, ${count(MAX_EXPANDED_NODES)} nodes, ${count(MAX_ALIASES)} aliases`,
    ],
    ["Rules in one `nft` or `iptables-restore` input", count(MAX_RULES)],
    ["Elements of one IP set or nftables set", count(MAX_SET_ELEMENTS)],
    ["Objects in one manifest", count(MAX_MANIFEST_OBJECTS)],
    ["`all.pcapng` of one capture, or its pcap files together", `${MAX_CAPTURE_GIB} GiB`],
    [
      "One run of `load`",
      `${count(MAX_RATE)} requests per second, ${MAX_LOAD_HOURS} hours, ${count(MAX_REQUESTS)} requests, a pool of ${count(MAX_POOL)} connections`,
    ],
    ["Rate times timeout of `load`", count(MAX_OPEN_REQUESTS)],
    ["Exchanges of the declared calls in one request of `load`", count(MAX_EXCHANGES)],
    ["Runs of one `load`", count(MAX_LOAD_RUNS)],
    ["Virtual time of one command", `${COMMAND_LIMIT_NS / (3600 * SEC)} hours`],
    ["One `wait` or `pace` while a swarm runs", `${MAX_CLUSTER_WAIT_DAYS} days`],
    ["Predicted events of one `wait`, `pace` or `skip` in a lab file", count(MAX_WAIT_EVENTS)],
    ["Virtual time of a lab file", `${MAX_LAB_DAYS} days`],
  ],
  ipv6: [
    ["Distinct IPv6 addresses", count(MAX_ENTRIES)],
    ["IPv6 addresses with the same Internet checksum", count(SERIALS)],
    [
      "Addresses before older labs can expire",
      `${count(CROWDED_ENTRIES)}, or ${SERIALS / 2} with the same checksum`,
    ],
    ["Most recent labs that never expire", count(SPARED_EPOCHS)],
  ],
  expected: [
    [
      "Attempts to place repeated wildcards and `...` in the output of one command",
      count(MAX_MATCH_ATTEMPTS),
    ],
    [
      "Expected lines times actual lines; past it, all lines between the first and last difference count as changed",
      count(MAX_ALIGNED_PAIRS),
    ],
    ["Lines of a diff; the rest is not shown", count(MAX_DIFF_LINES)],
  ],
  shell: [
    ["Nested commands", count(MAX_NESTING)],
    ["Iterations of a loop", count(MAX_ITERATIONS)],
    [
      "In a script that is a lab: of a foreground loop that neither reads nor counts towards a limit",
      count(MAX_SCRIPT_ITERATIONS.conditional),
    ],
    ["The same, if the loop has no condition and no `break`", count(MAX_SCRIPT_ITERATIONS.endless)],
    ["Numbers from `seq`", count(MAX_NUMBERS)],
    ["Words from brace expansion", count(MAX_WORDS)],
    ["Output of one command", mebibytes(MAX_OUTPUT)],
    ["Size of a variable", mebibytes(MAX_TEXT)],
    ["Processes that shells start on one machine, and nested shells", count(MAX_PROCESSES)],
  ],
  text: [
    [
      "Steps of `awk`, `sed`, `jq` or `bc`",
      `${count(MAX_STEPS)}, plus ${STEPS_PER_INPUT_CHAR} per character of input`,
    ],
    ["A string or the output of `awk`, `sed` or `jq`", mebibytes(MAX_TEXT)],
    ["Elements of an array in `awk` or `jq`, and fields that `awk` creates", count(MAX_ELEMENTS)],
    ["Values nested in one `jq` value", count(MAX_VALUE_SIZE)],
    ["Digits of a number in `bc`", count(MAX_DIGITS)],
    ["Old lines times new lines in `diff`, without their common start and end", count(MAX_COMPARED_PAIRS)],
  ],
};

export function generate(group: string): string {
  return table(["Resource", "Limit"], GROUPS[group]);
}
