/**
 * Captures, runs and diagnoses a command. Every part of meshwire that names the cause of a failed command comes through
 * here, so that they all name the same one. {@link diagnoseCommand} does it in one call. A prompt, whose commands end
 * in a later event, takes the same steps with an {@link Observation}.
 */

import { NetworkCapture } from "../../engine/network-capture.ts";
import { MS, SEC } from "../../engine/sim/sim.ts";
import { isBackground } from "../../engine/trace/conversations.ts";
import { ip6IsLinkLocal, parseIp } from "../../engine/wire/ip-address.ts";
import { IPPROTO_ICMPV6 } from "../../engine/wire/ipv4.ts";
import { mayListenOn, portGuesses } from "../../host/images/guessed-ports.ts";
import { hasDumps } from "../../lab/dumped-netns.ts";
import { BusyError, WaitBudget } from "../../lab/experiment-wait.ts";
import { DumpEvidence } from "../../lab/import/evidence.ts";
import type { Surroundings } from "../../lab/import/surroundings.ts";
import type { Lab } from "../../lab/lab.ts";
import { isInvented, namespaceOf } from "../../lab/network/underlay.ts";
import { mayMatch, tests } from "../../lab/rules/conditions.ts";
import { type RuleView, rulesOf } from "../../lab/rules/view.ts";
import { type Doubt, guessed } from "../../lab/verdict.ts";
import { absentNicDoubt, absentNicDoubts } from "../causes/absent-nic.ts";
import { DNS_PORT } from "../causes/dns.ts";
import { repeatLostCalls } from "../causes/tunnel-call.ts";
import { uplinkDoubt } from "../causes/uplink.ts";
import { clientsOf, namesClient, sendsDatagrams } from "../diagnosis/command-line.ts";
import { Diagnoser } from "../diagnosis/diagnoser.ts";
import { isOneWayUdp } from "../diagnosis/udp-replies.ts";
import type { Connection } from "../failure/connections.ts";
import { type Fault, type FinishedCommand, failedSetUp, fault, isKnown } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import { isTunnelMessage, type Trail } from "../failure/trail.ts";
import { probeControlPorts } from "../probe/probe.ts";
import { commandConnections, commandFaults, misdirectionFaults, serverErrorFaults } from "./faults.ts";

/**
 * Small probes pass a path that loses only large packets. That loss shows when an agent reconnects or retransmits, and
 * those attempts are up to about 15 s apart, so the diagnosis listens for this long and looks again at each step.
 */
export const LISTEN_NS = 24 * SEC;
const LISTEN_STEP_NS = 4 * SEC;

/** The pauses in which datagrams can arrive after their sender's exit. Together they outlast ARP's three attempts. */
const FOLLOW_STEPS_NS = [10 * MS, 200 * MS, SEC, 3 * SEC, 6 * SEC];

const NOT_PROBED = "control traffic between the nodes was not probed; `meshwire explain` does that";

/** A command that has just ended. */
export interface EndedCommand extends Omit<FinishedCommand, "startNs" | "endNs" | "clients"> {
  /** Default: when the observation started. */
  readonly startNs?: number;
  /** Its output is not the expected one, so exit status 0 proves nothing. */
  readonly isUnexpected?: boolean;
  /** Its output is the expected one, so the server that answered need not be examined. */
  readonly isExpected?: boolean;
}

export interface Diagnosis {
  readonly command: FinishedCommand;
  /** The causes of its failure, with their remedies; none if it worked. */
  readonly faults: readonly Fault[];
  /** What dumps cannot decide, whether the command failed or worked. */
  readonly doubts: readonly Doubt[];
  /**
   * `complete`: the command's packets and the state of the lab were enough, and the lab is undisturbed.
   * `probed`: probes were sent afterwards and time has passed, so the lab no longer equals an undiagnosed run.
   * `partial`: probes or more frames could reveal another cause. A copy of the lab can supply them.
   */
  readonly depth: "complete" | "probed" | "partial";
}

type Client = Pick<FinishedCommand, "machine" | "netns"> & { readonly text?: string };

