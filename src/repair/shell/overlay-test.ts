/** Writes the last step of a plan: full-size pings between the nodes, through their overlay networks. */

import type { Change, OverlayEnds } from "../../check/deployment/deployment.ts";
import { checksOf } from "../../check/registry.ts";
import { block, type PlanStep } from "../../inspect/fix/remedy.ts";
import { type ShellFunction, shellFunction, waiting } from "../../inspect/fix/shell-function.ts";
import { command, placeholder } from "../../inspect/fix/shell-line.ts";
import type { Lab } from "../../lab/lab.ts";
import { HAS_PING, PING_HEADER_BYTES } from "./wg-quick.ts";

/** Each node calls the first one, and so many of those before it. */
const MAX_PREDECESSORS = 3;
const LIMIT_S = 120;

const bindingOf = (machine: string): string => `ends-${machine}`;

/** A node prints its ends as `NETWORK=ADDRESS,...`, because only the real cluster knows their addresses. */
function functionsFor({ networks, enter, device }: OverlayEnds): ShellFunction[] {
  const field = shellFunction(
    "field OBJECT NAME prints a field of this node's interface in the overlay $net.",
    [`${enter}ip -o "$1" show ${device} 2>/dev/null | sed -n "s/.* $2 \\([0-9.]*\\).*/\\1/p" | head -n 1`],
  );
  const ends = shellFunction("overlay_ends prints this node's address in each overlay.", [
    `for net in ${networks}; do`,
    `  field addr inet | sed "s|^|\${net##*/}=|"`,
    "done | paste -s -d , - | grep .",
  ]);
  const reaches = shellFunction("reaches ENDS sends a full-size ping to each such address of another node.", [
    '[ -n "$1" ] || return',
    `for end in $(echo "$1" | tr , ' '); do`,
    `  net=\${end%=*}`,
    '  [ -n "$(field addr inet)" ] || continue',
    `  size=$(($(field link mtu) - ${PING_HEADER_BYTES}))`,
    `  ${enter}ping -c 1 -W 2 -M do -s $size "\${end#*=}" >/dev/null || return`,
    "done",
  ]);
  const noOverlay = "$(hostname) has no overlay network. Read the log of its daemon.";
  const lost =
    "Full-size packets do not cross the overlay to $1. Find the cause with meshwire collect --probe.";
  return [
    waiting(
      "await_overlay waits for those addresses, and prints them.",
      LIMIT_S,
      ends.name,
      noOverlay,
      field,
      ends,
    ),
    waiting("ping_overlay NODE ENDS waits for the answers.", LIMIT_S, 'reaches "$2"', lost, reaches),
  ];
}

const statementsOn = (peers: readonly string[]): string[] => [
  "await_overlay",
  ...peers.map((peer) => command("ping_overlay", peer, placeholder(bindingOf(peer)))),
];

/** Returns none for a single node. */
export function overlayTest(lab: Lab, nodes: readonly string[]): Change[] {
  const [[orchestrator]] = lab.orchestrators.clusters();
  const ends = checksOf(orchestrator).overlayEnds?.(lab);
  if (nodes.length < 2 || ends === undefined) return [];
  const steps = nodes.map((machine, i): PlanStep => {
    const peers = nodes.slice(0, i).filter((_, n) => n === 0 || n >= i - MAX_PREDECESSORS);
    return {
      ...block("condition", machine, "the overlay", statementsOn(peers), ...functionsFor(ends)),
      ...(i < nodes.length - 1 && { binds: bindingOf(machine) }),
      needs: [HAS_PING],
      isFinal: true,
    };
  });
  return [{ title: "Test the overlay with full-size pings", steps }];
}
