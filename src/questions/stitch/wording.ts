/** The phrases that the text, the frame comments and the report share. */

import { protoHasPorts } from "../../engine/netfilter/conntrack/tuple.ts";
import type { Translation } from "../../engine/trace/events.ts";
import { endText } from "../../engine/trace/inner-packet.ts";
import type { Decision, Fate } from "../../engine/trace/journey.ts";
import { translationName, tunnelName } from "../../engine/trace/step-name.ts";
import { tunnelText } from "../../engine/trace/tunnels.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { durationText } from "../../util/duration-text.ts";
import { placeText } from "../../util/place-text.ts";
import { plural } from "../../util/plural.ts";
import type { Form, Place } from "./frames.ts";
import { isSameTunnel } from "./outer.ts";
import type { ConnectionResult, Forgery, Loss, Signal, Signs, Stop, TunnelTranslation } from "./types.ts";

export const connectionText = ({ protocol, src, dst }: ConnectionResult): string =>
  `${protocol} ${src} > ${dst}`;

export const andOthers = ({ length }: readonly unknown[]): string =>
  length > 1 ? ` and ${plural(length - 1, "other connection")}` : "";

/** Returns "" if the file does not name the interface. A name comes from the file, so it may have control characters. */
export const interfaceText = ({ name, ifindex }: Place): string =>
  ifindex === 0 ? name.replace(/\p{Cc}/gu, "?") : `if${ifindex}`;

/** Returns `leaving n1, and missing at n2`, to follow the words "last seen". */
export function stopText({ file, direction, missingAt }: Omit<Stop, "reply">): string {
  const where = `${direction === null ? "at" : direction === "in" ? "entering" : "leaving"} ${file}`;
  return missingAt === null ? where : `${where}, and missing at ${missingAt}`;
}

export const stopHeadline = (stop: Stop): string =>
  `${stop.reply ? "Reply" : "Request"} last seen ${stopText(stop)}`;

/** A RST that is the failure itself, and no answer to lost data. */
export const isForgedReset = ({ outcome, signal, stop }: ConnectionResult): boolean =>
  outcome === "reset" &&
  Boolean(signal?.forged) &&
  stop!.file === signal!.file &&
  stop!.direction === signal!.direction;

function forgeryText({ after, before }: Forgery): string {
  if (after === null) return `on the path to ${before}`;
  return after === before ? `in ${before}` : `between ${after} and ${before}`;
}

/** Names the place of a failure. Connections with the same headline are shown together. */
export function failureHeadline(connection: ConnectionResult): string {
  const { outcome, loss, signal, signs } = connection;
  const stop = connection.stop!;
  if (isForgedReset(connection)) return `RST injected ${forgeryText(signal!.forged!)}`;
  if (signs.wrongMac) return `Wrong MAC address between ${signs.wrongMac.after} and ${stop.file}`;
  if (loss?.kind === "arp") return `ARP ${loss.reply ? "reply" : "request"} last seen ${stopText(stop)}`;
  if (loss?.kind === "fragment") return `Fragment last seen ${stopText(stop)}`;
  if (loss?.kind === "checksum")
    return `Bad checksum ${stop.missingAt === null ? `in ${stop.file}` : `between ${stop.file} and ${stop.missingAt}`}`;
  if (outcome === "abandoned") return `Client gave up; ${stopHeadline(stop).replace("R", "r")}`;
  return outcome === "aborted" ? `Closed early; ${stopHeadline(stop).replace("R", "r")}` : stopHeadline(stop);
}

function lossText(loss: Loss): string {
  if (loss.kind === "arp")
    return `The packet waited for ARP inside the tunnel, which did not resolve ${loss.target}.`;
  if (loss.kind === "fragment")
    return `The first fragment arrived, but the one at offset ${loss.offsetBytes} did not. A firewall may drop fragments.`;
  return `The packet has a bad checksum from frame ${loss.frame} of ${loss.file} on. A NAT or a NIC's checksum offload may damage it.`;
}

const CLOSED_PORT = "nothing listens on the port, or a firewall rejects it";
const USUAL_CAUSES: Readonly<Record<string, string>> = {
  "network unreachable": "that machine has no route",
  "host unreachable": "the next hop does not answer ARP or neighbour discovery",
  "port unreachable": CLOSED_PORT,
  "administratively prohibited": "a firewall rule rejects the packet",
  "time exceeded": "the routes form a loop, or this is a traceroute",
};

function signalText({ icmp, from, file, frame, direction, forged }: Signal, isRefusal: boolean): string {
  const what = icmp === null ? "A RST" : `ICMP "${icmp}"${from === null ? "" : ` from ${from}`}`;
  const seen = `${what} was first seen ${stopText({ file, direction, missingAt: null })} (frame ${frame}).`;
  if (forged !== null) return `${seen} Neither end sent it: it arose ${forgeryText(forged)}.`;
  const cause = icmp === null ? CLOSED_PORT : USUAL_CAUSES[icmp];
  return isRefusal && cause ? `${seen} This usually means that ${cause}.` : seen;
}

