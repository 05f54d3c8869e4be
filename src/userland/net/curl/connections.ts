/**
 * curl's connection cache: requests to the same host and port reuse a connection (lib/url.c,
 * lib/conncache.c).
 */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import {
  formatIp,
  formatIpPort,
  type IpAddr,
  ipFamily,
  isIp6,
  parseIp,
} from "../../../engine/wire/ip-address.ts";
import { addressesIfAny, familyOption } from "../../../host/dns/resolver.ts";
import { tryAddresses } from "../../../host/happy-eyeballs.ts";
import { bareHost, literalOf, zoneOf } from "../../../host/host-text.ts";
import { KEY_HINT, rejectIp6 } from "../../../host/ipv6.ts";
import type { Machine } from "../../../host/machine.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { closeSocket, connectTcp, isConnected } from "../../../host/socket.ts";
import { SysError, strerror } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { noteLocalhost } from "../localhost-note.ts";
import type { CurlArgs } from "./args.ts";
import type { Url } from "./request.ts";
import { secure } from "./tls.ts";
import type { Transfer } from "./write-out.ts";

export class CurlError extends Error {
  readonly status: number;
  constructor(status: number, message: string) {
    super(message);
    this.name = "CurlError";
    this.status = status;
  }
}

export const millis = (ns: number): number => Math.floor(ns / 1e6);

export interface Connection {
  readonly sk: TcpSock;
  /** Connection number in -v output, from 0. */
  readonly index: number;
  /** Host name in -v output. */
  readonly name: string;
}

/** The endpoint to connect to, after `--connect-to`. */
type Destination = Pick<Url, "host" | "port">;

export class Connections {
  private readonly args: CurlArgs;
  private readonly context: ToolContext;
  private readonly idle = new Map<string, Connection>();
  /** DNS cache, keyed by `HOST:PORT`. */
  private readonly resolved = new Map<string, readonly number[]>();
  private hasLoaded = false;
  private opened = 0;
  private current: Connection | null = null;

  constructor(args: CurlArgs, context: ToolContext) {
    this.args = args;
    this.context = context;
  }

  /** Returns an idle or new connection to the URL's host. Throws CurlError. */
  *acquire(url: Url, transfer: Transfer): Coroutine<Connection> {
    this.loadResolved(transfer);
    const key = originOf(url);
    const known = this.idle.get(key);
    this.idle.delete(key);
    if (known !== undefined && isConnected(known.sk)) {
      this.info(transfer, `Found bundle for host: ${addressOf(this.context.process)} [serially]`);
      this.info(transfer, "Can not multiplex, even if we wanted to");
      this.info(transfer, `Re-using existing connection #${known.index} with host ${url.host}`);
      this.current = known;
      recordConnection(known.sk, transfer);
      return known;
    }
    if (known !== undefined) {
      this.info(transfer, `Connection ${known.index} seems to be dead`);
      this.info(transfer, `Closing connection ${known.index}`);
      closeSocket(this.context.process, known.sk);
    }
    const index = this.opened++;
    const destination = this.destinationOf(url, transfer);
    const sk = yield* this.connect(destination, transfer);
    transfer.connects++;
    // With --connect-to, curl prints a null pointer in place of the name.
    const name = destination.host === bareHost(url.host) ? destination.host : "(nil)";
    this.current = { sk, index, name };
    this.info(transfer, `Connected to ${name} (${formatIp(sk.daddr)}) port ${destination.port} (#${index})`);
    recordConnection(sk, transfer);
    if (url.scheme === "http") return this.current;
    const info = (text: string): void => this.info(transfer, text);
    const failure = yield* secure(sk, url, transfer, {
      ...this.deadlines(transfer),
      args: this.args,
      context: this.context,
      info,
    });
    if (failure !== null) throw new CurlError(...failure);
    return this.current;
  }

  /** Returns the absolute times in ns at which the transfer (`overall`) and the attempt to connect (`limit`) end. */
  private deadlines({ startNs }: Transfer): { overall: number; limit: number } {
    const { maxTimeSec, connectTimeoutSec } = this.args;
    return {
      overall: startNs + (maxTimeSec || Infinity) * SEC,
      limit: startNs + (connectTimeoutSec || 300) * SEC,
    };
  }

