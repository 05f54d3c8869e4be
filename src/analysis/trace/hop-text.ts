/** Describes a hop in a line or two. Details that do not fit are omitted; the frame comments have them all. */

import { DROP } from "../../engine/core/drop-reason.ts";
import { RTN_LOCAL } from "../../engine/core/dst.ts";
import type { TraceRecord } from "../../engine/core/trace.ts";
import { routeText } from "../../engine/trace/comment.ts";
import { eventsOf, readEvent, type TraceEvent, translationOf } from "../../engine/trace/events.ts";
import type { PathHop } from "../../engine/trace/hops.ts";
import { type Endpoints, endText } from "../../engine/trace/inner-packet.ts";
import { ruleStepOf } from "../../engine/trace/rule-step.ts";
import { TUNNEL_TYPES, type Tunnel } from "../../engine/trace/tunnels.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";

/** A phrase of a hop's line. */
interface Part {
  readonly text: string;
  readonly detail?: string;
  /** The rule target or subsystem that translated an address. */
  readonly who?: string;
  /** Order in which phrases are omitted from a line that is too long; 1 goes first. */
  readonly minor?: 1 | 2;
}

const DESTINATION = /^(?:DNAT|REDIRECT|NETMAP)$/;
const SOURCE = /^(?:SNAT|MASQUERADE|NETMAP)$/;

/** Returns the target and position of the first matching rule with such a target. */
function ruleOf(events: readonly TraceEvent[], target: RegExp): Part | null {
  for (const step of events.map(ruleStepOf)) {
    if (step === null || step.isJump) continue;
    const [name] = step.target.split(" ");
    if (target.test(name)) return { text: name, detail: ` (${step.chain} ${step.number})` };
  }
  return null;
}

/** Names what translated an address to `addr`: a NAT gateway, a rule, the conntrack entry of an earlier packet, or IPVS. */
function translator(records: readonly TraceRecord[], isSource: boolean, addr: number): Part {
  const [gateway] = eventsOf(records, "gateway");
  if (gateway !== undefined)
    return { text: isSource ? "SNAT" : "DNAT", detail: ` (${gateway.decision.preset})` };
  const events = records.map(readEvent);
  const changes = events.map(translationOf);
  const exact = changes.findLastIndex((change) => change?.isSource === isSource && change.to[0] === addr);
  // The translation of an ICMP error is recorded for the packet that it quotes.
  const at = exact >= 0 ? exact : changes.findLastIndex((change) => change !== null);
  if (at < 0) return { text: "rewritten" };
  if (events[at].kind === "ipvs") return { text: "IPVS" };
  // Rules on the other side of an encapsulation matched another packet.
  const from = events.findLastIndex(({ kind }, i) => i < at && kind === "tunnel") + 1;
  return ruleOf(events.slice(from, at), isSource ? SOURCE : DESTINATION) ?? { text: "conntrack" };
}

function changes(records: readonly TraceRecord[], before: Endpoints, after: Endpoints): Part[] {
  const parts: Part[] = [];
  const { proto } = after;
  if (before.daddr !== after.daddr || before.dport !== after.dport) {
    const { text, detail } = translator(records, false, after.daddr);
    parts.push({ text: `${text} to ${endText(after.daddr, after.dport, proto)}`, detail, who: text });
  }
  if (before.saddr !== after.saddr || before.sport !== after.sport) {
    const { text, detail } = translator(records, true, after.saddr);
    parts.push({ text: `${text} from ${endText(after.saddr, after.sport, proto)}`, detail, who: text });
  }
  if (before.ttl !== after.ttl) parts.push({ text: `ttl ${after.ttl}`, minor: 2 });
  return parts;
}

/**
 * Names what translated addresses or decremented the TTL between two points in a namespace; "" if nothing
 * changed.
 */
export function changedBy(records: readonly TraceRecord[], before: Endpoints, after: Endpoints): string {
  const parts = changes(records, before, after);
  const names = parts.filter(({ who }) => who !== undefined).map(({ who = "", detail = "" }) => who + detail);
  return names.length > 0 || parts.length === 0 ? [...new Set(names)].join(", ") : "forwarding";
}

