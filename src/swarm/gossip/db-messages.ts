/**
 * Encodes and decodes NetworkDB messages (libnetwork networkdb.proto, agent.proto,
 * drivers/overlay/overlay.proto).
 */

import { type Cidr, formatMac } from "../../engine/wire/address.ts";
import { formatIp, parseIp } from "../../engine/wire/ip-address.ts";
import { type Cacheable, type CodecCache, NO_CACHE } from "../../util/codec-cache.ts";
import { address, cidr } from "../api/kinds.ts";
import type { PortConfig } from "../api/objects.ts";
import type { EndpointRecord, PeerRecord, TableEvent, TableName } from "../network/network-db.ts";
import {
  as,
  blob,
  bool,
  converted,
  type Kind,
  list,
  long,
  type MessageKind,
  message,
  oneOf,
  text,
  uint,
} from "../rpc/protobuf.ts";

export type Value = EndpointRecord | PeerRecord;

const ingressPort: MessageKind<PortConfig> = converted(
  message<Pick<PortConfig, "protocol" | "targetPort" | "publishedPort">>({
    protocol: [2, oneOf(["tcp", "udp", "sctp"])],
    targetPort: [3, uint],
    publishedPort: [4, uint],
  }),
  ({ protocol, targetPort, publishedPort }: PortConfig) => ({ protocol, targetPort, publishedPort }),
  (port) => ({ ...port, mode: "ingress" }),
);

/** First two bytes of an endpoint's MAC address. The other four are its IP address. */
const MAC_HI = 0x0242;
const NO_ADDRESS = "<nil>";
const virtualIp: Kind<number> = as(
  text,
  (addr: number) => (addr === 0 ? NO_ADDRESS : formatIp(addr)),
  (value) => parseIp(value) ?? 0,
);

const endpointRecord = message<EndpointRecord>({
  name: [1, text],
  serviceName: [2, text],
  serviceId: [3, text],
  virtualIp: [4, virtualIp],
  endpointIp: [5, address],
  ingressPorts: [6, list(ingressPort)],
  aliases: [7, list(text)],
  taskAliases: [8, list(text)],
  serviceDisabled: [9, bool],
});

const peerRecord: MessageKind<PeerRecord> = converted(
  message<{ endpoint: Cidr; mac: string; tunnelIp: number }>({
    endpoint: [1, cidr],
    mac: [2, text],
    tunnelIp: [3, address],
  }),
  ({ endpointIp, prefixLen, tunnelIp }: PeerRecord) => ({
    endpoint: { addr: endpointIp, prefixLen },
    mac: formatMac(MAC_HI, endpointIp),
    tunnelIp,
  }),
  ({ endpoint: { addr, prefixLen }, tunnelIp }) => ({ endpointIp: addr, prefixLen, tunnelIp }),
);

const RECORDS: { readonly [K in TableName]: MessageKind<Value> } = {
  endpoint_table: endpointRecord as MessageKind<Value>,
  overlay_peer_table: peerRecord as MessageKind<Value>,
};

/** A node joining or leaving a network. */
export interface NetworkEvent {
  readonly leave: boolean;
  readonly ltime: number;
  readonly node: string;
  readonly networkId: string;
}

const isLeaving = as(
  uint,
  (leave: boolean) => (leave ? 2 : 1),
  (type) => type === 2,
);

const networkEvent = message<NetworkEvent>({
  leave: [1, isLeaving],
  ltime: [2, long],
  node: [3, text],
  networkId: [4, text],
});

/** A node joining or leaving the cluster. */
export interface NodeEvent {
  readonly leave: boolean;
  readonly ltime: number;
  readonly node: string;
}

const nodeEvent = message<NodeEvent>({ leave: [1, isLeaving], ltime: [2, long], node: [3, text] });

/** Wire form of a table event, in which the value is an encoded message. */
interface TableMessage extends Omit<TableEvent, "value"> {
  readonly ltime: number;
  readonly value: Uint8Array;
  readonly reapSec: number;
}