function idleText({ idleNs, survivedNs }: NonNullable<Signs["idle"]>): string {
  const silence = `The packet followed ${durationText(idleNs)} of silence`;
  if (survivedNs === null) return `${silence}, so a NAT or firewall may have forgotten the connection.`;
  const survived = `${silence}, and ${durationText(survivedNs)} did no harm on this path`;
  return survivedNs < idleNs ? `${survived}. An idle timeout may lie between the two.` : `${survived}.`;
}

function wrongMacText({ after, isSender }: NonNullable<Signs["wrongMac"]>, { file }: Stop): string {
  const sender = isSender ? after : `the last router before ${file}`;
  return `The frame has another host's MAC address, so ${file} discards it unless the interface is a bridge port. Look for a static or stale entry in \`ip neigh\` on ${sender}.`;
}

const OUTER_FIELDS = { src: "source", dst: "destination", port: "port" };

function translationText({ reply, field, from, to, before, after }: TunnelTranslation): string {
  const where = before === after ? `in ${before}` : `between ${before} and ${after}`;
  return `The tunnel's outer ${OUTER_FIELDS[field]} of the ${reply ? "reply" : "request"} changed from ${from} to ${to} ${where}.`;
}

function predictionText({ kind, machine, netns, message }: Fate): string {
  const where = placeText({ machine, netns });
  if (kind === "arrived")
    return `The dump does not explain the loss: in the emulator, the packet arrives at ${where}.`;
  return `The dump predicts that the packet ends at ${where}: ${message}.`;
}

/** Returns a sentence or two for the RST or ICMP error, for each sign, and for the prediction. */
export function evidenceTexts({
  outcome,
  reason,
  loss,
  signal,
  stop,
  signs: { mtu, idle, remapped, wrongSource, wrongMac },
  tunnelTranslations,
  prediction,
}: ConnectionResult): string[] {
  return [
    reason && `${reason[0].toUpperCase()}${reason.slice(1)}.`,
    loss && lossText(loss),
    signal && signalText(signal, outcome === "refused" && loss === null),
    wrongMac && wrongMacText(wrongMac, stop!),
    mtu &&
      `Packets of ${mtu.passedBytes} bytes pass, but those of ${mtu.lostBytes} bytes do not. This suggests an MTU black hole.`,
    idle && idleText(idle),
    remapped && `The translated source changed from ${remapped.from} to ${remapped.to}.`,
    wrongSource && `The reply came from ${wrongSource.from}, which the client had not called.`,
    ...tunnelTranslations.map(translationText),
    prediction && predictionText(prediction),
  ].filter((text) => typeof text === "string");
}

function tunnelChange(
  { tunnel: type, vni, outerProto, outerSaddr, outerDaddr, tunnelPort }: Form,
  isEncap: boolean,
): Decision[] {
  if (type === null) return [];
  const remote = isEncap ? outerDaddr : outerSaddr;
  const id = vni === null ? {} : { vni };
  const text = tunnelText({ type, isEncap, proto: outerProto, remote, port: tunnelPort, ...id });
  const step = tunnelName({ type, isEncap, remote, ...id });
  return [
    {
      kind: "tunnel",
      type,
      action: isEncap ? "encap" : "decap",
      remote: formatIp(remote),
      text,
      step,
      ...id,
    },
  ];
}

/** Captures do not show the rule, so every translation is SNAT or DNAT. */
function translation(
  field: "src" | "dst",
  before: Translation["from"],
  after: Translation["to"],
  proto: number,
  isUndo: boolean,
): Decision[] {
  const [from, to] = [endText(...before, proto), endText(...after, proto)];
  if (from === to) return [];
  const isSource = field === "src";
  const target = isSource === isUndo ? "DNAT" : "SNAT";
  const step = translationName({
    isSource,
    from: before,
    to: after,
    hasPorts: protoHasPorts(proto),
    target,
    isUndo,
  });
  return [
    {
      kind: "nat",
      field,
      from,
      to,
      text: `nat ${isSource ? "source" : "destination"} ${from} -> ${to}`,
      step,
    },
  ];
}

/** Returns what happened to a packet between two sightings, in the words of the emulator's frame comments. */
export function changesBetween(before: Form, after: Form, isReply = false): Decision[] {
  if (before === after) return [];
  const inner = [
    ...translation("dst", [before.daddr, before.dport], [after.daddr, after.dport], after.proto, isReply),
    ...translation("src", [before.saddr, before.sport], [after.saddr, after.sport], after.proto, isReply),
  ];
  if (!isSameTunnel(before, after))
    return [...tunnelChange(before, false), ...inner, ...tunnelChange(after, true)];
  if (before.tunnel === null) return inner;
  return [
    ...inner,
    ...translation("dst", [before.outerDaddr, 0], [after.outerDaddr, 0], after.outerProto, false),
    ...translation("src", [before.outerSaddr, 0], [after.outerSaddr, 0], after.outerProto, false),
  ];
}
