/** Sets up the tunnels of a lab, with the calls that `ip` and `wg` make. */

import { syscall } from "../engine/api/context.ts";
import type { NetDevice } from "../engine/core/net-device.ts";
import type { NetNs } from "../engine/core/net-ns.ts";
import type { Omission } from "../engine/core/notes.ts";
import { addressAdd } from "../engine/ctl/address.ts";
import { iptAppend } from "../engine/ctl/iptables.ts";
import { linkAdd, linkSetMtu, linkSetUp } from "../engine/ctl/link.ts";
import { routeAdd } from "../engine/ctl/route.ts";
import { type WgPeerChange, wgGet, wgSet } from "../engine/ctl/wireguard.ts";
import { xfrmStateDump } from "../engine/ctl/xfrm.ts";
import { wgOf } from "../engine/drivers/wireguard/device.ts";
import { REKEY_TIMEOUT_NS } from "../engine/drivers/wireguard/messages.ts";
import { randomIdentity, type StaticIdentity } from "../engine/drivers/wireguard/noise.ts";
import type { WgPeer } from "../engine/drivers/wireguard/peer.ts";
import { settleAddresses } from "../engine/ipv6/device-events.ts";
import type { EmulatedNetwork } from "../engine/network.ts";
import { SEC } from "../engine/sim/sim.ts";
import { vxlanOf } from "../engine/vxlan/vxlan-private.ts";
import { formatIpPrefix, isIp6 } from "../engine/wire/ip-address.ts";
import type { Machine } from "../host/machine.ts";
import { SysError, UsageError } from "../util/errors.ts";
import type { Prng } from "../util/prng.ts";
import type { Keepalive } from "./import/import-wireguard.ts";
import { association, IpsecEnd, ipsecEndsOf } from "./ipsec-tunnel.ts";
import type { MachineSpec } from "./lab.ts";
import type { Daemon } from "./orchestrator.ts";
import {
  callsOf,
  DEFAULT_TUNNEL_MTU,
  directPeers,
  endpointOf,
  prefixesVia,
  type TunnelLink,
  type TunnelPeer,
  type TunnelSpec,
  tunnelHub,
  tunnelLinks,
} from "./tunnel-spec.ts";

/** A machine already has a device with the name of a tunnel, or a socket on its port. */
export class TunnelError extends UsageError {
  readonly path: readonly string[];
  constructor({ name, port }: TunnelSpec, { machine, endpoint }: TunnelPeer, { code }: SysError) {
    const isPort = code === "EADDRINUSE";
    super(
      isPort
        ? `UDP port ${endpoint?.port ?? port} is already in use on \`${machine}\`: choose another port`
        : `\`${machine}\` already has a device \`${name}\`: rename the tunnel`,
      2,
    );
    this.path = ["tunnels", name, ...(isPort ? (endpoint ? ["endpoints", machine] : ["port"]) : [])];
  }
}

/** Two rounds of this end before WireGuard retries a handshake. */
const HANDSHAKE_WAIT_NS = 2 * SEC;
/** A question waits no longer for a keepalive. */
const MAX_RETRY_SEC = 120;
/** The ID of the first xfrm interface. Commands usually choose smaller ones. */
const FIRST_IF_ID = 0x1001;

export class Tunnels {
  /** The keepalives of imported devices, by machine. */
  readonly imported = new Map<string, readonly Keepalive[]>();
  private readonly network: EmulatedNetwork;
  private readonly specs: readonly TunnelSpec[];
  private readonly prng: Prng;
  private readonly identities = new Map<TunnelPeer, StaticIdentity>();

  constructor(network: EmulatedNetwork, specs: readonly TunnelSpec[], prng: Prng) {
    this.network = network;
    this.specs = specs;
    this.prng = prng;
    for (const { name, peers } of specs.filter(({ type }) => type === "wireguard"))
      for (const peer of peers) {
        const stream = prng.stream(`tunnel/${name}/${peer.machine}`);
        this.identities.set(peer, randomIdentity(stream));
      }
  }

  /** Adds the devices of a machine. They send nothing yet. Throws TunnelError. */
  addDevices(machine: MachineSpec): void {
    const memberships = this.specs.flatMap((tunnel) =>
      tunnel.peers.filter((peer) => peer.machine === machine.name).map((peer) => ({ tunnel, peer })),
    );
    // Listeners come first, because a random port could take theirs.
    memberships.sort((a, b) => Number(a.peer.endpoint === undefined) - Number(b.peer.endpoint === undefined));
    for (const { tunnel, peer } of memberships)
      try {
        this.addDevice(machine, tunnel, peer);
      } catch (error) {
        throw error instanceof SysError ? new TunnelError(tunnel, peer, error) : error;
      }
  }

