/** The allowed arguments of network tools. The parser of a tool's model decides which ones it reads. */
import { isDeepStrictEqual } from "node:util";
import { loadLabFile } from "../../lab/file/load.ts";
import { LabFileRun } from "../../lab/file/run.ts";
import type { ToolContext } from "../../userland/command/tool.ts";
import { ADDRESS_TYPES } from "../../userland/net/socat/address.ts";
import { TOOLS } from "../../userland/registry.ts";
import { NotModelledError, SysError, UsageError } from "../../util/errors.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import { PLACEHOLDER, type Placeholders } from "./placeholders.ts";
import { allowedRequest } from "./requests.ts";
import { ADDRESS, allowedRoute, anyOf, QUANTITY, shapeOf } from "./values.ts";

/** The tools whose parser examines every argument. The others in this list have no model, and so read none. */
const PARSED = anyOf(
  "dig dnsmasq getent httpd iperf3? nc ncat netcat netstat nslookup ping6? ss tcpdump whoami",
);
/** The programs whose arguments are keywords, names and numbers, which they examine only when they run. */
const KEYWORDS =
  anyOf(String.raw`agnhost apk apt-get case date for haproxy hostname ip ip6?tables ipset nft nginx set sysctl
  tc test \[\[? ufw wg`);
/** Their arguments that free text or a key follows. */
const BEFORE_TEXT =
  /^(?:-*(?:comment|(?:log-)?prefix)|--(?:hex-)?string|alias|(?:peer_)?cookie|[io]?key|secret|\S+\(\S+\))$/;
/** The objects of `ip` that have keys and no model. */
const KEYED_OBJECT = anyOf("macsec hmac l2tp");
const KEYWORD =
  /^(?:[a-z]{1,20}\d{0,4}|[A-Z]{1,12}|\d{1,7}[a-zA-Z]{0,4}|0x[\da-f]{1,8}|[\da-f]{1,4}|[a-z]+\d[a-z]+|[A-Za-z]{1,3})$/;
/** Captures the name of an option and its attached value. */
const OPTION = /^(--[a-z][a-z\d-]*=?|\+[a-z]+=?|-[a-zA-Z46]{1,4}$|-[a-zA-Z]|@|)(.*)$/s;
const VARIABLE = /\$\$?(?:\{\w+\}|\([^()]*\)|[a-z_]\w*|\d)/g;

const SCRATCH_LAB = `---
segments: { lan: { subnet: 192.0.2.0/24, subnet6: "2001:db8::/64" } }
machines: { host: { lan: 192.0.2.1 } }
---
`;
let scratch: ToolContext | undefined;

/** Parsers only ask whether their machine has IPv6. */
function scratchContext(): ToolContext {
  const { live } = new LabFileRun(loadLabFile("scratch", SCRATCH_LAB), { traces: false, recordRun: false });
  const machine = live.lab.machine("host");
  return { machine, ns: machine.hostNs } as ToolContext;
}

/** Returns null if the model rejects the arguments. */
function parsed(program: string, args: readonly string[]): unknown {
  scratch ??= scratchContext();
  const argv = args.map((word) => shapeOf(word).replace(VARIABLE, "2"));
  const parse = () => TOOLS.get(program)?.parse(argv, scratch!);
  return unlessThrown([UsageError, NotModelledError, SysError], parse) ?? null;
}

const isNumeric = (value: string): boolean =>
  [/^\d{0,5}$/, QUANTITY, ADDRESS].some((shape) => shape.test(value));

/** Keeps the names of options, numbers and addresses. */
const unread = (value: string, state: Placeholders): string =>
  isNumeric(value) ? value : state.hideLiteral(value);

/** The model reads a value if another one changes what it has parsed. It reads nothing of a command that it rejects. */
function allowedParsed(program: string, args: readonly string[], state: Placeholders): string[] {
  const whole = parsed(program, args);
  return args.map((word, i) => {
    const [, option, value] = OPTION.exec(word)!;
    const isRead =
      whole !== null && !isDeepStrictEqual(whole, parsed(program, args.with(i, option + PLACEHOLDER)));
    if (isRead) return allowedRoute(word, state);
    if (/^--?port=?$/.test(option || args[i - 1]) && value.replace(VARIABLE, "") === "")
      return state.keep(word);
    // A container may have BusyBox's version of the tool, which has other options.
    return /port|^-[a-z]*p$/.test(args[i - 1] ?? "") && /^\d+$/.test(shapeOf(value))
      ? state.keep(word)
      : option + unread(value, state);
  });
}

/** Filters `TYPE:PARAMETERS,OPTION=VALUE`. */
function allowedSocatAddress(word: string, state: Placeholders): string {
  if (/^(?:-[a-zA-Z46]{0,4})?[\d.]{0,6}$/.test(word)) return word;
  const [, type = "", parameters] = /^([a-z][a-z\d-]*:)?(.*)$/is.exec(word)!;
  const name = (type || parameters)
    .replace(/[:,].*/s, "")
    .toUpperCase()
    .replace(/^(TCP|UDP)6/, "$1");
  if (!ADDRESS_TYPES.includes(name) && !/^\.?\//.test(word)) return type + unread(parameters, state);
  const [address, ...options] = word.split(",");
  const option = (one: string): string => {
    const [, key = "", value] = /^([a-z][a-z\d-]*(?:=|$))?(.*)$/s.exec(one)!;
    const isRead = /^(?:bind|if|interface|so-bindtodevice|pf)=/.test(key) || isNumeric(shapeOf(value));
    return key + (isRead ? state.keep(value) : state.hideLiteral(value));
  };
  return [state.keep(address), ...options.map(option)].join(",");
}

function allowedKeywords(args: readonly string[], index: number, state: Placeholders): string {
  const [word, previous = "", next = ""] = [args[index], args[index - 1], args[index + 1]];
  const isUnmodelled = args.slice(0, index).some((one) => KEYED_OBJECT.test(one));
  if (isUnmodelled || BEFORE_TEXT.test(previous) || /^!?=+$/.test(next)) return unread(word, state);
  if (/^[a-z]+:\/\//.test(word)) return allowedRequest(word, state);
  const route = word.replace(/(?<=comment |(?:_key|secret)=).+/s, (text) => state.hideLiteral(text));
  if (/^\.{0,2}\//.test(route)) return state.keep(route);
  return allowedRoute(route, state).replace(
    /(\$\$?\{?\w+)|[A-Za-z\d]+/g,
    (part: string, variable?: string) =>
      variable !== undefined || KEYWORD.test(part) ? part : state.hide(part),
  );
}

export const isNetworkTool = (program: string): boolean =>
  program === "socat" || PARSED.test(program) || KEYWORDS.test(program);

/** Returns the allowed form of each argument. They include no redirections. */
export function allowedToolArguments(
  program: string,
  args: readonly string[],
  state: Placeholders,
): string[] {
  if (PARSED.test(program)) return allowedParsed(program, args, state);
  return args.map((word, i) =>
    program === "socat" ? allowedSocatAddress(word, state) : allowedKeywords(args, i, state),
  );
}
