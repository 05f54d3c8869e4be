/** Formats journeys for people. */

import { type Check, check } from "../../util/arguments.ts";
import { placeText } from "../../util/place-text.ts";
import { wrap } from "../../util/wrap.ts";
import { wrapped } from "./hop-text.ts";
import type { Fate, Headers, Hop, Journey, PacketSummary } from "./journey.ts";
import { sourceOf } from "./journey-source.ts";
import { endLines, hopColumns, pathLines, titleLine } from "./path-text.ts";

function isJourney(value: unknown): value is Journey {
  const { packet, hops, fate, replies } = (value ?? {}) as Partial<Journey>;
  const isHop = (hop: Partial<Hop> | null) =>
    Boolean(hop?.before && hop.after && Array.isArray(hop.interfaces) && Array.isArray(hop.decisions));
  const hasHops = Array.isArray(hops) && hops.length > 0 && hops.every(isHop);
  return Boolean(packet && fate) && hasHops && Array.isArray(replies) && replies.every(isJourney);
}

export const aJourney: Check<Journey> = check("a journey, as send() and inject() return it", (value) =>
  isJourney(value) ? value : null,
);

const endText = (address: string, port: number | undefined): string =>
  port === undefined ? address : address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
const headersText = ({ src, sport, dst, dport }: Headers): string =>
  `${endText(src, sport)} -> ${endText(dst, dport)}`;

const FLAG_NAMES = { S: "SYN", F: "FIN", R: "RST", A: "ACK" };

function summaryText({ protocol, tcp, icmp }: PacketSummary): string {
  if (icmp !== undefined) return `${protocol.toUpperCase()} type ${icmp.type} code ${icmp.code}`;
  if (tcp === undefined) return protocol.toUpperCase();
  const names = Object.entries(FLAG_NAMES).flatMap(([letter, name]) =>
    tcp.flags.includes(letter) ? name : [],
  );
  return `${names.join(" ") || "TCP"}${tcp.dataBytes === 0 ? "" : `, ${tcp.dataBytes} bytes`}`;
}

/** A journey from JSON has no trace, but it has the names of its steps. */
function storedHopText({ decisions, interfaces }: Hop, width: number): string[] {
  const steps = decisions.flatMap(({ step }) => step?.text ?? []);
  return wrapped(steps.length > 0 ? steps : [decisions.at(-1)?.text ?? interfaces.join(", ")], width);
}

/** The last line has the place and the reason as the matchers take them. */
function fateLines(fate: Fate): string[] {
  const { kind, reason, message = "", byReceiver = false } = fate;
  const last = `  fate: ${kind} at ${placeText(fate)}`;
  if (kind !== "dropped") return [message === "" ? last : wrap(`${last}: ${message}`)];
  const place = { ...fate, name: fate.interface ?? "" };
  return [...endLines({ place, reason: message, byReceiver }, "  "), `${last} (${reason})`];
}

function journeyLines(journey: Journey): string[] {
  const { packet, hops, fate, replies } = journey;
  const path = sourceOf(journey)?.path;
  return [
    titleLine(placeText(hops[0]), `${headersText(hops[0].before)}  ${summaryText(packet)}`),
    ...(path === undefined ? hopColumns(hops, (i, width) => storedHopText(hops[i], width)) : pathLines(path)),
    ...fateLines(fate),
    ...replies.flatMap(journeyLines),
  ];
}

/** Returns a journey and its replies in the lines of `meshwire trace`, each with its fate. Throws UsageError for a wrong argument. */
export function formatJourney(journey: Journey): string {
  return journeyLines(aJourney(journey, "formatJourney: journey")).join("\n");
}
