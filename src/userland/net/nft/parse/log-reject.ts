/**
 * The `log` and `reject` statements of nft(8) (src/parser_bison.y, src/statement.c log_stmt_print,
 * reject_stmt_print).
 */
import type { NftStatement } from "../../../../engine/netfilter/nft/nft-rule.ts";
import type { LogTarget } from "../../../../engine/netfilter/xt/target/log.ts";
import type { RejectTarget, RejectWith } from "../../../../engine/netfilter/xt/target/reject.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import { familyOf, isDualStack, type RuleContext } from "../evaluate.ts";
import { ICMP_CODES, ICMP6_CODES } from "../symbols.ts";
import { type Cursor, NftTextError, type Token } from "../tokens.ts";

const LEVELS: readonly string[] = ["emerg", "alert", "crit", "err", "warn", "notice", "info", "debug"];
const LEVEL_WARNING = 4;

/** NF_LOG_* */
const TCP_SEQUENCE = 1;
const TCP_OPTIONS = 2;
const IP_OPTIONS = 4;
const SKUID = 8;
const ETHER = 32;
const ALL = 47;

export function readLog(cursor: Cursor, first: Token): NftStatement {
  let prefix = "";
  let level = LEVEL_WARNING;
  let flags = 0;
  let leveled = false;
  const nflog: Record<string, number> = {};
  for (;;) {
    const { text } = cursor.token;
    if (cursor.take("prefix")) prefix = cursor.name().text;
    else if (cursor.take("level")) {
      level = readLevel(cursor);
      leveled = true;
    } else if (cursor.take("flags")) flags |= readLogFlags(cursor);
    else if (cursor.take("group") || cursor.take("snaplen") || cursor.take("queue-threshold"))
      nflog[text] = cursor.number();
    else break;
  }
  if (nflog.group === undefined) return { kind: "log", target: { name: "LOG", level, prefix, flags } };
  if (leveled) throw new NftTextError("level and group are mutually exclusive", first);
  if (flags !== 0) throw new NftTextError("flags and group are mutually exclusive", first);
  const { group, snaplen, "queue-threshold": threshold = 0 } = nflog;
  const words = ["group", "snaplen", "queue-threshold"]
    .filter((word) => nflog[word] !== undefined)
    .map((word) => ` ${word} ${nflog[word]}`);
  const target = {
    name: "NFLOG",
    group,
    prefix,
    length: snaplen ?? 0,
    copies: snaplen !== undefined,
    threshold,
  } as const;
  return { kind: "target", text: `log${prefixText(prefix)}${words.join("")}`, target, proto: "" };
}

function readLevel(cursor: Cursor): number {
  const token = cursor.name();
  if (token.text === "audit") throw new NotModelledError("nft: log level audit");
  const level = LEVELS.indexOf(token.text);
  if (level < 0) throw new NftTextError("invalid log level", token);
  return level;
}

function readLogFlags(cursor: Cursor): number {
  if (cursor.take("all")) return ALL;
  if (cursor.take("skuid")) return SKUID;
  if (cursor.take("ether")) return ETHER;
  if (cursor.take("ip")) {
    cursor.expect("options");
    return IP_OPTIONS;
  }
  cursor.expect("tcp");
  let flags = 0;
  do {
    if (cursor.take("sequence")) flags |= TCP_SEQUENCE;
    else if (cursor.expect("options") !== null) flags |= TCP_OPTIONS;
  } while (cursor.take(","));
  return flags;
}

function prefixText(prefix: string): string {
  return prefix === "" ? "" : ` prefix "${prefix}"`;
}

export function logText({ prefix, level, flags }: LogTarget): string {
  const named = level === LEVEL_WARNING ? "" : ` level ${LEVELS[level]}`;
  return `log${prefixText(prefix)}${named}${logFlagsText(flags)}`;
}

function logFlagsText(flags: number): string {
  if ((flags & ALL) === ALL) return " flags all";
  const tcp = [
    ...((flags & TCP_SEQUENCE) !== 0 ? ["sequence"] : []),
    ...((flags & TCP_OPTIONS) !== 0 ? ["options"] : []),
  ];
  return [
    tcp.length > 0 ? ` flags tcp ${tcp.join(",")}` : "",
    (flags & IP_OPTIONS) !== 0 ? " flags ip options" : "",
    (flags & SKUID) !== 0 ? " flags skuid" : "",
    (flags & ETHER) !== 0 ? " flags ether" : "",
  ].join("");
}

