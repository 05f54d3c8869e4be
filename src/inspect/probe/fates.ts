/**
 * Lets the probes with one fate share a diagnosis. A cluster has a probe for each pair of nodes, and a diagnosis reads
 * all nodes, so one for each probe would grow with the fourth power of their number.
 */

import { eventsOf } from "../../engine/trace/events.ts";
import type { PacketPath } from "../../engine/trace/packet-paths.ts";
import { formatIp, type IpAddr } from "../../engine/wire/ip-address.ts";
import { IPPROTO_ESP } from "../../engine/wire/ipv4.ts";
import type { Lab } from "../../lab/lab.ts";
import { addressesIn, subnetText } from "../../lab/network/underlay.ts";
import type { Observed } from "../diagnosis/diagnoser.ts";
import type { Fault } from "../failure/failure.ts";
import { objectId } from "../failure/object.ts";
import type { Deviation, Probe } from "./probe.ts";

/** What happened to a packet, apart from one of its ends: the receiver if it went wrong at its sender, and otherwise the sender. */
interface Fate {
  readonly key: string;
  /** The address or subnet of the end that the key omits. */
  readonly end: IpAddr | string;
  /** Reports whether the key covers a machine. A packet that went wrong at its sender says nothing of the rest of its way. */
  covers(machine: string): boolean;
}

/** The first diagnosis of a fate is `open` until that of a probe with another end has been compared with it. */
interface Sample {
  readonly fault: Fault;
  readonly end: Fate["end"];
  state: "open" | "shared" | "separate";
}

/** Describes the stops of a packet, and what NAT and fragmentation have made of it. The machine `omitted` gets no name. */
function pathKey({ stops, trace }: PacketPath, omitted: string | undefined): string {
  const [{ ends: sent }] = stops;
  const nameOf = (machine: string): string => (machine === omitted ? "" : machine);
  const places = stops.map(({ at, ends, tunnel }) => [
    [nameOf(at.machine), at.netns, at.name, tunnel?.proto],
    (["saddr", "daddr", "dport"] as const).map((field) => (ends[field] === sent[field] ? "" : ends[field])),
  ]);
  const fragments = eventsOf(trace.records, "fragment").map(({ dev, mtu, lengthBytes }) => [
    nameOf(dev.ns.kernel.name),
    dev.name,
    mtu,
    lengthBytes,
  ]);
  // Several receivers can share the endpoint of a VPN, which no stop shows if the packet has not left its machine.
  const hasLeft = stops.some(({ at }) => at.machine !== stops[0].at.machine);
  const endpoints = eventsOf(hasLeft ? [] : trace.records, "tunnel").flatMap(({ type, remote }) =>
    type === "vxlan" ? [] : remote,
  );
  return [...places, ...fragments, ...endpoints].join(" ");
}

/** Returns all that a fault says and advises, or null if it holds the packets or the history of one probe. */
function contentOf(fault: Fault): string | null {
  const { object, remedies, trails, state, rivals, symptom, checks, ...texts } = fault;
  if ((trails ?? state ?? rivals ?? symptom ?? checks) !== undefined) return null;
  const advised = remedies.map(({ steps, ...notes }) => [
    notes,
    steps.map(({ machine, netns, line, wider }) => [machine, netns, line, wider?.line]),
  ]);
  return JSON.stringify([objectId(object), texts, advised]);
}

/** The diagnoses of one round of probes, during which the lab's settings do not change. */
export class Fates {
  private readonly lab: Lab;
  private readonly samples = new Map<string, Sample>();
  private nodeAddresses: ReadonlySet<IpAddr> | undefined;

  constructor(lab: Lab) {
    this.lab = lab;
  }

  /**
   * Returns the result of `detect` for a probe. That is no longer called once two probes of the fate have had the same
   * fault, which shows that it does not depend on the end in which they differ.
   */
  faultOf(probe: Probe, observed: Observed, deviation: Deviation, detect: () => Fault): Fault {
    const fates = this.fatesOf(probe, observed, deviation);
    const shared = fates.map(({ key }) => this.samples.get(key)).find((one) => one?.state === "shared");
    if (shared !== undefined) return shared.fault;
    const fault = detect();
    for (const fate of fates) this.compare(fate, fault);
    return fault;
  }

  private compare({ key, end, covers }: Fate, fault: Fault): void {
    const sample = this.samples.get(key);
    if (sample === undefined) this.samples.set(key, { fault, end, state: "open" });
    else if (sample.state === "open" && sample.end !== end) {
      const content = covers(fault.machine) ? contentOf(fault) : null;
      sample.state = content !== null && content === contentOf(sample.fault) ? "shared" : "separate";
    }
  }

  /** A remedy may name the caller's subnet. So a probe has one fate among the callers of its subnet, and one among all subnets. */
  private fatesOf(
    probe: Probe,
    { packets }: Observed,
    { place, reason, cause, keyPacket }: Deviation,
  ): Fate[] {
    const { from, address, proto, port, vni, lengthBytes } = probe;
    const [{ path: request }] = packets;
    const { saddr, daddr, dport } = request.stops[0].ends;
    const { isReply, path } = packets[keyPacket];
    const isAtSender = place?.machine === path.stops[0].at.machine;
    const omitsCaller = isAtSender === isReply;
    const [caller, last] = [from.kernel.name, request.stops.at(-1)!.at.machine];
    const omitted = omitsCaller ? caller : last === caller ? undefined : last;
    const [end, kept] = omitsCaller ? [saddr, address] : [address, saddr];
    const paths = keyPacket === 0 ? [request] : [request, path];
    this.nodeAddresses ??= new Set(
      this.lab.orchestrators.nodes().flatMap((node) => [node.address, node.dataPath]),
    );
    const key = [
      [proto, port, vni, lengthBytes, omitsCaller, kept, this.nodeAddresses.has(end)],
      // The caller's own NAT precedes the first stop.
      [daddr === address ? "" : daddr, proto === IPPROTO_ESP ? "" : dport],
      [cause, reason, place?.machine, place?.netns, place?.name],
      ...paths.map((one) => pathKey(one, omitted)),
    ].join("\n");
    const isPassed = (name: string): boolean =>
      paths.some(({ stops }) => stops.some(({ at }) => at.machine === name));
    const covers = (name: string): boolean => name !== omitted && (!isAtSender || isPassed(name));
    if (!omitsCaller) return [{ key, end, covers }];
    const own = addressesIn(from).find(({ addr }) => addr === saddr);
    const subnet = own === undefined ? formatIp(saddr) : subnetText(own);
    return [
      { key: `${key}\n${subnet}`, end, covers },
      { key, end: subnet, covers },
    ];
  }
}
