/** Describes a hop by the names of its steps, in the order in which they happened. */

import { RTN_LOCAL } from "../core/dst.ts";
import type { TraceRecord } from "../core/trace.ts";
import { routeText } from "./comment.ts";
import { eventsOf, isRewrite, kindOf, readEvent, type TraceEvent, translationOf } from "./events.ts";
import type { PathHop } from "./hops.ts";
import { type Endpoints, endText } from "./inner-packet.ts";
import { ruleStepOf } from "./rule-step.ts";
import { outerText, stepName } from "./step-name.ts";
import { tunnelDepthAt } from "./tunnels.ts";

/** Returns the gateway's preset or the rule's position for the translation `events[at]`, in parentheses; or "". */
function originText(events: readonly TraceEvent[], at: number): string {
  const event = events[at];
  if (event.kind === "gateway") return ` (${event.decision.preset})`;
  if (event.kind !== "nat" || at === 0) return "";
  const rule = ruleStepOf(events[at - 1]);
  return rule?.target.split(" ")[0] === event.change.target ? ` (${rule.chain} ${rule.number})` : "";
}

/** Names what translated an address to `addr`. */
function translatorText(events: readonly TraceEvent[], isSource: boolean, addr: number): string {
  const changes = events.map(translationOf);
  const exact = changes.findLastIndex((change) => change?.isSource === isSource && change.to[0] === addr);
  // The translation of an ICMP error is recorded for the packet that it quotes.
  const at = exact >= 0 ? exact : changes.findLastIndex((change) => change !== null);
  if (at < 0) return "rewriting";
  const { service } = changes[at]!;
  return stepName(events[at])!.name + (service === undefined ? originText(events, at) : ` ${service}`);
}

/**
 * Names what translated addresses or decremented the TTL between two points in a namespace; "" if nothing
 * changed.
 */
export function changedBy(records: readonly TraceRecord[], before: Endpoints, after: Endpoints): string {
  const events = records.map(readEvent);
  const names = new Set<string>();
  if (before.daddr !== after.daddr || before.dport !== after.dport)
    names.add(translatorText(events, false, after.daddr));
  if (before.saddr !== after.saddr || before.sport !== after.sport)
    names.add(translatorText(events, true, after.saddr));
  return names.size === 0 && before.ttl !== after.ttl ? "forwarding" : [...names].join(", ");
}

/** Matches the chain and comment of a rule for one endpoint of a Kubernetes Service, in iptables and nftables mode. */
const SERVICE_ENDPOINT = /^(?:KUBE-SEP-\w+ |endpoint-\w+-)([-\w]+\/[-\w]+)/;

function servicePhrases(event: TraceEvent): string[] {
  const step = ruleStepOf(event);
  const name = step?.target.startsWith("DNAT") && SERVICE_ENDPOINT.exec(`${step.chain} ${step.comment}`)?.[1];
  return name ? [`Service ${name}`] : [];
}

/** Describes where the packet went next, for a hop without a named step. */
function nextStep({ records, stops }: PathHop): string {
  const out = stops.at(-1)!;
  const route = eventsOf(records, "route").at(-1);
  if (route !== undefined) return route.dst.type === RTN_LOCAL ? "local delivery" : routeText(route);
  if (out.outgoing) return `sent on ${out.at.name}`;
  return eventsOf(records, "drop").length > 0 ? `received on ${out.at.name}` : "local delivery";
}

/** Returns the number of tunnels that a packet is in after these hops. */
export function tunnelDepth(hops: readonly PathHop[]): number {
  return hops.reduce((depth, { records }) => depth + tunnelDepthAt(records, records.length), 0);
}

function stepPhrases({ records }: PathHop, width: number, depthBefore: number): string[] {
  const events = records.map(readEvent);
  // A router's bridge only stands for its output interface.
  const isRouted = events.some(({ kind }) => kind === "forward" || kind === "nat");
  let depth = depthBefore;
  const phrases = events.flatMap((event, i) => {
    const name = stepName(event);
    if (name === null) return servicePhrases(event);
    if (event.kind === "bridge" && isRouted) return [];
    if (event.kind === "tunnel") depth += event.isEncap ? 1 : -1;
    const text = depth > 0 && isRewrite(event) ? outerText(name) : name.text;
    const withOrigin = text + originText(events, i);
    return [withOrigin.length < width ? withOrigin : text];
  });
  return phrases.filter((phrase, i) => phrase !== phrases[i - 1]);
}

/** Describes changes that no step explains, such as those of a source route. */
function rewritePhrases({ records, before, after }: PathHop): string[] {
  if (records.some((record) => translationOf(readEvent(record)) !== null)) return [];
  if (eventsOf(records, "header").some(({ field }) => field.isEndpoint)) return [];
  const [from, to] = [before, after].map(({ proto, saddr, sport, daddr, dport }) => [
    endText(daddr, dport, proto),
    endText(saddr, sport, proto),
  ]);
  return from.flatMap((end, i) => (end === to[i] ? [] : [`rewritten ${end} -> ${to[i]}`]));
}

/** Names the changes of header fields among the records [from, to) of a packet, except those of NAT. */
export function headerPhrases(records: readonly TraceRecord[], from = 0, to = records.length): string[] {
  return records.slice(from, to).flatMap((record, i) => {
    if (kindOf(record) !== "header") return [];
    const name = stepName(readEvent(record))!;
    return tunnelDepthAt(records, from + i) > 0 ? outerText(name) : name.text;
  });
}

/** Describes a hop in lines of about `width` characters. The packet enters it inside `depth` tunnels. */
export function hopText(hop: PathHop, width: number, ending = "", depth = 0): string[] {
  const steps = [...stepPhrases(hop, width, depth), ...rewritePhrases(hop)];
  const ttl = hop.before.ttl === hop.after.ttl ? [] : [`ttl ${hop.after.ttl}`];
  const end = ending === "" ? [] : [ending];
  const whole = wrapped([...steps, ...ttl, ...end], width);
  if (steps.length === 0) return whole.length > 0 ? whole : [nextStep(hop)];
  // The TTL is not worth a further line.
  const shorter = wrapped([...steps, ...end], width);
  return shorter.length < whole.length ? shorter : whole;
}

/** Breaks lines between phrases. It breaks a phrase only if that is longer than a line, as with IPv6 addresses. */
export function wrapped(phrases: readonly string[], width: number): string[] {
  const pieces = phrases
    .map((phrase, i) => (i < phrases.length - 1 ? `${phrase},` : phrase))
    .flatMap((phrase) => (phrase.length > width ? phrase.split(/(?<!->) /) : [phrase]));
  const lines: string[] = [];
  for (const piece of pieces)
    lines.push(
      lines.length > 0 && lines.at(-1)!.length + piece.length < width ? `${lines.pop()} ${piece}` : piece,
    );
  return lines;
}
