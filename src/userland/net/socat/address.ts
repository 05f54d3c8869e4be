/** Parses the addresses of `socat` 1.7.4: `TYPE:PARAMETERS,OPTION,OPTION=VALUE`. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import type { PmtuDiscovery } from "../../../engine/socket/sock.ts";
import { type IpFamily, parseIp } from "../../../engine/wire/ip-address.ts";
import type { FamilyHint } from "../../../host/dns/resolver.ts";
import { bareHost, splitHostPort } from "../../../host/host-text.ts";
import { KEY_HINT, rejectIp6, requireIp6 } from "../../../host/ipv6.ts";
import type { KeepAlive } from "../../../host/socket.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";

/** KeepAlive fields by option name. */
const KEEPALIVE_OPTIONS: Readonly<Record<string, keyof KeepAlive>> = {
  keepidle: "idleSec",
  keepintvl: "intervalSec",
  keepcnt: "probes",
};

export class SocketOptions {
  bindAddr: number = 0;
  /** IPV6_V6ONLY, if it is given. */
  isIp6Only?: boolean;
  bindPort: number = 0;
  reuseAddr: boolean = false;
  discovery: PmtuDiscovery | -1 = -1;
  ttl: number = 0;
  tos: number = 0;
  /** SO_LINGER with a zero timeout, so that closing sends RST. */
  reset: boolean = false;
  /** Whether a child process serves each peer. */
  fork: boolean = false;
  device: string = "";
  /** Whether EOF from the other address is not forwarded (shut-none). */
  staysOpen: boolean = false;
  noDelay: boolean = false;
  /** Whether TCP keepalive is on. `keepAlive` holds its timers. */
  useKeepAlive: boolean = false;
  keepAlive: KeepAlive = {};
  /** The time limit of a TCP connection attempt, in ns. */
  connectTimeoutNs?: number;
  /** Whether the socket passes ESP to IPsec, as that of an IKE daemon does. */
  receivesEsp?: boolean;
}

export type Address =
  | { readonly kind: "stdio" }
  | { readonly kind: "pipe" }
  | {
      readonly kind: "file";
      readonly path: string;
      readonly truncate: boolean;
      readonly append: boolean;
      /** Maximum bytes to read, or -1 for all. */
      readonly readBytes: number;
    }
  | {
      readonly kind: "tcp" | "udp" | "udp-sendto";
      /** An address or a name, which is resolved when the endpoint is opened. */
      readonly host: string;
      /** 4 if the address type only looks up IPv4 addresses. */
      readonly family: FamilyHint;
      readonly preferred: IpFamily;
      readonly port: number;
      readonly options: SocketOptions;
    }
  | {
      readonly kind: "tcp-listen" | "udp-listen" | "udp-recv" | "udp-recvfrom";
      readonly family: FamilyHint;
      readonly port: number;
      readonly options: SocketOptions;
    };

export function usage(text: string): UsageError {
  return new UsageError(`socat[1] E ${text}`, 1);
}

/** Address types by name. */
const KINDS: ReadonlyMap<string, Address["kind"]> = new Map([
  ...["-", "STDIO", "STDIN", "STDOUT"].map((name) => [name, "stdio"] as const),
  ...["OPEN", "FILE", "GOPEN", "CREATE", "CREAT"].map((name) => [name, "file"] as const),
  ...["PIPE", "FIFO", "ECHO"].map((name) => [name, "pipe"] as const),
  ...["TCP", "TCP4", "TCP-CONNECT", "TCP4-CONNECT"].map((name) => [name, "tcp"] as const),
  ...["TCP-LISTEN", "TCP4-LISTEN", "TCP-L", "TCP4-L"].map((name) => [name, "tcp-listen"] as const),
  ...["UDP", "UDP4", "UDP-CONNECT", "UDP4-CONNECT"].map((name) => [name, "udp"] as const),
  ...["UDP-LISTEN", "UDP4-LISTEN", "UDP-L", "UDP4-L"].map((name) => [name, "udp-listen"] as const),
  ...["UDP-RECV", "UDP4-RECV"].map((name) => [name, "udp-recv"] as const),
  ...["UDP-RECVFROM", "UDP4-RECVFROM"].map((name) => [name, "udp-recvfrom"] as const),
  ...["UDP-SENDTO", "UDP4-SENDTO", "UDP-DATAGRAM", "UDP4-DATAGRAM"].map(
    (name) => [name, "udp-sendto"] as const,
  ),
]);
export const ADDRESS_TYPES: readonly string[] = [...KINDS.keys()];

/** Socket and file options that have no effect in a lab. */
const IGNORED_OPTIONS: ReadonlySet<string> = new Set(
  "reuseport wronly rdonly rdwr create creat nonblock pf ip4".split(" "),
);

