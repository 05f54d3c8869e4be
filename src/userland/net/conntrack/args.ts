/** Command-line parsing for conntrack(8) 1.4.7. */
import type { ConntrackChange, ConntrackFilter, FlowKey, NewFlow } from "../../../engine/ctl/conntrack.ts";
import type { ConntrackEventType } from "../../../engine/netfilter/conntrack/ecache.ts";
import { protoHasPorts, protoIsIcmp } from "../../../engine/netfilter/conntrack/tuple.ts";
import { IPPROTO_GRE } from "../../../engine/wire/ipv4.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { COMMANDS, type ConntrackCommand, checkOptions, missingOption, OPTION_NAMES } from "./options.ts";
import { type OutputOptions, ParsedOptions, parseOption, setTable } from "./parse-option.ts";
import { CREATE_ONLY, EVENT_TYPES, PROTOCOL_NAMES, STATES, usageError } from "./values.ts";

export interface ConntrackArgs {
  readonly command: ConntrackCommand;
  readonly table: ParsedOptions["table"];
  readonly filter: ConntrackFilter;
  readonly output: Readonly<OutputOptions>;
  /** -L -z: reset the counters after listing them. */
  readonly zero: boolean;
  /** Event types that -E reports. */
  readonly events: readonly ConntrackEventType[];
  /** Values that -U sets. */
  readonly changes: ConntrackChange;
  /** The entry that -I creates. */
  readonly create?: NewFlow;
  /** Warning lines for stderr. */
  readonly warnings: string;
}

const NOT_MODELLED = /^(?:-[AR()<>[\]{}]|--add|--load-file|--nat-range)$/;
const SOCK_MIN_RCVBUF = 2304;

/** Splits `--name=value` and `-xVALUE` into two arguments each. An option without a value stays whole, and is then unknown. */
function splitArgs(argv: readonly string[]): string[] {
  const args: string[] = [];
  for (const arg of argv) {
    const equals = arg.indexOf("=");
    if (/^--(?:stats|version|help|zero)=/.test(arg)) args.push(arg);
    else if (arg.startsWith("--") && equals > 0) args.push(arg.slice(0, equals), arg.slice(equals + 1));
    else if (/^-[a-zA-Z].+/.test(arg)) args.push(arg.slice(0, 2), arg.slice(2));
    else args.push(arg);
  }
  return args;
}

/** Checks that the options specify the complete tuple that -G and -I require. */
function checkTuple(command: ConntrackCommand, { filter, state, createOnly }: ParsedOptions): void {
  const { proto, origSrc, origDst, replSrc, replDst } = filter;
  const original = origSrc !== undefined && origDst !== undefined;
  if (!original && (replSrc === undefined || replDst === undefined))
    throw usageError("you have to specify `--src' and `--dst'");
  if (command === "create" && proto! in STATES && state === undefined)
    throw usageError(missingOption("--state"));
  const missing = command === "create" && CREATE_ONLY[proto!]?.find((option) => !createOnly.has(option));
  if (missing) throw usageError(missingOption(missing));
  if (protoIsIcmp(proto!)) {
    const part = filter.icmpType === undefined ? "type" : filter.icmpCode === undefined ? "code" : null;
    if (part !== null) throw usageError(missingOption(`--${PROTOCOL_NAMES.get(proto!)}-${part}`));
    return;
  }
  const hasPorts = protoHasPorts(proto!);
  if (!hasPorts && proto !== IPPROTO_GRE) return;
  const hasOrigPorts = filter.origSport !== undefined && filter.origDport !== undefined;
  const hasReplyPorts = filter.replSport !== undefined && filter.replDport !== undefined;
  if (hasOrigPorts || hasReplyPorts) return;
  throw usageError(
    hasPorts
      ? "you have to specify `--sport' and `--dport'"
      : "you have to specify `--srckey' and `--dstkey'",
  );
}

/** Returns the original-direction tuple of a filter. */
export function flowKey(filter: ConntrackFilter): FlowKey {
  const { proto, origSrc, origDst, origSport, origDport, icmpType, icmpCode, icmpId } = filter;
  const icmp = protoIsIcmp(proto!);
  return {
    proto: proto!,
    src: origSrc?.value ?? 0,
    dst: origDst?.value ?? 0,
    sport: (icmp ? icmpId : origSport) ?? 0,
    dport: icmp ? ((icmpType ?? 0) << 8) | (icmpCode ?? 0) : (origDport ?? 0),
  };
}

/**
 * Returns the entry for -I. Its reply tuple is the inverse of the original, unless reply or NAT options
 * override it.
 */
