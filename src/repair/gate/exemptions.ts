/** The changes of working traffic that are no harm. README.md names a cure that needs each of them. */

import { REMOTE6 } from "../../check/invariants/tunnel-leaks.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import { parseIp } from "../../engine/wire/ip-address.ts";
import { type IpNumber, ipNumber } from "../../engine/wire/ip-number.ts";
import { directs } from "../../inspect/causes/address-owner.ts";
import { changesDestination } from "../../inspect/causes/nat.ts";
import type { Trail } from "../../inspect/failure/trail.ts";
import { setGateway } from "../../inspect/fix/remedy.ts";
import { labAddresses } from "../../inspect/reach/defaults.ts";
import { parsePorts } from "../../inspect/reach/query.ts";
import type { ReachChange, ReachOutcome, ReachRanges } from "../../inspect/reach/types.ts";
import { isOpen } from "../../inspect/reach/wording.ts";
import type { Lab } from "../../lab/lab.ts";
import { isReserved } from "../../lab/listeners.ts";
import { actsAsHost, actsAsRouter, enclosingHost } from "../../lab/network/named-hosts.ts";
import {
  type Attachment,
  addressesIn,
  isPrivate,
  matchingRoute,
  namespaceAt,
  namespacesOf,
  ownerOf,
  placeOf,
} from "../../lab/network/underlay.ts";
import {
  has,
  overlaps,
  prefixRange,
  type Ranges,
  setOf,
  sizeOf,
  subtract,
  union,
} from "../../lab/rules/ranges.ts";
import { isSourceNat } from "../../lab/rules/view.ts";
import { distinct } from "../../util/group-by.ts";
import { placeText } from "../../util/place-text.ts";
import { failedTrails, hasDesign, type Move, stepsOf } from "../trial/goal.ts";
import { destinationsOf, machineOf } from "./absent-access.ts";
import { besidesRequests, type Exposure, setsOf } from "./exposure.ts";
import { ruleOf } from "./rule-change.ts";
import { STRANGER } from "./stand-ins.ts";
import { clusterPorts, isAtNode } from "./strangers.ts";

/** Connections that got through as `was`. The repair cuts them, or changes their end, their source, or only their path. */
export interface ChangedTraffic {
  /** The sender, as `MACHINE[/NETNS]`; null for a host that the lab lacks. */
  readonly from: string | null;
  readonly change: ReachChange;
  readonly was: ReachOutcome;
  readonly how: "cut" | "end" | "source" | "path";
  /** How they get through afterwards. */
  readonly now?: ReachOutcome;
}

/** A class with fewer ports is one that a line names, perhaps by mistake. */
const MANY_PORTS = 1024;

export const areMany = (ports: readonly string[]): boolean =>
  sizeOf(parsePorts(ports.join(), "")) >= MANY_PORTS;

export const isForInternet = (change: ReachRanges): boolean =>
  [parseIp(STRANGER)!, REMOTE6].some((one) => has(destinationsOf(change), ipNumber(one)));

export const isServed = (one: ReachOutcome): boolean => isOpen(one) && one.farEnd?.socket !== "assumed";

export const sourceOf = (change: ReachChange, { farEnd }: ReachOutcome): string =>
  farEnd?.source?.address ?? change.sources[0].split("-")[0];

const isWithin = (part: Ranges, ...sets: Ranges[]): boolean => subtract(part, union(sets)).length === 0;

const attachmentsOf = (lab: Lab) => namespacesOf(lab).flatMap(addressesIn);

/** A UDP server answers a bridge's address and its broadcast address alike, so one change can hold both. */
const broadcastOf = (addr: number, prefixLen: number): IpNumber[] =>
  prefixLen < 31 ? [prefixRange(addr, prefixLen)[1]] : [];

