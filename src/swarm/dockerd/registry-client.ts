/**
 * Emulates the DNS lookups with which dockerd starts to contact the registry (docker/registry,
 * docker/distribution). Like Go's resolver (net/dnsclient_unix.go), it sends AAAA and A queries concurrently,
 * with two attempts each, a new socket per query and a five-second timeout.
 */

import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import { DNS_A, DNS_AAAA, DNS_OPT, type DnsRecord, decodeDns, encodeDns } from "../../engine/wire/dns.ts";
import { callingDaemon } from "../../host/background.ts";
import { openQuerySocket, queryMessage } from "../../host/dns/resolver.ts";
import type { Coroutine } from "../../host/process.ts";
import { closeSocket, recvUdp } from "../../host/socket.ts";
import { SysError } from "../../util/errors.ts";
import type { Pinned } from "../../util/pinned.ts";
import type { Prng } from "../../util/prng.ts";
import type { Daemon } from "../process/daemon.ts";

const DNS_PORT = 53;
const ATTEMPTS = 2;
const TIMEOUT_NS = 5_000_000_000;
const UDP_PAYLOAD = 1232;
const LOOPBACK = 0x7f000001;
/** The AAAA goroutine is created last and runs first. The A query follows within this time. */
const A_QUERY_DELAY_NS = 1_000_000;

type QuestionType = "A" | "AAAA";

const TYPES = { A: DNS_A, AAAA: DNS_AAAA } as const;

export class RegistryClient {
  private readonly daemon: Daemon;
  private readonly prng: Prng;
  private readonly names: readonly string[];
  /** The pinned order of the next query types, if the lab file fixes which goroutine runs first. */
  private readonly order: Pinned<string>;
  private readonly turn = new WaitQueue();

  constructor(daemon: Daemon, prng: Prng, names: readonly string[]) {
    this.daemon = daemon;
    this.names = names;
    this.prng = prng;
    this.order = daemon.machine.pins.questions;
  }

  /** Resolves the registry's names. The result is ignored, and a local image is always used. */
  *reach(): Coroutine<void> {
    for (const name of this.names) yield* this.lookUp(name);
  }

  private *lookUp(name: string): Coroutine<void> {
    const { machine } = this.daemon;
    // Without a name server, the machine refuses its own query. Most labs have none, and need no registry.
    const isOfCommand = callingDaemon(machine) === null && machine.nameservers.length > 0;
    const threads = (["AAAA", "A"] as const).map((type) =>
      this.daemon.go(() => this.query(name, type, isOfCommand)),
    );
    for (const thread of threads) while (thread.exitStatus === null) yield { queues: [thread.exited] };
  }

  private *query(name: string, type: QuestionType, isOfCommand: boolean): Coroutine<void> {
    const configured = this.daemon.machine.nameservers;
    const servers = configured.length > 0 ? configured : [LOOPBACK];
    for (let attempt = 0; attempt < ATTEMPTS; attempt++)
      for (const server of servers) {
        yield* this.waitForTurn(type, attempt === 0 && type === "A" ? A_QUERY_DELAY_NS : 0);
        if (yield* this.exchange(server, name, type, isOfCommand)) return;
      }
  }

  private *waitForTurn(type: QuestionType, withinNs: number): Coroutine<void> {
    const { sim } = this.daemon.machine.kernel;
    yield { timeoutNs: this.prng.below(withinNs) };
    while ((this.order.peek(sim.now) ?? type) !== type)
      if ((yield { queues: [this.turn], timeoutNs: 2 * TIMEOUT_NS }) === "timeout") break;
    if (this.order.peek(sim.now) === type) this.order.take(sim.now);
    this.turn.wake();
  }

  /** Sends one query to one server. Returns false if no response arrives. */
  private *exchange(
    server: number,
    name: string,
    type: QuestionType,
    isOfCommand: boolean,
  ): Coroutine<boolean> {
    const { process } = this.daemon;
    const { sim } = process.machine.kernel;
    const sk = openQuerySocket(process);
    if (isOfCommand) sk.daemon = null;
    try {
      sk.connect(server, DNS_PORT);
      const id = process.machine.queryId(this.prng);
      sk.send(encodeQuery(id, name, TYPES[type]));
      const deadline = sim.now + TIMEOUT_NS;
      for (;;) {
        const datagram = yield* recvUdp(sk, Math.max(1, deadline - sim.now));
        if (datagram === null) return false;
        if (decodeDns(datagram.data)?.id === id) return true;
      }
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      return false;
    } finally {
      closeSocket(process, sk);
    }
  }
}

function encodeQuery(id: number, name: string, type: number): Uint8Array {
  const data = { kind: "raw", bytes: new Uint8Array(0) } as const;
  const opt: DnsRecord = { name: ".", type: DNS_OPT, class: UDP_PAYLOAD, ttl: 0, data };
  return encodeDns({ ...queryMessage(id, name, type), additionals: [opt] }, false);
}
