/** Puts crafted packets into the network: through a namespace's output path, or into an interface. */

import { aNumber, anInteger, badArgument, partialOptions, someBytes } from "../../util/arguments.ts";
import { countRx, devQueueXmit, ethTypeTrans } from "../core/dev.ts";
import { DROP } from "../core/drop-reason.ts";
import { RTN_LOCAL } from "../core/dst.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { Skb } from "../core/skb.ts";
import { nicOf, nicReceive } from "../drivers/nic.ts";
import { ipLocalOut } from "../ipv4/ip-output.ts";
import { ipv4Of } from "../ipv4/ipv4-net.ts";
import { inetAddrType, ipRouteOutputKey, routeSource, skbSetRoute } from "../ipv4/route/route.ts";
import { skbXfrmLookup } from "../ipv4/route/route-xfrm.ts";
import type { EmulatedNetwork } from "../network.ts";
import { viewOf } from "../packet/decode.ts";
import { encode } from "../packet/encode.ts";
import { aPacket, isPacket } from "../packet/fields.ts";
import type { Ip6Packet, IpPacket, Packet } from "../packet/packet.ts";
import { MS } from "../sim/sim.ts";
import { endpointsAt } from "../trace/inner-packet.ts";
import type { Journey } from "../trace/journey.ts";
import { formatMac } from "../wire/address.ts";
import { ETH_HLEN, ETH_P_IP, ETH_P_IPV6 } from "../wire/ethernet.ts";
import { ipHeaderLen, ipTos } from "../wire/inet.ts";
import { formatIp } from "../wire/ip-address.ts";
import { checkLease } from "../wire/ip6-table.ts";
import { addressIn, checkNotInHandler, type NamespaceContext, syscall } from "./context.ts";
import { Probe, SEND_OPTIONS } from "./probe.ts";

const MAX_FRAME_BYTES = ETH_HLEN + 0xffff;
/** As many frames as a socket's default receive buffer holds with room to spare. */
const DEFAULT_BURST = 64;
const sendOptions = partialOptions(SEND_OPTIONS);
const transmitOptions = partialOptions({
  count: anInteger(0),
  burst: anInteger(1, 65_536),
  gapNs: aNumber(0),
});

function followed(journey: Journey | undefined, call: string): Journey {
  if (journey !== undefined) return journey;
  throw badArgument(call, "the frame has no complete IP or ARP header to follow; transmit() sends any bytes");
}

export function send(
  { network, ns }: NamespaceContext,
  packet: IpPacket | Ip6Packet,
  options: unknown,
): Journey {
  const is6 = aPacket(packet, "send: packet").layer === "ip6";
  if (is6 && addressIn(ns, packet.dst, "send: packet: dst") === 0)
    throw badArgument("send: packet: dst", "expected an address other than ::");
  if (!is6 && packet.layer !== "ip")
    throw badArgument("send: packet", "expected the result of ip(); inject() takes frames");
  const draft = viewOf(encode({ ...packet, src: packet.src ?? (is6 ? "::" : "0.0.0.0") }));
  const { proto, saddr, sport, daddr, dport } = endpointsAt(draft, 0);
  const net = ipv4Of(ns);
  const isOwn = saddr !== 0 && inetAddrType(ns, saddr) === RTN_LOCAL;
  const dst = ipRouteOutputKey(
    net,
    net.fl4.initOutput(daddr, isOwn ? saddr : 0, 0, 0, ipTos(draft, 0)).setTransport(proto, sport, dport),
  );
  const bytes = encode({
    ...packet,
    src: packet.src ?? formatIp(dst === null ? 0 : routeSource(dst, daddr), is6 ? 6 : 4),
  });
  const [journey] = Probe.run(network, "send", sendOptions(options, "send"), (probe) =>
    syscall(ns, () => {
      const skb = network.pool.from(bytes);
      skb.protocol = is6 ? ETH_P_IPV6 : ETH_P_IP;
      skb.netOff = skb.data;
      skb.transOff = skb.data + ipHeaderLen(skb.view, skb.data);
      probe.trackLocal(skb, ns);
      probe.claimReplies(ns, endpointsAt(skb.view, skb.data));
      if (dst === null) {
        skb.dev = ns.device("lo") ?? null;
        skb.drop(DROP.IP_NOROUTE);
        return;
      }
      skbSetRoute(skb, dst, daddr);
      skbXfrmLookup(ns, skb);
      ipLocalOut(ns, skb);
    }),
  );
  return followed(journey, "send");
}

