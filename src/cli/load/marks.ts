/** Marks the failed requests of a load, and the reactions of the lab, in the frame comments of its capture. */

import { viewOf } from "../../engine/packet/decode.ts";
import type { RecordedInterface } from "../../engine/pcap/recorder.ts";
import { MS, SEC } from "../../engine/sim/sim.ts";
import { type Endpoints, endpointsAt, innermostIp } from "../../engine/trace/inner-packet.ts";
import { eventLine } from "../../engine/trace/merge.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { markedRequest } from "../../host/observer.ts";
import type { Request } from "../../questions/load/client.ts";
import type { LoadPlan } from "../../questions/load/plan.ts";
import type { LoadEvent } from "../../questions/load/types.ts";
import { eventText } from "../../questions/load/wording.ts";
import { wrap } from "../../util/wrap.ts";
import type { Commenter, WrittenFrame } from "../capture/late-comments.ts";

const MARK = "request failed";
/** The display filter for the marks of failed requests. */
const FAILED_FILTER = `frame.comment contains "${MARK}"`;

const DNS_PORT = 53;
/** During an outage without any frame, all marks go to one. Wireshark rejects a block of many megabytes. */
const MAX_COMMENTS = 2000;

type Failed = Pick<Request, "index" | "startNs" | "failure" | "sport"> & { readonly endNs: number };

const markOf = ({ failure, startNs }: Failed): string =>
  `${MARK}: ${failure} (it started at ${(startNs / SEC).toFixed(3)} s)`;

/** Introduces the display filter. `path` is a word for a shell. */
export function filterText(path: string, failed: number, framed: number): string {
  const rest = `That file has a frame for ${framed} of the ${failed} failed requests. The comments of later frames name the others.`;
  return `This display filter finds the failed requests in\n${path}:\n  ${FAILED_FILTER}\n${framed < failed ? `${wrap(rest)}\n` : ""}`;
}

/** Names the files of the median and the slowest request. The paths are words for a shell. */
export const requestFilesText = (paths: readonly string[]): string =>
  paths.length === 0
    ? ""
    : `The frames of the median and of the slowest request are in:\n${paths.map((path) => `  ${path}\n`).join("")}`;

export class LoadMarks {
  private readonly plan: LoadPlan;
  private readonly failed: Failed[] = [];
  /** For each file, the failed requests of which it has a frame. */
  private readonly framed = new Map<string, Set<Failed>>();
  private startNs: number | null = null;

  constructor(plan: LoadPlan) {
    this.plan = plan;
  }

  /** It must get every request, in starting order. */
  readonly add = ({ index, startNs, endNs, failure, sport }: Request): void => {
    this.startNs ??= startNs;
    if (failure !== null) this.failed.push({ index, startNs, endNs: endNs!, failure, sport });
  };

  /** Returns a function that makes the commenter of each file, or null if no request has failed. */
  commenters(
    interfaces: readonly RecordedInterface[],
    events: readonly LoadEvent[],
  ): ((file: string) => Commenter) | null {
    if (this.failed.length === 0) return null;
    // The capture itself names the commands of the console.
    const lines = events
      .filter(({ source }) => source !== "lab")
      .map((event) => ({ timeNs: this.startNs! + event.atMs * MS, text: eventText(event) }));
    return (file) => {
      const framed = new Set<Failed>();
      this.framed.set(file, framed);
      const [ofRequests, waiting] = [this.requestCommenter(interfaces, framed), [...lines]];
      return (frame) => {
        const due = waiting.findLastIndex(({ timeNs }) => timeNs <= frame.timeNs) + 1;
        return [...ofRequests(frame), ...waiting.splice(0, due).map(eventLine)];
      };
    };
  }

  /** Returns the number of failed requests of which a finished file has a frame. */
  framedIn(file: string): number {
    return this.framed.get(file)?.size ?? 0;
  }

  /** A request's mark goes to the first frame that the client sent for it. Without one, it goes to the next frame after its end. */
  private requestCommenter(interfaces: readonly RecordedInterface[], framed: Set<Failed>): Commenter {
    const { failed, plan } = this;
    const open = new Set<Failed>();
    let started = 0;
    return (frame) => {
      const { timeNs, interfaceId, isLast } = frame;
      while (started < failed.length && (isLast || failed[started].startNs <= timeNs))
        open.add(failed[started++]);
      if (open.size === 0) return [];
      const own = interfaces[interfaceId].machine === plan.machine ? this.requestOf(frame, open) : undefined;
      if (own !== undefined) {
        open.delete(own);
        framed.add(own);
      }
      const missed = [...open].filter(({ endNs }) => isLast || endNs < timeNs);
      for (const request of missed) open.delete(request);
      return [
        ...(own === undefined ? [] : [markOf(own)]),
        ...missed
          .slice(0, MAX_COMMENTS)
          .map((one) => `${markOf(one)}; this file has no frame of that request`),
        ...(missed.length > MAX_COMMENTS ? [`and ${missed.length - MAX_COMMENTS} more without a frame`] : []),
      ];
    };
  }

  private requestOf(
    { bytes, linkType, timeNs }: WrittenFrame,
    open: ReadonlySet<Failed>,
  ): Failed | undefined {
    const view = viewOf(bytes);
    const ip = innermostIp(view, linkType);
    if (ip < 0) return undefined;
    const { proto, sport, dport }: Endpoints = endpointsAt(view, ip);
    const isUdp = this.plan.protocol === "udp";
    // The requests of an old UDP flow share a port. `--snaplen` can cut their numbers off.
    const index = isUdp ? markedRequest(bytes) : null;
    const isOwn = (request: Failed): boolean =>
      request.failure === "dns"
        ? dport === DNS_PORT && index === null
        : proto === (isUdp ? IPPROTO_UDP : IPPROTO_TCP) &&
          sport === request.sport &&
          (index ?? request.index) === request.index;
    return [...open].find((one) => one.startNs <= timeNs && timeNs <= one.endNs && isOwn(one));
  }
}
