/** Takes the figures of a lab's calls from captures of a real request. Only lengths and counts leave a capture. */
import { formatIp, formatIpPort } from "../../engine/wire/ip-address.ts";
import { requestHead } from "../../lab/call-pool.ts";
import { decodeFiles } from "../../questions/stitch/decode.ts";
import type { Source } from "../../questions/stitch/frames.ts";
import { FileError } from "../../util/file-error.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { listText } from "../../util/list-text.ts";
import type { CallEntry, Workload } from "../calls.ts";
import { Application, type Call, type Match, matchCalls } from "./callers.ts";
import { clustersOf, type Flow, flowsOf, opensAfter, type Period } from "./flows.ts";
import { type CapturedRequest, requestIn } from "./request.ts";

/** The head that the lab adds to each response. */
const RESPONSE_HEAD_BYTES = 104;
/** The matching compares each two connections of a request. */
const MAX_CONNECTIONS = 300;

/** All exchanges of one call during a request. */
interface Totals {
  readonly roundTrips: number;
  readonly sent: number;
  readonly received: number;
  readonly connects: boolean;
  /** The captured request was one to the caller itself, so the totals are those of each request to it. */
  readonly isDirect?: boolean;
}

export interface Measurement {
  /** The lab's key `calls`. */
  readonly calls: readonly CallEntry[];
  /** The request that each capture has provided. */
  readonly requests: readonly (CapturedRequest & { readonly path: string })[];
  /** The calls that the lab cannot make, with addresses in place of the names that are not known. */
  readonly unplaced: readonly CallEntry[];
  readonly warnings: readonly string[];
}

const endsOf = ({ client, server, ports }: Flow): string => `${client} ${server} ${ports[0]}`;

/** Turns that overlap on different connections share their round trips. */
function totalsOf(matches: readonly Match[], { startNs }: Period, isLeaf: boolean): Totals {
  const turns = matches.flatMap((match) => match.turns);
  const answered = turns.filter(({ received }) => received > 0);
  const roundTrips = clustersOf(answered).reduce(
    (sum, { items }) =>
      sum +
      Math.max(
        ...Map.groupBy(items, ({ flow }) => flow)
          .values()
          .map(({ length }) => length),
      ),
    0,
  );
  const opened = matches
    .filter(({ flow }) => opensAfter(flow, startNs))
    .map(({ flow, turns: own }) => ({ startNs: flow.openedNs!, endNs: own.at(-1)!.endNs }));
  // The lab connects once, so an exchange stands for each further handshake. That would repeat a server's own calls.
  const handshakes = isLeaf ? Math.max(0, clustersOf(opened).length - 1) : 0;
  return {
    roundTrips: roundTrips + handshakes,
    sent: turns.reduce((sum, turn) => sum + turn.sent, 0),
    received: turns.reduce((sum, turn) => sum + turn.received, 0),
    connects: opened.length > 0,
  };
}

const timesOf = ({ roundTrips }: Totals, repeats: number): number =>
  Math.max(1, Math.round(roundTrips / repeats));

/** `repeats` is the number of times that the caller is called in one request. */
function withFigures({ optional, ...entry }: CallEntry, totals: Totals, repeats: number): CallEntry {
  const times = timesOf(totals, repeats);
  const body = (bytes: number, head: number): number =>
    Math.max(0, Math.round(bytes / times / repeats) - head);
  const size = body(totals.received, RESPONSE_HEAD_BYTES);
  const sent = body(totals.sent, requestHead({ host: entry.to, size, sent: 1 }, "").length);
  return { ...entry, times, size, sent, "keep-alive": !totals.connects };
}

class Measurer {
  readonly requests: Measurement["requests"][number][] = [];
  readonly unplaced: CallEntry[] = [];
  readonly warnings: string[] = [];
  private readonly app: Application;
  private readonly totals = new Map<Call, Totals>();
  /** The calls that a capture would have shown. */
  private readonly absent = new Set<CallEntry>();

  constructor(app: Application) {
    this.app = app;
  }

  /** Throws FileError if the capture has no call. */
  add(source: Source): void {
    const { app } = this;
    const { path } = source;
    const frames = decodeFiles([source], "");
    if (frames.files[0].skipped.cut > 0)
      throw new FileError(`${path}: the snap length cuts off TCP headers; capture with \`-s 160\` or more`);
    const flows = flowsOf(frames, app.ports);
    const request = requestIn(flows, app);
    if (request !== null && request.calls.length > MAX_CONNECTIONS)
      throw new FileError(
        `${path}: over ${MAX_CONNECTIONS} connections are active during one request; capture while the application is idle`,
      );
    const matches = request === null ? [] : matchCalls(app, request);
    if (request === null || matches.length === 0)
      throw new FileError(
        `${path} shows no request with a call; send one during the capture. A node does not see the calls inside an encrypted overlay, or between its own tasks of a swarm, so capture those in the caller's namespace, with \`nsenter -n -t PID tcpdump\``,
      );
    this.requests.push({ ...request, path });
    for (const [call, own] of Map.groupBy(matches, ({ calls }) => (calls.length > 1 ? null : calls[0])))
      if (call === null) this.addAmbiguous(own, request);
      else this.addCall(call, own, request);
    this.addAbsent(matches, flows, request);
    if (request.count === 1 && matches.some(({ flow }) => flow.openedNs !== null))
      this.warnings.push(
        `${path} has only one request, which opens connections. If the program keeps them in a pool, capture two requests`,
      );
  }

