/** Finds the user's request in a capture, among earlier requests, health checks and background jobs. */
import { MS } from "../../engine/sim/sim.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { clustersOf, encloses, type Flow, PAUSE_NS, type Period, type Turn, turnsOf } from "./flows.ts";

/** A program can finish a request this long after its response, for example with ROLLBACK. */
const AFTERMATH_NS = 50 * MS;
/** Users pause for a second or more between two requests. */
const LONG_PAUSE_NS = 900 * MS;
/** A request with warm pools and caches still has this share of the first one's calls. */
const WARM_SHARE = 1 / 3;

/** A period that may be a request. */
interface Candidate extends Period {
  /** A turn whose client and length recur if the user repeats the request. */
  readonly key: Turn;
  /** The number of different messages in its calls. A poll or a health check has few. */
  readonly weight: number;
}

export interface CapturedRequest extends Period {
  /** The number of such requests in the capture, of which this is the last. */
  readonly count: number;
  /** The turns that carry the request itself, from the outermost. Empty if the capture shows only its calls. */
  readonly entrance: readonly Turn[];
  /** The turns of each other connection that worked for it. */
  readonly calls: readonly (readonly Turn[])[];
  /** The connections that worked for its earlier repetitions. */
  readonly earlier: readonly Flow[];
}

/** Says what the project expects on the ports of a connection. */
export interface Roles {
  isEntrance(flow: Flow): boolean;
  isPublished(flow: Flow): boolean;
  isCall(flow: Flow): boolean;
}

const messageOf = ({ flow, sent }: Turn): string => `${flow.client} ${flow.ports[0]} ${sent}`;
const weightOf = (turns: readonly Turn[]): number => new Set(turns.map(messageOf)).size;

/** `sorted` is in the order of the starts. A busy node has too many turns to compare each two. */
function turnsIn(sorted: readonly Turn[], period: Period): Turn[] {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (sorted[middle].startNs < period.startNs) low = middle + 1;
    else high = middle;
  }
  while (high < sorted.length && sorted[high].startNs <= period.endNs) high++;
  return sorted.slice(low, high).filter((turn) => encloses(period, turn));
}

/** Returns the outermost turns at an entrance. */
function entrancesOf(turns: readonly Turn[], calls: readonly Turn[], roles: Roles): Candidate[] {
  const found: Candidate[] = [];
  for (const key of turns.filter(({ flow, received }) => received > 0 && roles.isEntrance(flow))) {
    const outer = found.at(-1);
    // A long poll or a WebSocket encloses the requests of other clients.
    if (outer !== undefined && encloses(outer, key) && key.startNs - outer.startNs < PAUSE_NS) continue;
    const inner = turnsIn(calls, key).filter((one) => one !== key && one.sent !== key.sent);
    found.push({ ...key, key, weight: weightOf(inner) });
  }
  return found;
}

/** Reports whether periods, in time order, recur without a long pause. */
function isRegular(periods: readonly Period[]): boolean {
  const gaps = periods.slice(1).map(({ startNs }, i) => startNs - periods[i].startNs);
  gaps.sort((a, b) => a - b);
  // A beat can disappear in a request.
  return gaps.length > 1 && gaps.at(-1)! <= 3 * gaps[gaps.length >> 1];
}

/** Leaves out pings, polls and the clients that only check a server, unless nothing else is left. */
function withoutHeartbeats(calls: readonly Turn[]): readonly Turn[] {
  const rest = [...Map.groupBy(calls, ({ flow }) => flow.client).values()].flatMap((own) => {
    const kinds = groupBy(clustersOf(own, AFTERMATH_NS), ({ items }) => items.map(messageOf).join());
    return kinds
      .filter((same) => !(isRegular(same) && (kinds.length === 1 || same[0].items.length <= 2)))
      .flatMap((same) => same.flatMap(({ items }) => items));
  });
  return rest.length > 0 ? rest.sort((a, b) => a.startNs - b.startNs) : calls;
}

/** Returns the periods of activity of each client that serves no call itself. */
function burstsOf(calls: readonly Turn[]): Candidate[] {
  const servers = new Set(calls.map(({ flow }) => flow.server));
  const outermost = calls.filter(({ flow }) => !servers.has(flow.client));
  const byClient = Map.groupBy(outermost.length > 0 ? outermost : calls, ({ flow }) => flow.client);
  return [...byClient.values()].flatMap((own) => {
    const longestNs = clustersOf(own).reduce(
      (most, { startNs }, i, all) => Math.max(most, startNs - (all[i - 1]?.endNs ?? startNs)),
      0,
    );
    const gapNs = Math.min(LONG_PAUSE_NS, Math.max(PAUSE_NS, longestNs / 2));
    return clustersOf(own, gapNs).flatMap(({ items, ...period }) => {
      const key = items.findLast(({ received }) => received > 0);
      const members = new Set(items.flatMap(({ flow }) => [flow.client, flow.server]));
      const inner = turnsIn(calls, period).filter(({ flow }) => members.has(flow.client));
      return key === undefined ? [] : { ...period, key, weight: weightOf(inner) };
    });
  });
}

