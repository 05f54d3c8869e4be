/** Parses the type and options of `ipset create`, and formats a set's header. */
import { DEFAULT_SET_OPTIONS } from "../../../engine/ctl/ipset.ts";
import { IpSet } from "../../../engine/netfilter/ipset/ip-set.ts";
import type { SetName } from "../../../engine/netfilter/ipset/ip-sets.ts";
import { SET_TYPES, type SetOptions, type SetType } from "../../../engine/netfilter/ipset/set-type.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { addressRange } from "./elements.ts";
import { parseNumberArg, syntaxError, usageError } from "./errors.ts";

/** Type names from ipset 4 and earlier. */
const OLD_NAMES: Readonly<Record<string, string>> = {
  iphash: "hash:ip",
  ipporthash: "hash:ip,port",
  ipportiphash: "hash:ip,port,ip",
  ipportnethash: "hash:ip,port,net",
  nethash: "hash:net",
  ipmap: "bitmap:ip",
  portmap: "bitmap:port",
  setlist: "list:set",
};
const UNMODELLED_TYPES: ReadonlySet<string> = new Set([
  "hash:mac",
  "hash:ip,mac",
  "bitmap:ip,mac",
  "macipmap",
]);
const MAX_TIMEOUT = 2147483;

/** Looks up a set type by name. */
export function setType(name: string): SetType {
  if (UNMODELLED_TYPES.has(name)) throw new NotModelledError(`ipset create ${name}`);
  const type = SET_TYPES.find((each) => each.name === (OLD_NAMES[name] ?? name));
  if (type === undefined) throw syntaxError(`typename '${name}' is unknown`);
  return type;
}

const FLAGS: ReadonlySet<string> = new Set(["counters", "comment", "skbinfo", "forceadd"]);
const HASH_OPTIONS: ReadonlySet<string> = new Set(
  "family hashsize maxelem netmask markmask bucketsize initval probes resize".split(" "),
);

const addressBits = ({ family }: SetOptions): number => (family === "inet6" ? 128 : 32);

function option(type: SetType, name: string, value: string, bits: number): Partial<SetOptions> {
  if (name === "timeout") {
    if (type.kind === "list") throw new NotModelledError("ipset create list:set timeout");
    return { timeout: parseNumberArg(value, 0, MAX_TIMEOUT) };
  }
  if (name === "family") return { family: family(value) };
  if (name === "hashsize") return { hashSize: hashSize(parseNumberArg(value, 0, 0xffffffff)) };
  if (name === "maxelem") return { maxElements: parseNumberArg(value, 0, 0xffffffff) };
  if (name === "netmask") return { netmask: parseNumberArg(value, 1, bits) };
  if (name === "markmask") return { markMask: parseNumberArg(value, 1, 0xffffffff) | 0 };
  if (name === "bucketsize") return { bucketSize: parseNumberArg(value, 0, 255) };
  if (name === "initval") return { initval: parseNumberArg(value, 0, 0xffffffff) };
  if (name === "size") return { size: parseNumberArg(value, 0, 0xffffffff) };
  // The obsolete options `probes` and `resize` are ignored.
  return name === "range" ? { range: setRange(type, value) } : {};
}

function family(text: string): SetOptions["family"] {
  if (text === "inet" || text === "ipv4") return "inet";
  if (text === "inet6" || text === "ipv6") return "inet6";
  throw syntaxError(`unknown inet family ${text}`);
}

/** Rounds a hash size up to a power of two, at least 64. */
function hashSize(wanted: number): number {
  return Math.max(64, 2 ** Math.ceil(Math.log2(Math.max(wanted, 1))));
}

function setRange(type: SetType, text: string): readonly [number, number] {
  if (type.parts[0] === "ip") {
    if (!/[-/]/.test(text)) throw syntaxError(`IP/cidr or IP-IP range must be specified: ${text}`);
    return addressRange(text);
  }
  const ports = text.split("-").map((arg) => parseNumberArg(arg, 0, 0xffff));
  return [Math.min(...ports), Math.max(...ports)];
}

function acceptsOption(type: SetType, name: string): boolean {
  if (name === "timeout" || FLAGS.has(name)) return true;
  if (type.kind === "hash") return HASH_OPTIONS.has(name);
  if (type.kind === "list") return name === "size";
  return name === "range" || (name === "netmask" && type.parts[0] === "ip");
}

/** Parses the options that follow the type name. */
export function createOptions(type: SetType, args: readonly string[], initval: number): SetOptions {
  let options: SetOptions = {
    ...DEFAULT_SET_OPTIONS,
    initval,
    family: type.kind === "hash" ? "inet" : "unspec",
  };
  if (type.name === "bitmap:ip") options = { ...options, family: "inet" };
  const seen = new Set<string>();
  for (let i = 0; i < args.length; i++) {
    const isFamily = type.kind === "hash" && (args[i] === "-4" || args[i] === "-6");
    const name = isFamily ? "family" : args[i];
    if (!acceptsOption(type, name)) throw usageError(`Unknown argument: \`${name}'`);
    if (name === "family" && seen.has(name)) throw syntaxError("family already specified");
    seen.add(name);
    if (FLAGS.has(name)) {
      options = { ...options, [name]: true };
      continue;
    }
    const value = isFamily ? (args[i] === "-4" ? "inet" : "inet6") : args[++i];
    if (value === undefined) throw usageError(`Missing mandatory argument of option \`${name}'`);
    options = { ...options, ...option(type, name, value, addressBits(options)) };
  }
  if (type.kind === "bitmap" && !seen.has("range")) throw usageError("Mandatory option `range' is missing");
  return seen.has("netmask") ? options : { ...options, netmask: addressBits(options) };
}

const hex8 = (value: number): string => `0x${(value >>> 0).toString(16).padStart(8, "0")}`;

/** Formats the create options, such as `family inet hashsize 1024 ...`, without those that the kernel chooses. */
export function optionsText(set: SetName["set"]): string {
  const { type, options } = set;
  const hashSize = set instanceof IpSet ? set.hashSize : 0;
  const { range, netmask, markMask, timeout } = options;
  const [low, high] = type.parts[0] === "ip" ? range.map((addr) => formatIp4(addr | 0)) : range;
  const byKind: Readonly<Record<SetType["kind"], string>> = {
    hash: `family ${options.family} hashsize ${hashSize} maxelem ${options.maxElements}`,
    bitmap: `range ${low}-${high}`,
    list: `size ${options.size}`,
  };
  return [
    byKind[type.kind],
    markMask === -1 ? "" : ` markmask ${hex8(markMask)}`,
    netmask === addressBits(options) ? "" : ` netmask ${netmask}`,
    timeout === null ? "" : ` timeout ${timeout}`,
    options.counters ? " counters" : "",
    options.comment ? " comment" : "",
    options.skbinfo ? " skbinfo" : "",
  ].join("");
}

/** Formats all create options, for `ipset list` and `ipset save`. */
export function headerText(set: SetName["set"]): string {
  const { bucketSize, initval } = set.options;
  return (
    optionsText(set) + (set.type.kind === "hash" ? ` bucketsize ${bucketSize} initval ${hex8(initval)}` : "")
  );
}
