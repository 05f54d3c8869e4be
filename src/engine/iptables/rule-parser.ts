/**
 * Parses a rule one option at a time, like the part of do_command4 (iptables/xshared.c) that fills struct
 * iptables_command_state. The first unknown option loads the protocol's match, which is why `-p tcp --dport`
 * implies `-m tcp`.
 */

import type { NetNs } from "../core/net-ns.ts";
import type { Getopt, LongOption, Opt } from "../libxtables/getopt.ts";
import { ANY_IP6, host6Net } from "../libxtables/ip6-hosts.ts";
import { parseNumber, protocolName, protocolNumber } from "../libxtables/names.ts";
import {
  ExtensionParser,
  type Family,
  type OptionDef,
  type ParsedOption,
  parameterProblem,
} from "../libxtables/options.ts";
import { hostMask, interfaceName } from "../libxtables/values.ts";
import { ipSetsOf } from "../netfilter/ipset/ip-sets.ts";
import {
  ANY_IP,
  IPT_INV_DSTIP,
  IPT_INV_FRAG,
  IPT_INV_PROTO,
  IPT_INV_SRCIP,
  IPT_INV_VIA_IN,
  IPT_INV_VIA_OUT,
  type IpSpec,
  type RuleSpec,
  type TargetSpec,
} from "../netfilter/rule-spec.ts";
import { findMatch, findTarget } from "../netfilter/xt/find.ts";
import type { MatchSpec } from "../netfilter/xt/matches.ts";

/** The short options of a rule, in getopt syntax. */
export const RULE_SHORT = "o:p:s:d:j:i:fm:c:g:";

const required = (name: string, key: string): LongOption => ({ name, arg: "required", key });

export const RULE_LONG: readonly LongOption[] = [
  required("source", "s"),
  required("destination", "d"),
  required("src", "s"),
  required("dst", "d"),
  required("protocol", "p"),
  required("in-interface", "i"),
  required("jump", "j"),
  required("match", "m"),
  required("out-interface", "o"),
  { name: "fragments", arg: "none", key: "f" },
  required("set-counters", "c"),
  required("goto", "g"),
];

const MAX_TARGET_NAME = 28;

type OpenExtension = ExtensionParser<MatchSpec> | ExtensionParser<TargetSpec>;

/** A long option of a match or target. */
interface ExtensionOption extends LongOption {
  readonly extension: OpenExtension["extension"];
  readonly def: OptionDef;
}

const extensionOptions = new Map<OpenExtension["extension"], ExtensionOption[]>();

/** The parse result: one rule for each pair of source and destination address. */
export interface ParsedRule {
  readonly specs: readonly RuleSpec[];
  /** Packet and byte counts from --set-counters. */
  readonly counters: readonly [number, number] | null;
}

export class RuleParser {
  /** The letters of the options seen so far. The caller checks them against the command. */
  readonly seen = new Set<string>();
  /** Warnings for stderr. */
  readonly warnings: string[] = [];
  /** The argument of -j or -g, or null. */
  jumpTo: string | null = null;
  /** Packet and byte counts from --set-counters. */
  counters: readonly [number, number] | null = null;
  private source: string | null = null;
  private destination: string | null = null;
  private inIface = "";
  private outIface = "";
  private proto = 0;
  private protoArg = "";
  private fragment = false;
  private isGoto = false;
  private invert = 0;
  private readonly matches: ExtensionParser<MatchSpec>[] = [];
  private target: ExtensionParser<TargetSpec> | null = null;
  private readonly loaded: OpenExtension[] = [];
  private protoLoaded = false;
  private long: readonly LongOption[];
  private readonly baseLong: readonly LongOption[];
  private readonly ns: NetNs;
  private readonly family: Family;

  /** `baseLong` holds the long options that do not belong to an extension. */
  constructor(ns: NetNs, baseLong: readonly LongOption[], family: Family = "ip") {
    this.ns = ns;
    this.family = family;
    // ip6tables recognises `-f` in order to reject it, but does not know `--fragments`.
    this.baseLong = family === "ip" ? baseLong : baseLong.filter(({ key }) => key !== "f");
    this.long = this.baseLong;
  }

  /** The long options known so far. Options of newer extensions come before those of older ones. */
  get longOptions(): readonly LongOption[] {
    return this.long;
  }

