/**
 * Calls published ports from containers. Those requests leave through the container's own node, whose rules for them and
 * for their replies no other probe meets.
 */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { protoName } from "../../engine/trace/comment.ts";
import { interfaceLabel } from "../../engine/trace/packet-fate.ts";
import { formatIpPort } from "../../engine/wire/ip-address.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Lab } from "../lab.ts";
import { shortList } from "../reach/wording.ts";
import type { CheckResult, Finding } from "./finding.ts";
import { type Probe, type ProbeLoss, runProbes } from "./probe.ts";
import { arrivalTest, deviationOf } from "./service-probe.ts";

/** A port at an int32 address of a node, and the container that calls it. */
export interface OutboundCall {
  readonly client: NetNs;
  readonly node: string;
  readonly address: number;
  /** IPPROTO_TCP or IPPROTO_UDP. */
  readonly proto: number;
  readonly port: number;
}

function probeOf(from: NetNs, { address, proto, port }: OutboundCall): Probe {
  const probe = { from, address, proto, port };
  return {
    ...probe,
    passes: arrivalTest(probe, false),
    expect: (observed) => deviationOf(probe, false, observed),
  };
}

/** Blocking the requests of containers is a usual policy, but admitting a request without its reply is a mistake. */
const isPolicy = ({ cause, isReply }: ProbeLoss): boolean => cause === "NETFILTER_DROP" && !isReply;

const pathKey = ({ client, address, proto, port }: OutboundCall): string =>
  `${client.kernel.name} ${address} ${proto} ${port}`;

function policyWarning(blocked: readonly (OutboundCall & { reason: string })[]): string {
  const [{ client, reason }] = blocked;
  const targets = blocked.map(({ node, proto, port }) => `${port}/${protoName(proto)} of ${node}`);
  return `the firewall of ${client.kernel.name} keeps its containers from ${shortList([...new Set(targets)])}: ${reason}`;
}

/** Reports the calls that fail on the client's own node, although that node itself reaches the port. Virtual time passes. */
export function checkOutbound(
  lab: Lab,
  calls: readonly OutboundCall[],
): Required<Pick<CheckResult, "findings" | "warnings">> {
  const paths = groupBy(calls, pathKey).map(([first]) => first);
  const losses = runProbes(lab, [
    ...calls.map((call) => probeOf(call.client, call)),
    ...paths.map((call) => probeOf(call.client.kernel.initNs, call)),
  ]);
  const open = new Set(paths.filter((_, i) => losses[calls.length + i] === null).map(pathKey));
  const findings: Finding[] = [];
  const blocked: (OutboundCall & { reason: string })[] = [];
  for (const [i, call] of calls.entries()) {
    const [loss, { client, node, address, port }] = [losses[i], call];
    const { name } = client.kernel;
    const hasEnded = !client.kernel.namespaces.includes(client);
    if (loss?.place?.machine !== name || !open.has(pathKey(call)) || hasEnded) continue;
    if (isPolicy(loss)) blocked.push({ ...call, reason: loss.reason });
    else if (node !== name && loss.fault.code !== "unknown") {
      const fate = `${loss.isReply ? "reply dropped" : "dropped"} at ${interfaceLabel(loss.place)}`;
      const problem = `${client.name} to ${formatIpPort(address, port)}: ${fate}: ${loss.reason}`;
      findings.push({ where: name, problem, cause: loss.fault });
    }
  }
  const distinct = groupBy(findings, ({ where, cause }) => `${where} ${cause.drop?.rule ?? cause.message}`);
  return {
    findings: distinct.map(([first]) => first),
    warnings: groupBy(blocked, ({ client, reason }) => `${client.kernel.name} ${reason}`).map(policyWarning),
  };
}
