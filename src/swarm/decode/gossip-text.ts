/**
 * Formats port 7946 messages as text: memberlist messages (net.go) and the NetworkDB messages inside them
 * (networkdb.proto). Wrappers are listed outermost first, as in `crc, compressed, compound of 3`.
 */

import { formatIp } from "../../engine/wire/ip-address.ts";
import { type CodecCache, NO_CACHE } from "../../util/codec-cache.ts";
import { type DbMessage, dbMessages, type NetworkEvent, type TableRecord } from "../gossip/db-messages.ts";
import { bytesAt, type MsgpackMap, MsgpackReader, numberAt, textAt } from "../gossip/msgpack.ts";
import {
  addressOf,
  decodeState,
  decodeUserStream,
  decompress,
  MESSAGE_TYPE as TYPE,
} from "../gossip/packets.ts";
import type { EndpointRecord, PeerRecord } from "../network/network-db.ts";

/** The description of a message and of the messages that it contains. */
export interface Description {
  readonly text: string;
  readonly parts: readonly Description[];
}

const CRC_BYTES = 4;
/** Message type that occurs only in streams. */
const TYPE_ERROR = 13;
/** Length of an ID as Docker abbreviates it. */
const SHORT_ID = 12;
/** Line width that fits an 80-column terminal after a tab. */
const COLUMNS = 72;
const HANGING_INDENT = "    ";

const shortId = (id: string): string => id.slice(0, SHORT_ID);
const plain = (text: string): Description => ({ text, parts: [] });

function addressAt(map: MsgpackMap, key: string): string {
  const bytes = bytesAt(map, key);
  return bytes.length === 0 ? "" : formatIp(addressOf(bytes));
}

const incarnation = (map: MsgpackMap): string => `incarnation ${numberAt(map, "Incarnation")}`;

function describeSuspectOrDead(kind: string, map: MsgpackMap): string {
  const [node, from] = [textAt(map, "Node"), textAt(map, "From")];
  const source = node === from ? "self-reported (graceful leave)" : `reported by ${from}`;
  return `${kind} ${node}, ${incarnation(map)}, ${source}`;
}

const SINGLE: Readonly<Record<number, (map: MsgpackMap) => string>> = {
  [TYPE.ping]: (map) =>
    `ping ${numberAt(map, "SeqNo")} to ${textAt(map, "Node")} from ${textAt(map, "SourceNode")} at ${addressAt(map, "SourceAddr")}`,
  [TYPE.indirect]: (map) =>
    `indirect ping ${numberAt(map, "SeqNo")} to ${textAt(map, "Node")} at ${addressAt(map, "Target")}, for ${textAt(map, "SourceNode")} at ${addressAt(map, "SourceAddr")}`,
  [TYPE.ack]: (map) => `ack ${numberAt(map, "SeqNo")}`,
  [TYPE.nack]: (map) => `nack ${numberAt(map, "SeqNo")}: no ack from the target of the indirect ping`,
  [TYPE.suspect]: (map) => describeSuspectOrDead("suspect", map),
  [TYPE.dead]: (map) => describeSuspectOrDead("dead", map),
  [TYPE.alive]: (map) => `alive ${textAt(map, "Node")} at ${addressAt(map, "Addr")}, ${incarnation(map)}`,
  [TYPE_ERROR]: (map) => `error: ${textAt(map, "Error")}`,
};

/**
 * Describes a decrypted datagram, or a stream message if `isStream` is set. Throws RangeError if it is
 * malformed.
 */
export function describeGossip(bytes: Uint8Array, isStream: boolean, cache = NO_CACHE): Description {
  const [type] = bytes;
  const body = bytes.subarray(1);
  switch (type) {
    case TYPE.crc:
      return { text: "crc", parts: [describeGossip(body.subarray(CRC_BYTES), isStream, cache)] };
    case TYPE.compress:
      return { text: "compressed", parts: [describeGossip(decompress(bytes, cache), isStream, cache)] };
    case TYPE.compound: {
      const parts = compoundParts(body).map((part) => describeGossip(part, isStream, cache));
      return { text: `compound of ${parts.length}`, parts };
    }
    case TYPE.pushPull:
      return describePushPull(body, cache);
    case TYPE.user:
      return describeDbEnvelope(isStream ? decodeUserStream(body) : body, cache);
    default: {
      const describe = SINGLE[type];
      return plain(
        describe === undefined ? `unknown message type ${type}` : describe(new MsgpackReader(body).map()),
      );
    }
  }
}

/** Splits a compound message: a count, that many 16-bit lengths, then the parts. */
function compoundParts(body: Uint8Array): Uint8Array[] {
  const [count] = body;
  let at = 1 + 2 * count;
  return Array.from({ length: count }, (_, i) => {
    const start = at;
    at += body[1 + 2 * i] * 256 + body[2 + 2 * i];
    return body.subarray(start, at);
  });
}