function tunnelPart({ type, isEncap, remote, vni }: Tunnel): Part {
  // In transport mode, ESP leaves the addresses as they are.
  if (type === "esp") return { text: isEncap ? "encrypted" : "decrypted" };
  const name = `${TUNNEL_TYPES[type].label}${vni === undefined ? "" : ` ${vni}`}`;
  return isEncap ? { text: `${name} to ${formatIp(remote)}` } : { text: `out of ${name}`, minor: 1 };
}

function markParts(event: TraceEvent): Part[] {
  const mark = /^(?:CONN)?MARK (?:set|--set-x?mark) (0x[0-9a-f]+)/.exec(ruleStepOf(event)?.target ?? "");
  return mark === null ? [] : [{ text: `mark ${mark[1]}`, minor: 1 }];
}

/** Matches the chain and comment of a rule for one endpoint of a Kubernetes Service, in iptables and nftables mode. */
const SERVICE_ENDPOINT = /^(?:KUBE-SEP-\w+ |endpoint-\w+-)([-\w]+\/[-\w]+)/;

function serviceParts(event: TraceEvent): Part[] {
  const step = ruleStepOf(event);
  const name = step?.target.startsWith("DNAT") && SERVICE_ENDPOINT.exec(`${step.chain} ${step.comment}`)?.[1];
  return name ? [{ text: `Service ${name}` }] : [];
}

/** Describes where the packet went next, for a hop that changed nothing. */
function nextStep({ records, stops }: PathHop): Part {
  const out = stops.at(-1)!;
  const last = records.map(readEvent).findLast((event) => event.kind === "route" || event.kind === "bridge");
  if (last === undefined && !out.outgoing && eventsOf(records, "drop").at(-1)?.reason === DROP.NOT_MODELLED)
    return { text: `received on ${out.at.name}` };
  if (last === undefined) return { text: out.outgoing ? `sent on ${out.at.name}` : "local delivery" };
  if (last.kind === "bridge")
    return { text: last.port === null ? "bridge flood" : `bridge to ${last.port.name}` };
  return { text: last.dst.type === RTN_LOCAL ? "local delivery" : routeText(last) };
}

/** Describes the decisions and changes of a hop in lines of about `width` characters. */
export function hopText(hop: PathHop, width: number, ending = ""): string[] {
  const tunnels = eventsOf(hop.records, "tunnel").map(tunnelPart);
  const into = tunnels.filter(({ minor }) => minor === undefined);
  const { tunnel } = hop;
  // A host that moves a packet from one tunnel to another builds a new outer header, and translates none.
  const directions = eventsOf(hop.records, "tunnel").map(({ isEncap }) => isEncap);
  const isRelay = directions.includes(false) && directions.includes(true);
  // The outer TTL adds nothing to the list of hops.
  const outer = tunnel === null || isRelay ? [] : changes(hop.records, tunnel.before, tunnel.after);
  const parts = [
    ...tunnels.filter(({ minor }) => minor !== undefined),
    ...hop.records.map(readEvent).flatMap(markParts),
    ...hop.records.map(readEvent).flatMap(serviceParts),
    ...changes(hop.records, hop.before, hop.after),
    ...outer
      .filter(({ who }) => who !== undefined)
      .map((part) => ({ ...part, text: `tunnel: ${part.text}` })),
    ...into,
    ...eventsOf(hop.records, "fragment").map(({ mtu }) => ({ text: `fragmented for MTU ${mtu}` })),
  ];
  if (parts.length === 0 && ending === "") parts.push(nextStep(hop));
  if (ending !== "") parts.push({ text: ending });
  return fitted(parts, width);
}

function fitted(parts: readonly Part[], width: number): string[] {
  const shorter = [
    parts.map(({ text, detail = "" }) => text + detail),
    parts.map(({ text }) => text),
    parts.filter(({ minor }) => minor !== 1).map(({ text }) => text),
    parts.filter(({ minor }) => minor === undefined).map(({ text }) => text),
  ].map((texts) => texts.join(", "));
  const text = shorter.find((line) => line.length <= width) ?? shorter.at(-1)!;
  const lines: string[] = [];
  for (const phrase of text.split(/(?<=,) /))
    lines.push(
      lines.length > 0 && lines.at(-1)!.length + phrase.length < width ? `${lines.pop()} ${phrase}` : phrase,
    );
  return lines;
}
