/** Compares `reach` with real packets, which `send()` passes to real sockets through the unmodified engine. */

import { distance, plus } from "../../../src/engine/wire/ip-number.ts";
import {
  ip,
  type Journey,
  type LabHandle,
  type ReachOutcome,
  type ReachRow,
  tcp,
  udp,
} from "../../../src/index.ts";
import { parseAddresses, parsePorts } from "../../../src/inspect/reach/query.ts";
import { RATE_LIMITS } from "../../../src/inspect/reach/wording.ts";
import { addressTexts, has, pairsOf, single } from "../../../src/lab/rules/ranges.ts";
import { Prng } from "../../../src/util/prng.ts";
import { LAST_PORT, type RandomLab, randomLab, SOURCE_PORTS } from "./random-lab.ts";

/** Longer than every timeout of conntrack, IPVS and `-m recent` for a connection that was never established. */
const FORGET_NS = 700e9;

export interface Comparison {
  readonly packets: number;
  /** The verdicts that real packets had. */
  readonly verdicts: ReadonlySet<string>;
  /** Empty if nothing differs. */
  readonly difference: string;
}

type Packet = readonly [src: string, dst: string, sport: number, dport: number];

/** The facts of an outcome that a journey also has. */
function factsOf({ verdict, at, port, reason, rules }: ReachOutcome): string {
  const iptables = rules.filter(({ spec }) => /^-[AP] /.test(spec));
  const listed =
    verdict === "unanswered" ? [] : iptables.map((rule) => `${rule.at} ${rule.chain} ${rule.rule}`);
  const kind =
    verdict === "leaves" ? "dropped NEIGH_FAILED" : verdict === "rejected" ? `dropped ${reason}` : null;
  return [kind ?? (verdict === "dropped" ? `dropped ${reason}` : verdict), at, port, ...listed].join();
}

function realFacts({ fate, hops, replies, packet }: Journey, from: string): string {
  const rules: ReachOutcome["rules"][number][] = [];
  let depth = 0;
  for (const { machine, decisions } of hops)
    for (const decision of decisions)
      if (decision.kind === "tunnel") depth += decision.action === "encap" ? 1 : -1;
      else if (
        decision.kind === "rule" &&
        depth === 0 &&
        decision.table === "filter" &&
        decision.target === "ACCEPT"
      )
        rules.push({ ...decision, family: undefined, at: machine, rule: decision.rule! });
  // Only a packet that waits for a handshake outlasts the time limit.
  const { machine: at, reason = "WIREGUARD_NO_SESSION", table = "", chain = "", rule = null } = fate;
  if (fate.kind === "arrived") {
    const { src, dst, sport, dport } = hops[0].before;
    const isOpen = replies.some((reply) => {
      const { after } = reply.hops.at(-1)!;
      const isMirrored =
        after.src === dst && after.dst === src && after.sport === dport && after.dport === sport;
      return (
        reply.packet.protocol === packet.protocol &&
        reply.fate.kind === "arrived" &&
        reply.fate.machine === from &&
        isMirrored
      );
    });
    return factsOf({
      verdict: isOpen ? "open" : "unanswered",
      at,
      port: hops.at(-1)!.after.dport!,
      reason,
      rules,
    });
  }
  if (reason === "NO_SOCKET" && depth === 0)
    return factsOf({ verdict: "closed", at, port: null, reason, rules });
  if (reason === "NETFILTER_DROP" && ["filter", "mangle"].includes(table))
    rules.push({ at, table, chain, rule, spec: "-A " });
  return factsOf({ verdict: "dropped", at, port: null, reason, rules });
}