function describePushPull(body: Uint8Array, cache: CodecCache): Description {
  const { isJoin, members, user } = decodeState(body);
  const parts = members.map((one) =>
    plain(`${one.kind} ${one.name} at ${formatIp(one.ip)}, incarnation ${one.incarnation}`),
  );
  if (user.length > 0) parts.push(describeDbEnvelope(user, cache));
  return { text: `push/pull${isJoin ? " (join)" : ""}, members: ${members.length}`, parts };
}

/** Describes a NetworkDB message. */
function describeDbEnvelope(body: Uint8Array, cache: CodecCache): Description {
  const parts = dbMessages(body, cache).map((part) => describeDbMessage(part, cache));
  if (parts.length === 0) return plain("networkdb message of unknown type");
  return { text: parts.length === 1 ? "networkdb" : `networkdb compound of ${parts.length}`, parts };
}

function describeDbMessage(one: DbMessage, cache: CodecCache): Description {
  switch (one.kind) {
    case "node": {
      const { node, leave, ltime } = one.event;
      return plain(`node ${node} ${leave ? "leaves" : "joins"} the cluster, ltime ${ltime}`);
    }
    case "network":
      return plain(describeNetworkEvent(one.event, "joins", "leaves"));
    case "table":
      return plain(describeTableEvent(one.record));
    case "state": {
      const { node, ltime, networks } = one.state;
      const parts = networks.map((event) => plain(describeNetworkEvent(event, "is in", "has left")));
      return { text: `state of ${node}, ltime ${ltime}, network memberships: ${parts.length}`, parts };
    }
    case "sync": {
      const { node, networks, ltime, unsolicited, payload } = one.sync;
      const parts = dbMessages(payload, cache).map((part) => describeDbMessage(part, cache));
      const what = unsolicited ? "bulk sync" : "bulk sync reply";
      const text = `${what} from ${node}, ltime ${ltime}, records: ${parts.length}, networks ${networks.map(shortId).join(", ")}`;
      return { text, parts };
    }
  }
}

function describeNetworkEvent(
  { node, networkId, leave, ltime }: NetworkEvent,
  joins: string,
  leaves: string,
): string {
  return `node ${node} ${leave ? leaves : joins} network ${shortId(networkId)}, ltime ${ltime}`;
}

function describeTableEvent({ event, ltime }: TableRecord): string {
  const { kind, table, key, owner, networkId, value } = event;
  const head = `${kind} ${table} ${shortId(key)}, owner ${owner}, ltime ${ltime}, network ${shortId(networkId)}`;
  if (table === "endpoint_table") return `${head}: ${describeEndpoint(value as EndpointRecord)}`;
  if (table === "overlay_peer_table") return `${head}: ${describePeer(value as PeerRecord)}`;
  return head;
}

function describeEndpoint(record: EndpointRecord): string {
  const { name, endpointIp, serviceName, virtualIp, ingressPorts, aliases, serviceDisabled } = record;
  const ports = ingressPorts.map((port) => `${port.publishedPort}->${port.targetPort}/${port.protocol}`);
  return [
    `${name} ${formatIp(endpointIp)}`,
    ...(serviceName === "" ? [] : [`service ${serviceName}`]),
    ...(virtualIp === 0 ? [] : [`VIP ${formatIp(virtualIp)}`]),
    ...(ports.length === 0 ? [] : [`ports ${ports.join(" ")}`]),
    ...(aliases.length === 0 ? [] : [`aliases ${aliases.join(" ")}`]),
    ...(serviceDisabled ? ["disabled (draining)"] : []),
  ].join(", ");
}

function describePeer({ endpointIp, prefixLen, tunnelIp }: PeerRecord): string {
  return `${formatIp(endpointIp)}/${prefixLen} via VTEP ${formatIp(tunnelIp)}`;
}

/** Wraps a long line after a comma or colon, with a hanging indent. */
function wrapLine(text: string, indent: string): string[] {
  const lines: string[] = [];
  let rest = `${indent}${text}`;
  for (;;) {
    const [all, line] = /^(.*[,:]) /.exec(rest.slice(0, COLUMNS + 1)) ?? ["", ""];
    if (rest.length <= COLUMNS || line === "") return [...lines, rest];
    lines.push(line);
    rest = `${indent}${HANGING_INDENT}${rest.slice(all.length)}`;
  }
}

/**
 * Renders a description as lines. A single part joins its parent's line if it fits; other parts are indented
 * below.
 */
export function renderLines({ text, parts }: Description, indent = ""): string[] {
  const joined = `${text}, ${parts[0]?.text}`;
  if (parts.length === 1 && indent.length + joined.length <= COLUMNS)
    return renderLines({ text: joined, parts: parts[0].parts }, indent);
  return [...wrapLine(text, indent), ...parts.flatMap((part) => renderLines(part, `${indent}  `))];
}
