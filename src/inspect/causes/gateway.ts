/** A NAT gateway with a preset drops the packet. Remedies are settings that its provider offers, or changes on the hosts. */

import { xfrmStateDump } from "../../engine/ctl/xfrm.ts";
import { assumedText } from "../../engine/nat-gateway/assumed.ts";
import { type GatewayRecord, gatewayText } from "../../engine/nat-gateway/decision.ts";
import type { NatGateway } from "../../engine/nat-gateway/gateway.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { UdpSock } from "../../engine/socket/udp-sock.ts";
import { eventOf, eventsOf } from "../../engine/trace/events.ts";
import { formatIp, isIp6 } from "../../engine/wire/ip-address.ts";
import { IPPROTO_ESP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { type Attachment, attachmentsIn, gatewayOn, ownerOf } from "../../lab/network/underlay.ts";
import { portText, protocolOf } from "../../lab/network/wire-packet.ts";
import { udpSockets } from "../../userland/net/socket-table.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import { canSet, timeoutFor } from "../fix/provider-settings.ts";
import { type Remedy, remedy, setGateway } from "../fix/remedy.ts";
import type { CauseCode } from "../types.ts";
import { keepalives } from "./lost-state.ts";
import { doubleNatText, intendedHosts, memberRule, missingForwardFault } from "./port-forward.ts";
import { refusalsIn } from "./table-limit.ts";
import { startsTunnelOn } from "./tunnel-call.ts";

/** The number of ports to give each host: the most that a provider allows. */
const MAX_QUOTA = 64_000;

/** Returns the remedy that changes a setting of a gateway; none if its provider does not offer that. */
export function gatewaySetting(lab: Failure["lab"], machine: string, key: string, value: string): Remedy[] {
  const gateway = gatewayOn(lab, machine);
  return gateway !== null && canSet(gateway, key) ? [remedy(setGateway(machine, key, value))] : [];
}

/** Returns the keys whose values led to a decision. */
function decidingKeys({ event, key, timer }: GatewayRecord): string[] {
  if (event === "flushed") return ["expired"];
  if (event === "filtered") return ["mapping", "filtering"];
  if (timer !== undefined)
    return timer.key === "tcp" || timer.key === "half-closed" ? [timer.key, "expired"] : [timer.key];
  if (key === undefined) return [];
  return event === "ports-exhausted" ? [key, "rest"] : [key];
}

/** Adds the assumed values behind a gateway's decision to its fault. */
function withAssumptions({ lab }: Failure, found: Fault, record: GatewayRecord): Fault {
  const gateway = gatewayOn(lab, found.machine);
  const assumed = gateway && assumedText(gateway.settings, decidingKeys(record));
  return assumed === null ? found : { ...found, message: `${found.message}. This rests on ${assumed}` };
}

function expiredFault(failure: Failure, machine: string, record: GatewayRecord): Fault {
  const { timer, event } = record;
  const start = `The NAT gateway ${machine} has forgotten the connection: ${gatewayText(record)}`;
  if (timer === undefined || event === "flushed")
    return fault("nat-expired", objectAt(machine, "gateway", "mappings"), start);
  const timeoutS = timer.timeoutNs / SEC;
  const idleS = Math.ceil(timeoutS + (timer.endedAgoNs ?? 0) / SEC);
  const longerS = timeoutFor(gatewayOn(failure.lab, machine)!, timer.key, idleS);
  const message = `${start}. Its setting \`${timer.key}\` is the timeout. Keepalives at intervals below ${timeoutS} s keep a mapping`;
  const found = fault("nat-expired", objectAt(machine, "gateway", timer.key), message, [
    ...(longerS === null ? [] : gatewaySetting(failure.lab, machine, timer.key, `${longerS}s`)),
    ...keepalives(failure, timeoutS),
  ]);
  return { ...found, idleLimitSec: timeoutS };
}

function limitText({ outside }: NatGateway, { key }: GatewayRecord): string {
  const refusal = refusalsIn(outside.ns, "gateway", 0).findLast(({ setting }) => setting === key);
  return refusal === undefined ? "" : `. Its setting \`${key}\` allows ${refusal.value}`;
}

function memberFault(failure: Failure): Fault {
  const { lab, machine, wire, packet } = failure;
  const host = ownerOf(lab, wire.daddr);
  const message = `The security group ${machine} has no inbound rule for ${portText(wire)} from ${formatIp(wire.saddr)} to ${host?.machine ?? formatIp(wire.daddr)}: ${packet.path.end!.reason}`;
  return fault(
    "nat-no-mapping",
    objectAt(machine, "forward", `${portText(wire)} ${wire.saddr} ${wire.daddr}`),
    message,
    host === undefined ? [] : [memberRule(failure, host)],
  );
}

/** Reports whether a packet belongs to a tunnel that ends on the gateway itself. */
function isForOwnTunnel({ wire }: Failure, { outside: { ns }, settings }: NatGateway): boolean {
  // A NAT would forward ESP to its inside address, for which the running tunnel has no state.
  if (wire.proto === IPPROTO_ESP)
    return settings.mapping === "none" && xfrmStateDump(ns).some(({ spec }) => spec.saddr === wire.saddr);
  return (
    wire.proto === IPPROTO_UDP &&
    udpSockets(ns).some((sk) => sk instanceof UdpSock && sk.encapRcv !== null && sk.sport === wire.dport)
  );
}

function unmappedFault(failure: Failure, gateway: NatGateway, canOpen = true): Fault {
  const { lab, machine, wire, packet } = failure;
  const outside = attachmentsIn(gateway.outside.ns).find(({ dev }) => dev === gateway.outside)!;
  const owner = ownerOf(lab, wire.daddr);
  const oneToOne = gateway.settings.public.find((one) => one.publicAddr === wire.daddr);
  const itself = isForOwnTunnel(failure, gateway) || startsTunnelOn(failure, machine) ? outside : undefined;
  const behind = oneToOne ? ownerOf(lab, oneToOne.insideAddr) : itself;
  const inside = owner?.machine === machine ? behind : owner;
  const hosts: Attachment[] = inside === undefined ? intendedHosts(failure, outside) : [inside];
  // The ports of a firewall, or of a host's own public address, can be opened with any provider.
  const isFirewall = isIp6(wire.daddr) || oneToOne !== undefined || gateway.settings.mapping === "none";
  const openable = canOpen && (isFirewall || canSet(gateway, "open")) ? hosts : [];
  const doubleNat = inside === undefined ? doubleNatText(failure, hosts) : undefined;
  const message =
    doubleNat ??
    `The gateway ${machine} does not let in ${portText(wire)} for ${formatIp(wire.daddr)}: ${packet.path.end!.reason}`;
  return missingForwardFault(failure, outside, openable, message);
}

/** Returns the gateway that gave a connection a new mapping, and so a new port, after its first one expired. */
function remappedFault(failure: Failure): Fault | null {
  for (const { path } of failure.packets) {
    const decisions = path.trace.records.map((record) => eventOf(record, "gateway")?.decision);
    const index = decisions.findIndex((decision) => decision?.event === "remapped");
    const stop = path.stops.findLast(({ count }) => count <= index);
    if (stop === undefined || path === failure.packets[0].path) continue;
    const record = decisions[index]!;
    return withAssumptions(failure, expiredFault(failure, stop.at.machine, record), record);
  }
  return null;
}

export function gatewayFault(failure: Failure): Fault | null {
  const { lab, machine, reason, packet, wire } = failure;
  const gateway = gatewayOn(lab, machine);
  const record = eventsOf(packet.path.trace.records, "gateway").at(-1)?.decision;
  // For IPv6, a gateway is a firewall in the mangle table.
  if (gateway && isIp6(wire.daddr) && failure.journey.fate.table === "mangle")
    return unmappedFault(failure, gateway);
  if (gateway === null || record === undefined || !reason.startsWith("NAT_"))
    return reason === "NO_SOCKET" ? remappedFault(failure) : null;
  const found = dropFault(failure, gateway, record);
  return found && withAssumptions(failure, found, record);
}

function dropFault(failure: Failure, gateway: NatGateway, record: GatewayRecord): Fault | null {
  const { lab, machine, reason, connection, wire } = failure;
  const set = (key: string, value: string) => gatewaySetting(lab, machine, key, value);
  const detail = gatewayText(record);
  const refusal = (code: CauseCode, message: string, ...remedies: Remedy[][]): Fault =>
    fault(code, objectAt(machine, "gateway", reason), message, remedies.flat());
  switch (reason) {
    case "NAT_NO_MAPPING":
    case "NAT_FILTERED":
      if (record.key === "members") return memberFault(failure);
      return unmappedFault(failure, gateway, record.event !== "private-address");
    case "NAT_EXPIRED":
      return expiredFault(failure, machine, record);
    case "NAT_PORTS_EXHAUSTED":
      if (wire.proto === IPPROTO_ESP) {
        const message = `The NAT gateway ${machine} already translates the ESP of another inside host to ${formatIp(wire.daddr)}, and ESP has no ports to tell them apart`;
        return refusal("nat-no-mapping", message);
      }
      return refusal(
        "ports-exhausted",
        `The NAT gateway ${machine} cannot translate a connection to ${connection.target}: ${detail}${limitText(gateway, record)}`,
        set("quota", String(Math.min(MAX_QUOTA, 16 * gateway.settings.quota))),
        set("ports", "1024-65535"),
        set("per-destination", String(MAX_QUOTA)),
      );
    case "NAT_HAIRPIN":
      return refusal(
        "hairpin",
        `Hairpin NAT: ${machine} does not connect inside hosts by their public address ${formatIp(wire.daddr)}`,
        set("hairpin", "true"),
      );
    case "NAT_PROTOCOL":
      return refusal(
        "nat-no-mapping",
        `The NAT gateway ${machine} cannot map ${portText(wire)}: ${detail}`,
        set("protocols", [...gateway.settings.protocols!, protocolOf(wire)].join(",")),
      );
    case "NAT_ZERO_CSUM":
      return refusal(
        "bad-checksum",
        `The NAT gateway ${machine} drops ${portText(wire)}: ${detail}`,
        set("zero-checksum", "keep"),
      );
    default:
      return null;
  }
}