/** What the exemptions know about a repair. */
export class Circumstances {
  readonly exposure: Exposure;
  readonly trails: readonly Trail[];
  /** The addresses of containers, their bridges and services. A restart gives a container another name and address. */
  readonly inner: Ranges;
  /** The addresses that get another owner, and those that had several. */
  readonly moved: Ranges;
  readonly shared: Ranges;

  constructor(exposure: Exposure) {
    const labs = [exposure.before, exposure.after];
    const [old, now] = labs.map((lab) => Map.groupBy(attachmentsOf(lab), ({ addr }) => addr));
    const owners = (all: typeof old, addr: number): string[] =>
      distinct((all.get(addr) ?? []).map(({ dev }) => placeOf(dev.ns)));
    const innerOf = (lab: Lab): IpNumber[] => [
      ...lab.orchestrators.virtualAddresses(),
      ...attachmentsOf(lab).flatMap(({ dev, addr, prefixLen }) =>
        enclosingHost(lab, dev.ns) !== dev.ns || lab.orchestrators.isInternalDevice(dev)
          ? [addr, ...broadcastOf(addr, prefixLen)]
          : [],
      ),
    ];
    this.exposure = exposure;
    this.trails = failedTrails(exposure.moves);
    this.inner = setOf(labs.flatMap(innerOf));
    this.moved = setOf(
      [...old.keys(), ...now.keys()].filter((one) => owners(old, one).join() !== owners(now, one).join()),
    );
    this.shared = subtract(setOf([...old.keys()].filter((one) => owners(old, one).length > 1)), this.inner);
  }

  exemptionOf(traffic: ChangedTraffic): Exemption | undefined {
    return EXEMPTIONS.find(([, , applies]) => applies(traffic, this));
  }

  isAsked({ change }: ChangedTraffic): boolean {
    return besidesRequests([change], this.trails).length === 0;
  }

  /** Reports whether the sender is the server of the request. */
  isOfServer({ from }: ChangedTraffic): boolean {
    return this.trails.some(
      ({ request: { hops, fate } }) =>
        placeText(hops.at(-1)!) === from && (fate.kind === "arrived" || hops.some(changesDestination)),
    );
  }

  isRouter(place: string | null): boolean {
    const ns = place === null ? undefined : namespaceAt(this.exposure.before, place);
    return ns !== undefined && actsAsHost(this.exposure.before, ns) && actsAsRouter(this.exposure.before, ns);
  }

  /** Reports whether each move corrects a line that can serve no traffic as it stands. */
  get isCertain(): boolean {
    return this.exposure.moves.every(({ fault }) => fault.correction?.present && fault.doubt === undefined);
  }

  get isDisruptive(): boolean {
    return this.exposure.moves.some(({ remedy, basis }) => remedy.disruption || basis === "design");
  }
}

type Test = (traffic: ChangedTraffic, repair: Circumstances) => boolean;

/** Only the internet is known to lie outside the lab. Its replies find a public source, or the sender's own address behind a gateway. */
const leftInVain: Test = ({ change, was }, { exposure: { before } }) => {
  if (was.verdict !== "leaves") return false;
  const source = parseIp(sourceOf(change, was))!;
  const isOwn = addressesIn(namespaceAt(before, was.at)!).some(({ addr }) => addr === source);
  return !isForInternet(change) || Boolean(was.farEnd?.destination) || (isPrivate(source) && !isOwn);
};

/** A probe counts as leaving at any next hop that the lab lacks, but the failed request has shown that this one does not answer. */
const hasDeadNextHop: Test = ({ change, was }, { trails, exposure: { before } }) => {
  if (was.verdict !== "leaves") return false;
  const route = matchingRoute(namespaceAt(before, was.at)!, parseIp(change.destinations[0].split("-")[0])!);
  return (
    route !== undefined &&
    route.dev?.name === was.interface &&
    trails.some(({ request: { fate } }) => placeText(fate) === was.at && fate.hopAddr === route.gateway)
  );
};

