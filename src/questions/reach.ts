/** `reach` and `diff`: what happens to every new connection from one client, and what a change does to that. */

import { formatIp, parseIp } from "../engine/wire/ip-address.ts";
import { ipNumber, ipOfNumber } from "../engine/wire/ip-number.ts";
import type { Fault } from "../inspect/failure/failure.ts";
import { machineAddresses } from "../inspect/reach/assertions.ts";
import { diffReach } from "../inspect/reach/diff.ts";
import { parseAddresses, parseServices, wordsOf } from "../inspect/reach/query.ts";
import { reach } from "../inspect/reach/reach.ts";
import { diffText, reachText } from "../inspect/reach/text.ts";
import type { DiffOptions, ReachDiff, ReachOptions, ReachResult } from "../inspect/reach/types.ts";
import { isOpen } from "../inspect/reach/wording.ts";
import { inSnapshot } from "../inspect/snapshot/in-snapshot.ts";
import type { Lab } from "../lab/lab.ts";
import type { LiveLab } from "../lab/live/live-lab.ts";
import { addressesIn } from "../lab/network/underlay.ts";
import { has, intersect, pairsOf } from "../lab/rules/ranges.ts";
import { senderOf } from "../lab/sender.ts";
import { judge } from "../lab/verdict.ts";
import { coldVerdict } from "../repair/trial/cold-start.ts";
import { canStartCold } from "../search/exchange/cold-trial.ts";
import { coldStartOfRequest, type Wanted } from "../search/request.ts";
import { aFunction, type Check } from "../util/arguments.ts";
import { PUBLIC_ADDRESS } from "./dump-request.ts";
import { clientOf, type Destination, FROM, failUsage, lookUp, parseDestination, resolve } from "./ends.ts";
import { aChoice, aList, aSwitch, aText, type Option, type Values } from "./options.ts";
import { findingsOf, type Question, type Subject } from "./question.ts";

const someOf = (value: string, help: string): Option<string> => ({
  ...aText(value, help),
  repeats: "commas",
});

const QUERY = {
  from: FROM,
  to: someOf("addresses", "addresses, names, or one HOST:PORT[/udp] (default: every other unicast address)"),
  ports: someOf("ports", "destination ports, such as 22,8000-8010 (default: 1-65535)"),
  protocol: { ...aChoice(["tcp", "udp"], "examine only one protocol"), repeats: "any" },
  source: someOf(
    "addresses",
    "sources, such as 10.0.0.0/8 or any (default: the sender's address; from outside, neighbours and a remote client)",
  ),
  sourcePorts: someOf("ports", "source ports (default: all; for --open, 32768-60999)"),
  family: aChoice(["ipv4", "ipv6"], "examine one IP family (default: those of the sender)"),
  entrance: aText(
    "devices",
    "probe through these interfaces, such as wg0; assertions cover only these, but --only-open also covers all others of a dump",
  ),
  publicAddress: PUBLIC_ADDRESS,
  all: aSwitch("also list the closed, dropped and rejected ports, and the addresses that nothing serves"),
  onProgress: {
    help: "receives the number of classes of packets so far",
    check: aFunction as Check<ReachOptions["onProgress"]>,
    only: "library",
  },
} satisfies Record<keyof DiffOptions, Option>;

const REACH_OPTIONS = {
  ...QUERY,
  onlyOpen: {
    ...someOf("ports", "assert that no other port is open, such as 22/tcp,443/tcp or none"),
    role: "assertion",
  },
  open: { ...someOf("ports", "assert that these ports are open (default: that of --to)"), role: "assertion" },
  shadowed: aSwitch(
    "list the rules that would match these connections if an earlier rule did not decide first",
  ),
} satisfies Record<keyof ReachOptions, Option>;

const DIFF_OPTIONS = {
  ...QUERY,
  // The comparison itself is an assertion about this client.
  from: { ...FROM, role: "assertion" },
  run: {
    ...aList("command", 'make the change with a command, given as "MACHINE$ COMMAND"'),
    only: "program",
  },
} satisfies Record<string, Option>;

