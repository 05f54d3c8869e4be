/** Collects the options of conntrack(8) 1.4.7 one by one. args.ts validates their combination. */
import type { ConntrackFilter, Masked, NatTo } from "../../../engine/ctl/conntrack.ts";
import { inetAton } from "../../../engine/libxtables/values.ts";
import type { ConntrackEventType } from "../../../engine/netfilter/conntrack/ecache.ts";
import { protoHasPorts, protoIsIcmp } from "../../../engine/netfilter/conntrack/tuple.ts";
import { isIp6, parseIp6 } from "../../../engine/wire/ip-address.ts";
import { IPPROTO_GRE } from "../../../engine/wire/ipv4.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { type ConntrackCommand, OPTION_NAMES } from "./options.ts";
import {
  CREATE_ONLY,
  EVENT_TYPES,
  looseNumber,
  loosePort,
  PROTOCOL_NAMES,
  parseAddress,
  parseCreateOnly,
  parseMasked,
  parseNat,
  parseProtocol,
  STATES,
  STATUS_BITS,
  usageError,
} from "./values.ts";

type Filter = { -readonly [K in keyof ConntrackFilter]: ConntrackFilter[K] };

/** Extra fields selected with `-o`. */
export interface OutputOptions {
  /** Prefix each line with the layer 3 protocol. */
  extended: boolean;
  /** Prefix each event with the time. */
  timestamp: boolean;
  /** Append the entry's ID. */
  id: boolean;
}

/** The options parsed so far. */
export class ParsedOptions {
  command: ConntrackCommand | null = null;
  /** `none` selects the dying or unconfirmed table. Both are always empty when a command runs. */
  table: "conntrack" | "expect" | "none" = "conntrack";
  readonly output: OutputOptions = { extended: false, timestamp: false, id: false };
  mark?: Masked;
  timeoutS?: number;
  status?: number;
  unreplied: boolean = false;
  events?: readonly ConntrackEventType[];
  /** Options that are valid only with -I. */
  readonly createOnly: Map<string, number> = new Map();
  bufferBytes: number = 0;
  state?: number;
  srcNat?: NatTo;
  dstNat?: NatTo;
  readonly filter: Filter = {};
  readonly given: Set<string> = new Set();
  warnings: string = "";
}

type NumberKey = "origSport" | "origDport" | "replSport" | "replDport" | "icmpType" | "icmpCode" | "icmpId";

/** Protocol-specific options are valid only after the matching `-p`. */
const PORTS: Readonly<Record<string, NumberKey>> = {
  "--sport": "origSport",
  "--orig-port-src": "origSport",
  "--dport": "origDport",
  "--orig-port-dst": "origDport",
  "--reply-port-src": "replSport",
  "--reply-port-dst": "replDport",
};
const icmpNumbers = (name: string): Readonly<Record<string, NumberKey>> => ({
  [`--${name}-type`]: "icmpType",
  [`--${name}-code`]: "icmpCode",
  [`--${name}-id`]: "icmpId",
});
const GRE_KEYS: Readonly<Record<string, NumberKey>> = {
  "--srckey": "origSport",
  "--dstkey": "origDport",
  "--reply-key-src": "replSport",
  "--reply-key-dst": "replDport",
};

const ADDRESSES = {
  src: "origSrc",
  dst: "origDst",
  "reply-src": "replSrc",
  "reply-dst": "replDst",
} as const;

function addStatus(parsed: ParsedOptions, text: string): void {
  for (const token of text.split(",")) {
    const name = token.toUpperCase();
    if (name === "UNREPLIED") parsed.unreplied = true;
    else if (name === "SRC_NAT" || name === "DST_NAT")
      parsed.warnings += `WARNING: ignoring ${name}, use --${name.slice(0, 3).toLowerCase()}-nat instead\n`;
    else if (Object.hasOwn(STATUS_BITS, name)) parsed.status = (parsed.status ?? 0) | STATUS_BITS[name];
    else throw usageError(`Bad parameter \`${token}'`);
  }
}

function setOutput(parsed: ParsedOptions, text: string): void {
  for (const token of text.split(",")) {
    // `ktimestamp` adds nothing, because the kernel does not timestamp connections.
    if (token === "extended" || token === "timestamp" || token === "id") parsed.output[token] = true;
    else if (["xml", "labels", "save", "userspace"].includes(token))
      throw new NotModelledError(`conntrack -o ${token}`);
    else if (token !== "ktimestamp") throw usageError(`Bad parameter \`${token}'`);
  }
}

function setState(parsed: ParsedOptions, proto: number, text: string): void {
  const [names, message] = STATES[proto];
  parsed.state = names.indexOf(text);
  if (parsed.state < 0) throw usageError(`${message} \`${text}'`);
}

/** Parses a protocol-specific option. Returns false if the protocol has no such option. */
function parseProtocolOption(parsed: ParsedOptions, option: string, value: () => string): boolean {
  const { proto } = parsed.filter;
  if (proto === undefined) return false;
  if (option === "--state" && proto in STATES) {
    setState(parsed, proto, value());
    return true;
  }
  if (CREATE_ONLY[proto]?.includes(option) === true) {
    parsed.createOnly.set(option, parseCreateOnly(option, value()));
    return true;
  }
  const numbers = protoHasPorts(proto)
    ? PORTS
    : protoIsIcmp(proto)
      ? icmpNumbers(PROTOCOL_NAMES.get(proto)!)
      : GRE_KEYS;
  if (!(option in numbers) || (numbers === GRE_KEYS && proto !== IPPROTO_GRE)) return false;
  const text = value();
  parsed.filter[numbers[option]] = numbers === GRE_KEYS ? looseNumber(text) & 0xffff : loosePort(text);
  return true;
}