const isBroadcast: Test = ({ change, was: { farEnd } }, { exposure: { before } }) =>
  farEnd?.socket === "server" &&
  farEnd.destination === null &&
  change.protocol === "udp" &&
  !overlaps(destinationsOf(change), labAddresses(before));

/** The traffic inside a tunnel shows whether it works. A gateway that opens the port of its own tunnel would need hairpin NAT for it. */
const isTunnelPort: Test = ({ from, change, was }, { exposure: { before, moves } }) =>
  (was.farEnd?.socket === "tunnel" &&
    !(isAtNode(before, was) && before.orchestrators.nodes().some(({ name }) => name === from))) ||
  (change.protocol === "udp" &&
    stepsOf(moves).some(
      ({ kind, line }) =>
        kind === "gateway" && line === setGateway(was.at, "open", `${was.port}/udp:${was.at}`)[0].line,
    ));

/** A daemon that only reserves a published port is no server. */
const isUnserved: Test = ({ change, was, how }, facts) => {
  if (was.farEnd?.socket === "assumed")
    return !areMany(change.ports) || !areMany(change.sourcePorts) || facts.isRouter(was.at);
  const { before } = facts.exposure;
  return (
    how === "end" &&
    isOpen(was) &&
    isReserved(before, namespaceAt(before, was.at)!, was.port!, change.protocol)
  );
};

/** The faulty machine answered in place of other machines, as it did for the request. */
const wasDiverted: Test = ({ change }, { exposure: { before, moves } }) => {
  const [destinations, ports] = setsOf(change);
  return moves.some(
    ({ fault: { machine, trails = [], correction } }) =>
      trails.some(
        ({ connection: { address, dport }, request }) =>
          has(ports, dport) &&
          // An address without an owner may exist only through the corrected rule.
          (ownerOf(before, address)?.machine ?? (correction && machine)) !== machine &&
          request.hops.some((hop) => hop.machine === machine && hop.before.dst !== hop.after.dst),
      ) &&
      !attachmentsOf(before).some((one) => one.machine === machine && has(destinations, ipNumber(one.addr))),
  );
};

/** Reports whether a move is against a source NAT rule that is too wide, and gave the request the source `hidden`. */
function narrowsSourceNat(lab: Lab, { basis, fault }: Move, hidden: string): boolean {
  const rule = basis === "detector" ? ruleOf(lab, fault.object) : undefined;
  // A detector has also seen the outer packets of a tunnel, which the trail lacks.
  if (rule !== undefined) return isSourceNat(rule);
  const hides = ({ machine, before, after }: Hop): boolean =>
    machine === fault.machine && before.src !== after.src && after.src === hidden;
  return basis === "unusual" && (fault.trails ?? []).some(({ request }) => request.hops.some(hides));
}

/** The faulty rule hid the sender, as it hid the client of the request. The server now sees the sender's own address. */
const regainsSource: Test = ({ change, was, how, now }, { exposure: { before, moves } }) =>
  how === "source" &&
  isOpen(now!) &&
  (now!.farEnd?.source?.shift ?? "0") === "0" &&
  moves.some((move) => narrowsSourceNat(before, move, sourceOf(change, was)));

const isOfRenewedContainer: Test = ({ change }, { inner, moved, isDisruptive }) =>
  isWithin(destinationsOf(change), inner) && (isDisruptive || isWithin(destinationsOf(change), moved));

