/** Relays UDP datagrams for a proxy, with one upstream socket per client so that replies find their way back. */
import type { Datagram, UdpSock } from "../engine/socket/udp-sock.ts";
import { SysError } from "../util/errors.ts";
import { type Coroutine, type Process, SIGKILL } from "./process.ts";
import { closeSocket, openUdp, recvUdp } from "./socket.ts";

/** The server of one client. */
export interface DatagramTarget {
  readonly addr: number;
  readonly port: number;
  /** Called when the client's session ends. */
  onEnd?(): void;
}

/**
 * Relays the datagrams of `listener` until the process is killed. `select` chooses the server for a new client, or
 * returns null to drop the datagram. A session ends after `idleNs` without a reply. Replies leave from the address
 * that the client called or, without `keepsAddress`, from the source address of the route to the client.
 */
export function* relayDatagrams(
  process: Process,
  listener: UdpSock,
  idleNs: number,
  select: (client: number) => DatagramTarget | null,
  keepsAddress = true,
): Coroutine<never> {
  listener.replySource = keepsAddress ? "called" : "route";
  const sessions = new Map<string, { readonly sk: UdpSock; readonly replies: Process }>();
  const open = (key: string, first: Datagram): UdpSock | null => {
    const target = select(first.saddr);
    if (target === null) return null;
    const sk = openUdp(process);
    const replies = process.machine.spawn(process.comm, process.ns, function* () {
      try {
        for (let reply = yield* recvUdp(sk, idleNs); reply !== null; reply = yield* recvUdp(sk, idleNs))
          listener.reply(reply.data, first);
      } catch (error) {
        if (!(error instanceof SysError)) throw error;
      }
      target.onEnd?.();
      sessions.delete(key);
      closeSocket(process, sk);
      return 0;
    });
    sessions.set(key, { sk, replies });
    sk.connect(target.addr, target.port);
    return sk;
  };
  try {
    for (;;) {
      const datagram = yield* recvUdp(listener);
      const { data, saddr, sport } = datagram;
      const key = `${saddr}:${sport}`;
      try {
        (sessions.get(key)?.sk ?? open(key, datagram))?.send(data);
      } catch (error) {
        // A datagram that cannot be sent is lost, and the proxy goes on.
        if (!(error instanceof SysError)) throw error;
      }
    }
  } finally {
    for (const { replies } of sessions.values()) replies.kill(SIGKILL);
  }
}
