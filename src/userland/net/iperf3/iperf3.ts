/** `iperf3` 3.12: measures TCP or UDP throughput between two machines, in either direction. */

import { ResolveError } from "../../../host/dns/resolver.ts";
import type { Coroutine } from "../../../host/process.ts";
import { type SysError, strerror } from "../../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { formatDate } from "../../text/date-text.ts";
import { type IperfArgs, NO_CONGESTION, parseIperf } from "./args.ts";
import { runClient } from "./client.ts";
import { cJson } from "./json-report.ts";
import { serve } from "./server.ts";

const VERSION = "iperf 3.12 (cJSON 1.7.15)\n";

/** Starts each printed line with the time and the title (iperf_printf). */
function withPrefix({ json, timestamps, title }: IperfArgs, context: ToolContext): ToolContext {
  if (json || (timestamps === "" && title === undefined)) return context;
  const prefix = (): string =>
    formatDate(timestamps, context.machine.kernel.sim.now) + (title === undefined ? "" : `${title}:  `);
  return { ...context, print: (text) => context.print(text.replace(/.*\n/g, (line) => prefix() + line)) };
}

function* run(args: IperfArgs, plain: ToolContext): Coroutine<ToolOutput> {
  if (args.version) return { stdout: VERSION, stderr: "", status: 0 };
  const context = withPrefix(args, plain);
  try {
    if (args.host !== "") return yield* runClient(args, context);
  } catch (error) {
    if (!(error instanceof ResolveError)) throw error;
    return errorOutput(`unable to connect to server: ${error.reason}`, args);
  }
  if (!args.daemon) return yield* serve(args, context);
  const { machine, ns } = context;
  machine.spawn("iperf3", ns, function* (process) {
    return (yield* serve(args, { ...context, machine, ns, process, print: () => {} })).status;
  });
  return { stdout: "", stderr: "", status: 0 };
}

function reasonOf(error: SysError, args: IperfArgs | null): string {
  if (args === null || args.host === "")
    return "unable to start listener for connections: Address already in use";
  if (error.code === "ENOBUFS") return "socket buffer size not set correctly";
  if (error.code === "EPERM" && args.congestion !== null) return NO_CONGESTION;
  if (error.code === "EPIPE") return "control socket has closed unexpectedly";
  if (error.code === "EAGAIN") return `unable to read from stream socket: ${strerror(error.code)}`;
  return `unable to connect to server - server may have stopped running or use a different port, firewall issue, etc.: ${strerror(error.code)}`;
}

function errorOutput(reason: string, args: IperfArgs | null): ToolOutput {
  if (args?.json !== true) return { stdout: "", stderr: `iperf3: error - ${reason}\n`, status: 1 };
  const report = { start: { connected: [] }, intervals: [], end: {}, error: `error - ${reason}` };
  return { stdout: `${cJson(report)}\n`, stderr: "", status: 1 };
}

export const iperf3: Tool<IperfArgs, ToolOutput> = {
  name: "iperf3",
  parse: (argv) => parseIperf(argv),
  run,
  failure: (error, args) => errorOutput(reasonOf(error, args), args),
};
