/**
 * The measured path: a client sends to a port that the manager publishes, and the only task runs on the
 * worker. Packets cross the client's NIC, a link, the manager's DNAT, ingress_sbox with IPVS and SNAT, a
 * bridge, VXLAN, a link, and the worker's VXLAN and bridge, to a socket in the task's namespace. Traffic goes
 * through the public API; the internals are exposed for the stage benchmarks and the kernel's copy of the
 * lab.
 */

import { networkView } from "../src/engine/api/network.ts";
import type { NetDevice } from "../src/engine/core/net-device.ts";
import type { NetNs } from "../src/engine/core/net-ns.ts";
import {
  encode,
  ethernet,
  type Interface,
  ip,
  MS,
  type Namespace,
  type NetworkView,
  SEC,
  type TcpSocket,
  type UdpCounter,
  type UdpSocket,
  udp,
} from "../src/engine/index.ts";
import { NetworkCapture } from "../src/engine/network-capture.ts";
import { loadLabFile } from "../src/lab/file/load.ts";
import { LabFileRun } from "../src/lab/file/run.ts";
import type { Lab } from "../src/lab/lab.ts";
import type { LiveLab } from "../src/lab/live/live-lab.ts";

/** Two ports, because one allows only 64,000 flows from a single client address. */
export const UDP_PORTS = [9000, 9002] as const;
export const TCP_PORT = 9001;
/** The manager's address on the client's side. */
export const ENTRY_ADDRESS = "192.168.100.10";
const FLOWS_PER_PORT = 50_000;
/** More than the default conntrack limit, so that no entry is evicted early. */
const CONNECTIONS = 1_000_000;

const LAB_FILE = `---
seed: 1
segments:
  lan: { subnet: 192.168.200.0/24, latency: 200us, bandwidth: 10Gbit, mtu: 1500 }
  front: { subnet: 192.168.100.0/24, latency: 200us, bandwidth: 10Gbit, mtu: 1500 }
machines:
  client: { front: 192.168.100.1 }
  manager: { lan: 192.168.200.10, front: 192.168.100.10, docker: true }
  worker: { lan: 192.168.200.11, docker: true }
pins:
  tasks: { sink.1: { node: worker } }
---
\`\`\`console
manager$ docker swarm init --advertise-addr 192.168.200.10
manager$ docker swarm join-token -q worker
<token>
worker$ docker swarm join --token <token> 192.168.200.10:2377
manager$ docker service create -d --name sink -p ${UDP_PORTS[0]}:${UDP_PORTS[0]}/udp -p ${UDP_PORTS[1]}:${UDP_PORTS[1]}/udp -p ${TCP_PORT}:${TCP_PORT} whoami
manager$ sysctl -qw net.netfilter.nf_conntrack_max=${CONNECTIONS}
worker$ sysctl -qw net.netfilter.nf_conntrack_max=${CONNECTIONS}
lab$ wait 20s
client$ ping -c 1 -q 192.168.100.10
\`\`\`
`;

/** Packets in flight at one time. They all fit into the task's receive buffer. */
export const BATCH = 64;

const CLIENT_ADDRESS = "192.168.100.1";
/** The Ethernet, IP and UDP headers. */
const HEADER_BYTES = 42;

export class IngressLab {
  readonly net: NetworkView;
  readonly live: LiveLab;
  readonly lab: Lab;
  readonly clientDev: NetDevice;
  readonly taskNs: NetNs;
  readonly clientNic: Interface;
  readonly client: Namespace;
  readonly task: Namespace;
  private sinks: readonly UdpCounter[] = [];
  /** Datagrams that sinks counted before they were closed. */
  private deliveredBefore = 0;