/** Docker leaves link-local clients to its proxy, but they do not call a routable address, so they prove nothing. */
const withoutLinkLocal = (all: Surroundings): Surroundings => ({
  ...all,
  otherClients: (...request) =>
    all
      .otherClients(...request)
      .filter((range) => !range.split("-").every((one) => ip6IsLinkLocal(parseIp(one)!))),
});

function evidenceIn(lab: Lab): DumpEvidence | null {
  const { surroundings } = lab.spec;
  return hasDumps(lab) ? new DumpEvidence(lab, surroundings && withoutLinkLocal(surroundings)) : null;
}

/** A packet that waits for neighbour discovery is lost where a firewall drops that, and not on the link. */
function claimOf(lab: Lab, fault: Fault): Fault {
  const [waiting, discovery] = fault.trails ?? [];
  const lost = discovery?.connection.protocol === "ndp" ? discovery.lost : null;
  if (lost?.fate.reason !== "NETFILTER_DROP") return fault;
  // A router solicits from its link-local address, so only a known source decides if a rule accepts such senders.
  const ns = namespaceOf(lab, lost.fate.machine, lost.fate.netns);
  const isBySource = (rule: RuleView) =>
    rule.action === "ACCEPT" && tests(rule, "src") && mayMatch(rule, { protocol: IPPROTO_ICMPV6 });
  const isGuessed = lab.spec.surroundings?.source === undefined && isInvented(lab, lost.hops[0].machine);
  if (isGuessed && ns && rulesOf(ns, "filter", 6).some(isBySource)) return fault;
  return { ...fault, trails: [{ ...waiting, lost }] };
}

/** Returns a doubt if only a stand-in refused the request, and the real program may listen on its port. */
function guessedPortDoubt(lab: Lab, { code, trails }: Fault): Doubt | null {
  const lost = trails?.[0]?.lost;
  if (code !== "no-listener" || lost?.fate.reason !== "NO_SOCKET") return null;
  const { machine, netns } = lost.fate;
  const ns = namespaceOf(lab, machine, netns);
  const { dport = 0 } = lost.hops.at(-1)!.after;
  const server = lab.machine(machine).processes.find((process) => {
    const guess = process.ns === ns && process.exitStatus === null ? portGuesses.get(process) : undefined;
    return guess !== undefined && mayListenOn(guess, dport);
  });
  if (server === undefined) return null;
  return guessed(
    `the defaults of its image do not show whether ${server.comm} on ${machine} listens on port ${dport}`,
    "declare the image's ports under `images:` in the lab file",
  );
}

/** Returns a doubt if nothing listens, and a program that is not modelled may have been the server. */
function unmodelledServerDoubt({ notes }: Lab, { code }: Fault): Doubt | null {
  const job = code === "no-listener" ? notes.omissions().find(({ mayBeServer }) => mayBeServer) : undefined;
  if (job === undefined) return null;
  return {
    kind: "not-modelled",
    what: `nothing listens, but a background job that is not modelled (${job.what}) may be the server`,
    remedy: "start a stand-in for that job in the lab, such as `whoami`",
  };
}

/** Returns the faults that rest on neither a guessed image nor a gap in the dumps or, if there are none, the others as undecided. */
export function vetted(lab: Lab, faults: Fault[], client: Client): Fault[] {
  const { machine, netns = "host", text = "" } = client;
  const evidence = evidenceIn(lab);
  const doubts = faults.map(
    (fault) =>
      failedSetUp(lab, fault) ??
      uplinkDoubt(lab, fault, text) ??
      absentNicDoubt(lab, fault) ??
      guessedPortDoubt(lab, fault) ??
      unmodelledServerDoubt(lab, fault) ??
      evidence?.ofCommand(claimOf(lab, fault), { machine, netns }, text) ??
      null,
  );
  if (doubts.includes(null)) return faults.filter((_, i) => doubts[i] === null);
  return faults.map((one, i) => {
    const trails = (one.trails ?? []).map((trail) => evidence?.withinDumps(trail) ?? trail);
    const message = `The ${evidence === null ? "lab" : "dumps"} cannot decide: ${doubts[i]!.what}`;
    return { ...fault("unknown", objectAt(machine, "unknown"), message), trails, undecided: doubts[i]! };
  });
}

