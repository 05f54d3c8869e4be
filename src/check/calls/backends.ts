/** A request that works has reached one backend of its service. This checks the others. */

import { formatIpPort } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { tryWith } from "../../inspect/causes/rule-trial.ts";
import { hasDecision } from "../../inspect/failure/nat-rules.ts";
import type { Trail } from "../../inspect/failure/trail.ts";
import { isOpen } from "../../inspect/reach/wording.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespaceOf } from "../../lab/network/underlay.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { placeText } from "../../util/place-text.ts";

/** A random choice misses a given backend in this many requests for each backend with a probability below 1%. */
const REPEATS_PER_BACKEND = 5;
const MAX_REPEATS = 200;
/** The backends of a proxy, or those for a client that has exited, can only be sampled. */
const SAMPLES = 16;

const isTranslated = ({ request, connection: { protocol } }: Trail): boolean =>
  (protocol === "tcp" || protocol === "udp") &&
  request.packet.family !== "ipv6" &&
  request.hops.some((hop) => hop.before.dst !== hop.after.dst || hasDecision(hop, "ipvs"));

/** Returns the connections that the receivers of `own` opened to other places, as proxies do. */
function relayed(own: readonly Trail[], all: readonly Trail[]): Trail[] {
  const servers = own.flatMap(({ connection, request: { hops, fate } }) =>
    connection.protocol === "tcp" && hops.length > 1 ? placeText(fate) : [],
  );
  return all.filter(
    ({ connection: { protocol, at } }) => protocol === "tcp" && servers.includes(placeText(at)),
  );
}

/**
 * Returns how often a command of `client` must be repeated to meet a backend that fails, and the doubts that remain if
 * it never does. `all` are the connections during the command. The lab does not change.
 */
export function otherBackends(
  lab: Lab,
  client: string,
  all: readonly Trail[],
): { repeats: number; doubts: Doubt[] } {
  const own = all.filter(({ connection }) => connection.at.machine === client);
  const onward = relayed(own, all);
  const translated = [...own, ...onward].filter(isTranslated);
  const distinct = new Map(
    translated.map((one) => [placeText(one.connection.at) + one.connection.target, one]),
  );
  const doubts: Doubt[] = [];
  let repeats = onward.length > 0 ? SAMPLES : 0;
  for (const { connection, request } of distinct.values()) {
    const { at, protocol } = connection;
    // No interface sees the address that a host translates for its own programs.
    const { saddr: source, daddr: address, dport = 0 } = request.hops[0].before;
    const ns = namespaceOf(lab, at.machine, at.netns);
    if (ns === undefined) {
      repeats = Math.max(repeats, SAMPLES);
      continue;
    }
    const service = [protocol === "tcp" ? IPPROTO_TCP : IPPROTO_UDP, dport] as const;
    const outcomes = tryWith(lab, [], { from: () => ns, source, address, service })?.outcomes ?? [];
    const failed = outcomes.find((one) => !isOpen(one));
    if (failed === undefined || !outcomes.some(isOpen)) continue;
    repeats = Math.max(repeats, REPEATS_PER_BACKEND * outcomes.length);
    const what = `${formatIpPort(address, dport)} has several backends, and a connection to one of them ends at ${failed.at} (${failed.verdict})`;
    doubts.push(skipped(what, "run `meshwire reach` for that address, or call each backend directly"));
  }
  return { repeats: Math.min(repeats, MAX_REPEATS), doubts };
}
