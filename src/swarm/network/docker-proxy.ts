/**
 * docker-proxy (libnetwork cmd/proxy): one process for each port that a container publishes on the host. It
 * relays the connections that no DNAT rule matches, such as those to 127.0.0.1. Without the userland proxy,
 * dockerd only holds the port.
 */

import { SEC } from "../../engine/sim/sim.ts";
import { UdpSock } from "../../engine/socket/udp-sock.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import type { Machine } from "../../host/machine.ts";
import { type Coroutine, forever, type Process, type Program, waitFor } from "../../host/process.ts";
import {
  acceptTcp,
  type BindAddress,
  closeSocket,
  connectTcp,
  GO_BACKLOG,
  listenTcp,
  listIp6Only,
  openUdp,
  recvTcp,
  sendTcp,
  shutdownTcp,
} from "../../host/socket.ts";
import { relayDatagrams } from "../../host/udp-relay.ts";
import { acceptHop } from "../../host/wire.ts";
import { SysError, strerror } from "../../util/errors.ts";
import type { PortConfig } from "../api/objects.ts";
import { joinDaemon } from "../process/daemon.ts";
import type { PortPublishing } from "../profile/profile.ts";
import type { Endpoint, PortMapping } from "./types.ts";

export const COMM = "docker-proxy";
/** UDPConnTrackTimeout. */
const UDP_IDLE_NS = 90 * SEC;

type Target = { readonly addr: number; readonly port: number };

export class DockerProxies {
  private readonly machine: Machine;
  private readonly publishing: PortPublishing;
  private readonly isEnabled: boolean;
  private readonly proxies = new Map<string, Process[]>();

  constructor(machine: Machine, publishing: PortPublishing, isEnabled: boolean) {
    this.isEnabled = isEnabled;
    this.machine = machine;
    this.publishing = publishing;
  }

  /**
   * Starts the proxies of a published port. Returns an error message if the port cannot be bound, or null.
   */
  start(port: PortMapping, endpoint: Endpoint): string | null {
    if (port.protocol === "sctp") return null;
    const { addr } = endpoint;
    const addr6 = port.toIp4 ? 0 : endpoint.addr6;
    const proxies: Process[] = [];
    // A routed port is reached at the container's own IPv4 address.
    const addresses: BindAddress[] = port.routed === true ? [] : [port.hostIp ?? 0];
    // Only the proxy can take IPv6 clients to a container without IPv6.
    const isServed = this.isEnabled || addr6 !== 0 || !this.machine.kernel.hasIpv6;
    if (port.hostIp === undefined && port.routed6 !== true && isServed) addresses.push("ip6-only");
    for (const address of addresses) {
      const proxy = this.startOne(port, address, address === "ip6-only" ? addr6 || addr : addr);
      if (typeof proxy === "string") {
        for (const started of proxies) started.kill(9);
        return proxy;
      }
      proxies.push(proxy);
    }
    this.proxies.set(proxyKey(port), proxies);
    return null;
  }

  private startOne(port: PortConfig, hostIp: BindAddress, containerIp: number): Process | string {
    const machine = this.machine;
    const { proxyKeepsAddress } = this.publishing;
    if (hostIp === "ip6-only" && !machine.kernel.hasIpv6) return this.startIdle(port, containerIp);
    const shown = typeof hostIp === "number" ? formatIp(hostIp) : "::";
    let listener: TcpSock | UdpSock;
    // `listener` is assigned before the program first runs.
    const process = this.spawn(proxyCommand(port, shown, containerIp), function* (self) {
      const target = { addr: containerIp, port: port.targetPort };
      self.backends = () => [{ servers: [target], tries: 1 }];
      if (listener instanceof UdpSock)
        return yield* relayDatagrams(self, listener, UDP_IDLE_NS, () => target, proxyKeepsAddress);
      return yield* serve(self, listener, target);
    });
    try {
      if (port.protocol === "tcp") listener = listenTcp(process, hostIp, port.publishedPort, GO_BACKLOG);
      else listener = openUdp(process, hostIp, port.publishedPort);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      process.kill(9);
      return this.publishing.bindError(port, containerIp, strerror(error.code).toLowerCase());
    }
    return process;
  }

  /** Starts the proxy for [::] in a lab without IPv6. */
  private startIdle(port: PortConfig, containerIp: number): Process {
    const process = this.spawn(proxyCommand(port, "::", containerIp), forever);
    listIp6Only(process, port.protocol === "udp" ? "udp" : "tcp", port.publishedPort);
    return process;
  }

  /** Starts a proxy or, if proxies are disabled, a part of dockerd that never reads from its socket. */
  private spawn(argv: readonly string[], program: Program): Process {
    const { machine } = this;
    if (!this.isEnabled) return joinDaemon(machine.spawn("dockerd", machine.hostNs, forever));
    const process = machine.spawn(COMM, machine.hostNs, program);
    process.argv = [...argv, ...this.publishing.proxyOptions];
    return process;
  }

  stop(port: PortConfig): void {
    const key = proxyKey(port);
    for (const process of this.proxies.get(key) ?? []) process.kill(9);
    this.proxies.delete(key);
  }
}

/** Returns a proxy that runs without a daemon. Addresses are int32 values. It throws SysError if the port is taken. */
export const standaloneProxy =
  (
    front: { readonly protocol: "tcp" | "udp"; readonly addr: BindAddress; readonly port: number },
    target: Target,
  ): Program =>
  (self) =>
    front.protocol === "udp"
      ? relayDatagrams(self, openUdp(self, front.addr, front.port), UDP_IDLE_NS, () => target, true)
      : serve(self, listenTcp(self, front.addr, front.port, GO_BACKLOG), target);

const proxyKey = ({ protocol, publishedPort, hostIp = 0 }: PortConfig): string =>
  `${protocol}/${hostIp}/${publishedPort}`;

function proxyCommand(port: PortConfig, hostIp: string, ip: number): string[] {
  const { protocol, publishedPort, targetPort } = port;
  const host = `-host-ip ${hostIp} -host-port ${publishedPort}`;
  const container = `-container-ip ${formatIp(ip)} -container-port ${targetPort}`;
  return `/usr/sbin/docker-proxy -proto ${protocol} ${host} ${container}`.split(" ");
}

function* serve(self: Process, listener: TcpSock, target: Target): Coroutine<number> {
  const workers: Process[] = [];
  try {
    for (;;) {
      const front = yield* acceptTcp(self, listener);
      workers.push(self.machine.spawn(COMM, self.ns, (worker) => relay(worker, self, front, target)));
      for (let i = workers.length - 1; i >= 0; i--) if (workers[i].exitStatus !== null) workers.splice(i, 1);
    }
  } finally {
    for (const worker of workers) worker.kill(9);
  }
}

/** Relays one connection until both directions have closed. */
function* relay(self: Process, owner: Process, front: TcpSock, target: Target): Coroutine<number> {
  let replies: Process | null = null;
  try {
    if (!acceptHop(self, front)) return 1;
    const back = yield* connectTcp(self, target.addr, target.port);
    replies = self.machine.spawn(COMM, self.ns, () => pump(back, front));
    yield* pump(front, back);
    if (replies.exitStatus === null) yield* waitFor(replies.exited);
    return 0;
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return 1;
  } finally {
    replies?.kill(9);
    closeSocket(owner, front);
  }
}

function* pump(from: TcpSock, to: TcpSock): Coroutine<number> {
  try {
    for (;;) {
      const data = yield* recvTcp(from);
      if (data.length === 0) break;
      yield* sendTcp(to, data);
    }
    shutdownTcp(to);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
  }
  return 0;
}
