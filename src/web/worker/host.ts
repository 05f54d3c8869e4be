/** Examines dumps or a rule file: their answer, their table of ports, and the path of one packet. Each uses a fresh lab. */

import { byCause } from "../../check/duties/finding.ts";
import { answerLines, bySocket } from "../../inspect/reach/hosts/host-text.ts";
import { ruleHostOf } from "../../inspect/reach/hosts/rule-host.ts";
import { addOutside, loadDumps } from "../../lab/file/dumps.ts";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import { loadRuleFiles } from "../../lab/file/rule-host.ts";
import { OUTSIDE } from "../../lab/import/outside.ts";
import { isDumpText } from "../../lab/import/saved-dump.ts";
import { startStandIns } from "../../lab/import/stand-ins.ts";
import { printWarnings } from "../../questions/cause-text.ts";
import { CHECK, isAboutCluster } from "../../questions/check.ts";
import { printProblems } from "../../questions/check-text.ts";
import { colours } from "../../questions/output.ts";
import { answer } from "../../questions/question.ts";
import { REACH } from "../../questions/reach.ts";
import { TRACE } from "../../questions/trace.ts";
import { checkReport } from "../../report/check-report.ts";
import type { Packet } from "../../report/model.ts";
import { pageVerdict } from "../../report/page-verdict.ts";
import { traceReport } from "../../report/report.ts";
import { ScenarioError, UsageError } from "../../util/errors.ts";
import { plural } from "../../util/plural.ts";
import type { HostAnswer, HostFile, HostWalk, PortRow, PortTable } from "../messages.ts";
import { quietSubject } from "./lab-source.ts";
import { portTable } from "./port-table.ts";

const TUNNEL_DROPS: readonly unknown[] = ["VXLAN_BAD_HEADER", "WIREGUARD_BAD_MESSAGE"];

/** Throws ScenarioError and UsageError. */
function load(files: readonly HostFile[]): LoadedLabFile {
  try {
    return isDumpText(files[0].text) ? loadDumps(files, null) : loadRuleFiles(files, null)[0];
  } catch (error) {
    if (!(error instanceof ScenarioError) || files.some(({ name }) => name === error.file)) throw error;
    // The place is in the lab file that joins the dumps, which the user does not have.
    throw new UsageError(`The dumps do not fit into one network: ${error.message.replace(/^\S+ /, "")}`, 2);
  }
}

export function hostAnswer(files: readonly HostFile[]): HostAnswer {
  const isDump = isDumpText(files[0].text);
  const loaded = isDump ? CHECK.prepare!(load(files), {}) : load(files);
  const subject = quietSubject(loaded);
  const { lab } = subject.live;
  const checked = isDump ? answer(CHECK, subject, {}) : null;
  if (checked !== null && isAboutCluster(loaded.spec, {})) return checkReport(loaded, lab, checked);
  const exposure = checked?.exposure ?? answer(REACH, subject, { from: OUTSIDE });
  const { findings = [], warnings = [], verdict, doubts } = { ...exposure, ...checked };
  let problems = "";
  const out = (text: string) => void (problems += text);
  printProblems(findings, { out, err: out, ...colours(false) });
  printWarnings(warnings, { out, err: out, ...colours(false) });
  const [headline, ...reasons] = [
    ...(verdict === "false" ? [`The check has found ${plural(byCause(findings).length, "problem")}.`] : []),
    ...(verdict === "undecided" ? ["Undecided: the real host may answer differently."] : []),
    ...answerLines(bySocket(exposure.rows), exposure.coverage),
  ];
  const notes = lab.notes.lines;
  return { verdict: pageVerdict({ verdict, doubts, notes }, headline, reasons), captures: [], problems };
}

export const hostPorts = (files: readonly HostFile[], nowMs: () => number): PortTable =>
  portTable(quietSubject(addOutside(load(files))).live.lab, OUTSIDE, nowMs);

/**
 * Ends the path of a packet that the host forwards to a machine which the lab lacks. That packet waits for ARP, or returns
 * to `outside`, which is the peer on every interface of a rule file's host.
 */
function untilExit(packet: Packet): Packet {
  const { journey, steps, isReply } = packet;
  const hasReturned = journey.hops.at(-1)!.machine === OUTSIDE;
  const hops = hasReturned ? journey.hops.slice(0, -1) : journey.hops;
  const isForwarded = !isReply && hops.length > 1 && hops[0].machine === OUTSIDE;
  if (!isForwarded || (!hasReturned && journey.fate.nextHop === undefined)) return packet;
  const { machine, netns } = hops.at(-1)!;
  const kept = steps.filter(({ hop }) => hop < hops.length);
  const endDevice = hasReturned ? kept.at(-1)!.device : packet.endDevice;
  const fate = { kind: "arrived", machine, netns } as const;
  return { ...packet, journey: { ...journey, hops, fate }, steps: kept, endDevice };
}

export function hostWalk(files: readonly HostFile[], row: PortRow): HostWalk {
  const { protocol, source, entrance, socketPort: port } = row.probe!;
  const options = { command: row.command, from: OUTSIDE, source, entrance };
  const subject = quietSubject(TRACE.prepare!(load(files), options));
  const { lab } = subject.live;
  // A rule file lists no sockets, so `reach` assumes one on every port.
  if (ruleHostOf(lab) !== undefined) {
    const [host] = lab.machines.values();
    const family = source.includes(":") ? 6 : 4;
    const socket = { protocol, port, addr: 0, family, address: "*", device: "", program: "" } as const;
    startStandIns(host, host.hostNs, host.name, [socket]);
  }
  const traced = answer(TRACE, subject, options);
  const [whole] = traceReport(subject, traced).captures;
  const packets = whole.packets.map(untilExit);
  const connections = whole.connections.filter((one) => one.protocol === protocol);
  const left = packets.find((packet, i) => packet !== whole.packets[i]);
  const reasons = [
    left &&
      `The packet leaves by ${whole.map.devices[left.endDevice].name}. The machine behind that interface is not in the lab, so no reply follows.`,
    row.outcomes.length > 1 && "This is one of several possible paths.",
    packets.some(({ journey }) => TUNNEL_DROPS.includes(journey.fate.reason)) &&
      "The packet has reached the socket of a tunnel, which discards it only because its payload is plain text.",
    connections.length === 0 && "The lab cannot send this packet.",
  ].filter((text) => typeof text === "string");
  // The answer above the table has the notes.
  const judgement = { ...traced, doubts: [...traced.doubts, ...traced.trace.doubts], notes: [] };
  const verdict = pageVerdict(judgement, `A packet to ${row.ports}`, reasons);
  return { row, verdict, capture: { ...whole, packets, connections } };
}
