/** Bash's `/dev/tcp/HOST/PORT` and `/dev/udp/HOST/PORT`: a redirection to such a path opens a socket. */

import { servicePort } from "../../../engine/libxtables/services.ts";
import { ResolveError, resolveHost } from "../../../host/dns/resolver.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { closeSocket, connectTcp, openUdp, recvTcp, recvUdp, sendTcp } from "../../../host/socket.ts";
import { SysError, strerror } from "../../../util/errors.ts";
import { inputBytes, receivedText, type Sender, streamReader } from "../../command/own-text.ts";
import { Pipe } from "./pipe.ts";
import { Input, type Sink } from "./streams.ts";

const NAME = /^\/dev\/(tcp|udp)\/([^/]+)\/([^/]+)$/;

/** A bidirectional stream on one descriptor. */
export class Connection extends Input {
  readonly sink: Sink;
  /** Closes the write side. */
  readonly end: () => void;

  constructor(incoming: Pipe, outgoing: Pipe, end: () => void) {
    super("", incoming);
    this.sink = outgoing;
    this.end = end;
  }
}

export const isNetworkFile = (name: string): boolean => NAME.test(name);

/** The part of a shell that opens a connection. */
interface Shell {
  readonly process: Process;
  readonly context: Pick<Sender, "files">;
  fork(program: () => Coroutine<number>): { readonly process: Process };
  /** The prefix of the shell's error messages. */
  prefix(): string;
}

interface Transport {
  send(text: string): Coroutine<void>;
  /** Returns "" at end of stream. */
  receive(): Coroutine<string>;
  /** Makes the close send RST, as it does in Linux while the socket holds unread data. */
  resetOnClose?(): void;
  close(): void;
}

function* connect(shell: Shell, protocol: string, addr: number, port: number): Coroutine<Transport> {
  const { process } = shell;
  const sender = { process, files: shell.context.files };
  if (protocol === "tcp") {
    const sk = yield* connectTcp(process, addr, port);
    const read = streamReader(sender);
    return {
      send: (text) => sendTcp(sk, inputBytes(text, sender)),
      *receive() {
        for (;;) {
          const data = yield* recvTcp(sk);
          const text = read(data);
          if (text !== "" || data.length === 0) return text;
        }
      },
      resetOnClose() {
        sk.lingerReset = true;
      },
      close: () => closeSocket(process, sk),
    };
  }
  const sk = openUdp(process, 0, 0);
  try {
    sk.connect(addr, port);
  } catch (error) {
    closeSocket(process, sk);
    throw error;
  }
  return {
    *send(text) {
      sk.send(inputBytes(text, sender));
      yield { timeoutNs: 0 };
    },
    *receive() {
      return receivedText((yield* recvUdp(sk)).data, sender);
    },
    close: () => closeSocket(process, sk),
  };
}

/** Opens the connection. Returns bash's error message on failure. */
export function* openNetworkFile(shell: Shell, name: string): Coroutine<Connection | string> {
  const [, protocol, host, service] = NAME.exec(name)!;
  const port = /^\d+$/.test(service) ? Number(service) : servicePort(service, protocol as "tcp");
  try {
    const [addr] = yield* resolveHost(shell.process, host);
    if (port === null || port < 1 || port > 65535) throw new SysError("EINVAL", service);
    return attachPipes(shell, yield* connect(shell, protocol, addr, port));
  } catch (error) {
    if (error instanceof ResolveError)
      return `${host}: Name or service not known\n${shell.prefix()}${name}: Invalid argument\n`;
    if (!(error instanceof SysError)) throw error;
    const why = strerror(error.code);
    return `connect: ${why}\n${shell.prefix()}${name}: ${why}\n`;
  }
}

/**
 * Starts two processes that copy data between the socket and the pipes. The socket closes with the last
 * writer.
 */
function attachPipes(shell: Shell, transport: Transport): Connection {
  const incoming = new Pipe();
  const outgoing = new Pipe();
  const outward = new Input("", outgoing);
  const receiver = shell.fork(function* () {
    try {
      for (let text = yield* transport.receive(); text !== ""; text = yield* transport.receive())
        incoming.write(text);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
    } finally {
      incoming.release();
    }
    return 0;
  });
  const sender = shell.fork(function* () {
    try {
      for (let text = yield* outward.chunk(); text !== null; text = yield* outward.chunk())
        yield* transport.send(text);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
    }
    receiver.process.kill(9);
    transport.close();
    return 0;
  });
  for (const { process } of [receiver, sender]) process.partOf = shell.process;
  const connection: Connection = new Connection(incoming, outgoing, () => {
    if (connection.hasUnread) transport.resetOnClose?.();
    outgoing.release();
  });
  return connection;
}