/** A server keeps its clients, unless its address was a duplicate, or a mistake. Its own calls to a duplicate were meant for the other owner. */
const changesOwner: Test = (traffic, facts) => {
  const { change, was, how } = traffic;
  const {
    moved,
    shared,
    inner,
    exposure: { moves },
  } = facts;
  const destinations = destinationsOf(change);
  // A director shares its virtual IP with its real servers on purpose.
  const isVirtual = ({ dev, addr }: Attachment): boolean =>
    has(destinations, ipNumber(addr)) && directs(dev.ns, addr);
  if (how === "cut" && attachmentsOf(facts.exposure.before).some(isVirtual)) return false;
  const source = ipNumber(parseIp(sourceOf(change, was))!);
  if (isWithin(destinations, setOf(moves.flatMap(({ remedy }) => remedy.formerAddresses ?? [])))) return true;
  if (!isWithin(destinations, moved, shared) && (!has(union([moved, shared]), source) || has(inner, source)))
    return false;
  const isDuplicate =
    isWithin(destinations, shared) && stepsOf(moves).some(({ machine }) => machine === machineOf(was));
  return (
    how !== "cut" ||
    !isServed(was) ||
    facts.isOfServer(traffic) ||
    facts.isCertain ||
    (isDuplicate && (facts.isDisruptive || traffic.from === was.at))
  );
};

/** A plan closes the ports that it no longer uses, and renumbers its nodes. The checks of the cluster judge that. */
const isOfPlan: Test = ({ change, was }, { exposure: { before, moves } }) =>
  hasDesign(moves) &&
  isAtNode(before, was) &&
  clusterPorts(before).includes(`${was.port}/${change.protocol}`);

const isBetweenNodes: Test = ({ from, was }, { trails, exposure }) =>
  exposure.before.orchestrators.nodes().some(({ name }) => name === from) &&
  isAtNode(exposure.before, was) &&
  (exposure.from === null || hasDesign(exposure.moves) || trails.some(({ isCarrier }) => isCarrier));

const unlessCut =
  (test: Test): Test =>
  (traffic, facts) =>
    traffic.how !== "cut" && test(traffic, facts);

/** The answer is `silent` about traffic that no program relies on, and `tells` the user about the rest. */
type Row<Name> = readonly [name: Name, answer: "silent" | "tells", applies: Test];

const rows = <Name extends string>(all: readonly Row<Name>[]): readonly Row<Name>[] => all;

const EXEMPTIONS = rows([
  ["no-reply", "silent", leftInVain],
  ["dead-next-hop", "silent", hasDeadNextHop],
  ["broadcast", "silent", isBroadcast],
  ["tunnel-port", "silent", isTunnelPort],
  ["no-server", "silent", isUnserved],
  [
    "request",
    "silent",
    (one, facts) => facts.isAsked(one) && (one.from === facts.exposure.from || facts.isOfServer(one)),
  ],
  ["container-address", "silent", isOfRenewedContainer],
  ["plan", "silent", isOfPlan],
  [
    "same-service",
    "tells",
    unlessCut((one, facts) => facts.isAsked(one) && (one.how === "end" || !one.change.before.every(isOpen))),
  ],
  ["diverted", "tells", wasDiverted],
  ["own-source", "tells", regainsSource],
  ["new-owner", "tells", changesOwner],
  [
    "pool",
    "tells",
    ({ change: { before, after }, how }) =>
      how === "end" &&
      before.length > 1 &&
      after.every(isOpen) &&
      before.some(({ at }) => after.some((now) => now.at === at)),
  ],
  ["called-server", "tells", unlessCut((one, facts) => facts.isOfServer(one))],
  ["between-nodes", "tells", unlessCut(isBetweenNodes)],
  ["router", "tells", ({ from, change }, { exposure }) => exposure.routers.hasConnection(from, change)],
  [
    "translating-router",
    "tells",
    unlessCut(({ from }, facts) => from !== facts.exposure.from && facts.isRouter(from)),
  ],
  ["certain-correction", "tells", unlessCut((_, { isCertain }) => isCertain)],
  ["same-ends", "tells", ({ how }) => how === "path"],
  [
    "resumed-tunnel",
    "tells",
    (_, { exposure: { moves } }) => moves.every(({ remedy }) => remedy.effect === "resumes"),
  ],
]);

export type Exemption = (typeof EXEMPTIONS)[number];
