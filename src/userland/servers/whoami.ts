/**
 * The server of the `whoami` image as a command: `whoami [PORT]` or `whoami --port PORT`. It serves HTTP
 * until it is signalled, and a UDP echo with `--udp PORT`. With `--pktinfo`, the echo replies from the called
 * address. Without a port, it prints the user name like coreutils.
 */

import { type AccountFiles, userName } from "../../host/fs/accounts.ts";
import type { Coroutine } from "../../host/process.ts";
import { whoami as server } from "../../host/whoami.ts";
import { strerror } from "../../util/errors.ts";
import { helpError } from "../command/options.ts";
import { hostnameIn, type Tool, type ToolOutput } from "../command/tool.ts";

interface WhoamiArgs {
  /** 0 prints the user name instead of serving. */
  readonly port: number;
  readonly udpPorts: readonly number[];
  readonly hasPktinfo?: boolean;
}

function parse(argv: readonly string[]): WhoamiArgs {
  if (argv.length === 0) return { port: 0, udpPorts: [] };
  const tokens = argv.filter((word) => word !== "--pktinfo").flatMap((word) => word.split("="));
  const udpPorts: number[] = [];
  let port = 0;
  for (let i = 0; i < tokens.length; i++)
    if (/^--?udp$/.test(tokens[i])) udpPorts.push(portOf(tokens[++i] ?? ""));
    else if (/^--?port$/.test(tokens[i])) port = portOf(tokens[++i] ?? "");
    else port = portOf(tokens[i]);
  // The image serves HTTP on port 80 by default.
  return { port: port || 80, udpPorts, hasPktinfo: argv.includes("--pktinfo") };
}

function portOf(text: string): number {
  const port = Number(text);
  if (!Number.isInteger(port) || port < 1 || port > 65535)
    throw helpError("whoami", `extra operand '${text}'`);
  return port;
}

function nameOf(uid: number, files: AccountFiles): ToolOutput {
  const name = userName(files, uid);
  if (name !== null) return { stdout: `${name}\n`, stderr: "", status: 0 };
  return { stdout: "", stderr: `whoami: cannot find name for user ID ${uid}\n`, status: 1 };
}

export const whoami: Tool<WhoamiArgs, ToolOutput> = {
  name: "whoami",
  parse,
  *run(args, context): Coroutine<ToolOutput> {
    const { process, files } = context;
    if (args.port === 0) return nameOf(process.user.uid, files);
    return {
      stdout: "",
      stderr: "",
      status: yield* server({ hostname: hostnameIn(context), ...args })(process),
    };
  },
  failure: ({ code }) => ({ stdout: "", stderr: `bind: ${strerror(code)}\n`, status: 1 }),
};
