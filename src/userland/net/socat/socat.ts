/**
 * `socat` 1.7.4: copies between two addresses, one write per block read. After EOF in one direction, the
 * other may continue for the -t timeout.
 */

import { SEC } from "../../../engine/sim/sim.ts";
import { formatDateTime, wallTime } from "../../../engine/sim/wall-clock.ts";
import { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { parseIp4 } from "../../../engine/wire/address.ts";
import { passFd } from "../../../host/fd-table.ts";
import { Workers } from "../../../host/http/workers.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { closeSocket } from "../../../host/socket.ts";
import { acceptHop } from "../../../host/wire.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { formatUsage } from "../usage.ts";
import { ADDRESS_TYPES, type Address, parseAddress, usage } from "./address.ts";
import { type Endpoint, FileEnd, Stdio } from "./endpoint.ts";
import { CallError, failedCall, isLocal, listen, openEndpoint } from "./open.ts";

interface SocatArgs {
  readonly left: Address;
  readonly right: Address;
  /** Copy direction: "right" is left to right (-u), and "left" is right to left (-U). */
  readonly flow: "both" | "right" | "left";
  /** Time that the other direction may continue after one ends (-t), in ns. */
  readonly lingerNs: number;
  /** Inactivity timeout (-T), in ns. */
  readonly idleNs: number;
  readonly blockBytes: number;
  /** Output for -h or -V, or "". */
  readonly text: string;
}

const VERSION = "socat version 1.7.4\n";
const HELP = formatUsage("socat [OPTIONS] ADDRESS ADDRESS", {
  Options: ["-b BYTES", "-t SECONDS", "-T SECONDS", "-u", "-U", "-V"],
  "Address types": ADDRESS_TYPES,
});

function parseSocat(argv: readonly string[], { ns }: ToolContext): SocatArgs {
  const words = argv.map((arg) => (arg === "-" ? "STDIO" : arg));
  const { options, operands: rest } = readOptions("socat", words, { letters: "t:T:b:uUdvhV46Dx" });
  let [lingerNs, idleNs, blockBytes] = [SEC / 2, 0, 8192];
  let flow: SocatArgs["flow"] = "both";
  let text = "";
  for (const { option, value } of options) {
    if (option === "u" || option === "U") flow = option === "u" ? "right" : "left";
    if (option === "h" || option === "V") text = option === "h" ? HELP : VERSION;
    if (!"tTb".includes(option)) continue;
    const given = Number(value);
    if (Number.isNaN(given) || given < 0) throw usage(`invalid argument "${value}" to option "-${option}"`);
    if (option === "t") lingerNs = Math.round(given * SEC);
    else if (option === "T") idleNs = Math.round(given * SEC);
    else blockBytes = Math.max(1, Math.floor(given));
  }
  if (text !== "")
    return { left: { kind: "stdio" }, right: { kind: "stdio" }, flow, lingerNs, idleNs, blockBytes, text };
  if (rest.length !== 2)
    throw usage(`exactly 2 addresses required (there are ${rest.length}); use option "-h" for help`);
  const preferred = options.findLast(({ option }) => "46".includes(option))?.option === "6" ? 6 : 4;
  const [left, right] = rest.map((text) => parseAddress(text, ns, preferred));
  return { left, right, flow, lingerNs, idleNs, blockBytes, text };
}

/** Formats an error line of socat's log. */
function logLine({ machine, pid }: Process, text: string): string {
  const stamp = formatDateTime(wallTime(machine.kernel.sim)).replaceAll("-", "/");
  return `${stamp} socat[${pid}] E ${text}\n`;
}

/** One direction of the copy. */
interface Direction {
  readonly from: Endpoint;
  readonly to: Endpoint;
  ended: boolean;
}

/** The part of a run that follows the opening of an address. */
type Rest = (end: Endpoint, process: Process) => Coroutine<void>;

function* runSocat(args: SocatArgs, context: ToolContext): Coroutine<ToolOutput> {
  if (args.text !== "") return { stdout: args.text, stderr: "", status: 0 };
  const owner = context.process.partOf ?? context.process;
  const { right: target } = args;
  if (target.kind === "tcp" && args.left.kind === "tcp-listen") {
    const addr = parseIp4(target.host);
    owner.backends = () => (addr === null ? null : [{ servers: [{ addr, port: target.port }], tries: 1 }]);
  }
  owner.forwards = () => [args.left, args.right].every(({ kind }) => /^(?:tcp|udp)/.test(kind));
  try {
    yield* withAddress(args.left, context, context.process, (left, process) =>
      withAddress(args.right, context, process, (right) => transfer(left, right, args)),
    );
    return { stdout: "", stderr: "", status: 0 };
  } catch (error) {
    if (!(error instanceof CallError)) throw error;
    return { stdout: "", stderr: logLine(context.process, error.message), status: 1 };
  }
}

/** Opens an address and runs `rest` with it. With `fork`, a child runs `rest` for each peer. */
function* withAddress(address: Address, context: ToolContext, process: Process, rest: Rest): Coroutine<void> {
  if (!isLocal(address)) return yield* use(yield* openEndpoint(address, context, process), process, rest);
  const listener = listen(address, process);
  const children = new Workers();
  try {
    for (;;) {
      const end = yield* listener.accept();
      if (!address.options.fork) {
        listener.stop();
        return yield* use(end, process, rest);
      }
      const child = children.start(process, (self) => runChild(end, context, self, rest));
      child.user = process.user;
      if (end.socket !== undefined) passFd(process, child, end.socket);
    }
  } catch (error) {
    throw failedCall("accept(5, ...)", error);
  } finally {
    children.killAll();
    if (address.options.fork) listener.stop();
    if (listener.shared !== undefined) closeSocket(process, listener.shared);
  }
}

function* use(end: Endpoint, process: Process, rest: Rest): Coroutine<void> {
  try {
    yield* rest(end, process);
  } finally {
    if (end.socket !== undefined) closeSocket(process, end.socket);
  }
}

/** Serves one peer. A failure ends only this child. */
function* runChild(
  end: Endpoint,
  { print, printError = print }: ToolContext,
  self: Process,
  rest: Rest,
): Coroutine<number> {
  if (end.socket instanceof TcpSock && !acceptHop(self, end.socket)) return 1;
  try {
    yield* use(end, self, rest);
    return 0;
  } catch (error) {
    if (error instanceof NotModelledError) printError(`${error.message}\n`);
    else if (error instanceof CallError) printError(logLine(self, error.message));
    else throw error;
    return 1;
  }
}

function* transfer(left: Endpoint, right: Endpoint, args: SocatArgs): Coroutine<void> {
  for (const end of [left, right])
    if (end instanceof Stdio || end instanceof FileEnd)
      end.isForClient = [args.left, args.right].some(isLocal);
  const directions: Direction[] = [];
  if (args.flow !== "left") directions.push({ from: left, to: right, ended: false });
  if (args.flow !== "right") directions.push({ from: right, to: left, ended: false });
  let current = left;
  try {
    yield* copy(directions, args, (end) => {
      current = end;
    });
  } catch (error) {
    throw failedCall(current.call, error);
  }
}

function* copy(directions: Direction[], args: SocatArgs, using: (end: Endpoint) => void): Coroutine<void> {
  for (;;) {
    let moved = false;
    for (const direction of directions) {
      if (direction.ended) continue;
      using(direction.from);
      const block = direction.from.read(args.blockBytes);
      if (block === null) continue;
      moved = true;
      using(direction.to);
      if (block.length > 0) yield* direction.to.write(block);
      else {
        direction.ended = true;
        direction.to.finish?.();
      }
    }
    const open = directions.filter(({ ended }) => !ended);
    if (open.length === 0) return;
    if (moved) continue;
    const queues = open.flatMap(({ from }) => (from.wq === null ? [] : [from.wq]));
    if (queues.length === 0) return;
    const timeoutNs = open.length < directions.length ? args.lingerNs : args.idleNs || undefined;
    const wake = yield timeoutNs === undefined ? { queues } : { queues, timeoutNs };
    if (wake === "timeout") return;
  }
}

export const socat: Tool<SocatArgs, ToolOutput> = {
  name: "socat",
  parse: parseSocat,
  run: runSocat,
};
