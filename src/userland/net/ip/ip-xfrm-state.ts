/** `ip xfrm state` (iproute2 6.1 ip/xfrm_state.c). */

import {
  xfrmStateAdd,
  xfrmStateDel,
  xfrmStateDump,
  xfrmStateFlush,
  xfrmStateGet,
  xfrmStateUpdate,
} from "../../../engine/ctl/xfrm.ts";
import { ipFamily } from "../../../engine/wire/ip-address.ts";
import { ANY_MARK, ANY_SELECTOR } from "../../../engine/xfrm/xfrm-selector.ts";
import {
  NO_LIMITS,
  type XfrmEncap,
  type XfrmLimits,
  type XfrmMode,
  type XfrmState,
  type XfrmStateSpec,
} from "../../../engine/xfrm/xfrm-state.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { InetReader, invarg, isCommand, parseNumberArg } from "./args.ts";
import type { IpOptions } from "./ip-options.ts";
import {
  type IdArgs,
  isId,
  parseIfId,
  parseMark,
  parseMode,
  parseSelector,
  parseXfrmId,
} from "./ip-xfrm-args.ts";
import { STATE_FLAGS, stateText } from "./ip-xfrm-format.ts";

type PartialState = { -readonly [K in keyof XfrmStateSpec]?: XfrmStateSpec[K] };

const ALGO_TYPES = ["enc", "auth", "comp", "auth-trunc"];
const LIMITS: Readonly<Record<string, keyof XfrmLimits>> = {
  "byte-soft": "softBytes",
  "byte-hard": "hardBytes",
  "packet-soft": "softPackets",
  "packet-hard": "hardPackets",
};

/** Runs `ip xfrm state` with the arguments that follow the object name. */
export function xfrmState(argv: readonly string[], options: IpOptions, context: ToolContext): string {
  const [command = "list", ...rest] = argv;
  const { ns } = context;
  const reader = new InetReader(rest, ns, options.family);
  receiveKeys(rest, context);
  if (isCommand(command, "add")) xfrmStateAdd(ns, parseState(reader, context));
  else if (isCommand(command, "update")) xfrmStateUpdate(ns, parseState(reader, context));
  else if (isCommand(command, "delete")) xfrmStateDel(ns, parseId(reader));
  else if (isCommand(command, "deleteall")) {
    for (const { spec } of xfrmStateDump(ns).filter(parseFilter(reader)))
      xfrmStateDel(ns, { ...spec, mark: spec.mark.value });
  } else if (isCommand(command, "list", "show", "lst")) {
    const found = xfrmStateDump(ns).filter(parseFilter(reader));
    return found.map((x) => stateText(x, ns, options.stats)).join("");
  } else if (isCommand(command, "get")) {
    return stateText(xfrmStateGet(ns, parseId(reader)), ns, options.stats);
  } else if (isCommand(command, "flush")) flush(reader, context);
  else if (isCommand(command, "count")) return count(xfrmStateDump(ns).length, options);
  else if (isCommand(command, "allocspi", "help")) throw new NotModelledError(`ip xfrm state ${command}`);
  else throw new UsageError(`Command "${command}" is unknown, try "ip xfrm state help".`, 255);
  return "";
}

/** Records the keys before parsing, because those of a command that fails are secret too. */
function receiveKeys(args: readonly string[], { ns }: ToolContext): void {
  for (const [i, text] of args.entries())
    if (args[i - 2] === "aead" || ALGO_TYPES.includes(args[i - 2]))
      ns.kernel.keys.receive(/^0x[\da-f]+$/i.test(text) ? keyOf(text) : ascii(text));
}

/** Formats `ip xfrm state count`. With -s, it reports the initial and maximum size of the hash table. */
function count(states: number, options: IpOptions): string {
  return `\t SAD count ${states}${options.stats ? " (buckets count 8 Max 1048576)" : ""}\n`;
}

function flush(reader: InetReader, context: ToolContext): void {
  parseXfrmId(reader);
  if (!reader.done) throw invarg("unknown", reader.peek());
  xfrmStateFlush(context.ns);
}

function parseState(reader: InetReader, context: ToolContext): XfrmStateSpec {
  const partial: PartialState = {};
  let id: IdArgs | null = null;
  while (!reader.done) {
    if (isId(reader.peek())) {
      if (id !== null) throw invarg("unknown", reader.peek());
      id = parseXfrmId(reader);
    } else parseStateOption(partial, reader.next(), reader, context);
  }
  if (id === null) throw new UsageError('Error: argument "ID" is required', 255);
  if (partial.key === undefined) {
    const message = 'ALGO-TYPE value "enc" or "aead" is required with XFRM-PROTO value "esp"';
    throw new UsageError(message, 1);
  }
  const { saddr = 0, daddr = 0, spi = 0 } = id;
  const { algorithm = "", key, icvBits = 0, reqid = 0, mark = ANY_MARK, sel = ANY_SELECTOR } = partial;
  const { flags = 0, seq = 0, replayWindow = 0, limits = NO_LIMITS } = partial;
  const ring = context.ns.kernel.keys;
  const original = ring.substitutes.original(key);
  return {
    ...partial,
    saddr,
    daddr,
    spi,
    reqid,
    mark,
    sel,
    flags,
    seq,
    replayWindow,
    algorithm,
    key: ring.onWire(original),
    givenKey: key,
    isKeySecret: ring.hasRealPeers && !ring.isGenerated(original),
    icvBits,
    limits,
  };
}