/** Returns the candidate with the most calls, and its repetitions, in time order. */
function repetitionsOf(candidates: readonly Candidate[]): Candidate[] {
  const heaviest = candidates.reduce((a, b) => (b.weight > a.weight ? b : a));
  const own = candidates.filter(({ key }) => key.flow.client === heaviest.key.flow.client);
  const equal = own.filter(({ key }) => messageOf(key) === messageOf(heaviest.key));
  if (equal.length > 1) return equal;
  // Two requests can differ in a number or a cookie. A message that recurs is a health check.
  const counts = Map.groupBy(own, ({ key }) => messageOf(key));
  return own.filter(
    ({ key, weight }) => weight >= WARM_SHARE * heaviest.weight && counts.get(messageOf(key))!.length === 1,
  );
}

/** Returns the periods of a client's requests that the start or the end of the capture has cut. */
function cutRequestsOf(flows: readonly Flow[], client: number, roles: Roles): Period[] {
  return flows
    .filter((flow) => flow.client === client && roles.isEntrance(flow))
    .flatMap(({ data, openedNs }) => {
      const [first, last] = [data[0], data.at(-1)!];
      return [
        ...(first.isReply && openedNs === null ? [{ startNs: -Infinity, endNs: first.timeNs }] : []),
        ...(last.isReply ? [] : [{ startNs: last.timeNs, endNs: Infinity }]),
      ];
    });
}

/** Returns null if the capture has no request with a call. */
export function requestIn(flows: readonly Flow[], roles: Roles): CapturedRequest | null {
  const turns = flows.flatMap((flow) => turnsOf(flow)).sort((a, b) => a.startNs - b.startNs);
  const calls = turns.filter(({ flow }) => roles.isCall(flow));
  const entrances = entrancesOf(turns, calls, roles);
  const showsEntrance = entrances.some(({ weight, key }) => weight > 0 || roles.isPublished(key.flow));
  // Health checks seldom use a published port.
  const published = entrances.filter(({ key }) => roles.isPublished(key.flow));
  const outermost = published.some(({ weight }) => weight > 0) ? published : entrances;
  const candidates = showsEntrance ? outermost : burstsOf(withoutHeartbeats(calls));
  if (candidates.length === 0) return null;
  const repetitions = repetitionsOf(candidates);
  const { key, startNs, endNs } = repetitions.at(-1)!;
  const period = { startNs, endNs };
  const own = showsEntrance
    ? [
        ...entrances.filter((one) => one.key.flow.client === key.flow.client),
        ...cutRequestsOf(flows, key.flow.client, roles).filter((one) => !encloses(one, period)),
      ]
    : repetitions;
  const busy = new Set(own.flatMap((one) => turnsIn(turns, { ...one, endNs: one.endNs + AFTERMATH_NS })));
  const background = new Set(turns.filter((turn) => !busy.has(turn)).map(messageOf));
  // docker-proxy and other relays pass the request on unchanged.
  const entrance = turnsIn(turns, period).filter(
    ({ flow, sent }) => showsEntrance && sent === key.sent && roles.isEntrance(flow),
  );
  const isBackground = (turn: Turn): boolean => background.has(messageOf(turn));
  // A health check during the request can use the same connections.
  const checks = turnsIn(turns, period).filter((turn) => roles.isEntrance(turn.flow) && isBackground(turn));
  const isOfCheck = (turn: Turn): boolean =>
    isBackground(turn) && checks.some((check) => encloses(check, turn));
  const isOwn = (turn: Turn): boolean => turn.received > 0 && !isBackground(turn);
  const isEntrance = new Set(entrance.map(({ flow }) => flow));
  return {
    ...period,
    count: repetitions.length,
    entrance: distinct(entrance, ({ flow }) => flow),
    calls: flows
      .filter((flow) => !isEntrance.has(flow))
      .map((flow) => turnsOf(flow, period).filter((turn) => !isOfCheck(turn)))
      .filter((some) => some.some(isOwn)),
    earlier: repetitions
      .slice(0, -1)
      .flatMap((one) => turnsIn(calls, one).filter(isOwn))
      .map(({ flow }) => flow),
  };
}