/** Returns the addresses of a name. That of a machine stays, and stands for all its addresses, if the client agrees. */
function wordsFor({ lab }: LiveLab, from: string, name: string): string[] {
  if (name === "any" || !/^\d*[a-z][\w.-]*$/i.test(name) || parseIp(name) !== null) return [name];
  const sender = senderOf(lab, from);
  const found = lookUp(lab, sender, name);
  if (!Array.isArray(found)) return [name];
  const own = lab.machines.has(name) ? parseAddresses(name, "--to", [lab]) : [];
  const isMachine = name === sender.kernel.name && sender.id === 0;
  return isMachine || found.every((addr) => has(own, ipNumber(addr)))
    ? [name]
    : found.map((addr) => formatIp(addr));
}

/** Returns the server if `to` has the form HOST:PORT. A bare IPv6 address has several colons. */
function destinationIn({ to = "", ports, protocol }: Values<typeof QUERY>): Destination | null {
  if (!wordsOf(to).some((word) => /^[^:]*:[^:]*$|^\[/.test(word))) return null;
  if (to.includes(",") || (ports ?? protocol) !== undefined)
    failUsage(
      "--to HOST:PORT names one server; for more, leave out its port, and use --ports and --protocol",
    );
  return parseDestination(to);
}

/** Resolves the ends in all labs, so that they are compared on the same packets. */
function queryOf(
  sides: readonly LiveLab[],
  options: Values<typeof QUERY>,
  client: string | undefined,
): { query: DiffOptions; server: Destination | null; fault: Fault | null } {
  const from = clientOf(sides[0].lab.spec, options.from ?? client);
  const server = destinationIn(options);
  if (server === null) {
    const names = options.to === undefined ? null : wordsOf(options.to);
    const words = names?.flatMap((name) => sides.flatMap((live) => wordsFor(live, from, name)));
    return {
      query: { ...options, from, ...(words && { to: [...new Set(words)].join() }) },
      server,
      fault: null,
    };
  }
  const found = sides.map((live) => resolve(live, senderOf(live.lab, from), server));
  const to = [...new Set(found.flatMap(({ targets }) => targets.map(({ addr }) => formatIp(addr))))].join();
  const query = { ...options, from, to, ports: `${server.port}`, protocol: server.protocol };
  return { query, server, fault: to === "" ? found[0].fault : null };
}

function unresolved(from: string, { host }: Destination, { message }: Fault): ReachResult {
  const assertions = { failed: [`${from} cannot resolve ${host}. ${message}`], undecided: [] };
  return { version: 1, from, ok: false, verdict: "false", doubts: [], notes: [], rows: [], assertions };
}

/** Returns one connection for each row that `--open` asserts. A socket can send only from the client's own addresses. */
function assertedConnections(
  lab: Lab,
  { from: client, to, open = "none", source: given }: ReachOptions,
  { rows }: ReachResult,
): Wanted[] {
  const from = senderOf(lab, client);
  const required = parseServices(open, "--open");
  const rangesOf = (texts: readonly string[]) => parseAddresses(texts.join(), "--to", [lab]);
  return rows.flatMap(({ protocol, ports, sources, destinations, outcomes }) => {
    if (outcomes.length === 0 || !outcomes.every(isOpen)) return [];
    const own = parseServices(ports.map((one) => `${one}/${protocol}`).join(), "--open");
    const [port] = intersect(own[protocol], required[protocol]);
    const source = addressesIn(from).find(({ addr }) => has(rangesOf(sources), ipNumber(addr)))?.addr;
    if (port === undefined || (given !== undefined && source === undefined)) return [];
    const servers =
      to === undefined
        ? intersect(rangesOf(destinations), machineAddresses(lab, client))
        : rangesOf(destinations);
    return pairsOf(servers).map(([first]) => ({
      from,
      ...(given !== undefined && { source }),
      protocol,
      address: ipOfNumber(first),
      port: Number(port),
      maxConnections: outcomes.length,
      needsOnlyStart: true,
    }));
  });
}

/** A port counts as closed only if it stays so when the daemons have restored their rules. */
function reachLasting(lab: Lab, query: ReachOptions, isFinal: boolean): ReachResult {
  const now = reach(lab, { ...query, withHoles: true }, isFinal);
  if (query.onlyOpen === undefined || now.verdict === "false") return now;
  const repairs = lab.orchestrators.all.flatMap((one) => one.pendingUpkeep?.() ?? []);
  if (repairs.length === 0) return now;
  const { open, ...closed } = query;
  const later = inSnapshot(lab, () => {
    for (const repair of repairs) repair();
    return reach(lab, closed);
  });
  const notes = ["These rows describe the time after the daemons have restored their rules.", ...later.notes];
  return later.verdict === "false" || (now.ok && !later.ok) ? { ...later, notes } : now;
}

/** A row stays open if its connection cannot start from a cold start. Only the assertion is in doubt. */
function reachFromCold(subject: Subject, query: ReachOptions, isFinal = false): ReachResult {
  const { lab } = subject.live;
  const found = reachLasting(lab, query, isFinal);
  if (!found.ok || query.open === undefined || !canStartCold(lab)) return found;
  const { doubts, warnings } = coldVerdict(
    lab,
    subject,
    coldStartOfRequest(lab, assertedConnections(lab, query, found)),
  );
  return {
    ...found,
    ...judge(false, doubts),
    ok: doubts.length === 0,
    notes: [...found.notes, ...warnings.map((text) => `${text}.`)],
    assertions: { failed: [], undecided: doubts.map(({ what }) => what) },
  };
}

export const REACH: Question<typeof REACH_OPTIONS, ReachResult> = {
  name: "reach",
  help: {
    group: "servers",
    summary: "list the ports that a machine can reach",
    description:
      "List what happens to every new TCP and UDP connection from one machine or namespace, and which rule decides. The exit status is 1 if an assertion fails, and 2 if it is undecided.",
    example: 'server.dump --only-open "22/tcp,443/tcp"',
    files:
      "a lab file, a rule file (from iptables-save or nft), or dumps made with `meshwire collect`; - is standard input",
    prompt: { usage: "reach [--to MACHINE] ...", summary: "list the ports that this machine can reach" },
  },
  options: REACH_OPTIONS,
  isInstant: true,
  claim: null,

  ask(subject, options) {
    const { live, client } = subject;
    const { query, server, fault } = queryOf([live], options, client);
    if (server === null) return findingsOf(reachFromCold(subject, query));
    if (fault !== null) return findingsOf(unresolved(query.from, server, fault));
    if ((options.open ?? options.onlyOpen) !== undefined) return findingsOf(reachFromCold(subject, query));
    const isFinal = !live.lab.orchestrators.all.some((one) => one.isStarting?.(live.lab.sim.now));
    return findingsOf(
      reachFromCold(subject, { ...query, open: `${server.port}/${server.protocol}` }, isFinal),
    );
  },

  print: (answer, output, { all }, { live }) => output.out(reachText(answer, { all, labs: [live.lab] })),
};

export interface Comparison extends Subject {
  readonly after: LiveLab;
}

export const DIFF: Question<typeof DIFF_OPTIONS, ReachDiff, Comparison> = {
  name: "diff",
  help: {
    group: "servers",
    summary: "show which connections a change opens or blocks",
    description:
      "Compare what happens to every new TCP and UDP connection in two labs, or in one lab before and after some commands. The exit status is 1 if anything changes, and 2 if that is undecided.",
    example: "before.dump after.dump",
  },
  options: DIFF_OPTIONS,
  isInstant: true,
  claim: null,

  ask({ live, after }, options) {
    const { query, fault } = queryOf([live, after], options, undefined);
    if (fault !== null) failUsage(`--to ${options.to}: neither lab can resolve it. ${fault.message}`);
    return findingsOf(diffReach(live.lab, after.lab, { ...query, withHoles: true }));
  },

  print: (answer, output, { all }, { live, after }) =>
    output.out(diffText(answer, { all, labs: [live.lab, after.lab] })),
};
