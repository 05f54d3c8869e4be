/** Follows each packet through the capture files of several machines. README.md lists the steps. */

import type { Doubt } from "../../lab/verdict.ts";
import { UsageError } from "../../util/errors.ts";
import { Clocks } from "./clocks.ts";
import { type Connection, connectionsOf } from "./connections.ts";
import { findCulprits } from "./culprit.ts";
import { decodeFiles } from "./decode.ts";
import { judgeExperience } from "./experience.ts";
import { type Frames, SEGMENT, type Source } from "./frames.ts";
import { HopOrder } from "./hop-order.ts";
import { Joiner } from "./join.ts";
import { equalFrames } from "./keys.ts";
import { findLosses } from "./losses.ts";
import { Exchange } from "./outcome.ts";
import { Remarks } from "./remarks.ts";
import { connectionResult, fileResults, linkResults } from "./results.ts";
import { judgeQueries, judgeRetries } from "./retries.ts";
import { joinRotated } from "./rotation.ts";
import { Routes } from "./routes.ts";
import { readSegments } from "./segments.ts";
import { SignReader } from "./signs.ts";
import type { ConnectionResult, FileResult, LinkResult } from "./types.ts";

export const MAX_FILES = 200;

export interface StitchOptions {
  /** A tcpdump expression. It selects the connections of which any header matches. */
  readonly filter?: string;
  /** No capture had a filter, so a file witnesses a loss even if it shows no such traffic. */
  readonly unfiltered?: boolean;
}

export interface Stitched {
  readonly frames: Frames;
  readonly routes: Routes;
  /** The packets of each of `connections`, and of the connections that the filter does not select. */
  readonly exchanges: readonly Exchange[];
  readonly unselected: readonly Exchange[];
  readonly files: readonly FileResult[];
  readonly links: readonly LinkResult[];
  readonly connections: readonly ConnectionResult[];
  readonly doubts: Doubt[];
  readonly notes: string[];
}

/** Returns the name of a machine from the base name of its capture file. Other dots stay, as in `10.0.0.1.pcap`. */
export const captureName = (baseName: string): string =>
  baseName.replace(/(?<=.)(\.(p?cap(ng)?\d*|dump|dmp))*(\.gz)?$/i, "");

function checkSources(sources: readonly Source[]): void {
  if (sources.length > MAX_FILES)
    throw new UsageError(
      `stitch: ${sources.length} files exceed the limit of ${MAX_FILES}; choose those on the path`,
      2,
    );
  for (const source of sources) {
    const twin = sources.find(({ name }) => name === source.name)!;
    if (twin !== source)
      throw new UsageError(
        `stitch: ${twin.path} and ${source.path} are both named ${twin.name}; name them with NAME=FILE`,
        2,
      );
  }
}

/** Corrects the clocks, and returns the frames of each packet in path order. The packets are in time order. */
function joinFrames(frames: Frames): { paths: number[][]; clocks: Clocks; order: HopOrder } {
  const groups = equalFrames(frames);
  const joiner = new Joiner(frames, groups);
  const unique = groups.filter((group) => joiner.isUnique(group));
  const order = new HopOrder(frames, unique);
  const clocks = new Clocks(frames, unique, order);
  const paths: number[][] = [];
  for (const group of groups)
    for (const packet of joiner.packetsOf(group, clocks)) paths.push(order.sort(packet));
  paths.sort((a, b) => frames.timeNs[a[0]] - frames.timeNs[b[0]]);
  return { paths, clocks, order };
}

/** Joins the frames into packets, and those into connections. It judges nothing. */
export function trackConnections(frames: Frames): { tracked: Connection[]; clocks: Clocks; order: HopOrder } {
  const { paths, clocks, order } = joinFrames(frames);
  const tracked = connectionsOf(frames, paths);
  for (const one of tracked)
    if (frames.kind[one.packets[0].first] === SEGMENT) readSegments(frames, one, order);
  return { tracked, clocks, order };
}

/** Throws CaptureError for a damaged file, and UsageError for other bad input. */
export function stitch(
  files: readonly Source[],
  { filter = "", unfiltered = false }: StitchOptions = {},
): Stitched {
  const sources = joinRotated(files);
  checkSources(sources);
  const frames = decodeFiles(sources, filter);
  const { tracked, clocks, order } = trackConnections(frames);
  const routes = new Routes(frames, tracked, unfiltered);
  const shortfalls = findLosses(frames, routes, tracked);
  const all = tracked.map((connection) => new Exchange(frames, routes, connection));
  judgeExperience(frames, routes, all);
  judgeRetries(frames, all, unfiltered);
  findCulprits(frames, routes, all, unfiltered);
  judgeQueries(frames, all);
  const signs = new SignReader(frames, all);

  // The other connections have served as evidence up to here.
  const isSelected = ({ packets }: Pick<Exchange, "packets">): boolean =>
    packets.some(({ path }) => path.some((frame) => frames.selected[frame] === 1));
  const exchanges = all.filter(isSelected);
  const connections = exchanges.map((exchange) =>
    connectionResult(frames, routes, exchange, signs.signsOf(exchange)),
  );

  const remarks = new Remarks(frames);
  remarks.addFiles(clocks, shortfalls);
  if (all.length === 0) remarks.doubt("the files have no connection", "send a request during the capture");
  else if (exchanges.length === 0) remarks.doubt("no connection matches the filter", "change --filter");
  if (tracked.some((connection) => connection.isRewritten && isSelected(connection)))
    remarks.doubt(
      "a middlebox rewrites TCP sequence numbers",
      "stitch the files of each side of it separately",
    );
  remarks.addUnknown(exchanges, connections);
  remarks.addSymptoms(exchanges, connections);
  remarks.addWitnesses(exchanges, routes);
  remarks.addUnordered(exchanges, order, clocks);
  remarks.addFragments(exchanges);
  remarks.addRecovered(exchanges);
  if (sources.length === 1 && connections.every(({ stop }) => stop === null))
    remarks.doubt(
      "one file cannot show a request that was lost before it got there",
      "capture at both ends at once",
    );
  return {
    frames,
    routes,
    exchanges,
    unselected: all.filter((exchange) => !isSelected(exchange)),
    files: fileResults(frames, clocks),
    links: linkResults(frames, exchanges),
    connections,
    doubts: remarks.doubts,
    notes: remarks.notes,
  };
}