/**
 * Probes the control ports and listens, until `diagnose` finds the root of faults that need probes. Returns null if it
 * does not. Virtual time passes.
 */
export function probedFaults(lab: Lab, faults: readonly Fault[], diagnose: () => Fault[]): Fault[] | null {
  const untilNs = lab.sim.now + LISTEN_NS;
  repeatLostCalls(lab);
  if (!faults.every(({ awaitsChecks }) => awaitsChecks)) probeControlPorts(lab);
  let probed = diagnose();
  const budget = new WaitBudget(lab, "the control plane");
  try {
    while (probed.some(({ needsProbes }) => needsProbes) && lab.sim.now < untilNs) {
      budget.spend(() => lab.wait(LISTEN_STEP_NS));
      probed = diagnose();
    }
  } catch (error) {
    if (!(error instanceof BusyError)) throw error;
    lab.notes.add(error.message);
  }
  return probed.length > 0 && probed.every((one) => !one.needsProbes && isKnown(one)) ? probed : null;
}

export class Observation {
  readonly capture: NetworkCapture;
  private readonly lab: Lab;

  /**
   * Starts a traced capture of all interfaces, whose memory `FrameSelection` limits. A caller that already has such a
   * capture can pass it instead.
   */
  constructor(lab: Lab, capture: NetworkCapture | null = null) {
    this.lab = lab;
    this.capture = capture ?? new NetworkCapture(lab, "diagnosis", { promiscuous: false, traces: true });
    if (capture === null) this.capture.streamAndSelect();
  }

  /** Runs `work`, and then stops the capture. */
  during<T>(work: (observation: Observation) => T): T {
    try {
      return work(this);
    } finally {
      this.stop();
    }
  }

  /** Lets time pass until the datagrams of a command have arrived or are lost. Their sender's status 0 shows neither. */
  followDatagrams(ended: EndedCommand): EndedCommand {
    const exitNs = this.lab.sim.now;
    if (ended.result.status !== 0 || !clientsOf(ended.result).some(sendsDatagrams)) return ended;
    for (const stepNs of FOLLOW_STEPS_NS) {
      this.lab.wait(stepNs);
      const diagnoser = this.diagnoser();
      const sent = commandConnections(diagnoser, this.placed(this.finished(ended)));
      // No capture sees a packet in its sender's own queue, so silence must last.
      if (sent.length > 0 && !sent.some((one) => isOneWayUdp(one) || diagnoser.isUnderWay(one))) break;
    }
    return { ...ended, exitNs };
  }

  /** Diagnoses a command at its end, before the lab changes. No packet is sent and no time passes. */
  diagnose({ isUnexpected = false, isExpected = false, ...ended }: EndedCommand): Diagnosis {
    // Without the text, the packets alone decide.
    const text = isUnexpected && ended.result.status === 0 ? "" : ended.text;
    const command = this.finished({ ...ended, text });
    const faults = this.faultsOf(command, isExpected).map((fault) =>
      fault.needsProbes && !fault.awaitsChecks
        ? { ...fault, evidence: [...fault.evidence, NOT_PROBED] }
        : fault,
    );
    const isPartial = this.capture.stoppedNs !== null || faults.some(({ needsProbes }) => needsProbes);
    const doubts =
      faults.length > 0
        ? faults.flatMap(({ undecided }) => undecided ?? [])
        : [
            ...(evidenceIn(this.lab)?.ofSuccess(this.trailsFrom(command.machine)) ?? []),
            ...absentNicDoubts(this.lab, this.ownTrails(command)),
          ];
    return { command, faults, doubts, depth: isPartial ? "partial" : "complete" };
  }

  /** Looks in the control traffic for the root of a fault that can follow from it. The capture must still be running. */
  probe(diagnosis: Diagnosis): Diagnosis {
    const { command, faults } = diagnosis;
    if (!faults.some(({ needsProbes }) => needsProbes)) return diagnosis;
    const probed = probedFaults(this.lab, faults, () => this.faultsOf(command));
    // The lab has moved on, so the first diagnosis stands unless the probes found something.
    if (probed !== null) return { ...diagnosis, faults: probed, depth: "probed" };
    const first = faults.map((fault) => ({
      ...fault,
      evidence: fault.evidence.filter((line) => line !== NOT_PROBED),
    }));
    return { ...diagnosis, faults: first, depth: "probed" };
  }