function parseStateOption(
  partial: PartialState,
  arg: string,
  reader: InetReader,
  context: ToolContext,
): void {
  if (arg === "mode") partial.mode = parseMode(reader.next());
  else if (arg === "if_id") partial.ifId = parseIfId(reader.next());
  else if (arg === "mark") partial.mark = parseMark(reader);
  else if (arg === "reqid") partial.reqid = parseNumberArg(reader.next(), "REQID value is invalid") | 0;
  else if (arg === "seq") partial.seq = parseNumberArg(reader.next(), "SEQ value is invalid");
  else if (arg === "replay-window") {
    partial.replayWindow = parseNumberArg(reader.next(), 'value after "replay-window" is invalid');
  } else if (arg === "flag") partial.flags = parseFlags(reader);
  else if (arg === "sel") {
    reader.family = 0;
    partial.sel = parseSelector(reader, context.ns);
  } else if (arg === "limit") partial.limits = parseLimit(partial.limits ?? NO_LIMITS, reader);
  else if (arg === "encap") partial.encap = parseEncap(reader);
  else if (arg === "aead") parseAead(partial, reader);
  else if (ALGO_TYPES.includes(arg) || /^(replay-|extra-flag|coa|ctx|offload|output-mark|tfcpad)/.test(arg))
    throw new NotModelledError(`ip xfrm state: ${arg}`);
  else throw invarg("unknown", arg);
}

/** Parses `TYPE SPORT DPORT ADDRESS` after `encap`. */
function parseEncap(reader: InetReader): XfrmEncap {
  const type = reader.next();
  if (type === "espinudp-nonike" || type === "espintcp")
    throw new NotModelledError(`ip xfrm state: encap ${type}`);
  if (type !== "espinudp") throw invarg("ENCAP-TYPE value is invalid", type);
  const port = (name: string): number =>
    parseNumberArg(reader.next(), `${name} value after "encap" is invalid`, 0xffff);
  // The family of this address is independent of the state's.
  return {
    sport: port("SPORT"),
    dport: port("DPORT"),
    originalAddr: new InetReader([reader.next()], reader.ns, 0).address(),
  };
}

function parseFlags(reader: InetReader): number {
  let flags = 0;
  for (;;) {
    const found = STATE_FLAGS.find(([name]) => name === reader.peek());
    if (found === undefined) break;
    reader.next();
    flags |= found[1];
  }
  if (reader.peek() === "esn") throw new NotModelledError("xfrm flag esn");
  return flags;
}

function parseLimit(limits: XfrmLimits, reader: InetReader): XfrmLimits {
  const arg = reader.next();
  const name = LIMITS[arg];
  if (name === undefined) {
    if (arg.startsWith("time-")) throw new NotModelledError(`xfrm limit ${arg}`);
    throw invarg('"LIMIT" is invalid', arg);
  }
  return { ...limits, [name]: parseNumberArg(reader.next(), `"${arg}" value is invalid`) };
}

/**
 * Parses `aead NAME KEY ICV-BITS`. A key that starts with 0x is hexadecimal; any other key is used as ASCII.
 */
function parseAead(partial: PartialState, reader: InetReader): void {
  partial.algorithm = reader.next();
  partial.key = keyOf(reader.next());
  partial.icvBits = parseNumberArg(reader.next(), "ALGO-ICV-LEN value is invalid");
}

function keyOf(text: string): Uint8Array {
  return text.startsWith("0x") && text.length > 2 ? hexKey(text) : ascii(text);
}

function hexKey(text: string): Uint8Array {
  const digits = text.length % 2 === 0 ? text.slice(2) : `0${text.slice(2)}`;
  if (!/^[0-9a-fA-F]*$/.test(digits)) throw invarg("ALGO-KEYMAT value is invalid", text);
  return Uint8Array.fromHex(digits);
}

function ascii(text: string): Uint8Array {
  return Uint8Array.from(text, (char) => char.charCodeAt(0));
}

function parseId(reader: InetReader): { daddr: number; spi: number; mark: number } {
  const { daddr = 0, spi = 0 } = parseXfrmId(reader);
  const { value, mask } = reader.take("mark") ? parseMark(reader) : ANY_MARK;
  if (!reader.done) throw invarg("unknown", reader.peek());
  return { daddr, spi, mark: value & mask };
}

/** Parses the filter of `list` and `deleteall`. */
function parseFilter(reader: InetReader): (x: XfrmState) => boolean {
  let id: IdArgs = {};
  let reqid: number | null = null;
  let mode: XfrmMode | null = null;
  while (!reader.done) {
    if (isId(reader.peek())) {
      id = parseXfrmId(reader);
      continue;
    }
    const arg = reader.next();
    if (arg === "mode") mode = parseMode(reader.next());
    else if (arg === "reqid") reqid = parseNumberArg(reader.next(), "REQID value is invalid") | 0;
    else throw new NotModelledError(`ip xfrm state list ${arg}`);
  }
  return ({ spec }) =>
    (reader.family === 0 || reader.family === ipFamily(spec.daddr)) &&
    (id.saddr === undefined || id.saddr === spec.saddr) &&
    (id.daddr === undefined || id.daddr === spec.daddr) &&
    (id.spi === undefined || id.spi === spec.spi) &&
    (mode === null || mode === (spec.mode ?? "transport")) &&
    (reqid === null || reqid === spec.reqid);
}
