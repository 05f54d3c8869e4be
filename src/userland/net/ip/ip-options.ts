/** The global options of `ip` (iproute2 ip/ip.c) and the output helpers that its objects share. */
import { type SysError, strerror } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { BUILT_IN_TABLES, type TableNames } from "./table-names.ts";

export class IpOptions {
  /** -d: show details. */
  readonly details: boolean = false;
  /** -s: show statistics. */
  readonly stats: boolean = false;
  /** -s -s: also break errors down by type. */
  readonly moreStats: boolean = false;
  /** -br: use the brief format. */
  readonly brief: boolean = false;
  /** -o: print each record on one line, with `\` in place of newlines. */
  readonly oneline: boolean = false;
  /** -j: print JSON. */
  readonly json: boolean = false;
  /** -p: indent JSON output. */
  readonly pretty: boolean = false;
  /** -h: scale counters by powers of 1000. */
  readonly human: boolean = false;
  /** -iec: scale by powers of 1024 instead. */
  readonly iec: boolean = false;
  /** -a: apply `ip netns exec` to every namespace. */
  readonly all: boolean = false;
  /** -t, -ts: the timestamp format of `ip monitor`. */
  readonly timestamp: "none" | "long" | "short" = "none";
  /** -4, -6: the address family, or 0 if unspecified. */
  readonly family: 0 | 4 | 6 = 0;
  readonly tables: TableNames = BUILT_IN_TABLES;
}

/** The options of `ip` without flags, on a machine without table names of its own. */
export const DEFAULT_IP_OPTIONS = new IpOptions();

/** Returns the output of a `flush` command: the count with -s, and also the deleted `lines` with -s -s. */
export function flushOutput(lines: readonly string[], what: string, options: IpOptions): string {
  if (!options.stats) return "";
  if (lines.length === 0) return "Nothing to flush.\n";
  const listed = options.moreStats ? lines.join("") : "";
  return `${listed}\n*** Round 1, deleting ${lines.length} ${what} ***\n*** Flush is complete after 1 round ***\n`;
}

/**
 * Formats a rejected request like iproute2: the kernel's extended ACK message (a detail that starts with
 * `Error: `) if there is one, or else the errno text.
 */
export function rtnetlinkFailure(error: SysError, status: number): ToolOutput {
  const own = error.detail.startsWith("Error: ");
  const text = own ? error.detail : `RTNETLINK answers: ${strerror(error.code)}`;
  return { stdout: "", stderr: `${text}\n`, status };
}
