/**
 * Checks that containers reach the outside. No lab has the internet, so a request counts once it has left its node, and
 * the check itself hands the node the reply.
 */

import { receiveFrame } from "../../engine/api/send.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import { conntrackList } from "../../engine/ctl/conntrack.ts";
import { ethernet, ip, tcp } from "../../engine/packet/build.ts";
import { encode } from "../../engine/packet/encode.ts";
import { MS } from "../../engine/sim/sim.ts";
import { hopsOf } from "../../engine/trace/hops.ts";
import { formatIp4, formatMac, parseIp4 } from "../../engine/wire/address.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { acceptBeforeDrop, ruleKey } from "../diagnosis/causes/firewall.ts";
import type { Observed } from "../diagnosis/diagnoser.ts";
import { type Fault, fault } from "../diagnosis/failure.ts";
import { newNatRule } from "../diagnosis/new-nat-rule.ts";
import { remedy } from "../diagnosis/remedy.ts";
import {
  type Attachment,
  contains,
  ownerOf,
  routeTo,
  subnetText,
  underlayOf,
} from "../diagnosis/underlay.ts";
import type { Lab, MachineSpec } from "../lab.ts";
import { shortList } from "../reach/wording.ts";
import { tests } from "../rules/conditions.ts";
import { dropRule, dropText, type RuleView } from "../rules/view.ts";
import type { Doubt } from "../verdict.ts";
import type { Evidence } from "./duties.ts";
import type { Finding } from "./finding.ts";
import { lostNatFault, type References } from "./lost-rules.ts";
import {
  type Deviation,
  endOf,
  type Probe,
  REMOTE,
  type Sender,
  sendAll,
  traceOnce,
  type UndiagnosedLoss,
} from "./probe.ts";
import { attachClient, removeClient } from "./probe-client.ts";
import { PROBE_SEQ } from "./probe-packet.ts";

/** Addresses that are reserved for documents and benchmarks. Labs use some of them for their own networks. */
const OUTSIDE = [REMOTE, ...["192.0.2.1", "198.19.255.1"].map((text) => parseIp4(text)!)];
const HTTPS_PORT = 443;
/** Longer than a packet takes from a container to its node's uplink. */
const NODE_NS = 10 * MS;

/** A node's way out, and a temporary container that takes it. */
interface Exit {
  readonly bridge: Attachment;
  readonly client: Attachment;
  readonly uplink: NetDevice;
  /** The int32 address of the next hop, or 0. */
  readonly gateway: number;
}

/** Hands the uplink the SYN-ACK that the server would send for the request from this port. */
function answer(lab: Lab, { client, uplink }: Exit, address: number, sport: number): void {
  const conn = conntrackList(uplink.ns, { proto: IPPROTO_TCP, origSrc: { value: client.addr, mask: -1 } })
    .map((entry) => entry.conn)
    .find(({ origSport, replSrc }) => origSport === sport && replSrc === address);
  if (conn === undefined || uplink.hardHeaderLen === 0) return;
  const segment = tcp({
    sport: conn.replSport,
    dport: conn.replDport,
    flags: "SA",
    seq: 1,
    ack: PROBE_SEQ + 1,
  });
  const packet = ip({ src: formatIp4(address), dst: formatIp4(conn.replDst) }, segment);
  const frame = ethernet({ dst: formatMac(uplink.addrHi, uplink.addrLo) }, packet);
  receiveFrame(uplink, lab.pool.from(encode(frame)));
}

/** Finds a drop inside the node, or a request that left with the container's address. What happens beyond the node is unknown. */
function deviationOf({ bridge, client, uplink }: Exit, observed: Observed): Deviation | null {
  const [{ path }] = observed.packets;
  const hop = hopsOf(path).find(({ machine, netns }) => machine === bridge.machine && netns === "host");
  const isAtLink = path.end?.cause.startsWith("NEIGH_") === true && path.end.place?.name === uplink.name;
  if (path.end?.place?.machine === bridge.machine && !isAtLink && !path.end.byReceiver)
    return endOf(observed, 0);
  if (hop?.after.saddr === client.addr && hop.after.daddr === hop.before.daddr)
    return { ...endOf(observed, 0), cause: "OTHER_SENDER" };
  const reply = observed.packets.findIndex(
    ({ isReply, summary }) => isReply && summary.tcp?.flags.includes("S"),
  );
  const end = observed.packets[reply]?.path.end;
  return end && !end.byReceiver && end.place?.netns === "host" ? endOf(observed, reply) : null;
}

/** Reports whether a rule is about containers or sources, and so may stop this traffic on purpose. */
const isDeliberate = (rule: RuleView, isReply: boolean): boolean =>
  isReply ? tests(rule, "src", "set") : tests(rule, "in", "out", "src", "dst", "set", "dport", "state");

function firewallFault({ bridge, uplink }: Exit, loss: UndiagnosedLoss, rule: RuleView): Fault {
  const { path } = loss.packets[loss.keyPacket];
  const [traffic, match] = loss.isReply
    ? ["the replies to its containers' outgoing connections", { kind: "established" } as const]
    : ["its containers' outgoing connections", { input: bridge.dev.name, output: uplink.name }];
  const verb = rule.action === "REJECT" ? "rejects" : "drops";
  const message = `The firewall of ${bridge.machine} ${verb} ${traffic}: ${dropText(path)}`;
  const found = fault("firewall", bridge.machine, message, acceptBeforeDrop(path, match));
  return { ...found, isFromCluster: true, drop: { rule: ruleKey(rule), traffic } };
}