  /**
   * Makes the first handshakes of a new lab, so that its first command reaches peers without an endpoint. Virtual
   * time passes. Two peers with endpoints call one after the other, because handshakes that cross both fail.
   */
  connect(): void {
    const links = this.links();
    for (const round of [links, reversed(links)]) {
      if (round.length === 0) continue;
      for (const link of round) this.call(link);
      const waiting = [...round];
      this.network.runUntil(() => {
        while (waiting.length > 0 && this.isConnected(waiting.at(-1)!)) waiting.pop();
        return waiting.length === 0;
      }, HANDSHAKE_WAIT_NS);
    }
    const keepalives = [...this.imported.values()].flat();
    for (const goesFirst of [true, false]) {
      const round = keepalives.filter((keepalive) => keepalive.goesFirst === goesFirst);
      for (const { start } of round) start();
      if (round.length > 0)
        this.network.runUntil(() => round.every(({ isConnected }) => isConnected()), HANDSHAKE_WAIT_NS);
    }
  }

  /**
   * Waits for one retry of each link that has never connected: its first call preceded the rules and routes of the lab file.
   * Otherwise no time passes.
   */
  awaitRetries(machines: ReadonlyMap<string, Machine>): void {
    const isRunning = (name: string): boolean => machines.get(name)!.isOn && !machines.get(name)!.isFrozen;
    const waiting = this.links().filter(
      (link) =>
        isRunning(link.caller.machine) && isRunning(link.callee.machine) && this.hasNeverConnected(link),
    );
    if (waiting.length === 0) return;
    let longestSec = 0;
    for (const link of waiting.flatMap(callsOf)) {
      const { type, keepaliveSec } = link.tunnel;
      // A caller notices only after a silent interval that its peer has booted.
      const intervals =
        type === "ipsec" && this.ipsecEnd(link.tunnel, link.caller).hasHeard(link.callee) ? 2 : 1;
      if (keepaliveSec > 0 && keepaliveSec <= MAX_RETRY_SEC)
        longestSec = Math.max(longestSec, intervals * keepaliveSec);
      else if (type === "ipsec") this.call(link);
      else
        syscall(this.namespace(link.caller), () =>
          this.wireguardPeer(link.tunnel, link.caller, link.callee)?.sendKeepalive(),
        );
    }
    this.network.runUntil(
      () => {
        while (waiting.length > 0 && !this.hasNeverConnected(waiting.at(-1)!)) waiting.pop();
        return waiting.length === 0;
      },
      longestSec * SEC + REKEY_TIMEOUT_NS + HANDSHAKE_WAIT_NS,
    );
  }

  /** Reports whether a machine has a tunnel without a device. */
  selectsByPolicy(machine: string): boolean {
    return this.specs.some(
      ({ isByPolicy, peers }) => isByPolicy && peers.some((one) => one.machine === machine),
    );
  }

  /** Returns the links of IPsec that have carried a packet after a time. */
  ipsecLinksUsed(sinceNs: number): TunnelLink[] {
    const hasSent = (tunnel: TunnelSpec, from: TunnelPeer, to: TunnelPeer): boolean => {
      const { spi } = association(this.prng, tunnel, from, to);
      const ns = this.network.kernels.get(from.machine)?.initNs;
      return (
        ns !== undefined && xfrmStateDump(ns).some((one) => one.spec.spi === spi && one.lastUsedNs > sinceNs)
      );
    };
    return this.specs
      .filter(({ type }) => type === "ipsec")
      .flatMap(tunnelLinks)
      .filter(
        ({ tunnel, caller, callee }) => hasSent(tunnel, caller, callee) || hasSent(tunnel, callee, caller),
      );
  }

  /** Returns the error to report if `error` arose because a tunnel holds the port of a machine's VXLAN device. */
  portConflict(machine: string, error: unknown): TunnelError | null {
    if (!(error instanceof SysError) || error.code !== "EADDRINUSE") return null;
    const ports = this.network
      .devices()
      .flatMap((dev) => (dev.ns.kernel.name === machine ? (vxlanOf(dev)?.cfg.dstPort ?? []) : []));
    for (const tunnel of this.specs) {
      const peer = tunnel.peers.find((one) => one.machine === machine);
      if (peer !== undefined && ports.includes(peer.endpoint?.port ?? tunnel.port ?? -1))
        return new TunnelError(tunnel, peer, error);
    }
    return null;
  }