  private addCall(call: Call, matches: readonly Match[], request: CapturedRequest): void {
    const { entry, caller, server } = call;
    const isLeaf = !this.app.calls.some((one) => one.caller === server && one.entry.times !== 0);
    const totals = totalsOf(matches, request, isLeaf);
    if (server === undefined) {
      this.unplaced.push(withFigures(entry, totals, 1));
      this.warnings.push(
        `${entry.from} also calls ${entry.to}, which the project lacks, so the lab does not`,
      );
      return;
    }
    const same = this.totals.keys().find(({ entry: { from, to } }) => from === entry.from && to === entry.to);
    const isDirect = request.entrance.some(({ flow }) => this.app.entered(flow).includes(caller));
    this.totals.set(same ?? call, { ...totals, isDirect });
  }

  private addAmbiguous(matches: readonly Match[], period: Period): void {
    for (const own of groupBy(matches, ({ flow }) => endsOf(flow))) {
      const [{ flow, calls }] = own;
      const callers = distinct(calls.map(({ entry }) => entry.from));
      const from = callers.length === 1 ? callers[0] : formatIp(flow.client);
      const to = formatIpPort(flow.server, flow.ports[0]);
      this.unplaced.push(withFigures({ from, to }, totalsOf(own, period, true), 1));
      this.warnings.push(
        `the capture cannot tell ${listText(calls.map(({ entry }) => `${entry.from} > ${entry.to}`))} apart, so copy their figures into \`calls\` yourself`,
      );
    }
  }

  private addAbsent(matches: readonly Match[], flows: readonly Flow[], { earlier }: CapturedRequest): void {
    const near = new Set(flows.flatMap(({ isClientNear, client }) => (isClientNear ? client : [])));
    const seen = matches.flatMap(
      ({ flow: { client, server: address }, calls: [{ caller, server }, other] }) =>
        other ? [] : [near.has(client) && caller, address !== client && near.has(address) && server],
    );
    const isMatched = (flow: Flow): boolean => matches.some((one) => endsOf(one.flow) === endsOf(flow));
    // A cache can spare the last request a call that the application still needs.
    const spared = earlier.filter((flow) => !isMatched(flow)).flatMap((flow) => this.app.callsOn(flow));
    for (const call of this.app.calls) {
      if (!seen.includes(call.caller) || matches.some(({ calls }) => calls.includes(call))) continue;
      const { from, to } = call.entry;
      if (!spared.includes(call)) this.absent.add(call.entry);
      else
        this.warnings.push(
          `only an earlier request calls ${to}, so ${from} > ${to} is not measured. Capture two requests that no cache answers`,
        );
    }
  }

  /** Returns how often the lab calls a workload in one request. `chain` has the workloads that it calls, against cycles. */
  private repeatsOf(workload: Workload, chain: readonly Workload[] = []): number {
    let sum = 0;
    for (const [{ caller, server }, totals] of this.totals) {
      if (server !== workload || chain.includes(caller)) continue;
      const repeats = this.repeatsOf(caller, [...chain, workload]);
      sum += repeats * (caller.kind === "proxy" ? 1 : timesOf(totals, totals.isDirect ? 1 : repeats));
    }
    return sum || 1;
  }

  withFigures(entries: readonly CallEntry[]): CallEntry[] {
    const measured = new Map<CallEntry, CallEntry>();
    for (const [{ entry, caller }, totals] of this.totals) {
      const repeats = totals.isDirect ? 1 : this.repeatsOf(caller);
      const figures = withFigures({ ...entry, origin: entry.origin ?? "the capture" }, totals, repeats);
      measured.set(entry, figures);
      if (figures.times! * repeats !== totals.roundTrips)
        this.warnings.push(
          `the lab makes ${figures.times! * repeats} round trips for ${entry.from} > ${entry.to}, and the capture has ${totals.roundTrips}, because the ${repeats} requests to the caller differ`,
        );
    }
    return distinct([...entries, ...measured.keys()]).map(
      (entry) =>
        measured.get(entry) ?? (this.absent.has(entry) && !entry.optional ? { ...entry, times: 0 } : entry),
    );
  }
}

/** A later capture overrides the calls that it shows. Throws FileError, CaptureError and UsageError for bad input. */
export function measureCalls(
  sources: readonly Source[],
  workloads: readonly Workload[],
  entries: readonly CallEntry[],
): Measurement {
  const measurer = new Measurer(new Application(workloads, entries));
  for (const source of sources) measurer.add(source);
  const calls = measurer.withFigures(entries);
  const { requests, unplaced, warnings } = measurer;
  return { calls, requests, unplaced, warnings };
}
