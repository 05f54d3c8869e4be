/** Reads the bytes behind a journey: its packet at one place, and all its frames. */

import { aString, badArgument } from "../../util/arguments.ts";
import { placeText } from "../../util/place-text.ts";
import { decode, viewOf } from "../packet/decode.ts";
import { walkHeaders } from "../packet/headers.ts";
import type { Ip6Packet, IpPacket } from "../packet/packet.ts";
import { LINKTYPE_RAW } from "../pcap/link-type.ts";
import { ipIsFragment, ipTotLen, isIp6Header } from "../wire/inet.ts";
import { datagramAt } from "./datagrams.ts";
import { hopsOf, type PathHop } from "./hops.ts";
import { conversationKey, innermostIp } from "./inner-packet.ts";
import type { Hop, Journey } from "./journey.ts";
import { placeIn } from "./journey-places.ts";
import { type JourneySource, sourceOf } from "./journey-source.ts";
import { aJourney } from "./journey-text.ts";
import { indexedFrames } from "./merge.ts";
import { frameEndpoints, headerBytes } from "./packet-paths.ts";

function requireSource(journey: Journey, call: string): JourneySource {
  const source = sourceOf(journey);
  if (source !== undefined) return source;
  throw badArgument(
    call,
    "a copy of a journey, such as one from JSON, has no packets; pass the result of send(), inject(), replay() or journeys()",
  );
}

/** Returns the innermost IP packet of each frame and snapshot up to the end of these hops, the latest first. */
function packetsUntil(
  { path, capture: { recorder } }: JourneySource,
  hops: readonly PathHop[],
  reassembles: boolean,
): Uint8Array[] {
  const stops = hops.flatMap((hop) => hop.stops);
  const seen = stops.map(({ frame, count, at }) => {
    const datagram = reassembles ? datagramAt(recorder, frame, path.frames) : null;
    if (datagram !== null) return { bytes: datagram, linkType: LINKTYPE_RAW, count };
    const bytes = frame < 0 ? path.bytes : headerBytes(recorder, frame, path.frames);
    return { bytes, linkType: at.linkType, count };
  });
  // Later snapshots belong to the next hop.
  const limit = path.stops[stops.length]?.count ?? Number.POSITIVE_INFINITY;
  for (let snapshot = path.trace.snapshot; snapshot !== null; snapshot = snapshot.previous)
    if (snapshot.count < limit) seen.push({ ...snapshot, linkType: LINKTYPE_RAW });
  return seen
    .sort((a, b) => a.count - b.count)
    .reverse()
    .flatMap(({ bytes, linkType }) => {
      const ip = innermostIp(viewOf(bytes), linkType);
      return ip < 0 ? [] : [bytes.subarray(ip)];
    });
}

/** Returns the forms of the packet that `hop.after` describes, the latest first. There is at least one. */
function formsAfter(journey: Journey, hop: Hop, call: string, reassembles: boolean): Uint8Array[] {
  const source = requireSource(journey, call);
  const hops = hopsOf(source.path).slice(0, journey.hops.indexOf(hop) + 1);
  const key = conversationKey(hops.at(-1)!.after);
  // A tunnel can encrypt or fragment the packet, but does not change it, so an earlier form then stands for it.
  const forms = packetsUntil(source, hops, reassembles).filter((bytes) => {
    const view = viewOf(bytes);
    return walkHeaders(view, "ip")[0].length > 0 && conversationKey(frameEndpoints(view, 0, true)!) === key;
  });
  if (forms.length === 0)
    throw badArgument(
      call,
      `the journey has no IP packet at ${placeText(hop)}; pcapngOf() returns its frames`,
    );
  return forms;
}

const isUncut = (bytes: Uint8Array): boolean => ipTotLen(viewOf(bytes), 0) <= bytes.length;
const decodeIp = (bytes: Uint8Array): IpPacket | Ip6Packet =>
  isIp6Header(viewOf(bytes), 0) ? decode(bytes, "ip6") : decode(bytes, "ip");

/** Returns the packet that `hop.after` describes. Throws UsageError, which names `call`, if there is none. */
export function packetAfter(journey: Journey, hop: Hop, call: string): IpPacket | Ip6Packet {
  const forms = formsAfter(journey, hop, call, false);
  return decodeIp(forms.find(isUncut) ?? forms[0]);
}

/** Does the same with the data of all fragments. It also throws if the journey lacks some of the data. */
export function datagramAfter(journey: Journey, hop: Hop, call: string): IpPacket | Ip6Packet {
  const forms = formsAfter(journey, hop, call, true);
  const whole = forms.find((form) => isUncut(form) && !ipIsFragment(viewOf(form), 0));
  if (whole !== undefined) return decodeIp(whole);
  throw badArgument(
    call,
    `the journey has only a part of the payload at ${placeText(hop)}; packetAt() returns that part`,
  );
}

/**
 * Returns the packet as it last left `MACHINE[/NETNS]`, or as it arrived or was dropped there. It has the form that
 * `ip()` builds, with its payload. Inside a tunnel this is the inner packet, and before reassembly the first fragment.
 * Throws UsageError if the packet was not there or is not IP, and for a journey that was read from JSON.
 */
export function packetAt(journey: Journey, place: string): IpPacket | Ip6Packet {
  const { hops } = aJourney(journey, "packetAt: journey");
  const name = "packetAt: place";
  const { machine, netns } = placeIn(journey, aString(place, name), name);
  const hop = hops.findLast((one) => one.machine === machine && one.netns === netns);
  if (hop === undefined)
    throw badArgument(
      name,
      `the packet did not reach ${place}; its path is ${hops.map(placeText).join(", ")}`,
    );
  return packetAfter(journey, hop, "packetAt");
}

/**
 * Returns the frames of the packet and its replies on all interfaces, as a pcapng file with comments. A packet that
 * reached no interface has no frame. Throws UsageError for a journey that was read from JSON.
 */
export function pcapngOf(journey: Journey): Uint8Array {
  const { replies } = aJourney(journey, "pcapngOf: journey");
  const sources = [journey, ...replies].map((one) => requireSource(one, "pcapngOf"));
  const frames = sources.flatMap(({ path }) => path.frames).sort((a, b) => a - b);
  const [{ capture }] = sources;
  return capture.mergedWriter().wholeFile(indexedFrames(capture.recorder, frames));
}