  /** Handles one option. Returns false if it is not a rule option. */
  parseOption(opt: Opt & { kind: "option" }, invert: boolean, getopt: Getopt): boolean {
    if (opt.key.includes(":")) {
      this.extensionOption(opt.long as ExtensionOption, opt.value ?? "", invert, getopt);
      return true;
    }
    const value = opt.value ?? "";
    if (opt.key === "m") {
      if (invert) parameterProblem("unexpected ! flag before --match");
      this.loadMatch(value);
      return true;
    }
    if (!RULE_SHORT.includes(opt.key)) return false;
    if ((opt.key === "i" || opt.key === "o") && value === "")
      parameterProblem("Empty interface is likely to be undesired");
    this.markSeen(opt.key === "g" ? "j" : opt.key, invert);
    // iptables uses the whole last argument, so `-ptcp` and `--protocol=tcp` do not name a protocol.
    this.baseOption(opt.key, "cg".includes(opt.key) ? value : getopt.lastArg, getopt);
    return true;
  }

  /** Records an option. Rejects a duplicate, and `!` before an option that cannot be inverted. */
  markSeen(letter: string, invert: boolean): void {
    if (this.seen.has(letter)) parameterProblem(`multiple -${letter} flags not allowed`);
    this.seen.add(letter);
    if (!invert) return;
    const bit = INVERTS[letter];
    if (bit === undefined) parameterProblem(`cannot have ! before -${letter}`);
    this.invert |= bit;
  }

  /**
   * Loads the protocol's match after an unknown option. Returns false if there is none or it is already
   * loaded.
   */
  loadProtocolMatch(): boolean {
    if (this.protoArg === "" || this.protoLoaded) return false;
    const number = parseNumber(this.protoArg);
    const extension = findMatch(
      number === null ? this.protoArg : protocolName(number, !this.seen.has("n")),
      this.family,
    );
    if (extension === undefined) return false;
    this.protoLoaded = true;
    this.loadMatch(extension.name);
    return true;
  }

  /** Runs the extensions' final checks. As in iptables, they come before the address checks. */
  finishExtensions(): { matches: MatchSpec[]; target: TargetSpec | null } {
    return {
      matches: this.matches.map((match) => match.finish()),
      target: this.target === null ? null : this.target.finish(),
    };
  }

  /** Builds one rule for each address pair. */
  build(extensions: { matches: MatchSpec[]; target: TargetSpec | null }): ParsedRule {
    const headers = this.headers();
    if (headers.length > 1 && (this.invert & (IPT_INV_SRCIP | IPT_INV_DSTIP)) !== 0)
      parameterProblem("! not allowed with multiple source or destination IP addresses");
    const target = extensions.target ?? this.namedTarget();
    return {
      specs: headers.map((ip) => ({ ip, matches: extensions.matches, target })),
      counters: this.counters,
    };
  }

  /** Returns the conditions on the IP header for every combination of source and destination. */
  private headers(): IpSpec[] {
    const { inIface, outIface, proto, invert } = this;
    const base: IpSpec = { ...ANY_IP, inIface, outIface, proto, fragment: this.fragment, invert };
    if (this.family === "ip6")
      return pairs(this.source, this.destination, host6Net, ANY_IP6).map(([src, dst]) => ({
        ...base,
        hosts6: { src, dst },
      }));
    return pairs(this.source, this.destination, hostMask, [0, 0]).map(([[src, srcMask], [dst, dstMask]]) => ({
      ...base,
      src,
      srcMask,
      dst,
      dstMask,
    }));
  }

  private namedTarget(): TargetSpec | null {
    const name = this.jumpTo;
    if (name === null || name === "") return null;
    if (!this.isGoto && (name === "ACCEPT" || name === "DROP" || name === "RETURN")) return { name };
    return { name: "chain", chain: name, goto: this.isGoto };
  }

  private baseOption(key: string, value: string, getopt: Getopt): void {
    if (key === "p") this.proto = this.protocol(value);
    else if (key === "s") this.source = value;
    else if (key === "d") this.destination = value;
    else if (key === "i") this.inIface = interfaceName(value, this.warn);
    else if (key === "o") this.outIface = interfaceName(value, this.warn);
    else if (key === "f") this.fragments();
    else if (key === "c") this.counters = setCounters(value, getopt);
    else this.jump(key, value);
  }

  private readonly warn = (line: string): void => {
    this.warnings.push(`${line}\n`);
  };

  private fragments(): void {
    if (this.family === "ip6") parameterProblem("`-f' is not supported in IPv6, use -m frag instead");
    this.fragment = true;
  }

