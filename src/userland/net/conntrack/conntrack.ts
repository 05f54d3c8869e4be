/**
 * conntrack(8) from conntrack-tools 1.4.7. Entries are printed in libnetfilter_conntrack's default format.
 */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  type ConntrackEntry,
  conntrackCount,
  conntrackCreate,
  conntrackDelete,
  conntrackExpectations,
  conntrackFlush,
  conntrackFlushExpectations,
  conntrackGet,
  conntrackList,
  conntrackListen,
  conntrackMatches,
  conntrackStats,
  conntrackUpdate,
  conntrackZero,
} from "../../../engine/ctl/conntrack.ts";
import { WaitQueue } from "../../../engine/sim/wait-queue.ts";
import { Ip6Error, KEY_HINT } from "../../../host/ipv6.ts";
import { type Coroutine, KilledError, waitFor } from "../../../host/process.ts";
import { NotModelledError, SysError } from "../../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { formatUsage } from "../usage.ts";
import { type ConntrackArgs, flowKey, parseConntrackArgs } from "./args.ts";
import { COMMANDS, OPTION_NAMES } from "./options.ts";
import { conntrackLine, eventLine, expectationLine } from "./text.ts";
import { CONNTRACK_VERSION } from "./values.ts";

const SIGPIPE = 13;

/** The entries that a command matched and its standard output. */
interface ConntrackResult {
  readonly text: string;
  /** The number of entries, expectations or events that the summary reports. */
  readonly count?: number;
}

function statsText(context: ToolContext): string {
  const s = conntrackStats(context.ns);
  const counters = [
    `found=${s.found} invalid=${s.invalid} insert=${s.insert} insert_failed=${s.insertFailed}`,
    `drop=${s.drop} early_drop=${s.earlyDrop} error=${s.error} search_restart=${s.searchRestart}`,
    `clash_resolve=${s.clashResolve} chaintoolong=${s.chainTooLong}`,
  ];
  return `cpu=0   \t${counters.join(" ")} \n`;
}

/**
 * Looks up the entry for -G by its original tuple. An entry that matches only on its reply tuple is not
 * returned.
 */
function getOne({ filter }: ConntrackArgs, context: ToolContext): ConntrackEntry[] {
  if (filter.origSrc === undefined || filter.origDst === undefined) throw new SysError("EINVAL");
  const key = flowKey(filter);
  const entry = conntrackGet(context.ns, key);
  return entry.conn.origSrc === key.src && entry.conn.origSport === key.sport ? [entry] : [];
}

/** Runs a command on the expect, dying or unconfirmed table. */
function otherTable({ command, table }: ConntrackArgs, { ns }: ToolContext): ConntrackResult {
  if (table === "none" && command === "list") return { text: "" };
  if (table === "none") throw new NotModelledError(`conntrack: ${command} on the dying or unconfirmed table`);
  if (command === "stats") return { text: "cpu=0   \texpect_new=0 expect_create=0 expect_delete=0 \n" };
  const expectations = conntrackExpectations(ns);
  if (command === "count") return { text: `${expectations.length}\n` };
  if (command !== "list" && command !== "flush") throw new NotModelledError("conntrack expectations");
  if (command === "flush") conntrackFlushExpectations(ns);
  const text = expectations.map((each) => `${expectationLine(each, ns.kernel.sim.now)}\n`).join("");
  return { text: command === "flush" ? "" : text, count: expectations.length };
}

const NETLINK_PORTS_FROM = 2 ** 31;
const NETLINK_PORTS = 2 ** 31 - 4096;

/**
 * Returns a port ID for the second netlink socket, which -U and -D use. The kernel picks it at random
 * (netlink_autobind).
 */
function netlinkPort({ id, kernel }: NetNs): number {
  return NETLINK_PORTS_FROM + kernel.prng.stream(`netlink/${id}/${kernel.sim.now}`).below(NETLINK_PORTS);
}

/**
 * Runs -U. Without an address or -f, conntrack omits the family from its request and the kernel rejects it.
 */
function update({ filter, changes }: ConntrackArgs, { ns }: ToolContext): ConntrackEntry[] {
  if (filter.family === undefined && conntrackList(ns, filter).length > 0) throw new SysError("EOPNOTSUPP");
  return conntrackUpdate(ns, filter, changes, netlinkPort(ns));
}

