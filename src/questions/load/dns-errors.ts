/**
 * Judges the result codes of a name server. It may refuse the test's name while it is healthy, so an error is a success
 * if the first replies had it, and the query has come as far as it did then.
 */
import { DNS_NOERROR, DNS_NXDOMAIN, DNS_RCODES } from "../../engine/wire/dns.ts";
import type { Doubt } from "../../util/doubt.ts";
import type { Request } from "./client.ts";

const nameOf = (rcode: number): string => `${DNS_RCODES[rcode] ?? rcode}`;

/** The servers in a row that a query has passed. The upstream servers of one resolver count as one. */
const depthOf = ({ receivers }: Request): number =>
  1 + new Set(receivers.slice(1).map(({ source }) => source)).size;

export class DnsErrors {
  /** For each code of the first replies, the servers that produced it, and the least depth of those queries. */
  private readonly first = new Map<number, { readonly producers: Set<string | undefined>; depth: number }>();
  /** The errors that have counted as successes. NXDOMAIN is an answer only if it comes from an upstream server. */
  private readonly excused = new Set<number>();
  private hasAnswer = false;

  /** Notes the code of a reply, which is null unless it is DNS, and returns the failure of its request. */
  examine(rcode: number | null, request: Request): Request["failure"] {
    const { first } = this;
    const isCounted = request.flow !== null;
    if (rcode !== null && (!isCounted || first.size === 0)) this.learn(rcode, request);
    // A server that gave no answer at first has improved.
    if (rcode === null || rcode === DNS_NOERROR || (rcode === DNS_NXDOMAIN && !first.has(DNS_NOERROR))) {
      const isLocal = rcode === DNS_NXDOMAIN && depthOf(request) === 1;
      if (isLocal && isCounted) this.excused.add(rcode);
      else this.hasAnswer ||= isCounted;
      return null;
    }
    request.lacksUpstream = this.endsEarlier(rcode, request);
    if (!first.has(rcode) || request.lacksUpstream) return `dns ${nameOf(rcode)}`;
    if (isCounted) this.excused.add(rcode);
    return null;
  }

  notes(): string[] {
    if (this.hasAnswer || this.excused.size === 0) return [];
    return [
      `every successful request got the DNS error ${[...this.excused].map(nameOf).join(" or ")}, so the load tests only that the server replies; to test its lookups, give it an upstream server that answers, or run dig in the lab file`,
    ];
  }

  /** A server with an upstream is meant to look names up, so a pass without any answer proves nothing. */
  doubts(): Doubt[] {
    if (this.hasAnswer || this.excused.values().every((rcode) => rcode === DNS_NXDOMAIN)) return [];
    const what = "the name server has an upstream server, but it has answered every query with an error";
    return [{ kind: "skipped", what, remedy: "give it a route to an upstream server that answers" }];
  }

  private learn(rcode: number, request: Request): void {
    const known = this.first.getOrInsert(rcode, { producers: new Set(), depth: Infinity });
    known.producers.add(request.receivers.at(-1)?.server);
    known.depth = Math.min(known.depth, depthOf(request));
  }

  /** A standby or a new replica may take the place of the producer. A server before it may not. */
  private endsEarlier(rcode: number, request: Request): boolean {
    const [known, last] = [this.first.get(rcode), request.receivers.at(-1)];
    if (known === undefined || last === undefined) return false;
    return !known.producers.has(last.server) && depthOf(request) < known.depth;
  }
}
