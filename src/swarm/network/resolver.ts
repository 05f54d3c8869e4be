/**
 * The embedded DNS server of a sandbox (libnetwork resolver.go). It listens on UDP and TCP at 127.0.0.11 in
 * the sandbox's namespace, answers for names on its networks, and forwards other queries to the host's
 * nameservers.
 */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Sim } from "../../engine/sim/sim.ts";
import type { Datagram, UdpSock } from "../../engine/socket/udp-sock.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { parseIp4, parseIp6Words } from "../../engine/wire/address.ts";
import {
  DNS_A,
  DNS_AAAA,
  DNS_CD,
  DNS_CLASS_IN,
  DNS_MX,
  DNS_OPT,
  DNS_PTR,
  DNS_QR,
  DNS_RA,
  DNS_RD,
  DNS_SERVFAIL,
  DNS_TC,
  type DnsMessage,
  type DnsRecord,
  decodeDns,
  encodeDns,
} from "../../engine/wire/dns.ts";
import { formatIp, type IpAddr, isIp6, parseIp6 } from "../../engine/wire/ip-address.ts";
import { frameDns, readDnsFrame } from "../../host/dns/dns-stream.ts";
import { meetNameServers } from "../../host/dns/other-servers.ts";
import { openQuerySocket } from "../../host/dns/resolver.ts";
import type { Machine } from "../../host/machine.ts";
import type { Coroutine, Process } from "../../host/process.ts";
import {
  acceptTcp,
  closeSocket,
  connectTcp,
  GO_BACKLOG,
  listenTcp,
  openUdp,
  recvUdp,
  sendTcp,
} from "../../host/socket.ts";
import { SysError } from "../../util/errors.ts";
import { joinDaemon } from "../process/daemon.ts";
import type { Upstream } from "../profile/profile.ts";
import { addressesIn } from "../profile/resolver-traits.ts";
import type { NetworkController } from "./controller.ts";
import type { Sandbox } from "./sandbox.ts";
import { resolveName, resolvePointer } from "./service-records.ts";

const LOCALHOST = (127 << 24) | 11;
const TTL = 600;
/** How long a query may be held back for one that a pin orders before it. */
const PIN_WAIT_NS = 100_000_000;
/** Size of the DNS header, and below, the UDP response limit unless the client advertises more with EDNS. */
const DNS_HEADER_BYTES = 12;
const UDP_LIMIT = 512;
/** TCP read timeouts before the first query and between queries. */
const FIRST_READ_NS = 2_000_000_000;
const IDLE_READ_NS = 8_000_000_000;
const MAX_SERVERS = 3;
const IO_TIMEOUT_NS = 4_000_000_000;
const CONNECT_TIMEOUT_NS = 3_000_000_000;

type ResolverSandbox = Pick<Sandbox, "nameservers" | "searches" | "endpoints" | "gatewayEndpoint">;

/** The parts of the network controller that the resolver uses. */
export type ResolverHost = Pick<NetworkController, "profile" | "resolverNetworks" | "answers">;

export class EmbeddedResolver {
  readonly udpPort: number;
  readonly tcpPort: number;
  private readonly machine: Machine;
  private readonly ns: NetNs;
  private readonly host: ResolverHost;
  private readonly sandbox: ResolverSandbox;
  private readonly process: Process;
  private readonly workers = new Set<Process>();
  private readonly udp: UdpSock;
  private readonly listener: TcpSock;

  constructor(machine: Machine, ns: NetNs, host: ResolverHost, sandbox: ResolverSandbox) {
    this.machine = machine;
    this.ns = ns;
    this.host = host;
    this.sandbox = sandbox;
    this.process = joinDaemon(machine.spawn("dockerd", ns, () => this.serveUdp()));
    this.udp = openUdp(this.process, LOCALHOST, 0);
    this.listener = listenTcp(this.process, LOCALHOST, 0, GO_BACKLOG);
    this.udpPort = this.udp.sport;
    this.tcpPort = this.listener.sport;
    this.spawnWorker((process) => this.serveTcp(process));
  }

  stop(): void {
    for (const worker of [...this.workers]) worker.kill(9);
    this.process.kill(9);
  }

  private spawnWorker(program: (process: Process) => Coroutine<number>, ns = this.ns): void {
    const workers = this.workers;
    const worker = this.machine.spawn("dockerd", ns, function* (process) {
      try {
        return yield* program(process);
      } finally {
        workers.delete(process);
      }
    });
    workers.add(joinDaemon(worker));
  }

