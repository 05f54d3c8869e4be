/** Parses the arguments of `wg set` and the files of `wg setconf` (wireguard-tools 1.0.20210914 config.c). */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { WgChange, WgPeerChange } from "../../../engine/ctl/wireguard.ts";
import { KEY_LEN } from "../../../engine/drivers/wireguard/noise.ts";
import { type IpFamily, ipNetwork, parseIp } from "../../../engine/wire/ip-address.ts";
import { addressesIfAny } from "../../../host/dns/resolver.ts";
import { requireIp6 } from "../../../host/ipv6.ts";
import type { Coroutine } from "../../../host/process.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { parseKey } from "./keys.ts";

type Mutable<T> = { -readonly [K in keyof T]?: T[K] };
type PeerChange = Mutable<WgPeerChange> & Pick<WgPeerChange, "publicKey">;

const usageError = (text: string): UsageError => new UsageError(text, 1);

const NO_KEY = new Uint8Array(KEY_LEN);

/** Receives warnings from the parser. */
export type Warn = (text: string) => void;

/**
 * Parses the arguments after the interface name. Secret keys are read from files, which keeps them out of the
 * process list.
 */
export function* parseSetArgs(
  argv: readonly string[],
  context: ToolContext,
  warn: Warn,
): Coroutine<WgChange> {
  const change: Mutable<WgChange> = {};
  const peers: PeerChange[] = [];
  const remaining = [...argv];
  while (remaining.length > 0) {
    const option = remaining.shift()!;
    const peer = peers.at(-1);
    const value = remaining[0];
    const needsValue = option !== "remove";
    const isKnown = peer === undefined ? DEVICE_OPTIONS.has(option) : PEER_OPTIONS.has(option);
    if (!isKnown || (needsValue && value === undefined)) throw usageError(`Invalid argument: ${option}`);
    if (needsValue) remaining.shift();
    if (option === "peer") peers.push({ publicKey: parseKey(value) });
    else if (peer === undefined)
      setDevice(change, option, option === "private-key" ? keyFile(value, context) : value);
    else if (option === "remove") peer.isRemoved = true;
    else if (option === "preshared-key") peer.presharedKey = keyOfFile(keyFile(value, context));
    else yield* setPeer(peer, option, value.replace(/\s/g, ""), context, warn);
  }
  return { ...change, peers };
}

const DEVICE_OPTIONS: ReadonlySet<string> = new Set(["listen-port", "fwmark", "private-key", "peer"]);
const PEER_OPTIONS: ReadonlySet<string> = new Set(
  "peer remove preshared-key endpoint persistent-keepalive allowed-ips".split(" "),
);

/** Maps configuration file keys to the equivalent `wg set` options. */
const DEVICE_KEYS: Readonly<Record<string, string>> = {
  listenport: "listen-port",
  fwmark: "fwmark",
  privatekey: "private-key",
};
const PEER_KEYS: Readonly<Record<string, string>> = {
  endpoint: "endpoint",
  publickey: "public-key",
  allowedips: "allowed-ips",
  persistentkeepalive: "persistent-keepalive",
  presharedkey: "preshared-key",
};