function newFlow({
  filter,
  srcNat,
  dstNat,
  mark,
  status,
  state,
  timeoutS,
  createOnly,
}: ParsedOptions): NewFlow {
  const { replSrc, replDst } = filter;
  return {
    ...flowKey(filter),
    replSrc: dstNat?.addr.value ?? replSrc?.value,
    replDst: srcNat?.addr.value ?? replDst?.value,
    replSport: dstNat?.port ?? filter.replSport,
    replDport: srcNat?.port ?? filter.replDport,
    nat: srcNat !== undefined || dstNat !== undefined,
    mark: mark?.value ?? 0,
    status: status ?? 0,
    state,
    vtags: [createOnly.get("--orig-vtag") ?? 0, createOnly.get("--reply-vtag") ?? 0],
    clientDir: createOnly.get("--role") === 1 ? 1 : 0,
    timeoutS: timeoutS ?? 0,
    zone: filter.zone ?? filter.zoneOrig ?? filter.zoneReply ?? 0,
    zoneDir: filter.zone !== undefined ? "both" : filter.zoneOrig !== undefined ? "orig" : "reply",
  };
}

/** Formats the notice for -b with the buffer size that the kernel would set (SO_RCVBUFFORCE). */
function bufferText(bytes: number): string {
  const size = Math.max(2 * bytes, SOCK_MIN_RCVBUF);
  return `NOTICE: Netlink socket buffer size has been set to ${size} bytes.\n`;
}

function finish(parsed: ParsedOptions): ConntrackArgs {
  const { command, filter, given, mark, status } = parsed;
  const problem = checkOptions(command, given);
  if (problem !== null) throw usageError(problem);
  if (command === null) throw new NotModelledError("conntrack without a command");
  const [createOnly] = parsed.createOnly.keys();
  if (createOnly !== undefined && command !== "create")
    throw usageError(`Illegal option \`${createOnly}' with this command`);
  if (given.has("id")) throw new NotModelledError("conntrack --id");
  for (const end of ["src", "dst"])
    if (given.has(`mask-${end}`) && !given.has(end))
      throw usageError(`Can't use --mask-${end} without --${end}`);
  if (command === "get" || command === "create") checkTuple(command, parsed);
  const zero = given.has("zero");
  if (zero && given.size > 1) throw usageError("Can't use -z with filtering parameters");
  if (command !== "update") {
    if (mark !== undefined) filter.mark = mark;
    if (status !== undefined) filter.status = status;
    if (parsed.state !== undefined) filter.state = parsed.state;
    if (parsed.unreplied) filter.unreplied = true;
  }
  if (parsed.srcNat !== undefined) filter.natSrc = parsed.srcNat;
  if (parsed.dstNat !== undefined) filter.natDst = parsed.dstNat;
  return {
    command,
    table: parsed.table,
    filter,
    output: parsed.output,
    zero,
    events: parsed.events ?? EVENT_TYPES.ALL,
    warnings: parsed.warnings + (given.has("buffer-size") ? bufferText(parsed.bufferBytes) : ""),
    changes: { mark, timeoutS: parsed.timeoutS, status, state: parsed.state },
    ...(command === "create" ? { create: newFlow(parsed) } : {}),
  };
}

/** Parses the command line. Throws a UsageError with the message that conntrack prints. */
export function parseConntrackArgs(argv: readonly string[]): ConntrackArgs {
  const parsed = new ParsedOptions();
  try {
    return parseArgs(parsed, splitArgs(argv));
  } catch (error) {
    // Warnings about earlier options precede the error.
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(parsed.warnings + error.message, 2);
  }
}

function parseArgs(parsed: ParsedOptions, args: readonly string[]): ConntrackArgs {
  for (let i = 0; i < args.length; i++) {
    const arg = args[i];
    const next = (): string | null => (/^[^-]/.test(args[i + 1] ?? "") ? args[++i] : null);
    if (Object.hasOwn(COMMANDS, arg)) {
      if (parsed.command !== null) throw usageError("Invalid commands combination");
      parsed.command = COMMANDS[arg];
      const table = next();
      if (table !== null) setTable(parsed, table);
      continue;
    }
    if (NOT_MODELLED.test(arg)) throw new NotModelledError(`conntrack ${arg}`);
    const value = (): string => {
      if (i + 1 >= args.length) throw usageError(`option \`${arg}' requires an argument`);
      return args[++i];
    };
    if (!arg.startsWith("-") || parseOption(parsed, arg, value, next)) continue;
    const isAbbreviation = Object.keys({ ...COMMANDS, ...OPTION_NAMES }).some((name) => name.startsWith(arg));
    throw isAbbreviation ? new NotModelledError(`conntrack ${arg}`) : usageError(`unknown option \`${arg}'`);
  }
  return finish(parsed);
}
