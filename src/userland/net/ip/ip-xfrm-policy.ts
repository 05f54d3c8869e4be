/** `ip xfrm policy` (iproute2 6.1 ip/xfrm_policy.c). */
import {
  xfrmPolicyAdd,
  xfrmPolicyDel,
  xfrmPolicyDump,
  xfrmPolicyFlush,
  xfrmPolicyGet,
} from "../../../engine/ctl/xfrm.ts";
import type { XfrmDir, XfrmPolicySpec } from "../../../engine/xfrm/xfrm-policy.ts";
import { ANY_MARK, ANY_SELECTOR } from "../../../engine/xfrm/xfrm-selector.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { InetReader, invarg, isCommand, parseNumberArg } from "./args.ts";
import type { IpOptions } from "./ip-options.ts";
import { isSelector, parseIfId, parseMark, parseSelector, parseTmpl } from "./ip-xfrm-args.ts";
import { DIRECTIONS, policyText } from "./ip-xfrm-format.ts";

type PartialPolicy = { -readonly [K in keyof XfrmPolicySpec]?: XfrmPolicySpec[K] };

/** Runs `ip xfrm policy` with the arguments that follow the object name. */
export function xfrmPolicy(argv: readonly string[], options: IpOptions, context: ToolContext): string {
  const [command = "list", ...rest] = argv;
  const { ns } = context;
  const reader = new InetReader(rest, ns, options.family);
  if (isCommand(command, "add")) xfrmPolicyAdd(ns, parsePolicy(reader, context), false);
  else if (isCommand(command, "update")) xfrmPolicyAdd(ns, parsePolicy(reader, context), true);
  else if (isCommand(command, "delete")) xfrmPolicyDel(ns, parsePolicy(reader, context));
  else if (isCommand(command, "get")) {
    return policyText(xfrmPolicyGet(ns, parsePolicy(reader, context)), ns, options.stats);
  } else if (isCommand(command, "list", "show", "lst")) return list(reader, options, context);
  else if (isCommand(command, "flush")) {
    if (!reader.done) throw new NotModelledError(`ip xfrm policy flush ${reader.peek()}`);
    xfrmPolicyFlush(ns);
  } else if (isCommand(command, "count")) return count(options, context);
  else if (isCommand(command, "deleteall", "set", "setdefault", "getdefault", "help"))
    throw new NotModelledError(`ip xfrm policy ${command}`);
  else throw new UsageError(`Command "${command}" is unknown, try "ip xfrm policy help".`, 255);
  return "";
}

function list(reader: InetReader, options: IpOptions, { ns }: ToolContext): string {
  let dir: XfrmDir | null = null;
  while (!reader.done) {
    const arg = reader.next();
    if (arg !== "dir") throw new NotModelledError(`ip xfrm policy list ${arg}`);
    dir = parseDir(reader.next());
  }
  const found = xfrmPolicyDump(ns).filter(
    ({ spec, family }) => (dir === null || spec.dir === dir) && family === (options.family || family),
  );
  return found.map((policy) => policyText(policy, ns, options.stats)).join("");
}

function count(options: IpOptions, { ns }: ToolContext): string {
  const counts = DIRECTIONS.map(
    ([, dir]) => xfrmPolicyDump(ns).filter(({ spec }) => spec.dir === dir).length,
  );
  const text = `\t SPD IN  ${counts[0]} OUT ${counts[1]} FWD ${counts[2]}`;
  return `${text}${options.stats ? " (Sock: IN 0 OUT 0 FWD 0)" : ""}\n`;
}

function parseDir(arg: string): XfrmDir {
  const found = DIRECTIONS.find(([name]) => name === arg);
  if (found === undefined) throw invarg('"DIR" is invalid', arg);
  return found[1];
}

function parsePolicy(reader: InetReader, context: ToolContext): XfrmPolicySpec {
  const partial: PartialPolicy = {};
  const wildcard = { ...ANY_SELECTOR, family: reader.family || 4 };
  while (!reader.done) {
    if (isSelector(reader.peek())) {
      if (partial.sel !== undefined) throw invarg("unknown", reader.peek());
      partial.sel = parseSelector(reader, context.ns);
    } else parsePolicyOption(partial, reader.next(), reader);
  }
  const { dir, sel = wildcard, action = "allow", priority = 0, mark = ANY_MARK, tmpl = null } = partial;
  if (dir === undefined) throw new UsageError("Not enough information: DIR is required.", 1);
  return { sel, dir, action, priority, mark, tmpl, ifId: partial.ifId ?? 0 };
}

function parsePolicyOption(partial: PartialPolicy, arg: string, reader: InetReader): void {
  if (arg === "dir") partial.dir = parseDir(reader.next());
  else if (arg === "mark") partial.mark = parseMark(reader);
  else if (arg === "if_id") partial.ifId = parseIfId(reader.next());
  else if (arg === "priority") partial.priority = parseNumberArg(reader.next(), "PRIORITY value is invalid");
  else if (arg === "action") {
    const action = reader.next();
    if (action !== "allow" && action !== "block") throw invarg('"action" value is invalid', action);
    partial.action = action;
  } else if (arg === "ptype") {
    const type = reader.next();
    if (type !== "main") throw new NotModelledError(`xfrm ptype ${type}`);
  } else if (arg === "tmpl") {
    if (partial.tmpl !== undefined) throw new NotModelledError("more than one xfrm template");
    partial.tmpl = parseTmpl(reader);
  } else if (["ctx", "index", "flag", "limit", "offload"].includes(arg))
    throw new NotModelledError(`ip xfrm policy: ${arg}`);
  else throw invarg("unknown", arg);
}
