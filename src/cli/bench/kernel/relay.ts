/**
 * Stands in for the switches of a twin, to divide its CPU time among the machines. A frame that is written to a port's
 * packet socket passes the whole machine behind it inside that system call, so the call's time is that machine's.
 */
import { check, interfaceIndex, libc, readable, SOCKET_FLAGS } from "./libc.ts";
import type { KernelNamespace } from "./namespace.ts";
import type { RelayPort } from "./plan.ts";

const AF_PACKET = 17;
const SOCK_RAW = 3;
const ETH_P_ALL = 3;
const SOCKADDR_LL_BYTES = 20;
const MAC_BYTES = 6;

interface Port extends RelayPort {
  readonly fd: number;
}

export class Relay {
  private readonly ports = new Map<number, Port>();
  /** The port of each MAC address, by `SEGMENT MAC`. */
  private readonly stations = new Map<string, Port>();
  private readonly frame = Buffer.alloc(65_536);
  private times = new Map<string, number>();
  private startMs = 0;

  /** Throws TwinError without CAP_NET_RAW. */
  open(switches: KernelNamespace, ports: readonly RelayPort[]): void {
    for (const plan of ports) {
      const fd = switches.inside(() => check(libc.socket(AF_PACKET, SOCK_RAW | SOCKET_FLAGS, 0), "socket"));
      const port = { ...plan, fd };
      this.ports.set(fd, port);
      this.stations.set(`${plan.segment} ${plan.mac.replaceAll(":", "")}`, port);
      const address = Buffer.alloc(SOCKADDR_LL_BYTES);
      address.writeUInt16LE(AF_PACKET, 0);
      address.writeUInt16BE(ETH_P_ALL, 2);
      address.writeInt32LE(interfaceIndex(fd, plan.name), 4);
      check(libc.bind(fd, address, address.length), "bind");
    }
  }

  close(): void {
    for (const fd of this.ports.keys()) libc.close(fd);
  }

  start(): void {
    this.startMs = performance.now();
  }

  /** Counts the time since {@link start} for the machine of a namespace. */
  stop(namespace: string): void {
    const ns = (performance.now() - this.startMs) * 1e6;
    const [machine] = namespace.split("/");
    this.times.set(machine, (this.times.get(machine) ?? 0) + ns);
  }

  /** Returns the ns of each machine since the last call. */
  takeTimes(): Map<string, number> {
    const { times } = this;
    this.times = new Map();
    return times;
  }

  /** Carries frames until none is left. */
  carry(): void {
    const all = [...this.ports.keys()];
    for (let ready = readable(all, 0); ready.length > 0; ready = readable(all, 0))
      for (const fd of ready) while (this.forward(this.ports.get(fd)!));
  }

  /** Carries frames until one of the sockets is readable, and returns those that are. */
  readable(sockets: readonly number[], timeoutMs: number): number[] {
    for (const until = performance.now() + timeoutMs; ;) {
      this.carry();
      const ready = readable(sockets, 0);
      const leftMs = Math.ceil(until - performance.now());
      if (ready.length > 0 || leftMs <= 0) return ready;
      readable([...sockets, ...this.ports.keys()], leftMs);
    }
  }

  /** Switches one frame from a port, and reports whether there was one. */
  private forward(from: Port): boolean {
    const { stations } = this;
    const frame = this.frame;
    const length: number = libc.recv(from.fd, frame, frame.length, 0);
    if (length < 0) return false;
    const stationAt = (at: number): string => `${from.segment} ${frame.toString("hex", at, at + MAC_BYTES)}`;
    stations.set(stationAt(MAC_BYTES), from);
    const known = stations.get(stationAt(0));
    const targets = known === undefined ? [...this.ports.values()] : [known];
    for (const to of targets.filter((port) => port !== from && port.segment === from.segment)) {
      this.start();
      libc.send(to.fd, frame, length, 0);
      // A flooded frame, such as an ARP request, is no part of the path.
      if (known !== undefined) this.stop(to.namespace);
    }
    return true;
  }
}