  constructor() {
    const run = new LabFileRun(loadLabFile("bench.md", LAB_FILE), { traces: false, recordRun: false });
    run.run();
    this.live = run.live;
    this.lab = run.live.lab;
    this.net = networkView(this.lab);
    this.clientDev = this.lab.nicOn("front", "client")!;
    this.taskNs = this.lab.machine("worker").netns("ctr-sink.1");
    this.clientNic = this.net.at("client/host/eth0");
    this.client = this.net.at("client");
    this.task = this.net.at("worker/ctr-sink.1");
    // One round trip lets the bridges learn all addresses, as they would from a flow with replies.
    const [client] = this.udpClients(1);
    this.echo([client], new Uint8Array(18), 1);
    client.close();
  }

  /** The one-way datagrams that have reached the task. */
  get delivered(): number {
    return this.sinks.reduce((sum, { packets }) => sum + packets, this.deliveredBefore);
  }

  /** Returns one frame per flow, from the client's ports `firstPort` on. Flows beyond 50,000 use the second port. */
  frames(flows: number, frameBytes: number, firstPort = 10_000): Uint8Array[] {
    const macs = { src: this.clientNic.mac, dst: this.net.at("manager/host/eth1").mac };
    const data = Uint8Array.from({ length: frameBytes - HEADER_BYTES }, (_, i) => HEADER_BYTES + i);
    return Array.from({ length: flows }, (_, i) => {
      const sport = firstPort + (i % FLOWS_PER_PORT);
      const datagram = udp({ sport, dport: UDP_PORTS[Math.floor(i / FLOWS_PER_PORT)] }, data);
      return encode(
        ethernet(macs, ip({ src: CLIENT_ADDRESS, dst: ENTRY_ADDRESS, id: sport, df: true }, datagram)),
      );
    });
  }

  /** Sends `count` frames, cycling through `frames`. */
  send(frames: readonly Uint8Array[], count: number): void {
    this.clientNic.transmit(frames, { count, burst: BATCH });
  }

  /** Returns client sockets that are connected to the service. */
  udpClients(flows: number): UdpSocket[] {
    return Array.from({ length: flows }, () => {
      const socket = this.client.openUdp();
      socket.connect(ENTRY_ADDRESS, UDP_PORTS[0]);
      return socket;
    });
  }

  /** Makes `count` round trips from the clients to the task, and returns the number of replies that they read. */
  echo(clients: readonly UdpSocket[], payload: Uint8Array, count: number): number {
    this.deliveredBefore = this.delivered;
    for (const sink of this.sinks) sink.close();
    const server = this.task.openUdp({ port: UDP_PORTS[0] });
    let replies = 0;
    for (let sent = 0; sent < count;) {
      for (let i = 0; i < BATCH && sent < count; i++, sent++) clients[sent % clients.length].send(payload);
      this.net.wait(MS);
      for (let got = server.receive(); got !== null; got = server.receive()) server.send(got.data, got);
      this.net.wait(MS);
      for (const client of clients) while (client.receive() !== null) replies++;
    }
    server.close();
    this.sinks = UDP_PORTS.map((port) => this.task.countUdp(port));
    return replies;
  }

  /** Returns both ends of established connections through the service. */
  tcpPairs(count: number): { client: TcpSocket; server: TcpSocket }[] {
    const listener = this.task.listenTcp(TCP_PORT);
    return Array.from({ length: count }, () => {
      const client = this.client.connectTcp(ENTRY_ADDRESS, TCP_PORT);
      this.net.wait(5 * MS);
      const server = listener.accept();
      if (server === null) throw new Error("a connection was not established");
      return { client, server };
    });
  }

  /** The packets that the client's NIC has sent and received. */
  get clientPackets(): number {
    return this.clientDev.txPackets + this.clientDev.rxPackets;
  }

  /** Runs `work` while every interface is captured without comments, and returns the number of frames. */
  captured(work: () => void): number {
    const capture = new NetworkCapture(this.lab, "bench", { promiscuous: false, traces: false });
    work();
    capture.stop();
    return capture.recorder.frameCount;
  }

  /** Lets the lab go idle, and returns the buffers still in use: leaked ones, and those in live TCP queues. */
  settle(): number {
    this.net.wait(SEC);
    return this.lab.pool.outstanding;
  }
}