  /**
   * Releases a connection after a complete response. `closes` means that the server does not keep it alive.
   */
  release(connection: Connection, url: Url, closes: boolean, transfer: Transfer): void {
    const { index, sk, name } = connection;
    this.current = null;
    if (closes) this.info(transfer, `Closing connection ${index}`);
    else this.info(transfer, `Connection #${index} to host ${name} left intact`);
    if (closes) closeSocket(this.context.process, sk);
    else this.idle.set(originOf(url), connection);
  }

  /** Closes the connection of a failed transfer. */
  abandon(transfer: Transfer): void {
    if (this.opened > 0) this.info(transfer, `Closing connection ${this.opened - 1}`);
    if (this.current !== null) closeSocket(this.context.process, this.current.sk);
    this.current = null;
  }

  close(): void {
    for (const { sk } of this.idle.values()) closeSocket(this.context.process, sk);
    this.idle.clear();
  }

  private info(transfer: Transfer, text: string): void {
    transfer.stderr += transfer.progress.until(this.context.machine.kernel.sim.now);
    if (this.args.verbose) transfer.stderr += `* ${text}\n`;
  }

  /**
   * Applies `--resolve`: `HOST:PORT:ADDRESS[,ADDRESS]` adds an entry and `-HOST:PORT` removes one. Throws
   * CurlError.
   */
  private loadResolved(transfer: Transfer): void {
    if (this.hasLoaded) return;
    this.hasLoaded = true;
    for (const entry of this.args.resolve) {
      const [, sign, key, list] = /^([+-]?)([^:]+:\d+)(?::(.+))?$/.exec(entry) ?? [];
      if (this.context.ns.ipv6 === null) for (const text of list?.split(",") ?? []) rejectIp6(text, KEY_HINT);
      const found = list?.split(",").map((text) => parseIp(bareHost(text))) ?? [];
      const isRemoval = sign === "-" && list === undefined;
      if (!isRemoval && (found.length === 0 || found.includes(null)))
        throw new CurlError(49, `Couldn't parse CURLOPT_RESOLVE entry '${entry}'`);
      if (isRemoval) this.resolved.delete(key);
      else {
        this.resolved.set(key, found as number[]);
        this.info(transfer, `Added ${key}:${list} to DNS cache`);
        if (key.startsWith("*:")) this.info(transfer, `RESOLVE ${key} is wildcard, enabling wildcard checks`);
      }
    }
  }

  private destinationOf({ host, port }: Url, transfer: Transfer): Destination {
    for (const entry of this.args.connectTo) {
      const [fromHost, fromPort, toHost = "", toPort = ""] = entry.split(/:(?![^[]*\])/);
      if ((fromHost !== "" && fromHost !== host) || (fromPort !== "" && Number(fromPort) !== port)) continue;
      if (toHost !== "") this.info(transfer, `Connecting to hostname: ${toHost}`);
      if (toPort !== "") this.info(transfer, `Connecting to port: ${toPort}`);
      return { host: bareHost(toHost || host), port: Number(toPort) || port };
    }
    return { host: bareHost(host), port };
  }

  private *addresses({ host, port }: Destination, transfer: Transfer): Coroutine<readonly number[]> {
    const known = this.resolved.get(`${host}:${port}`) ?? this.resolved.get(`*:${port}`);
    if (known !== undefined) {
      this.info(transfer, `Hostname ${host} was found in DNS cache`);
      return known;
    }
    const { process, ns } = this.context;
    const local = localhostAddresses(process.machine, ns, host);
    if (local !== null) return local;
    const family = literalOf(host) === null ? familyOption(ns, this.args.family) : 0;
    const found = yield* addressesIfAny(process, host, family);
    if (found.length === 0) throw new CurlError(6, `Could not resolve host: ${host}`);
    this.resolved.set(`${host}:${port}`, found);
    return found;
  }

  /** Returns the first connection that succeeds. */
  private *connect(url: Destination, transfer: Transfer): Coroutine<TcpSock> {
    const { args, context } = this;
    const { sim } = context.machine.kernel;
    const texts = context.machine.versions.curl;
    const list = (yield* this.addresses(url, transfer)).filter(
      (addr) => args.family === 0 || args.family === ipFamily(addr),
    );
    if (list.length === 0) throw new CurlError(7, texts.refused);
    if (args.family !== 4) noteLocalhost(context, url.host, url.port);
    transfer.lookupNs = sim.now - transfer.startNs;
    const { overall, limit } = this.deadlines(transfer);
    try {
      return yield* tryAddresses(sim, list, Math.min(overall, limit), (addr, turnNs) =>
        this.attempt(addr, turnNs, url, transfer),
      );
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      const spentMs = millis(sim.now - transfer.startNs);
      if (sim.now >= overall) throw new CurlError(28, `Connection timed out after ${spentMs} milliseconds`);
      const text = `Failed to connect to ${url.host}${texts.port}${url.port} after ${spentMs} ms: `;
      if (sim.now >= limit) throw new CurlError(28, `${text}Timeout was reached`);
      throw error.code === "ETIMEDOUT"
        ? new CurlError(28, `${text}Connection timed out`)
        : new CurlError(7, `${text}${texts.refused}`);
    }
  }