  /** Returns the error to report if a tunnel holds a port that a daemon needs. */
  daemonConflict(daemons: () => readonly Daemon[]): TunnelError | null {
    for (const tunnel of this.specs)
      for (const { machine, udpPorts = [] } of daemons()) {
        const peer = tunnel.peers.find((one) => one.machine === machine.name);
        const port = peer?.endpoint?.port ?? tunnel.port;
        if (peer === undefined || port === undefined || !udpPorts.includes(port)) continue;
        const dev = machine.hostNs.device(tunnel.name);
        const isWireguard = dev?.ops.kind === "wireguard" && dev.isUp;
        if (tunnel.type === "ipsec" || (isWireguard && wgGet(dev).port === port))
          return new TunnelError(tunnel, peer, new SysError("EADDRINUSE", tunnel.name));
      }
    return null;
  }

  /** Returns the sessions that work only until their next handshake, because the preshared keys now differ. */
  staleSessions(): Omission[] {
    const devices = this.network
      .devices()
      .filter(({ ops }) => ops.kind === "wireguard")
      .map(wgGet);
    const byKey = new Map(devices.map((wg) => [wg.identity?.publicKey.join(), wg]));
    return devices.flatMap(({ dev, identity, peers }) =>
      peers.flatMap(({ keys, lastHandshakeNs }): Omission[] => {
        if (lastHandshakeNs < 0 || keys.presharedKey.every((byte) => byte === 0)) return [];
        const own = identity?.publicKey.join();
        const other = byKey
          .get(keys.publicKey.join())
          ?.peers.find((peer) => peer.keys.publicKey.join() === own);
        if (other === undefined || other.keys.presharedKey.join() === keys.presharedKey.join()) return [];
        return [
          {
            what: `the later effect of the mismatched preshared key of ${dev.name} on ${dev.ns.kernel.name}`,
            effect: "filters",
          },
        ];
      }),
    );
  }

  /** Starts the handshakes of a machine that has booted. */
  reconnect(machine: string): void {
    const links = this.links();
    for (const link of [...links, ...reversed(links)]) if (link.caller.machine === machine) this.call(link);
    for (const { start } of this.imported.get(machine) ?? []) start();
  }

  /** Without keepalives, WireGuard makes no handshake until it has a packet to send. Plain ESP needs no call. */
  private links(): TunnelLink[] {
    return this.specs
      .filter(({ type, keepaliveSec }) => type === "ipsec" || keepaliveSec > 0)
      .flatMap(tunnelLinks)
      .filter(({ endpoint }) => endpoint.port !== 0);
  }

  private addDevice(machine: MachineSpec, tunnel: TunnelSpec, own: TunnelPeer): void {
    const ns = this.namespace(own);
    const ifId = FIRST_IF_ID + this.specs.indexOf(tunnel);
    const dev =
      tunnel.type === "ipsec"
        ? new IpsecEnd(ns, machine, tunnel, ifId, this.prng).dev
        : this.addWireguard(tunnel, own);
    if (dev !== null) configureDevice(dev, tunnel, own);
    else if (tunnel.mtu !== DEFAULT_TUNNEL_MTU)
      ns.kernel.notes.add(`${tunnel.name}: \`mtu\` has no effect, because \`select: policy\` has no device`);
    allowForwarding(ns, machine, tunnel, own);
  }

  private addWireguard(tunnel: TunnelSpec, own: TunnelPeer): NetDevice {
    const peers = directPeers(tunnel, own).map(
      (peer): WgPeerChange => ({
        publicKey: this.publicKey(peer),
        endpoint: endpointOf(tunnel, own, peer),
        allowedIps: prefixesVia(tunnel, own, peer).map(({ addr, prefixLen }) => ({ addr, bits: prefixLen })),
      }),
    );
    const dev = linkAdd(this.namespace(own), { kind: "wireguard", name: tunnel.name });
    wgSet(dev, {
      privateKey: this.identities.get(own)!.privateKey,
      port: own.endpoint?.port ?? tunnel.port,
      peers,
    });
    return dev;
  }