/** `preferred` is the family of `-4` or `-6`, which applies unless the address names one. */
export function parseAddress(text: string, ns: NetNs, preferred: IpFamily): Address {
  const [address, ...options] = text.split(",");
  const [name, ...parameters] = address.split(/:(?![^[]*\])/);
  const digit = /^(?:tcp|udp)([46])/i.exec(name)?.[1] ?? /,pf=(?:ipv?|inet)([46])/i.exec(text)?.[1];
  const listens = /^(?:tcp|udp)-(?:l|recv)/i.test(name);
  const family = Number(digit ?? (listens ? preferred : 0)) as FamilyHint;
  if (family === 6 || /bind=\[/.test(text)) requireIp6(ns, `IPv6 (socat ${name})`);
  const kind =
    KINDS.get(name.toUpperCase().replace(/^(TCP|UDP)6/, "$1")) ?? (name.includes("/") ? "file" : undefined);
  switch (kind) {
    case undefined:
      throw new NotModelledError(`socat ${name}`);
    case "stdio":
    case "pipe": {
      const option = options.find((word) => !IGNORED_OPTIONS.has(word.split("=")[0]));
      if (option !== undefined) throw new NotModelledError(`socat option ${option}`);
      return { kind };
    }
    case "file":
      return KINDS.has(name.toUpperCase())
        ? fileAddress(name.toUpperCase(), parameters.join(":"), options)
        : fileAddress("GOPEN", address, options);
    case "tcp-listen":
    case "udp-listen":
    case "udp-recv":
    case "udp-recvfrom":
      if (kind === "udp-recv" && options.includes("fork"))
        throw usage('parseopts_table(): option "fork" not supported with this address type');
      return { kind, family, port: portOf(parameters[0] ?? ""), options: socketOptions(kind, options) };
    default: {
      if (ns.ipv6 === null) rejectIp6(parameters.slice(0, -1).join(":"), KEY_HINT);
      const [host = "", port = ""] = parameters;
      return {
        kind,
        host: bareHost(host),
        family,
        preferred,
        port: portOf(port),
        options: socketOptions(kind, options),
      };
    }
  }
}

function fileAddress(type: string, path: string, options: readonly string[]): Address {
  let readBytes = -1;
  let truncate = type === "CREATE" || type === "CREAT";
  let append = type === "GOPEN";
  for (const option of options) {
    const [name, value = ""] = option.split("=");
    if (name === "readbytes") readBytes = Number(value);
    else if (name === "trunc") truncate = true;
    else if (name === "append") append ||= value !== "0";
    else if (!IGNORED_OPTIONS.has(name)) throw new NotModelledError(`socat option ${option}`);
  }
  return { kind: "file", path, truncate, append, readBytes };
}

/** SOL_UDP, UDP_ENCAP, and UDP_ENCAP_ESPINUDP as an integer or as its bytes. */
const ESP_IN_UDP = /^(?:17|0x11):(?:100|0x64):(?:[iI]?2|x02000000)$/;

/** Only `setsockopt-listen` applies to a socket that waits for peers. */
function enablesEsp(kind: Address["kind"], name: string, value: string): boolean {
  if (!kind.startsWith("udp") || !ESP_IN_UDP.test(value)) return false;
  if (/^(?:set)?sockopt-listen$/.test(name)) return true;
  if (!/^(?:set)?sockopt(?:-int|-bin)?$/.test(name)) return false;
  if (kind === "udp-recv") throw usage("1 option(s) could not be used");
  return kind === "udp" || kind === "udp-sendto";
}

function socketOptions(kind: Address["kind"], options: readonly string[]): SocketOptions {
  const found = new SocketOptions();
  for (const option of options) {
    const [name, value = ""] = option.split("=");
    if (name === "bind") {
      const [addr, own] = splitHostPort(value);
      if (addr !== "") found.bindAddr = addressOf(addr);
      if (own !== undefined) found.bindPort = portOf(own);
    } else if (name === "sourceport" || name === "sp") found.bindPort = portOf(value);
    else if (name === "mtudiscover" && /^[0-3]$/.test(value))
      found.discovery = Number(value) as PmtuDiscovery;
    else if (name === "ttl" || name === "ip-ttl") found.ttl = Number(value);
    else if ((name === "linger" || name === "so-linger") && value === "0") found.reset = true;
    else if (name === "tos" || name === "ip-tos") found.tos = Number(value);
    else if (name === "so-bindtodevice" || name === "interface" || name === "if") found.device = value;
    else if (name === "connect-timeout") found.connectTimeoutNs = durationOf(option, value);
    else if (name === "ipv6only" || name === "ipv6-v6only") found.isIp6Only = value !== "0";
    else if (name === "reuseaddr") found.reuseAddr = value !== "0";
    else if (enablesEsp(kind, name, value)) found.receivesEsp = true;
    else if (name === "fork") found.fork = true;
    else if (name === "shut-none") found.staysOpen = true;
    else if (name === "nodelay" || name === "tcp-nodelay") found.noDelay = true;
    else if (name === "keepalive" || name === "so-keepalive") found.useKeepAlive = value !== "0";
    else if (name in KEEPALIVE_OPTIONS)
      found.keepAlive = { ...found.keepAlive, [KEEPALIVE_OPTIONS[name]]: Number(value) };
    else if (!IGNORED_OPTIONS.has(name)) throw new NotModelledError(`socat option ${option}`);
  }
  return found;
}

function durationOf(option: string, value: string): number {
  if (!option.includes("=")) throw usage(`option "${option}": value required`);
  const seconds = Number.parseFloat(value);
  if (Number.isNaN(seconds)) throw usage(`parseopts(): missing numerical value of option "${option}"`);
  return Math.round(seconds * SEC);
}

function addressOf(text: string): number {
  const addr = parseIp(text === "localhost" ? "127.0.0.1" : text);
  if (addr === null) throw usage(`getaddrinfo("${text}", "NULL", {...}, {}): Name or service not known`);
  return addr;
}

function portOf(text: string): number {
  const port = Number(text);
  if (!Number.isInteger(port) || port < 1 || port > 65535) throw usage(`parseport("${text}"): invalid port`);
  return port;
}
