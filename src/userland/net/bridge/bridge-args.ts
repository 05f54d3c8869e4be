/** Command-line parsing and device lookup for `bridge` (iproute2 6.1 bridge/bridge.c). */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { formatUsage } from "../usage.ts";

export interface BridgeArgs {
  readonly details: boolean;
  readonly stats: boolean;
  readonly json: boolean;
  /** -p: indent JSON output. */
  readonly pretty: boolean;
  /** -compressvlans: list VLANs as ranges. */
  readonly compress: boolean;
  readonly object: "fdb" | "link" | "vlan" | "version";
  readonly operands: readonly string[];
  /** The namespace given with `-n`, or "". */
  readonly netns: string;
}

export const FAILED = 255;

const USAGE = formatUsage("bridge [OPTION]... OBJECT [COMMAND] [ARGUMENT]...", {
  Objects: ["link", "fdb", "vlan"],
  Options: ["-details", "-statistics", "-json", "-pretty", "-compressvlans", "-netns NETNS", "-Version"],
});

export function parseBridge(argv: readonly string[]): BridgeArgs {
  const flags = { details: false, stats: false, json: false, pretty: false, compress: false };
  let netns = "";
  let i = 0;
  for (; i < argv.length && argv[i].startsWith("-"); i++) {
    const arg = argv[i].replace(/^--?/, "");
    if (arg !== "" && "netns".startsWith(arg)) netns = argv[++i] ?? "";
    else if ("details".startsWith(arg)) flags.details = true;
    else if ("statistics".startsWith(arg) || arg === "stats") flags.stats = true;
    else if ("json".startsWith(arg)) flags.json = true;
    else if ("pretty".startsWith(arg)) flags.pretty = true;
    else if (arg.length > 2 && "compressvlans".startsWith(arg)) flags.compress = true;
    else if (arg === "V" || arg === "Version") return { ...flags, object: "version", operands: [], netns };
    else if (!/^c(?:olor)?(?:=(?:never|auto))?$/.test(arg)) throw new NotModelledError(`bridge ${argv[i]}`);
  }
  const object = argv[i] ?? "";
  if (object === "") throw new UsageError(USAGE, FAILED);
  for (const known of ["link", "fdb", "vlan"] as const)
    if (known.startsWith(object)) return { ...flags, object: known, operands: argv.slice(i + 1), netns };
  if (["mdb", "monitor", "vni"].some((name) => name.startsWith(object)))
    throw new NotModelledError(`bridge ${object}`);
  throw new UsageError(`Object "${object}" is unknown, try "bridge help".`, FAILED);
}

export function requireDevice(name: string | undefined, context: ToolContext, what = "device"): NetDevice {
  const dev = devLoad(context.ns, name ?? "");
  if (dev === undefined) throw new UsageError(`Cannot find ${what} "${name ?? ""}"`, FAILED);
  return dev;
}

/** Parses leading decimal digits, or returns 0, like atoi(3). */
export const atoi = (text: string): number => Number.parseInt(text, 10) || 0;