const tableMessage = message<TableMessage>({
  kind: [1, oneOf(["create", "update", "delete"], [1, 2, 3])],
  ltime: [2, long],
  owner: [3, text],
  networkId: [4, text],
  table: [5, text as Kind<TableName>],
  key: [6, text],
  value: [7, blob],
  reapSec: [8, uint],
});

/** A decoded table event. */
export interface TableRecord {
  readonly event: TableEvent;
  readonly ltime: number;
  /** Remaining lifetime of a tombstone in seconds, or 0 for a live record. */
  readonly reapSec: number;
  /** Network, table and key. */
  readonly id: string;
  /** The encoded message, kept for rebroadcast. */
  readonly bytes: Uint8Array;
}

type RecordKey = Pick<TableEvent, "table" | "networkId" | "key">;
export const recordId = ({ table, networkId, key }: RecordKey): string => `${networkId}/${table}/${key}`;

export interface BulkSync {
  readonly ltime: number;
  readonly unsolicited: boolean;
  readonly node: string;
  readonly networks: readonly string[];
  readonly payload: Uint8Array;
}

const bulkSync = message<BulkSync>({
  ltime: [1, long],
  unsolicited: [2, bool],
  node: [3, text],
  networks: [4, list(text)],
  payload: [5, blob],
});

export interface PushPull {
  readonly ltime: number;
  readonly networks: readonly NetworkEvent[];
  readonly node: string;
}

const pushPull = message<PushPull>({
  ltime: [1, long],
  networks: [
    2,
    list(
      message<NetworkEvent>({ networkId: [1, text], ltime: [2, long], node: [3, text], leave: [4, bool] }),
    ),
  ],
  node: [3, text],
});

const envelope = message<{ type: number; data: Uint8Array }>({ type: [1, uint], data: [2, blob] });

/** Returns the encoded size of a length-delimited field: tag, length and payload. */
function fieldLength(length: number): number {
  let head = 2;
  for (let left = length >>> 7; left > 0; left >>>= 7) head++;
  return head + length;
}

/** Writes a field's tag and length, and returns the offset of its payload. */
function putFieldHeader(bytes: Uint8Array, start: number, no: number, length: number): number {
  let at = start;
  bytes[at++] = (no << 3) | 2;
  let left = length;
  for (; left > 127; left >>>= 7) bytes[at++] = (left & 127) | 128;
  bytes[at++] = left;
  return at;
}

/** Decodes the envelopes in a compound message. Each is field 1 of its own wrapper message. */
function readCompound(compound: Uint8Array, cache: CodecCache): DbMessage[] {
  const found: DbMessage[] = [];
  for (let at = 0; at < compound.length;) {
    let length = 0;
    for (let field = 0; field < 2; field++) {
      // Skip the tag.
      at++;
      length = 0;
      let shift = 0;
      for (; compound[at] > 127; shift += 7) length |= (compound[at++] & 127) << shift;
      length |= compound[at++] << shift;
    }
    for (const message of readMessages(compound.subarray(at, at + length), cache)) found.push(message);
    at += length;
  }
  return found;
}

const TYPE = { network: 1, table: 2, pushPull: 3, bulkSync: 4, compound: 5, node: 6 } as const;

export const encodeNetworkEvent = (event: NetworkEvent): Uint8Array =>
  envelope.encode({ type: TYPE.network, data: networkEvent.encode(event) });
export const encodeNodeEvent = (event: NodeEvent): Uint8Array =>
  envelope.encode({ type: TYPE.node, data: nodeEvent.encode(event) });
/** Lifetime of a tombstone (reapEntryInterval). */
export const REAP_SEC = 1800;