/** Returns `count` packets of a row, or all. The ports that rules mention and the ends of ranges are preferred. */
function packetsOf(row: ReachRow, count: number, lastPort: number, prng: Prng): Packet[] {
  const addresses = (texts: readonly string[]): string[] =>
    pairsOf(parseAddresses(texts.join(), "")).flatMap(([first, last]) =>
      Array.from({ length: distance(first, last) + 1 }, (_, i) => addressTexts(single(plus(first, i)))[0]),
    );
  const ports = (texts: readonly string[], likely: readonly number[]): number[] => {
    const set = parsePorts(texts.join(), "");
    return [...new Set([...set.map(Number), ...likely.filter((port) => has(set, port))])];
  };
  const sports = ports(row.sourcePorts, SOURCE_PORTS);
  const dports = ports(row.ports, [...Array(lastPort + 1).keys(), ...SOURCE_PORTS]);
  const [sources, destinations] = [addresses(row.sources), addresses(row.destinations)];
  if (count === Number.POSITIVE_INFINITY)
    return destinations.flatMap((dst) =>
      dports.map((dport): Packet => [prng.pick(sources), dst, prng.pick(sports), dport]),
    );
  return Array.from({ length: count }, () => [
    prng.pick(sources),
    prng.pick(destinations),
    prng.pick(sports),
    prng.pick(dports),
  ]);
}

function sendReal({ lab, from }: RandomLab, protocol: string, [src, dst, sport, dport]: Packet): Journey {
  const transport = protocol === "tcp" ? tcp({ sport, dport, flags: "S" }) : udp({ sport, dport }, "ping");
  const journey = lab.at(from).send(ip({ src, dst }, transport));
  lab.wait(FORGET_NS);
  return journey;
}

/** Opens a TCP connection, with time for two retries, sends a request, and reports whether any data comes back. */
export function isAnswered(lab: LabHandle, from: string, [address, dst, port, dport]: Packet): boolean {
  const socket = lab.at(from).connectTcp(dst, dport, { address, port });
  let bytes = 0;
  socket.onData(({ length }) => {
    bytes += length;
  });
  lab.wait(4e9);
  if (socket.state === "ESTABLISHED") socket.send("GET / HTTP/1.0\r\n\r\n");
  lab.wait(1e9);
  socket.close();
  return bytes > 0;
}

/** Sends `perRow` packets of each row. With Infinity it sends one for each destination and each port up to `lastPort`. */
export function compareWithBruteForce(seed: number, perRow: number, lastPort = LAST_PORT + 6): Comparison {
  const random = randomLab(seed);
  const { lab, from, sources, destinations, script } = random;
  const prng = new Prng(seed, "packets");
  const { rows } = lab.reach({
    from,
    source: sources.join(),
    to: destinations.join(),
    sourcePorts: "39999-40010",
  });
  const verdicts = new Set<string>();
  let packets = 0;
  for (const row of rows.filter(({ approximate }) =>
    approximate.every((cause) => [...RATE_LIMITS, "hash"].includes(cause)),
  ))
    for (const packet of packetsOf(row, perRow, lastPort, prng)) {
      // The socket of a tunnel counts as open, although it drops a datagram without its header.
      if (row.protocol === "udp" && [4789, 51820].includes(packet[3])) continue;
      const real = realFacts(sendReal(random, row.protocol, packet), from);
      packets++;
      verdicts.add(real.split(/[ ,]/)[0]);
      // A gateway remembers the expired mapping of an earlier packet, which `reach` has not seen.
      const alone = real.includes("NAT_EXPIRED")
        ? realFacts(sendReal(randomLab(seed), row.protocol, packet), from)
        : real;
      if (row.outcomes.map(factsOf).includes(alone)) continue;
      // A journey ends with the SYN-ACK, so only a connection shows that the ACK is lost.
      const mayLoseAck =
        row.protocol === "tcp" &&
        real.startsWith("open") &&
        row.outcomes.some(({ verdict }) => verdict === "unanswered");
      if (mayLoseAck && !isAnswered(randomLab(seed).lab, from, packet)) continue;
      const difference = `${script}\nfrom ${from}: ${row.protocol} ${packet.join(" ")}\nreal:  ${real}\nreach: ${JSON.stringify(row)}`;
      return { packets, verdicts, difference };
    }
  return { packets, verdicts, difference: "" };
}