  /** Turns keepalives on. WireGuard's first one starts a handshake. */
  private call({ tunnel, caller, callee }: TunnelLink): void {
    if (tunnel.type === "ipsec") {
      syscall(this.namespace(caller), () => this.ipsecEnd(tunnel, caller).call(callee));
      return;
    }
    const peers = [{ publicKey: this.publicKey(callee), keepaliveSec: tunnel.keepaliveSec }];
    wgSet(this.device(tunnel, caller), { peers });
  }

  /** The callee completes a handshake last, when the caller's first message arrives. */
  private isConnected({ tunnel, caller, callee }: TunnelLink): boolean {
    if (tunnel.type === "ipsec") return this.ipsecEnd(tunnel, callee).hasHeard(caller);
    return wgGet(this.device(tunnel, callee)).allowedIps.find(caller.address)!.lastHandshakeNs >= 0;
  }

  private hasNeverConnected({ tunnel, caller, callee }: TunnelLink): boolean {
    const waits = (own: TunnelPeer, other: TunnelPeer): boolean =>
      tunnel.type === "ipsec"
        ? !this.ipsecEnd(tunnel, own).hasEverHeard(other)
        : this.wireguardPeer(tunnel, own, other)?.lastHandshakeNs === -1;
    return waits(callee, caller) || waits(caller, callee);
  }

  /** A command may have stopped the device, or removed the peer. */
  private wireguardPeer({ name }: TunnelSpec, own: TunnelPeer, other: TunnelPeer): WgPeer | null {
    const dev = this.namespace(own).device(name);
    return (dev?.isUp && wgOf(dev)?.allowedIps.find(other.address)) || null;
  }

  private ipsecEnd({ name }: TunnelSpec, peer: TunnelPeer): IpsecEnd {
    return ipsecEndsOf(this.namespace(peer)).find(({ tunnel }) => tunnel.name === name)!;
  }

  private publicKey(peer: TunnelPeer): Uint8Array {
    return this.identities.get(peer)!.publicKey;
  }

  private namespace({ machine }: TunnelPeer): NetNs {
    return this.network.kernels.get(machine)!.initNs;
  }

  private device({ name }: TunnelSpec, peer: TunnelPeer): NetDevice {
    return this.namespace(peer).device(name)!;
  }
}

function configureDevice(dev: NetDevice, tunnel: TunnelSpec, own: TunnelPeer): void {
  addressAdd(dev, { local: own.address, prefixLen: tunnel.prefixLen });
  linkSetMtu(dev, tunnel.mtu);
  linkSetUp(dev);
  if (isIp6(own.address)) settleAddresses(dev);
  for (const { addr, prefixLen, family } of tunnel.peers.flatMap((peer) => (peer === own ? [] : peer.routes)))
    routeAdd(dev.ns, { dst: addr, dstLen: prefixLen, family, dev }, "replace");
}

/** Lets the hub forward between its spokes, and a gateway between the tunnel and its subnets. */
function allowForwarding(ns: NetNs, machine: MachineSpec, tunnel: TunnelSpec, own: TunnelPeer): void {
  const isHub = own === tunnelHub(tunnel);
  if (!isHub && own.routes.length === 0) return;
  const is6 = isIp6(own.address);
  ns.sysctl.set(is6 ? "net.ipv6.conf.all.forwarding" : "net.ipv4.ip_forward", "1");
  // A container engine may set the chain's policy to DROP. On other gateways, these rules would only hide the user's.
  const subnets =
    machine.orchestrator === undefined
      ? []
      : own.routes.map(({ addr, prefixLen }) => formatIpPrefix(addr, prefixLen));
  const [from, to] = tunnel.isByPolicy
    ? ["-m policy --dir in --pol ipsec", "-m policy --dir out --pol ipsec"]
    : [`-i ${tunnel.name}`, `-o ${tunnel.name}`];
  const matches = subnets.flatMap((subnet) => [`${from} -d ${subnet}`, `${to} -s ${subnet}`]);
  if (isHub) matches.push(`${from} ${to}`);
  for (const match of matches) iptAppend(ns, is6 ? "ip6 filter" : "filter", "FORWARD", `${match} -j ACCEPT`);
}

/** Returns the opposite direction of each link whose caller can be called too. */
const reversed = (links: readonly TunnelLink[]): TunnelLink[] =>
  links.flatMap((link) => callsOf(link).slice(1));