  /** Tries one address for at most `turnNs`, and reports the attempt. */
  private *attempt(addr: IpAddr, turnNs: number, url: Destination, transfer: Transfer): Coroutine<TcpSock> {
    const { sim } = this.context.machine.kernel;
    const { overall, limit } = this.deadlines(transfer);
    const startNs = sim.now;
    this.info(transfer, `  Trying ${formatIpPort(addr, url.port)}...`);
    try {
      return yield* this.connectOne(addr, url, Math.min(overall, limit, startNs + turnNs) - sim.now);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      const reason = strerror(error.code);
      if (sim.now >= Math.min(limit, startNs + turnNs) && sim.now < overall)
        this.info(
          transfer,
          `ipv${ipFamily(addr)} connect timeout after ${millis(Math.min(turnNs, limit - transfer.startNs))}ms, move on!`,
        );
      else if (isIp6(addr) && sim.now === startNs && error.code !== "ECONNREFUSED")
        this.info(transfer, `Immediate connect fail for ${formatIp(addr)}: ${reason}`);
      else this.info(transfer, `connect to ${formatIp(addr)} port ${url.port} failed: ${reason}`);
      throw error;
    }
  }

  /** Connects to one address, honouring `--interface` and `--local-port`. */
  private *connectOne(addr: number, { host, port }: Destination, timeoutNs: number): Coroutine<TcpSock> {
    const { args, context } = this;
    const saddr = args.interface === "" ? null : parseIp(args.interface);
    const device =
      args.interface !== "" && saddr === null
        ? devLoad(context.ns, args.interface)
        : zoneOf(context.ns, host);
    if (args.interface !== "" && saddr === null && device === undefined)
      throw new CurlError(45, `Couldn't bind to '${args.interface}'`);
    const [low, high] = args.localPorts ?? [0, 0];
    const { keepAliveSec: sec } = args;
    for (let sport = low; ; sport++)
      try {
        return yield* connectTcp(context.process, addr, port, {
          timeoutNs,
          noDelay: true,
          saddr: saddr ?? 0,
          device,
          sport,
          ...(sec > 0 ? { keepAlive: { idleSec: sec, intervalSec: sec } } : {}),
        });
      } catch (error) {
        if (!(error instanceof SysError) || (error.code !== "EADDRINUSE" && error.code !== "EADDRNOTAVAIL"))
          throw error;
        // Without a source address for IPv6, it is connect() that fails.
        if (isIp6(addr) && saddr === null && error.code === "EADDRNOTAVAIL") throw error;
        if (sport >= high)
          throw new CurlError(
            45,
            `bind failed with errno ${error.code === "EADDRINUSE" ? 98 : 99}: ${strerror(error.code)}`,
          );
      }
  }
}

const originOf = ({ scheme, host, port }: Url): string => `${scheme}://${host}:${port}`;

function recordConnection(sk: TcpSock, transfer: Transfer): void {
  transfer.connectNs = sk.ns.kernel.sim.now - transfer.startNs;
  transfer.remoteIp = formatIp(sk.daddr);
  transfer.remotePort = sk.dport;
  transfer.localIp = formatIp(sk.saddr);
  transfer.localPort = sk.sport;
}

/** Returns a fake heap address for -v output. */
const addressOf = ({ pid }: Process): string =>
  `0x${(0x55d0_0000_02a0 + (pid % 0xffff) * 0x1_0000).toString(16)}`;

/** curl resolves localhost itself, whatever /etc/hosts says. Returns null for another name. */
export function localhostAddresses({ versions }: Machine, ns: NetNs, host: string): number[] | null {
  if (ns.ipv6 === null || !/(?:^|\.)localhost$/i.test(host)) return null;
  return versions.curl.localhost.map((text) => parseIp(text)!);
}