/** Parses a configuration file. If `replace` is set, omitted settings are reset to their defaults. */
export function* parseConfigFile(
  text: string,
  replace: boolean,
  context: ToolContext,
  warn: Warn,
): Coroutine<WgChange> {
  const change: Mutable<WgChange> = replace
    ? { privateKey: NO_KEY, port: 0, fwmark: 0, replacesPeers: true }
    : {};
  const peers: PeerChange[] = [];
  let section = "";
  for (const raw of text.split("\n")) {
    const line = raw.replace(/#.*/, "").replace(/\s/g, "");
    if (line === "") continue;
    if (/^\[(?:interface|peer)\]$/i.test(line)) {
      section = line.toLowerCase();
      if (section === "[peer]") peers.push({ publicKey: NO_KEY, replacesAllowedIps: true });
      continue;
    }
    const [key, ...rest] = line.split("=");
    const value = rest.join("=");
    const option = (section === "[peer]" ? PEER_KEYS : section === "" ? {} : DEVICE_KEYS)[key.toLowerCase()];
    if (option === undefined || value === "") throw usageError(`Line unrecognized: \`${shownLine(line)}'`);
    const peer = peers.at(-1);
    if (section !== "[peer]" || peer === undefined) setDevice(change, option, value);
    else if (option === "public-key") peer.publicKey = parseKey(value);
    else if (option === "preshared-key") peer.presharedKey = parseKey(value);
    else yield* setPeer(peer, option, value, context, warn);
  }
  if (peers.some(({ publicKey }) => publicKey === NO_KEY)) throw usageError("A peer is missing a public key");
  return { ...change, peers };
}

/** wg prints the whole line. A line that is not a plain setting may hold a password, so only its name is shown. */
const shownLine = (line: string): string =>
  /^[a-z]+(?:=(?:[\d.,:/]*|true|false|off|auto))?$|^\[\w+\]?$|^(?:address|allowedips|dns)=[\w.,:/-]*$/i.test(
    line,
  )
    ? line
    : `${/^[a-z]{1,24}[=:]/i.exec(line)?.[0] ?? ""}...`;

function setDevice(change: Mutable<WgChange>, option: string, value: string): void {
  if (option === "private-key") change.privateKey = keyOfFile(value);
  else if (option === "listen-port") change.port = portOf(value);
  else {
    const mark = /^off$/i.test(value) ? 0 : /^(?:0x[0-9a-f]+|\d+)$/i.test(value) ? Number(value) : -1;
    if (mark < 0 || mark > 0xffffffff)
      throw usageError(`Fwmark is neither 0/off nor 0-0xffffffff: \`${value}'`);
    change.fwmark = mark | 0;
  }
}

function portOf(text: string): number {
  const port = /^\d+$/.test(text) ? Number(text) : -1;
  if (port < 0 || port > 65535) throw usageError(`Servname not supported for ai_socktype: \`${text}'`);
  return port;
}

function* setPeer(
  peer: PeerChange,
  option: string,
  value: string,
  context: ToolContext,
  warn: Warn,
): Coroutine<void> {
  if (option === "endpoint") peer.endpoint = yield* endpointOf(value, context);
  else if (option === "allowed-ips") {
    peer.replacesAllowedIps = true;
    const found = value === "" ? [] : value.split(",").map((text) => allowedIp(text, context.ns, warn));
    peer.allowedIps = [...(peer.allowedIps ?? []), ...found.filter((one) => one !== null)];
  } else {
    const seconds = /^off$/i.test(value) ? 0 : /^\d+$/.test(value) ? Number(value) : -1;
    if (seconds < 0 || seconds > 65535)
      throw usageError(`Persistent keepalive interval is neither 0/off nor 1-65535: \`${value}'`);
    peer.keepaliveSec = seconds;
  }
}

/** Parses an allowed IP prefix. For IPv6 in a lab without it, it warns and returns null. */
function allowedIp(
  text: string,
  ns: NetNs,
  warn: Warn,
): { addr: number; bits: number; family: IpFamily } | null {
  const [ip, mask, ...more] = text.split("/");
  const family = /^[0-9a-f:.]*:[0-9a-f:.]*$/i.test(ip) ? 6 : 4;
  const maxBits = family === 6 ? 128 : 32;
  if (family === 6 && ns.ipv6 === null) {
    warn(`meshwire: not modelled: the IPv6 allowed IP ${text}\n`);
    return null;
  }
  const addr = parseIp(ip);
  if (addr === null) throw usageError(`Unable to parse IP address: \`${ip}'`);
  const bits = mask === undefined ? maxBits : /^\d+$/.test(mask) ? Number(mask) : -1;
  if (bits < 0 || bits > maxBits || more.length > 0)
    throw usageError(`AllowedIP is not in the correct format: \`${text}'`);
  if (ipNetwork(addr, bits) !== addr) warn(`Warning: AllowedIP has nonzero host part: ${ip}/${mask}\n`);
  return { addr, bits, family };
}

function* endpointOf(text: string, { process }: ToolContext): Coroutine<{ addr: number; port: number }> {
  if (/^\[|:.*:/.test(text)) requireIp6(process.ns, "wg: IPv6 endpoints");
  if (text.startsWith("[") && !text.includes("]"))
    throw usageError(`Unable to find matching brace of endpoint: \`${text}'`);
  const at = text.lastIndexOf(":");
  if (at <= text.indexOf("]") || at === text.length - 1)
    throw usageError(`Unable to find port of endpoint: \`${text}'`);
  const port = portOf(text.slice(at + 1));
  const host = text.slice(0, at).replace(/^\[(.*)\]$/, "$1");
  if (/^fe80:/i.test(host)) throw new NotModelledError(`wg: the link-local endpoint ${text}`);
  const literal = parseIp(host);
  if (literal !== null) return { addr: literal, port };
  const [addr] = yield* addressesIfAny(process, host);
  if (addr === undefined) throw usageError(`Name or service not known: \`${text}'`);
  return { addr, port };
}

/** Reads a key file. An empty file removes the key. */
function keyFile(name: string, { files }: ToolContext): string {
  const text = name === "/dev/null" ? "" : files.get(name);
  if (text === undefined) throw usageError("fopen: No such file or directory");
  const [key] = text.split("\n");
  if (text !== "" && key.length < 44) throw usageError("Invalid length key in key file");
  return key;
}

const keyOfFile = (text: string): Uint8Array => (text === "" ? NO_KEY : parseKey(text));
