/**
 * Codecs for networks and attachments (swarmkit api/objects.proto Network, api/types.proto
 * NetworkAttachment).
 */

import type { Cidr } from "../../../engine/wire/address.ts";
import { address, cidr, EXTENSION_FIELD, META } from "../../api/kinds.ts";
import { type NetworkExtras, VXLAN_ID_LIST } from "../../api/network-extras.ts";
import type { NetworkObject } from "../../api/objects.ts";
import { privateLabels } from "../../rpc/private-text.ts";
import {
  bool,
  converted,
  type Fields,
  type Kind,
  labels,
  list,
  type MessageKind,
  message,
  nullable,
  optional,
  remembered,
  text,
  uint,
} from "../../rpc/protobuf.ts";

const IPV4 = 4;

type NetworkOnWire = Omit<NetworkObject, "subnet" | "prefixLen" | "vni" | "extras"> & {
  readonly ipv6: boolean;
  readonly range: string;
  readonly reserved: ReadonlyMap<string, string>;
  readonly configFrom: string;
  readonly more?: Pick<NetworkExtras, "pools6" | "configOnly">;
  readonly givenRange: string;
  /** Empty if the managers choose the driver. */
  readonly ipamDriver: string;
  readonly driverState: string;
  readonly stateOptions: ReadonlyMap<string, string>;
  readonly givenIpam: string;
  /** 0 if unspecified. */
  readonly family: number;
  readonly pool: Cidr;
};

export const networkExtras = message<NetworkExtras>({
  range: [1, optional(text)],
  reserved: [2, optional(labels)],
  ipv6: [3, optional(bool)],
  pools6: [4, optional(labels)],
  configFrom: [5, optional(text)],
  configOnly: [6, optional(bool)],
});

const FIELDS: Fields<NetworkOnWire> = {
  id: [1, text],
  ...META,
  name: [[3, 1, 1], text],
  labels: [[3, 1, 2], privateLabels],
  driver: [[3, 2, 1], text],
  options: [[3, 2, 2], labels],
  ipv6: [[3, 3], bool],
  internal: [[3, 4], bool],
  ipamDriver: [[3, 5, 1, 1], text],
  wantedSubnet: [[3, 5, 3, 2], nullable(cidr)],
  wantedGateway: [[3, 5, 3, 4], nullable(address)],
  range: [[3, 5, 3, 3], text],
  reserved: [[3, 5, 3, 5], labels],
  configFrom: [[3, 8], text],
  more: [EXTENSION_FIELD, optional(networkExtras)],
  attachable: [[3, 6], bool],
  ingress: [[3, 7], bool],
  driverState: [[4, 1], text],
  stateOptions: [[4, 2], labels],
  givenIpam: [[5, 1, 1], text],
  family: [[5, 3, 1], uint],
  pool: [[5, 3, 2], cidr],
  givenRange: [[5, 3, 3], text],
  gateway: [[5, 3, 4], address],
};
const DRIVERS = [
  [3, 2],
  [3, 5],
  [3, 5, 1],
];

/** The default ingress network names no drivers; user-defined networks do. */
export const network: MessageKind<NetworkObject> = converted(
  message(FIELDS, DRIVERS),
  ({ subnet, prefixLen, vni, extras = {}, ...rest }: NetworkObject) => {
    const isAllocated = vni !== 0;
    const { ipv6 = false, range = "", reserved = new Map(), configFrom = "", ...more } = extras;
    return {
      ...rest,
      ipv6,
      range,
      reserved,
      configFrom,
      more: Object.keys(more).length === 0 ? undefined : more,
      givenRange: isAllocated ? range : "",
      driver: rest.ingress ? "" : rest.driver,
      ipamDriver: rest.ingress ? "" : "default",
      pool: { addr: subnet, prefixLen },
      driverState: isAllocated ? rest.driver : "",
      stateOptions: isAllocated ? new Map([...rest.options, [VXLAN_ID_LIST, String(vni)]]) : new Map(),
      givenIpam: isAllocated ? "default" : "",
      // For a requested subnet, the managers keep the request as given and add the gateway.
      family: isAllocated && rest.wantedSubnet === null ? IPV4 : 0,
      wantedGateway: isAllocated && rest.wantedSubnet !== null ? rest.gateway : rest.wantedGateway,
    };
  },
  ({ pool: { addr, prefixLen }, ipamDriver: _, givenIpam: __, family: ___, givenRange: ____, ...rest }) => {
    const { driverState, stateOptions, ipv6, range, reserved, configFrom, more, ...own } = rest;
    const extras = {
      ...(ipv6 ? { ipv6 } : {}),
      ...(range === "" ? {} : { range }),
      ...(reserved.size === 0 ? {} : { reserved }),
      ...(configFrom === "" ? {} : { configFrom }),
      ...more,
    };
    return {
      ...own,
      ...(Object.keys(extras).length === 0 ? {} : { extras }),
      driver: own.driver || driverState || "overlay",
      subnet: addr,
      prefixLen,
      vni: Number(stateOptions.get(VXLAN_ID_LIST) ?? 0),
    };
  },
);

/** A network embedded in another object: either complete or only its ID. */
export interface NetworkCopy {
  readonly id: string;
}

const idOnly = message<NetworkCopy>({ id: [1, text] });
const whole = remembered(network);

/** Decodes only the ID, because a manager that reads the Raft log already has the networks. */
export const networkCopy: Kind<NetworkCopy> = {
  ...idOnly,
  write: (writer, no, value) =>
    "vni" in value ? whole.write(writer, no, value as NetworkObject) : idOnly.write(writer, no, value),
};

/** An address on a network. */
export interface AttachmentOnWire<N> {
  readonly network: N;
  readonly addresses: readonly Cidr[];
}

export function attachment<N>(kind: Kind<N>): MessageKind<AttachmentOnWire<N>> {
  return message<AttachmentOnWire<N>>({ network: [1, kind], addresses: [2, list(cidr)] });
}

/** Networks by ID, used to embed them in other objects. */
export type Networks = ReadonlyMap<string, NetworkObject>;
export const NO_NETWORKS: Networks = new Map();

export const copyOf = (networks: Networks, id: string): NetworkCopy => networks.get(id) ?? { id };