/** REJECT types by ICMP code. */
type Answers = readonly (readonly [number, RejectTarget["with"]])[];

const ANSWERS: Answers = [
  [0, "icmp-net-unreachable"],
  [1, "icmp-host-unreachable"],
  [2, "icmp-proto-unreachable"],
  [3, "icmp-port-unreachable"],
  [9, "icmp-net-prohibited"],
  [10, "icmp-host-prohibited"],
  [13, "icmp-admin-prohibited"],
];

const ANSWERS6: Answers = [
  [0, "icmp6-no-route"],
  [1, "icmp6-adm-prohibited"],
  [3, "icmp6-addr-unreachable"],
  [4, "icmp6-port-unreachable"],
  [5, "icmp6-policy-fail"],
  [6, "icmp6-reject-route"],
];

export const REJECT_CODES = {
  icmp: { answers: ANSWERS, names: ICMP_CODES },
  icmpv6: { answers: ANSWERS6, names: ICMP6_CODES },
} as const;

/** The icmpx codes and their IPv4 equivalents (nft_reject_icmp_code). */
const ICMPX_CODES: readonly (readonly [string, RejectWith])[] = [
  ["no-route", "icmp-net-unreachable"],
  ["port-unreachable", "icmp-port-unreachable"],
  ["host-unreachable", "icmp-host-unreachable"],
  ["admin-prohibited", "icmp-admin-prohibited"],
];

export function readReject(context: RuleContext, cursor: Cursor, first: Token): NftStatement {
  // In an inet table, a bare `reject` applies to both IP versions unless the rule already matches one.
  const withFamily = isDualStack(context.family) && (familyOf(context) !== null || cursor.is("with"));
  const done = (rejectWith: RejectTarget["with"], shown = withFamily): NftStatement => ({
    kind: "reject",
    target: { name: "REJECT", with: rejectWith },
    withFamily: shown,
  });
  if (!cursor.take("with"))
    return done(familyOf(context) === 6 ? "icmp6-port-unreachable" : "icmp-port-unreachable");
  if (cursor.take("tcp")) {
    cursor.expect("reset");
    if (context.transport !== null && context.transport.proto !== 6)
      throw new NftTextError(
        "you cannot use tcp reset with this protocol",
        first,
        context.transport.location,
      );
    return done("tcp-reset");
  }
  const kind = cursor.token.text;
  if (!cursor.take("icmpx") && !cursor.take("icmpv6")) cursor.expect("icmp");
  cursor.take("type");
  const token = cursor.next();
  if (kind === "icmpx") {
    if (!isDualStack(context.family)) cursor.tolerate("abstracted ICMP unreachable not supported", first);
    const found = ICMPX_CODES.find(([name], i) => name === token.text || String(i) === token.text);
    if (found === undefined) throw new NftTextError("Could not parse icmpx code", token);
    if (found[0] === "port-unreachable") return done(found[1], false);
    const target = { name: "REJECT", with: found[1] } as const;
    return { kind: "target", text: `reject with icmpx ${found[0]}`, target, proto: "" };
  }
  const conflicts =
    kind === "icmp"
      ? context.family === "ip6" || context.network6
      : context.family === "ip" || context.network;
  if (conflicts) throw new NftTextError("conflicting protocols specified: ip vs ip6", first);
  const { answers, names } = REJECT_CODES[kind as "icmp" | "icmpv6"];
  const named = names.find(([name]) => name === token.text);
  const code = token.kind === "number" ? Number(token.text) : named?.[1];
  const rejectWith = answers.find(([number]) => number === code);
  if (rejectWith === undefined && code !== undefined && code <= 0xff)
    throw new NotModelledError(`nft: reject with ${kind} ${token.text}`);
  if (rejectWith === undefined) throw new NftTextError(`Could not parse ${kind} code`, token);
  return done(rejectWith[1]);
}
