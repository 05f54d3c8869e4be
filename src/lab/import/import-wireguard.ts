/**
 * Imports the settings and peers of WireGuard devices. A dump has only public keys, so each one is replaced by a key
 * pair that is derived from it. Two imported nodes therefore accept each other exactly if the real ones do, apart from
 * preshared keys.
 */

import { type WgPeerChange, wgGet, wgSet } from "../../engine/ctl/wireguard.ts";
import { substituteIdentity } from "../../engine/drivers/wireguard/wire-keys.ts";
import { type IpFamily, parseIp } from "../../engine/wire/ip-address.ts";
import { UsageError } from "../../util/errors.ts";
import { type ImportedNs, lineOf } from "./imported-ns.ts";
import { rows } from "./names.ts";
import type { Problems } from "./problems.ts";
import { dumpedListeners } from "./sockets.ts";

/** The persistent keepalive to a peer. It is off until the lab runs, because it starts a handshake. */
export interface Keepalive {
  /** True on exactly one side of each pair of peers. Handshakes that cross both fail. */
  readonly goesFirst: boolean;
  start(): void;
  isConnected(): boolean;
}

export const substituteKey = (realPublicKey: string): Uint8Array =>
  substituteIdentity(realPublicKey).publicKey;

/** Returns the rows of `wg show DEVICE FIELD`. */
const fieldOf = ({ dump }: ImportedNs, device: string, field: string): string[][] =>
  rows(dump.sections.get("wireguard")).flatMap(([name, key, ...values]) =>
    name === device && key === field ? [values] : [],
  );

const settingOf = (at: ImportedNs, device: string, field: string): string | undefined =>
  fieldOf(at, device, field)[0]?.[0];

export const hasWireguardSettings = (at: ImportedNs, device: string): boolean =>
  settingOf(at, device, "public-key") !== undefined;

/** Reports whether the namespace `where` has a UDP socket on the port of a device of `at`. */
export function isBoundIn(where: ImportedNs, at: ImportedNs, device: string): boolean {
  const own = Number(settingOf(at, device, "listen-port"));
  return dumpedListeners(where.dump.sections.get("sockets")?.text ?? "").some(
    ({ protocol, port }) => protocol === "udp" && port === own,
  );
}

function numberOf(text = "off", max = 0xffff): number {
  const value = text === "off" ? 0 : Number(text);
  if (!Number.isInteger(value) || value < 0 || value > max) throw new UsageError(`invalid number ${text}`);
  return value;
}

/** Parses `ADDRESS:PORT` or `ADDRESS/BITS`. Returns nothing for `(none)`, a zone, and IPv6 in a lab without it. */
function addressAndNumber({ ns }: ImportedNs, text: string): [addr: number, number: number, IpFamily][] {
  const [, address = "", separator, number] = /^\[?([\da-f:.]+)\]?([:/])(\d+)$/.exec(text) ?? [];
  const family = address.includes(":") ? 6 : 4;
  const addr = family === 6 && ns.ipv6 === null ? null : parseIp(address);
  const maxBits = family === 6 ? 128 : 32;
  return addr === null ? [] : [[addr, numberOf(number, separator === "/" ? maxBits : undefined), family]];
}

function importDevice(at: ImportedNs, name: string, problems: Problems): Keepalive[] {
  const dev = at.ns.device(name)!;
  const ownKey = settingOf(at, name, "public-key")!;
  const byPeer = (field: string) => new Map(fieldOf(at, name, field).map(([key, value]) => [key, value]));
  const [endpoints, intervals] = [byPeer("endpoints"), byPeer("persistent-keepalive")];
  const keepalives: Keepalive[] = [];
  const peers = fieldOf(at, name, "allowed-ips").map(([key, ...prefixes]): WgPeerChange => {
    const publicKey = substituteKey(key);
    const endpointText = endpoints.get(key) ?? "";
    const [endpoint] = addressAndNumber(at, endpointText).map(([addr, port]) => ({ addr, port }));
    if (endpoint === undefined && endpointText.startsWith("["))
      problems.note(`${at.ns.name} ${name}: skipped the endpoint ${endpointText}: IPv6 is not modelled`);
    const keepaliveSec = numberOf(intervals.get(key));
    if (keepaliveSec > 0 && endpoint !== undefined)
      keepalives.push({
        goesFirst: ownKey < key,
        start: () => wgSet(dev, { peers: [{ publicKey, keepaliveSec }] }),
        isConnected: () =>
          wgGet(dev).peers.some(
            ({ keys, lastHandshakeNs }) => lastHandshakeNs >= 0 && keys.publicKey === publicKey,
          ),
      });
    const allowedIps = prefixes
      .flatMap((text) => addressAndNumber(at, text))
      .map(([addr, bits, family]) => ({ addr, bits, family }));
    return { publicKey, endpoint, allowedIps, keepaliveSec: endpoint === undefined ? keepaliveSec : 0 };
  });
  wgSet(dev, {
    privateKey: ownKey === "(none)" ? undefined : substituteIdentity(ownKey).privateKey,
    port: numberOf(settingOf(at, name, "listen-port")),
    fwmark: numberOf(settingOf(at, name, "fwmark"), 0xffffffff) | 0,
    peers,
  });
  problems.note("WireGuard uses substitute keys and no preshared keys, so only imported peers answer");
  return keepalives;
}

export function importWireguard(at: ImportedNs, problems: Problems): Keepalive[] {
  const keepalives: Keepalive[] = [];
  for (const link of at.links)
    if (at.ns.device(link.ifname)?.ops.kind === "wireguard")
      problems.attempt(lineOf(at, "wireguard"), `${at.ns.name} ${link.ifname}`, () => {
        keepalives.push(...importDevice(at, link.ifname, problems));
      });
  return keepalives;
}
