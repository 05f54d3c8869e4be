/** Generates UDP traffic from connected sockets. Received datagrams are discarded without a copy. */
import type { Sock } from "../../engine/socket/sock.ts";
import { sockOf } from "../../engine/socket/sock.ts";
import { UdpSock, udpOf } from "../../engine/socket/udp-sock.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { type Delivery, type DropCount, traceDelivery } from "../../questions/bench/delivery.ts";
import { BATCH, pauseNs, REPLY_TIMEOUT_NS, Traffic } from "../../questions/bench/traffic.ts";
import type { Endpoints } from "../../questions/ends.ts";
import { SysError } from "../../util/errors.ts";

export class UdpTraffic extends Traffic<UdpSock> {
  constructor(endpoints: Endpoints, bytes: number) {
    super(endpoints);
    this.payload = new Uint8Array(bytes);
    this.pauseNs = pauseNs(endpoints.lab, bytes);
  }

  open(flows: number, traced: boolean): Delivery {
    const { lab, from, target } = this.endpoints;
    const first = this.clients.length;
    for (let i = first; i < first + flows; i++) {
      const client = new UdpSock(from);
      client.usesPins = false;
      client.bind(0, this.takePort(IPPROTO_UDP));
      client.connect(target.addr, target.port);
      this.clients.push(client);
    }
    const receivers = new Set<Sock>();
    const losses: DropCount[] = [];
    for (this.next = first; this.next < first + flows;) {
      const until = Math.min(first + flows, this.next + BATCH);
      const send = () => {
        while (this.next < until) this.send(this.clients[this.next++]);
        if (traced) lab.wait(REPLY_TIMEOUT_NS);
        else lab.wait(this.pauseNs);
        this.receive();
      };
      if (!traced) send();
      else {
        const ports = new Set(this.clients.slice(this.next, until).map(({ sport }) => sport));
        const delivery = traceDelivery(lab, IPPROTO_UDP, ports, send);
        losses.push(...delivery.losses);
        for (const receiver of delivery.receivers) {
          receivers.add(receiver);
          this.replaceSocket(receiver as UdpSock);
        }
      }
    }
    this.next = 0;
    return { receivers, losses };
  }

  /** Closes all sockets but the first `count`. */
  protected closeAfter(count: number): void {
    for (const client of this.clients.splice(count)) client.close();
  }

  sendBatch(): void {
    for (let i = 0; i < BATCH; i++) {
      if (this.next >= this.clients.length) this.next = 0;
      this.send(this.clients[this.next++]);
    }
    this.endpoints.lab.wait(this.pauseNs);
    this.receive();
  }

  private send(client: UdpSock): void {
    this.counts.sent++;
    this.counts.packets++;
    // Clear a pending ICMP error, which would make this send fail.
    client.err = null;
    try {
      client.send(this.payload);
    } catch (error) {
      // A rule in OUTPUT rejected the datagram. It counts as lost.
      if (!(error instanceof SysError)) throw error;
    }
  }

  /** Replaces a server's socket with our own. The server receives nothing more. */
  private replaceSocket(receiver: UdpSock): void {
    if (this.receivers.includes(receiver)) return;
    udpOf(receiver.ns).unhash(receiver);
    sockOf(receiver.ns).removeBound(receiver);
    const own = new UdpSock(receiver.ns);
    own.rcvBuf = Number.MAX_SAFE_INTEGER;
    own.dualStack = receiver.dualStack;
    own.ip6Only = receiver.ip6Only;
    own.bind(receiver.rcvSaddr, receiver.sport);
    this.receivers.push(own);
  }

  protected receive(): void {
    for (const receiver of this.receivers) {
      const { receiveQueue } = receiver;
      for (let skb = receiveQueue.shift(); skb !== null; skb = receiveQueue.shift()) {
        this.counts.arrived++;
        skb.consume();
      }
      receiver.rmemAlloc = 0;
    }
  }
}