type OptionHandler = (parsed: ParsedOptions, text: string) => void;

const zone =
  (key: "zone" | "zoneOrig" | "zoneReply"): OptionHandler =>
  (parsed, text) => {
    parsed.filter[key] = looseNumber(text) & 0xffff;
  };

function label(_parsed: ParsedOptions, text: string): never {
  throw new UsageError(
    `nfct_labelmap_new: No such file or directory\n${usageError(`unknown label '${text}'`).message}`,
    2,
  );
}

/** Handlers for options that have a value, keyed by canonical option name. */
const OPTION_HANDLERS: Readonly<Record<string, OptionHandler>> = {
  protonum: (parsed, text) => {
    parsed.filter.proto = parseProtocol(text);
  },
  timeout: (parsed, text) => {
    parsed.timeoutS = looseNumber(text);
  },
  status: addStatus,
  "event-mask": (parsed, text) => {
    for (const token of text.split(",")) {
      const types = EVENT_TYPES[token.toUpperCase()];
      if (types === undefined) throw usageError(`Bad parameter \`${token}'`);
      parsed.events = [...(parsed.events ?? []), ...types];
    }
  },
  "tuple-src": () => {},
  "tuple-dst": () => {},
  "mask-src": (parsed, text) => setMask(parsed, "origSrc", text),
  "mask-dst": (parsed, text) => setMask(parsed, "origDst", text),
  mark: (parsed, text) => {
    parsed.mark = parseMasked(text);
  },
  id: () => {},
  family: (parsed, text) => {
    if (text !== "ipv4" && text !== "ipv6") throw usageError(`\`${text}' unsupported protocol`);
    setFamily(parsed, text === "ipv6");
  },
  output: setOutput,
  secmark: () => {},
  "buffer-size": (parsed, text) => {
    parsed.bufferBytes = looseNumber(text);
  },
  zone: zone("zone"),
  "orig-zone": zone("zoneOrig"),
  "reply-zone": zone("zoneReply"),
  label,
  "label-add": label,
  "label-del": label,
};

function setFamily({ filter }: ParsedOptions, is6: boolean): void {
  if (filter.family === (is6 ? 4 : 6)) throw usageError("mismatched address family");
  filter.family = is6 ? 6 : 4;
}

function setMask(parsed: ParsedOptions, key: "origSrc" | "origDst", text: string): void {
  const value = text.includes(":") ? parseIp6(text) : inetAton(text);
  if (value === null) throw usageError(`Invalid IP address \`${text}'`);
  parsed.filter[key] = { value: parsed.filter[key]?.value ?? 0, mask: value };
}

function setAddress(parsed: ParsedOptions, name: keyof typeof ADDRESSES, text: string): void {
  const address = parseAddress(text);
  const key = ADDRESSES[name];
  // --mask-src and --mask-dst may precede the address.
  const mask = address.mask === -1 ? (parsed.filter[key]?.mask ?? -1) : address.mask;
  parsed.filter[key] = { value: address.value, mask };
  setFamily(parsed, text.includes(":"));
  if (address.mask !== -1 && (name === "src" || name === "dst")) parsed.given.add(`mask-${name}`);
}

/** Parses -n, -g or -j and its optional address. */
function setNat(parsed: ParsedOptions, name: string, text: string | null): void {
  const { filter } = parsed;
  const kind = name === "src-nat" ? "src" : name === "dst-nat" ? "dst" : "any";
  filter.nat = filter.nat === undefined || filter.nat === kind ? kind : "both";
  if (text === null) return;
  const nat = parseNat(text);
  setFamily(parsed, isIp6(nat.addr.value));
  if (kind !== "dst") parsed.srcNat = nat;
  if (kind !== "src") parsed.dstNat = nat;
}

/**
 * Parses one option, or returns false if it is unknown. `value` consumes a required argument; `next` consumes
 * an optional one.
 */
export function parseOption(
  parsed: ParsedOptions,
  option: string,
  value: () => string,
  next: () => string | null,
): boolean {
  if (option === "-a") {
    value();
    parsed.warnings += "WARNING: ignoring -a, deprecated option.\n";
    return true;
  }
  const name = Object.hasOwn(OPTION_NAMES, option) ? OPTION_NAMES[option] : null;
  if (name === null) return parseProtocolOption(parsed, option, value);
  parsed.given.add(name);
  if (name in ADDRESSES) setAddress(parsed, name as keyof typeof ADDRESSES, value());
  else if (name.endsWith("-nat")) setNat(parsed, name, next());
  else if (name !== "zero") OPTION_HANDLERS[name](parsed, value());
  return true;
}

/** Parses the table name that follows the command. */
export function setTable(parsed: ParsedOptions, token: string): void {
  if (token === "conntrack") return;
  if (token === "expect") parsed.table = "expect";
  else if (token === "dying" || token === "unconfirmed") parsed.table = "none";
  else throw usageError(`unknown type \`${token}'`);
}
