/**
 * Codecs for values that many swarm objects share (swarmkit api/types.proto; google.protobuf.Timestamp,
 * Duration).
 */

import { SEC } from "../../engine/sim/sim.ts";
import { EPOCH_SECONDS } from "../../engine/sim/wall-clock.ts";
import { type Cidr, formatCidr, parseCidr } from "../../engine/wire/address.ts";
import { formatIp, parseIp } from "../../engine/wire/ip-address.ts";
import { privateLabels } from "../rpc/private-text.ts";
import { as, blob, type Fields, type Kind, long, message, oneOf, text, uint } from "../rpc/protobuf.ts";
import type { EncryptionKey, Meta, Role } from "./objects.ts";

/** First field number of meshwire's extensions. Real SwarmKit messages have no fields in this range. */
export const EXTENSION_FIELD = 100;

const seconds = message<{ seconds: number; nanos: number }>({ seconds: [1, long], nanos: [2, uint] });

/** A duration in ns. */
export const duration: Kind<number> = {
  ...as(
    seconds,
    (ns: number) => ({ seconds: Math.floor(ns / SEC), nanos: ns % SEC }),
    ({ seconds, nanos }) => seconds * SEC + nanos,
  ),
  absent: () => 0,
  isAbsent: (ns) => ns === 0,
};

/** A timestamp in virtual ns, or -1 if unset. */
export const timestamp: Kind<number> = {
  ...as(
    seconds,
    (ns: number) => ({ seconds: EPOCH_SECONDS + Math.floor(ns / SEC), nanos: ns % SEC }),
    ({ seconds, nanos }) => (seconds - EPOCH_SECONDS) * SEC + nanos,
  ),
  absent: () => -1,
  isAbsent: (ns) => ns === -1,
};

/** An int32 address, encoded as `10.0.0.5`. 0 means none. */
export const address: Kind<number> = as(
  text,
  (addr: number) => (addr === 0 ? "" : formatIp(addr)),
  (value) => parseIp(value) ?? 0,
);

/** A prefix, encoded as `10.0.1.5/24`. A length of 0 means none. */
export const cidr: Kind<Cidr> = as(
  text,
  ({ addr, prefixLen }: Cidr) => (prefixLen === 0 ? "" : formatCidr(addr, prefixLen)),
  (value) => {
    const { addr, prefixLen } = parseCidr(value) ?? { addr: 0, prefixLen: 0 };
    return { addr, prefixLen };
  },
);

/** Field numbers of `Meta`, which are the same in every store object. */
export const META: Fields<Meta> = {
  version: [[2, 1, 1], long],
  createdNs: [[2, 2], timestamp],
  updatedNs: [[2, 3], timestamp],
};

export const role: Kind<Role> = oneOf(["worker", "manager"]);

/** A network, log or volume driver. */
export const driver = message<{ name: string; options: ReadonlyMap<string, string> }>({
  name: [1, text],
  options: [2, privateLabels],
});

export const encryptionKey = message<EncryptionKey>({
  subsystem: [1, text as Kind<EncryptionKey["subsystem"]>],
  key: [3, blob],
  lamportTime: [4, long],
});