  private *serveUdp(): Coroutine<number> {
    const waiting: Datagram[] = [];
    for (;;) {
      waiting.push(yield* recvUdp(this.udp));
      do {
        for (let next = this.udp.receive(); next !== null; next = this.udp.receive()) waiting.push(next);
        // Each query gets its own goroutine, and the Go scheduler runs the newest one first.
        waiting.unshift(waiting.pop()!);
        for (let i = this.nextQuery(waiting); i >= 0; i = this.nextQuery(waiting))
          this.serveQuery(waiting.splice(i, 1)[0]);
        if (waiting.length > 0) yield* this.awaitPinnedQuery(waiting);
      } while (waiting.length > 0);
    }
  }

  /**
   * Returns the index of the query to answer next, or -1 if none is waiting or the pinned one has not
   * arrived.
   */
  private nextQuery(waiting: readonly Datagram[]): number {
    if (waiting.length === 0) return -1;
    const { replies } = this.machine.pins;
    const pinned = replies.peek(this.sim.now);
    if (pinned === undefined) return 0;
    const type = pinned === "A" ? DNS_A : DNS_AAAA;
    const i = waiting.findIndex(({ data }) => questionType(data) === type);
    if (i >= 0) replies.take(this.sim.now);
    return i;
  }

  /** Waits for the query that a pin orders first. Drops the pin if no query arrives. */
  private *awaitPinnedQuery(waiting: Datagram[]): Coroutine<void> {
    const next = yield* recvUdp(this.udp, PIN_WAIT_NS);
    if (next === null) this.machine.pins.replies.take(this.sim.now);
    else waiting.push(next);
  }

  private get sim(): Sim {
    return this.machine.kernel.sim;
  }

  private serveQuery({ data, saddr, sport }: Datagram): void {
    const query = decodeDns(data);
    if (query === null || query.questions.length === 0) return;
    const answer = this.answer(query);
    if (answer !== null) this.reply(encodeTruncated(answer, udpLimit(query)), saddr, sport);
    else this.spawnWorker((process) => this.forwardUdp(process, data, saddr, sport), this.upstreamNs);
  }

  private *forwardUdp(process: Process, query: Uint8Array, addr: number, port: number): Coroutine<number> {
    const answer = yield* this.forward(process, query, false);
    if (answer !== null) this.reply(answer, addr, port);
    return 0;
  }

  /** Sends a response, or drops it if the send fails. */
  private reply(answer: Uint8Array, addr: number, port: number): void {
    try {
      this.udp.send(answer, addr, port);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
    }
  }

  private *serveTcp(process: Process): Coroutine<number> {
    for (;;) {
      const sk = yield* acceptTcp(process, this.listener);
      this.spawnWorker((worker) => this.serveConnection(worker, process, sk), this.upstreamNs);
    }
  }

  private *serveConnection(worker: Process, owner: Process, sk: TcpSock): Coroutine<number> {
    try {
      for (let timeoutNs = FIRST_READ_NS; ; timeoutNs = IDLE_READ_NS) {
        const query = yield* readDnsFrame(sk, timeoutNs);
        const parsed = query === null ? null : decodeDns(query);
        if (query === null || parsed === null || parsed.questions.length === 0) return 0;
        const answer = this.answer(parsed);
        const bytes = answer === null ? yield* this.forward(worker, query, true) : encodeDns(answer, false);
        if (bytes !== null) yield* sendTcp(sk, frameDns(bytes));
      }
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      return 1;
    } finally {
      closeSocket(owner, sk);
    }
  }

  /** Answers a query from the networks' records. Returns null if it must be forwarded. */
  private answer(query: DnsMessage): DnsMessage | null {
    const question = query.questions[0];
    const networks = this.host.resolverNetworks(this.sandbox);
    const record = { name: question.name, class: DNS_CLASS_IN, ttl: TTL };
    if (question.type === DNS_PTR) {
      const addr = pointerAddr(question.name);
      const name = addr === null ? null : resolvePointer(addr, networks);
      if (name === null) return null;
      return response(query, [{ ...record, type: DNS_PTR, data: { kind: "name", name: `${name}.` } }]);
    }
    if (question.type !== DNS_A && question.type !== DNS_AAAA && question.type !== DNS_MX) return null;
    const known = resolveName(question.name, networks);
    if (known.length === 0)
      return this.sandbox.searches && question.type !== DNS_MX && /^[^.]+\.?$/.test(question.name)
        ? response(query, [])
        : null;
    const addrs = known.filter((addr) => question.type === (isIp6(addr) ? DNS_AAAA : DNS_A));
    this.host.answers.arrange(question.name, addrs);
    return response(
      query,
      addrs.map((addr): DnsRecord => ({ ...record, type: question.type, data: addressData(addr) })),
    );
  }