/** Returns the argument `name`. Throws UsageError unless it is bytes with the length of an Ethernet frame. */
export function checkFrame(frame: unknown, name: string): Uint8Array {
  const bytes = someBytes(frame, name);
  if (bytes.length < ETH_HLEN || bytes.length > MAX_FRAME_BYTES)
    throw badArgument(
      name,
      `expected an Ethernet frame of ${ETH_HLEN} to ${MAX_FRAME_BYTES} bytes, found ${bytes.length} bytes`,
    );
  return bytes;
}

/** Throws UsageError unless the interface can receive and send Ethernet frames. */
export function checkEthernet(dev: NetDevice, call: string): void {
  if (dev.hardHeaderLen === 0) throw badArgument(call, `${dev.name} is not an Ethernet interface`);
  if (!dev.isUp) throw badArgument(call, `${dev.name} is down`);
}

/** Makes an interface receive a frame. Takes the packet. */
export function receiveFrame(dev: NetDevice, skb: Skb): void {
  syscall(dev.ns, () => {
    if (nicOf(dev) !== null) return nicReceive(dev, skb);
    countRx(dev, skb.length);
    ethTypeTrans(skb, dev);
    dev.ns.kernel.netifRx(skb);
  });
}

export function inject(
  network: EmulatedNetwork,
  dev: NetDevice,
  frame: Packet | Uint8Array,
  options: unknown,
): Journey {
  checkEthernet(dev, "inject");
  let bytes = frame;
  if (isPacket(frame)) {
    const outer = aPacket(frame, "inject: frame").layer === "ethernet" ? frame : { payload: frame };
    bytes = encode({
      ...outer,
      layer: "ethernet",
      dst: Reflect.get(outer, "dst") ?? formatMac(dev.addrHi, dev.addrLo),
    } as Packet);
  }
  const checked = checkFrame(bytes, "inject: frame");
  const [journey] = Probe.run(network, "inject", sendOptions(options, "inject"), (probe) => {
    const skb = network.pool.from(checked);
    probe.track(skb);
    receiveFrame(dev, skb);
  });
  return followed(journey, "inject");
}

/** Sends the frames `from` to `to` of the endless repetition of `frames`. This is the hot path of benchmarks. */
function transmitBurst(dev: NetDevice, frames: readonly Uint8Array[], from: number, to: number): void {
  const { kernel } = dev.ns;
  kernel.enter();
  for (let i = from; i < to; i++) {
    const skb = kernel.pool.from(frames[i % frames.length]);
    skb.dev = dev;
    devQueueXmit(skb);
  }
  kernel.leave();
}

export function transmit(
  network: EmulatedNetwork,
  dev: NetDevice,
  frames: readonly Uint8Array[],
  options: unknown,
): void {
  checkNotInHandler(network, "transmit");
  checkEthernet(dev, "transmit");
  if (!Array.isArray(frames) || frames.length === 0)
    throw badArgument("transmit: frames", "expected an array of at least one Uint8Array");
  const { count = frames.length, burst = DEFAULT_BURST, gapNs = MS } = transmitOptions(options, "transmit");
  for (let i = 0; i < frames.length; i++) {
    const frame = frames[i];
    if (!(frame instanceof Uint8Array && frame.length >= ETH_HLEN && frame.length <= MAX_FRAME_BYTES))
      checkFrame(frame, `transmit: frames[${i}]`);
  }
  const { sim, owner } = dev.ns.kernel;
  checkLease(network.addressLease);
  // With many paths, a flush after each burst would update the counters for every single packet.
  const defersCounters = nicOf(dev) !== null && dev.egressHook === null;
  for (let sent = 0; sent < count; sent += burst) {
    if (!sim.enter(owner)) throw badArgument("transmit", `${dev.ns.kernel.name} is frozen; thaw it first`);
    transmitBurst(dev, frames, sent, Math.min(count, sent + burst));
    if (defersCounters && sent + burst < count) sim.runWithoutLeaving(sim.now + gapNs);
    else network.wait(gapNs);
  }
}