  /**
   * Diagnoses a connection that belongs to no command. Returns null if it works, or if its reply may still arrive.
   * With `isLossFinal`, nothing has made up for a lost packet.
   */
  connectionFault(isWanted: (connection: Connection) => boolean, isLossFinal = false): Fault | null {
    const diagnoser = this.diagnoser();
    const observed = diagnoser.observed.find(({ connection }) => isWanted(connection));
    if (observed === undefined || observed.keyPacket < 0) return null;
    const isLossy = observed.outcome === "lossy";
    if (isLossy && !isLossFinal) return null;
    const fault = diagnoser.faultOf(isLossy ? { ...observed, outcome: "stalled" } : observed);
    if (fault.code === "unknown" && observed.packets[observed.keyPacket].path.end === null) return null;
    return vetted(this.lab, [fault], { ...observed.connection.at, text: observed.connection.target })[0];
  }

  /** Returns what was observed of the connections that a machine opened, or of all. */
  trailsFrom(machine?: string): Trail[] {
    const diagnoser = this.diagnoser();
    return diagnoser.observed
      .filter(({ connection }) => machine === undefined || connection.at.machine === machine)
      .filter(({ connection }) => !isBackground(connection))
      .map((observed) => diagnoser.trailOf(observed));
  }

  /** Returns a function that lists the connections of the latest command and of its proxies, or else its lookups. */
  ownTrails(command: FinishedCommand): () => Trail[] {
    const placed = this.placed(command);
    return () => {
      if (placed.machine === "lab") return [];
      const diagnoser = this.diagnoser();
      const own = commandConnections(diagnoser, placed)
        .map((observed) => diagnoser.trailOf(observed))
        .filter(({ request }) => !isTunnelMessage(request));
      return own.length > 0
        ? own
        : this.trailsFrom(placed.machine).filter(({ connection }) => connection.dport === DNS_PORT);
    };
  }

  stop(): void {
    this.capture.stop();
  }

  private finished(ended: EndedCommand): FinishedCommand {
    const clients = clientsOf(ended.result);
    return { startNs: this.capture.startedNs, ...ended, clients, endNs: this.lab.sim.now };
  }

  /** Returns a command at the place where it ran, which `kubectl exec` changes. */
  private placed(command: FinishedCommand): FinishedCommand {
    const exec = this.lab.orchestrators.first((one) => one.lastExec?.());
    const isRemote = exec !== null && command.startNs <= exec.timeNs && exec.timeNs < command.endNs;
    return isRemote ? { ...command, machine: exec.machine, netns: exec.netns } : command;
  }

  private faultsOf(command: FinishedCommand, isExpected = false): Fault[] {
    if (command.machine === "lab") return [];
    const [diagnoserOf, placed] = [() => this.diagnoser(), this.placed(command)];
    const faults = serverErrorFaults(this.lab, diagnoserOf, placed) ?? commandFaults(diagnoserOf, placed);
    const mayBeMisdirected =
      !isExpected &&
      !faults.some(isKnown) &&
      namesClient(command.text) &&
      this.lab.orchestrators.nodes().length > 0;
    const misdirections = mayBeMisdirected ? misdirectionFaults(diagnoserOf(), placed) : [];
    return vetted(this.lab, misdirections.length > 0 ? misdirections : faults, command);
  }

  /** Returns a diagnoser of the frames so far. */
  diagnoser(): Diagnoser {
    const { recorder, queue } = this.capture;
    queue?.flush(Number.POSITIVE_INFINITY);
    return new Diagnoser(this.lab, recorder);
  }
}

/** Runs a command with `execute` and diagnoses it, with probes if it needs them. Errors of `execute` pass through. */
export function diagnoseCommand(lab: Lab, execute: () => EndedCommand): Diagnosis {
  return new Observation(lab).during((observation) => observation.probe(observation.diagnose(execute())));
}
