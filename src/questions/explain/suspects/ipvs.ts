/** The settings of IPVS that a request met. */

import { serviceList } from "../../../engine/ctl/ipvs.ts";
import { formatIpPort, parseIp } from "../../../engine/wire/ip-address.ts";
import { ipvsConntrackFault } from "../../../lab/diagnosis/causes/conntrack.ts";
import { step } from "../../../lab/diagnosis/remedy.ts";
import { withPort } from "../../../lab/diagnosis/wire-packet.ts";
import { tests } from "../../../lab/rules/conditions.ts";
import { isSourceNat } from "../../../lab/rules/view.ts";
import { FORWARD_OPTION } from "../../../userland/net/ipvsadm/render.ts";
import { type Suspect, suspect, type Visit } from "./visit.ts";

function untracked({ lab, hop, isReply }: Visit): Suspect[] {
  const found = !isReply && ipvsConntrackFault(lab, hop, (rule) => isSourceNat(rule) || tests(rule, "state"));
  return found ? [{ ...found, isUnusual: true }] : [];
}

function drainedServers(visit: Visit): Suspect[] {
  const { ns, hop, trail } = visit;
  const { dst, dport } = hop.after;
  const service = serviceList(ns).find(({ key }) => key.addr === parseIp(dst) && key.port === dport);
  const address = `${trail.connection.protocol === "udp" ? "-u" : "-t"} ${withPort(dst, dport)}`;
  return (service?.dests ?? [])
    .filter(({ weight }) => weight === 0)
    .map(({ addr, port, forward }) => {
      const server = formatIpPort(addr, port);
      const predicate = `has the weight 0 for the real server ${server} of ${withPort(dst, dport)}`;
      const line = `ipvsadm -e ${address} -r ${server} ${FORWARD_OPTION[forward]} -w 1`;
      return suspect(visit, "no-backend", false, predicate, step("ipvs", ns, server, line));
    });
}

export const IPVS_FINDERS = [untracked, drainedServers];
