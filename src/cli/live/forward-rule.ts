/** Parses `--forward [HOST:]PORT=ADDRESS:PORT[/udp]` and checks it against the lab. */

import type { AddressInfo } from "node:net";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { formatIpPort, type IpAddr, isIp6, parseIp } from "../../engine/wire/ip-address.ts";
import type { Machine } from "../../host/machine.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { senderOf } from "../../lab/sender.ts";
import { lookUp } from "../../questions/ends.ts";
import { UsageError } from "../../util/errors.ts";

/** The name of the emulated processes that relay, as `ps` and `ss -p` show it. */
export const PROCESS_NAME = "forward";
const LOOPBACK = "127.0.0.1";
const MAX_PORT = 0xffff;
const SYNTAX =
  /^(?:(?:\[([\da-f:.]+)\]|([^:=[\]]+)):)?(\d+)=([^:=/]+|\[[\da-f:.]+\]):(\d+)(?:\/(tcp|udp))?$/i;

/** A value of `--forward`, with the value of the `--from` that applies to it. */
export interface ForwardOption {
  readonly text: string;
  readonly from: string | null;
}

export interface ForwardRule {
  /** The value of `--forward`, for error messages. */
  readonly text: string;
  readonly protocol: "tcp" | "udp";
  /** The real address or host name to listen on. */
  readonly listenHost: string;
  /** The real port; 0 selects a free one. */
  readonly listenPort: number;
  /** The machine and the namespace in which the emulated connections start. */
  readonly machine: Machine;
  readonly ns: NetNs;
  /** The destination in the lab. */
  readonly address: IpAddr;
  readonly port: number;
}

/** The real socket of a rule. */
export interface Listener {
  readonly address: AddressInfo;
  /** Closes the socket and all its connections. */
  close(): void;
}

/** Returns the destination of a rule, such as `10.0.0.1:53/udp`. */
export const destinationText = ({ address, port, protocol }: ForwardRule): string =>
  `${formatIpPort(address, port)}${protocol === "udp" ? "/udp" : ""}`;

/** Returns the error for a value of `--forward`. */
export const forwardError = (text: string, problem: string): UsageError =>
  new UsageError(`--forward ${text}: ${problem}`, 2);

/** Parses an option. Call it after the lab file has run, because that creates the namespaces. Throws UsageError. */
export function parseForward({ text, from }: ForwardOption, live: LiveLab): ForwardRule {
  const match = SYNTAX.exec(text);
  if (match === null)
    throw forwardError(text, "expected [HOST:]PORT=ADDRESS:PORT[/udp], such as 8080=192.168.200.10:8080");
  const [, ip6Host, host, listenPort, target, port, protocol = "tcp"] = match;
  const destination = target.replace(/^\[(.*)\]$/, "$1");
  if (destination.includes(":") && !live.lab.hasIpv6)
    throw forwardError(text, "no machine of the lab has an IPv6 address");
  if (Number(listenPort) > MAX_PORT || Number(port) > MAX_PORT || Number(port) === 0)
    throw forwardError(text, `expected ports from 1 to ${MAX_PORT}`);
  const { machines, spec } = live.lab;
  const available = `available: ${[...machines.keys()].join(", ")}`;
  if (from === null) throw forwardError(text, `add --from MACHINE, where connections start; ${available}`);
  const ns = senderOf(live.lab, from);
  const { name } = ns.kernel;
  const machine = live.lab.machine(name);
  if (machine.isFrozen) throw new UsageError(`--from: the lab file leaves ${name} frozen`, 2);
  // /etc/hosts gives a machine's own name a loopback address, which the routing mesh does not serve.
  const found =
    destination === name || parseIp(destination) !== null ? null : lookUp(live.lab, ns, destination);
  const address =
    parseIp(destination) ??
    (Array.isArray(found) ? found.find((one) => !isIp6(one)) : undefined) ??
    spec.machines.find((one) => one.name === destination)?.nics[0]?.address;
  if (address === 0 && parseIp(destination) === null)
    throw forwardError(text, `${destination} has no IPv4 address on its first NIC; use [ADDRESS] for IPv6`);
  if (address === undefined)
    throw forwardError(text, `${destination} is not an IP address or a machine; ${available}`);
  return {
    text,
    protocol: protocol.toLowerCase() === "udp" ? "udp" : "tcp",
    listenHost: ip6Host ?? host ?? LOOPBACK,
    listenPort: Number(listenPort),
    machine,
    ns,
    address,
    port: Number(port),
  };
}
