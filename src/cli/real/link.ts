/** Joins an emulated namespace to a real one at the transport layer. Routing and netfilter stay emulated. */
import type { NetNs } from "../../engine/core/net-ns.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { inDevOf } from "../../engine/ipv4/in-device.ts";
import { OutsideStack } from "../../engine/socket/outside-stack.ts";
import { formatCidr, formatIp4 } from "../../engine/wire/address.ts";
import { routeTo } from "../../lab/network/underlay.ts";
import { DEVICE, type TunNamespace } from "./namespace.ts";

const MAX_PACKET_BYTES = 65_536;
const MAX_MTU = 65_000;
/** The most packets that are read at one instant of virtual time. */
const BATCH_PACKETS = 256;
/** 198.18.0.1, which stands for the destinations of a default route. */
const REMOTE = 0xc6120001 | 0;

/** The parameters of sockets that the real namespace takes from the emulated one. */
const SYSCTLS = [
  "net.core.somaxconn",
  ...`ip_local_port_range ip_nonlocal_bind tcp_fin_timeout tcp_keepalive_intvl tcp_keepalive_probes tcp_keepalive_time
    tcp_mtu_probing tcp_retries2 tcp_syn_retries tcp_synack_retries tcp_tw_reuse`
    .split(/\s+/)
    .map((name) => `net.ipv4.${name}`),
];

/** Returns the source address and the MTU for each prefix, as arguments of `ip route`. */
function routesOf(ns: NetNs): Map<string, string> {
  const routes = new Map<string, string>();
  for (const { dst: prefix, prefixLen } of routeDump(ns)) {
    const daddr = prefixLen === 0 ? REMOTE : prefixLen === 32 ? prefix : prefix + 1;
    const route = routeTo(ns, daddr);
    if (route === null) continue;
    const mtu = Math.min(route.dst.dev.mtu, MAX_MTU);
    routes.set(formatCidr(prefix, prefixLen), `src ${formatIp4(route.source)} mtu ${mtu}`);
  }
  return routes;
}

export class Link {
  readonly namespace: TunNamespace;
  private readonly ns: NetNs;
  private readonly stack: OutsideStack;
  private readonly buffer = new Uint8Array(MAX_PACKET_BYTES);
  private addresses = new Set<string>();
  private routes = new Map<string, string>();
  private applied = "";

  constructor(ns: NetNs, namespace: TunNamespace) {
    const { linux } = namespace.support;
    this.ns = ns;
    this.namespace = namespace;
    this.stack = new OutsideStack(ns, (packet) => linux.write(namespace.fd, packet, packet.length));
  }

  /** Copies the addresses, routes and parameters, if they have changed. Throws UsageError. */
  update(): void {
    const { ns } = this;
    const own = ns.devices().flatMap((dev) => inDevOf(dev)?.addresses ?? []);
    const addresses = new Set(own.map(({ address }) => formatCidr(address, 32)));
    const routes = routesOf(ns);
    const sysctls = SYSCTLS.filter((name) => ns.sysctl.has(name))
      .map((name) => [name, ns.sysctl.get(name)])
      .filter(([, value]) => /^[\d\s]+$/.test(value));
    const state = [...addresses, ...routes, ...sysctls].join();
    if (state === this.applied) return;
    const commands = [
      ...[...this.routes.keys()].filter((one) => !routes.has(one)).map((one) => `route del ${one}`),
      ...[...addresses].map((one) => `address replace ${one} dev ${DEVICE} scope global`),
      ...[...routes].map(([prefix, rest]) => `route replace ${prefix} dev ${DEVICE} ${rest}`),
      ...[...this.addresses]
        .filter((one) => !addresses.has(one))
        .map((one) => `address del ${one} dev ${DEVICE}`),
    ];
    this.namespace.configure(commands, Object.fromEntries(sysctls));
    this.addresses = addresses;
    this.routes = routes;
    this.applied = state;
  }

  /** Passes the packets of the real kernel to the emulated one. Those of a paused machine wait. */
  receive(): void {
    const { sim, owner } = this.ns.kernel;
    const { support, fd } = this.namespace;
    if (!sim.enter(owner)) return;
    for (let i = 0; i < BATCH_PACKETS; i++) {
      const length = support.linux.read(fd, this.buffer, MAX_PACKET_BYTES);
      if (length <= 0) break;
      this.stack.send(this.buffer.subarray(0, length));
    }
    sim.leave();
  }

  close(): void {
    this.stack.close();
    this.namespace.close();
  }
}
