/** telnet(1) from inetutils 2.4: connects to a TCP port and relays text in both directions. */

import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { ResolveError, resolveHost } from "../../host/dns/resolver.ts";
import type { Coroutine } from "../../host/process.ts";
import { closeSocket, connectTcp, readableTcp, recvTcp, sendTcp } from "../../host/socket.ts";
import { NotModelledError, SysError, strerror } from "../../util/errors.ts";
import { inputBytes, streamReader } from "../command/own-text.ts";
import type { Tool, ToolContext, ToolOutput } from "../command/tool.ts";

const TELNET_PORT = 23;
const CLOSED = "Connection closed by foreign host.\n";

/** Relays data until the peer or the piped input closes. Newlines are sent as CRLF. */
function* relay(sk: TcpSock, context: ToolContext): Coroutine<void> {
  const { input, print } = context;
  const read = streamReader(context);
  for (;;) {
    const text = input === undefined || input.readable === null ? "" : input.available();
    if (text === null) return;
    if (text !== "") yield* sendTcp(sk, inputBytes(text.replace(/\r?\n/g, "\r\n"), context));
    else if (!readableTcp(sk)) yield { queues: input?.readable == null ? [sk.wq] : [input.readable, sk.wq] };
    if (!readableTcp(sk)) continue;
    const data = yield* recvTcp(sk);
    print(read(data));
    if (data.length === 0) return;
  }
}

export const telnet: Tool<{ readonly host: string; readonly port: number }, ToolOutput> = {
  name: "telnet",
  parse(argv) {
    const [host, port = String(TELNET_PORT)] = argv.filter((arg) => !arg.startsWith("-"));
    if (host === undefined) throw new NotModelledError("telnet without a host");
    return { host, port: Number(port) };
  },
  *run({ host, port }, context): Coroutine<ToolOutput> {
    const { process, print } = context;
    let addr: number;
    try {
      addr = (yield* resolveHost(process, host))[0];
    } catch (error) {
      if (!(error instanceof ResolveError)) throw error;
      const why =
        error.code === "EAI_AGAIN" ? "Temporary failure in name resolution" : "Name or service not known";
      return { stdout: "", stderr: `telnet: could not resolve ${host}/${port}: ${why}\n`, status: 1 };
    }
    print(`Trying ${formatIp4(addr)}...\n`);
    let sk: TcpSock;
    try {
      sk = yield* connectTcp(process, addr, port);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      const stderr = `telnet: Unable to connect to remote host: ${strerror(error.code)}\n`;
      return { stdout: "", stderr, status: 1 };
    }
    print(`Connected to ${host}.\nEscape character is '^]'.\n`);
    try {
      yield* relay(sk, context);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
    } finally {
      closeSocket(process, sk);
    }
    return { stdout: CLOSED, stderr: "", status: 1 };
  },
};