/** Encodes a table event. A tombstone's lifetime defaults to the full {@link REAP_SEC}. */
export function encodeTableEvent(
  event: TableEvent,
  ltime: number,
  reapSec = event.kind === "delete" ? REAP_SEC : 0,
): Uint8Array {
  const value = RECORDS[event.table].encode(event.value);
  return envelope.encode({
    type: TYPE.table,
    data: tableMessage.encode({ ...event, ltime, value, reapSec }),
  });
}

/** Returns the record for a table event, including its encoding. */
export const tableRecord = (event: TableEvent, ltime: number, cache: CodecCache): TableRecord =>
  cache.get(DECODE_RECORD, encodeTableEvent(event, ltime)).record;

export const encodeBulkSync = (sync: BulkSync): Uint8Array =>
  envelope.encode({ type: TYPE.bulkSync, data: bulkSync.encode(sync) });

/** Encodes envelopes as one compound message. They can be whole tables, so each is copied only once. */
export function encodeCompound(messages: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const one of messages) length += fieldLength(fieldLength(one.length));
  const bytes = new Uint8Array(2 + (length === 0 ? 0 : fieldLength(length)));
  bytes[0] = 8;
  bytes[1] = TYPE.compound;
  let at = length === 0 ? 2 : putFieldHeader(bytes, 2, 2, length);
  for (const one of messages) {
    at = putFieldHeader(bytes, at, 1, fieldLength(one.length));
    at = putFieldHeader(bytes, at, 1, one.length);
    bytes.set(one, at);
    at += one.length;
  }
  return bytes;
}

export const encodePushPull = (state: PushPull): Uint8Array =>
  envelope.encode({ type: TYPE.pushPull, data: pushPull.encode(state) });

export type DbMessage =
  | { readonly kind: "node"; readonly event: NodeEvent }
  | { readonly kind: "network"; readonly event: NetworkEvent }
  | { readonly kind: "table"; readonly record: TableRecord }
  | { readonly kind: "state"; readonly state: PushPull }
  | { readonly kind: "sync"; readonly sync: BulkSync };

/** Nodes share the cached results, so the events in them are frozen. */
const DECODE_ENVELOPE: Cacheable<readonly DbMessage[]> = { slots: 1024, compute: readMessages };

/** Returns all messages in an envelope. */
export const dbMessages = (bytes: Uint8Array, cache = NO_CACHE): readonly DbMessage[] =>
  cache.get(DECODE_ENVELOPE, bytes);

/** Every node receives each record from many peers, almost always as the same bytes. All share one frozen object. */
const DECODE_RECORD: Cacheable<DbMessage & { kind: "table" }> = {
  slots: 16384,
  compute: (bytes) => {
    const { ltime, value, reapSec, ...fields } = tableMessage.decode(envelope.decode(bytes).data);
    // A capture may contain tables that are not modelled.
    const event = { ...fields, value: RECORDS[fields.table]?.decode(value) };
    return { kind: "table", record: deepFreeze({ event, ltime, reapSec, id: recordId(event), bytes }) };
  },
};

/** Freezes a value recursively, except for typed arrays, which cannot be frozen. */
function deepFreeze<T>(value: T): T {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return value;
  for (const part of Object.values(value)) deepFreeze(part);
  return Object.freeze(value);
}

function readMessages(bytes: Uint8Array, cache: CodecCache): readonly DbMessage[] {
  if (bytes[1] === TYPE.table) return [cache.get(DECODE_RECORD, bytes)];
  const { type, data } = envelope.decode(bytes);
  switch (type) {
    case TYPE.node:
      return [{ kind: "node", event: deepFreeze(nodeEvent.decode(data)) }];
    case TYPE.network:
      return [{ kind: "network", event: deepFreeze(networkEvent.decode(data)) }];
    case TYPE.pushPull:
      return [{ kind: "state", state: deepFreeze(pushPull.decode(data)) }];
    case TYPE.bulkSync:
      return [{ kind: "sync", sync: bulkSync.decode(data) }];
    case TYPE.compound:
      return readCompound(data, cache);
    default:
      return [];
  }
}