function masqueradeFault(lab: Lab, { bridge, uplink }: Exit): Fault {
  const subnet = subnetText(bridge);
  const message = `${bridge.machine} does not masquerade the packets of ${subnet}, so they leave ${uplink.name} with a source that replies cannot reach`;
  const traffic = { sources: [subnet], output: uplink.name };
  const rule = newNatRule(lab, bridge.machine, { traffic, action: "masquerade" });
  return { ...fault("firewall", bridge.machine, message, [remedy(rule)]), isFromCluster: true };
}

/** Reports whether the node's router knows the way back to its containers, which then need no NAT on the node. */
function isRoutedBack(lab: Lab, { bridge, client, gateway }: Exit): boolean {
  const router = ownerOf(lab, gateway);
  const back = router && routeTo(router.dev.ns, client.addr);
  return ownerOf(lab, back?.dst.gateway ?? 0)?.machine === bridge.machine;
}

function probeExits(lab: Lab, exits: readonly Exit[], address: number): (UndiagnosedLoss | null)[] {
  const probes = exits.map(
    (exit): Probe => ({
      from: exit.client.dev.ns,
      address,
      proto: IPPROTO_TCP,
      port: HTTPS_PORT,
      judge: (observed) => deviationOf(exit, observed),
    }),
  );
  const sender: Sender = (_, all, firstId) => {
    const errors = sendAll(lab, all, firstId);
    lab.wait(NODE_NS);
    for (const [i, exit] of exits.entries()) answer(lab, exit, address, firstId + i);
    return errors;
  };
  return traceOnce(lab, probes, sender, NODE_NS).map(({ loss }) => loss);
}

const specOf = (lab: Lab, machine: string | undefined): MachineSpec | undefined =>
  lab.spec.machines.find(({ name }) => name === machine);

/** Judges the losses. Traffic that all nodes stop alike may be stopped on purpose. */
function judgeExits(
  lab: Lab,
  exits: readonly Exit[],
  address: number,
  referencesOf: References,
): Required<Evidence> {
  const losses = probeExits(lab, exits, address);
  const worksElsewhere = losses.includes(null);
  const findings: Finding[] = [];
  const warnings: string[] = [];
  const unmasked: string[] = [];
  for (const [i, exit] of exits.entries()) {
    const [loss, { client, bridge }] = [losses[i], exit];
    if (loss === null) continue;
    const report = (fate: string, cause: Fault): number =>
      findings.push({ where: bridge.machine, problem: `container to ${formatIp4(address)}: ${fate}`, cause });
    if (loss.cause === "OTHER_SENDER") {
      if (isRoutedBack(lab, exit)) continue;
      const request = { from: () => client.dev.ns, source: client.addr, address, service: null };
      const lost = lostNatFault(lab, bridge.machine, referencesOf, request);
      const router = specOf(lab, ownerOf(lab, exit.gateway)?.machine);
      const isCertain =
        worksElsewhere || (lost !== null && lost.doubt === undefined) || (router && !router.isInvented);
      if (isCertain) report("leaves with the container's address", lost ?? masqueradeFault(lab, exit));
      else if (specOf(lab, bridge.machine)?.imported) unmasked.push(bridge.machine);
      else
        warnings.push(
          `${bridge.machine} does not masquerade its containers, so its router must route their addresses back`,
        );
      continue;
    }
    const fate = `${loss.isReply ? "reply dropped" : "dropped"}: ${loss.reason}`;
    const rule = loss.cause === "NETFILTER_DROP" ? dropRule(loss.packets[loss.keyPacket].path) : undefined;
    const found = loss.diagnose();
    if (rule === undefined || found.isFromCluster) report(fate, found);
    else if (isDeliberate(rule, loss.isReply) && (loss.isReply || !worksElsewhere))
      warnings.push(
        `the firewall of ${bridge.machine} keeps its containers from the outside: ${loss.reason}`,
      );
    else report(fate, firewallFault(exit, loss, rule));
  }
  const scope = warnings.length === exits.length ? "unused" : "whole";
  return { duty: "egress", scope, findings, warnings, doubts: unmaskedDoubts(unmasked) };
}

const unmaskedDoubts = (names: readonly string[]): Doubt[] =>
  names.slice(0, 1).map(() => ({
    kind: "guessed",
    what: `the containers of ${shortList(names)} call the outside with their own addresses, and the dumps do not show whether the routers route those back`,
    remedy: "call a host outside the cluster from a container, or add the dump of the nodes' router",
  }));

/**
 * Probes from each of the nodes' container bridges. A node without a route to the outside has no such duty. A cause
 * among the `known` findings is not reported twice. Virtual time passes.
 */
export function checkEgress(
  lab: Lab,
  bridges: readonly Attachment[],
  referencesOf: References,
  known: readonly Finding[],
): Evidence {
  const hosts = underlayOf(lab);
  const address = OUTSIDE.find((one) => !hosts.some((host) => contains(host, one))) ?? REMOTE;
  const exits = bridges.flatMap((bridge): Exit | [] => {
    const dst = bridge.dev.isUp ? routeTo(bridge.dev.ns, address)?.dst : undefined;
    if (dst === undefined) return [];
    return { bridge, client: attachClient(bridge, "meshwire-egress"), uplink: dst.dev, gateway: dst.gateway };
  });
  if (exits.length === 0) return { duty: "egress", scope: "unused" };
  const evidence = judgeExits(lab, exits, address, referencesOf);
  for (const { client } of exits) removeClient(client);
  const isKnown = ({ cause }: Finding): boolean =>
    known.some(
      ({ cause: { code, machine, drop } }) =>
        code === cause.code && machine === cause.machine && drop?.rule === cause.drop?.rule,
    );
  const findings = evidence.findings.filter((one) => !isKnown(one));
  return findings.length < evidence.findings.length ? { ...evidence, scope: "part", findings } : evidence;
}