  private protocol(arg: string): number {
    const text = arg.toLowerCase();
    const proto = protocolNumber(text);
    if (proto === null) parameterProblem(`unknown protocol "${text}" specified`);
    this.protoArg = text;
    if (this.family === "ip6" && EXTENSION_HEADERS.has(proto) && (this.invert & IPT_INV_PROTO) === 0)
      this.warn(`Warning: never matched protocol: ${text}. use extension match instead.`);
    if (proto === 0 && (this.invert & IPT_INV_PROTO) !== 0)
      parameterProblem("rule would never match protocol");
    return proto;
  }

  private jump(key: string, value: string): void {
    this.jumpTo = targetName(value);
    this.isGoto = key === "g";
    if (this.isGoto) return;
    const extension = findTarget(value, this.family);
    if (extension === undefined) return;
    this.target = new ExtensionParser<TargetSpec>(extension, this.family);
    this.load(this.target);
  }

  private loadMatch(name: string): void {
    const extension =
      findMatch(name, this.family) ??
      parameterProblem(`Couldn't load match \`${name}':No such file or directory\n`);
    const open = new ExtensionParser<MatchSpec>(extension, this.family);
    this.matches.push(open);
    this.load(open);
  }

  private load(open: OpenExtension): void {
    const { extension } = open;
    const options = extensionOptions.getOrInsertComputed(extension, () =>
      extension.options.map((def): ExtensionOption => {
        const key = `${extension.name}:${def.name}`;
        return { name: def.name, arg: def.arg ? "required" : "none", key, extension, def };
      }),
    );
    this.loaded.push(open);
    this.long = this.long.toSpliced(this.baseLong.length, 0, ...options);
  }

  private extensionOption(
    { extension, def }: ExtensionOption,
    value: string,
    invert: boolean,
    getopt: Getopt,
  ): void {
    // If a match is loaded twice, its options go to the second instance.
    const open = this.loaded.findLast((one) => one.extension === extension)!;
    const parsed: ParsedOption = {
      name: def.name,
      value,
      invert,
      proto: this.proto,
      family: this.family,
      protoInverted: (this.invert & IPT_INV_PROTO) !== 0,
      nextArg: () => getopt.argument(),
      warn: this.warn,
      setFamily: (set) => ipSetsOf(this.ns).find(set)?.set.options.family ?? null,
    };
    open.parse(def, parsed);
  }
}

const INVERTS: Readonly<Record<string, number>> = {
  s: IPT_INV_SRCIP,
  d: IPT_INV_DSTIP,
  p: IPT_INV_PROTO,
  i: IPT_INV_VIA_IN,
  o: IPT_INV_VIA_OUT,
  f: IPT_INV_FRAG,
};

/**
 * IPv6 extension headers, which precede the transport protocol: routing, fragment, AH, dstopts (is_exthdr).
 */
const EXTENSION_HEADERS: ReadonlySet<number> = new Set([43, 44, 51, 60]);

/** Returns the cross product of two comma-separated address lists. A missing list counts as `any`. */
function pairs<T>(
  sources: string | null,
  destinations: string | null,
  read: (arg: string) => T,
  any: T,
): [T, T][] {
  const list = (text: string | null): T[] =>
    text === null ? [any] : text.split(",").map((arg) => read(arg.trimStart()));
  const from = list(sources);
  const to = list(destinations);
  return from.flatMap((src) => to.map((dst): [T, T] => [src, dst]));
}

function targetName(name: string): string {
  if (name === "") parameterProblem("Invalid target name (too short)");
  if (name.length > MAX_TARGET_NAME)
    parameterProblem(`Invalid target name \`${name}' (${MAX_TARGET_NAME} chars max)`);
  if (/\s/.test(name)) parameterProblem(`Invalid target name \`${name}'`);
  return name;
}

function setCounters(value: string, getopt: Getopt): [number, number] {
  const comma = value.indexOf(",", 1);
  const packets = comma < 0 ? value : value.slice(0, comma);
  const bytes = comma < 0 ? getopt.argument() : value.slice(comma + 1);
  if (bytes === null) parameterProblem("-c requires packet and byte counter");
  return [counter(packets, "packet"), counter(bytes, "byte")];
}

/** Parses a leading decimal number, as sscanf does. */
function counter(text: string, what: string): number {
  const found = /^\s*\+?([0-9]+)/.exec(text);
  if (found === null) parameterProblem(`-c ${what} counter not numeric`);
  return Number(found[1]);
}