function perform(args: ConntrackArgs, context: ToolContext): ConntrackResult {
  const { ns } = context;
  const { filter } = args;
  if (args.table !== "conntrack") return otherTable(args, context);
  switch (args.command) {
    case "list": {
      const entries = conntrackList(ns, filter);
      const lines = listed(entries, args);
      if (args.zero) conntrackZero(entries);
      return lines;
    }
    case "get":
      return listed(getOne(args, context), args);
    case "delete":
      return listed(conntrackDelete(ns, filter, netlinkPort(ns)), args);
    case "update":
      return listed(update(args, context), args);
    case "create":
      conntrackCreate(ns, args.create!, context.process.pid);
      return { text: "" };
    case "event":
      throw new NotModelledError("conntrack -E on the expect table");
    case "flush":
      conntrackFlush(ns, context.process.pid);
      return { text: "" };
    case "count":
      return { text: `${conntrackCount(ns)}\n` };
    case "stats":
      return { text: statsText(context) };
    case "help":
      return {
        text: formatUsage("conntrack COMMAND [TABLE] [OPTION]...", {
          Commands: Object.keys(COMMANDS),
          Options: Object.keys(OPTION_NAMES),
        }),
      };
    case "version":
      return { text: `${CONNTRACK_VERSION}\n` };
  }
}

/**
 * Formats the origin of an event caused from userspace. The port ID of a process's first netlink socket is
 * its PID. The process may have exited by now.
 */
function originText({ machine }: ToolContext, portid: number): string {
  const process = machine.processes.find(({ pid }) => pid === portid);
  return ` [USERSPACE] portid=${portid}${process === undefined ? "" : ` progname=${process.comm}`}`;
}

/** Runs -E: prints events until a signal arrives. */
function* listen(args: ConntrackArgs, context: ToolContext): Coroutine<ConntrackResult> {
  const arrived = new WaitQueue();
  const messages: { readonly line: string; readonly portid: number }[] = [];
  let shown = 0;
  const stop = conntrackListen(context.ns, (event) => {
    if (!args.events.includes(event.type) || !conntrackMatches(event.conn, args.filter)) return;
    messages.push({
      line: eventLine(event, args.output, context.machine.kernel.sim.now),
      portid: event.portid,
    });
    arrived.wake();
  });
  try {
    for (;;) {
      for (const { line, portid } of messages.splice(0)) {
        shown++;
        context.print(`${line}${portid === 0 ? "" : originText(context, portid)}\n`);
      }
      yield* waitFor(arrived);
    }
  } catch (error) {
    if (!(error instanceof KilledError) || error.signal === SIGPIPE) throw error;
    return { text: "", count: shown };
  } finally {
    stop();
  }
}

function listed(entries: readonly ConntrackEntry[], { output }: ConntrackArgs): ConntrackResult {
  return {
    text: entries.map((entry) => `${conntrackLine(entry, output)}\n`).join(""),
    count: entries.length,
  };
}

const SUMMARY_VERBS: Readonly<Record<string, string>> = {
  list: "shown",
  get: "shown",
  delete: "deleted",
  update: "updated",
};

/** Returns the summary line for stderr, or "" if the command prints none. */
function summary({ command, table }: ConntrackArgs, count: number): string {
  if (command === "event") return `${CONNTRACK_VERSION}: ${count} flow events have been shown.\n`;
  if (command === "create") return `${CONNTRACK_VERSION}: 1 flow entries have been created.\n`;
  if (table === "expect" && command === "list")
    return `${CONNTRACK_VERSION}: ${count} expectations have been shown.\n`;
  const emptied = table === "expect" ? "expectation" : "connection tracking";
  if (command === "flush") return `${CONNTRACK_VERSION}: ${emptied} table has been emptied.\n`;
  const done = SUMMARY_VERBS[command];
  return done === undefined ? "" : `${CONNTRACK_VERSION}: ${count} flow entries have been ${done}.\n`;
}

/** The messages that conntrack prints for kernel errors. */
const ERROR_MESSAGES: Readonly<Record<string, string>> = {
  ENOENT: "such conntrack doesn't exist",
  EINVAL: "invalid parameters",
  EEXIST: "Such conntrack exists, try -U to update",
  EOPNOTSUPP: "Operation not supported",
};

export const conntrack: Tool<ConntrackArgs, ToolOutput> = {
  name: "conntrack",
  parse: (argv) => parseConntrackArgs(argv),
  *run(args, context) {
    if (args.filter.family === 6 && context.ns.ipv6 === null)
      throw new Ip6Error(`IPv6 in conntrack${KEY_HINT}`);
    const isListening = args.command === "event" && args.table === "conntrack";
    const { text, count = 0 } = isListening ? yield* listen(args, context) : perform(args, context);
    const stderr = args.warnings + summary(args, count);
    const needsMatch = ["get", "delete", "update"].includes(args.command);
    return { stdout: text, stderr, status: needsMatch && count === 0 ? 1 : 0 };
  },
  failure(error, args): ToolOutput | null {
    const message = ERROR_MESSAGES[error.code];
    if (message === undefined) return null;
    const line = `Operation failed: ${message}\n`;
    // With -U, both the failed request and the command print the error.
    const requestError = args?.command === "update" ? line : "";
    const stderr = `${args?.warnings ?? ""}${requestError}${CONNTRACK_VERSION}: ${line}`;
    return { stdout: "", stderr, status: 1 };
  },
};