  /**
   * Queries the upstream servers in order until one gives a final response. Otherwise returns the last
   * response (null if there was none) or SERVFAIL, depending on the release.
   */
  private *forward(process: Process, query: Uint8Array, tcp: boolean): Coroutine<Uint8Array | null> {
    const { isFinal, otherwise } = this.host.profile.resolver;
    let last: Uint8Array | null = null;
    if (addressesIn(this.sandbox.nameservers).length === 0) meetNameServers(this.machine.kernel);
    for (const server of this.upstream.servers.slice(0, MAX_SERVERS)) {
      last = yield* (tcp ? queryTcp : queryUdp)(process, server, query);
      const parsed = last === null ? null : decodeDns(last);
      if (parsed === null) {
        last = headerOf(last);
        continue;
      }
      if (isFinal(parsed.flags)) return last;
    }
    return otherwise === "last" ? last : serverFailure(query);
  }

  private get upstream(): Upstream {
    const given = addressesIn(this.sandbox.nameservers);
    if (given.length > 0) return { from: "container", servers: given };
    const upstream = this.host.profile.resolver.upstream(this.machine.nameservers);
    // The host forwards no query for a container that has no way out (SetForwardingPolicy).
    return upstream.from === "host" && !this.sandbox.gatewayEndpoint()
      ? { ...upstream, servers: [] }
      : upstream;
  }

  /** The namespace from which upstream servers are queried. */
  private get upstreamNs(): NetNs {
    return this.upstream.from === "host" ? this.machine.hostNs : this.ns;
  }
}

function serverFailure(query: Uint8Array): Uint8Array {
  const parsed = decodeDns(query)!;
  const answer = response(parsed, []);
  return encodeDns({ ...answer, flags: (answer.flags & ~DNS_RA) | DNS_SERVFAIL }, false);
}

/** Returns what miekg/dns Msg.Unpack keeps of a malformed response: its first four bytes and no records. */
function headerOf(message: Uint8Array | null): Uint8Array | null {
  if (message === null || message.length < DNS_HEADER_BYTES) return null;
  const header = new Uint8Array(DNS_HEADER_BYTES);
  header.set(message.subarray(0, 4));
  return header;
}

function questionType(query: Uint8Array): number | undefined {
  return decodeDns(query)?.questions[0]?.type;
}

function* queryUdp(process: Process, server: number, query: Uint8Array): Coroutine<Uint8Array | null> {
  const sk = openQuerySocket(process);
  try {
    sk.connect(server, 53);
    sk.send(query);
    return (yield* recvUdp(sk, IO_TIMEOUT_NS))?.data ?? null;
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return null;
  } finally {
    closeSocket(process, sk);
  }
}

function* queryTcp(process: Process, server: number, query: Uint8Array): Coroutine<Uint8Array | null> {
  let sk: TcpSock | null = null;
  try {
    sk = yield* connectTcp(process, server, 53, { timeoutNs: CONNECT_TIMEOUT_NS });
    yield* sendTcp(sk, frameDns(query));
    return yield* readDnsFrame(sk, IO_TIMEOUT_NS);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return null;
  } finally {
    if (sk !== null) closeSocket(process, sk);
  }
}

function udpLimit(query: DnsMessage): number {
  const opt = query.additionals.find(({ type }) => type === DNS_OPT);
  return Math.max(opt?.class ?? 0, UDP_LIMIT);
}

/** Encodes a response, dropping trailing records and setting TC if it exceeds the limit (truncateResp). */
function encodeTruncated(answer: DnsMessage, limitBytes: number): Uint8Array {
  let bytes = encodeDns(answer, false);
  for (let count = answer.answers.length - 1; bytes.length > limitBytes && count >= 0; count--)
    bytes = encodeDns(
      { ...answer, flags: answer.flags | DNS_TC, answers: answer.answers.slice(0, count) },
      false,
    );
  return bytes;
}

function response(query: DnsMessage, answers: DnsRecord[]): DnsMessage {
  return {
    id: query.id,
    flags: DNS_QR | (query.flags & (DNS_RD | DNS_CD)) | DNS_RA,
    questions: [query.questions[0]],
    answers,
    authorities: [],
    additionals: [],
  };
}

/** Parses a name such as `3.1.0.10.in-addr.arpa.` into its address. Returns null for other names. */
function pointerAddr(name: string): number | null {
  if (/^(?:[\da-f]\.){32}ip6\.arpa\.?$/i.test(name))
    return parseIp6(name.split(".", 32).reverse().join("").match(/.{4}/g)!.join(":"));
  const match = /^(\d+)\.(\d+)\.(\d+)\.(\d+)\.in-addr\.arpa\.?$/i.exec(name);
  return match === null ? null : parseIp4(`${match[4]}.${match[3]}.${match[2]}.${match[1]}`);
}

function addressData(addr: IpAddr): DnsRecord["data"] {
  return isIp6(addr) ? { kind: "aaaa", words: parseIp6Words(formatIp(addr))! } : { kind: "a", addr };
}
