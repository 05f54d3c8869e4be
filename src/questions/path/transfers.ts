/** Sends large TCP transfers and large datagrams in each direction. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { MIB } from "../../engine/core/snmp.ts";
import { forgetLearned } from "../../engine/forget.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { isIp6 } from "../../engine/wire/ip-address.ts";
import type { Connection } from "../../inspect/failure/connections.ts";
import type { Fault } from "../../inspect/failure/failure.ts";
import type { Lab } from "../../lab/lab.ts";
import { enclosingHost } from "../../lab/network/named-hosts.ts";
import { placeOf } from "../../lab/network/underlay.ts";
import { PART_FRAMES, sampled } from "../../lab/samples.ts";
import { datagramCaption, transferCaption } from "./captions.ts";
import { faultOf, observe } from "./discovery.ts";
import { dropOrigin, packetsOf, traced } from "./origin.ts";
import { limitWindow } from "./pacing.ts";
import { MESSAGE_BYTES, otherSide, type Probe, SIDES, type Side, type TcpProbe } from "./probe.ts";
import { DATAGRAM_TRIES, PATIENCE_NS, type Prober } from "./prober.ts";
import { backendName, namespacesOn, onEachRoute, type Route } from "./routes.ts";
import type { LargeTransfer, LimitOrigin } from "./types.ts";

const TRANSFER_BYTES = 1 << 20;
/** The IP and UDP headers, and the largest payload. */
const DATAGRAM4 = { headerBytes: 28, maxBytes: 65_507 };
const DATAGRAM6 = { headerBytes: 48, maxBytes: 65_527 };

const slowestRate = ({ segments }: Lab): number =>
  Math.min(...[...segments.values()].map(({ options }) => options.bitsPerSecond || Infinity));

/** A slow transfer is no stalled one, so it may take as long as it makes progress. */
function stalls(prober: Prober, probe: Probe, sender: Side): boolean {
  const received = (): number => probe.receivedBytes[otherSide(sender)];
  const total = received() + TRANSFER_BYTES;
  const sk = (probe as TcpProbe)[sender];
  // A full queue on a slow link would make a cluster lose a node, and the check would blame the path.
  if (sk !== null) limitWindow(prober.lab, sk, prober.flightNs / 2, slowestRate(prober.lab));
  probe.send(sender, TRANSFER_BYTES);
  for (let before = -1; before < received();) {
    before = received();
    if (prober.run(PATIENCE_NS, () => received() >= total)) return false;
  }
  return true;
}

const SAMPLE_NAMES: Readonly<Record<Side, string>> = { client: "large-request", server: "large-response" };

/** Each transfer starts without a learned path MTU, which would lower its MSS and hide a black hole. */
function stalledRoute(prober: Prober, routes: readonly Route[], sender: Side): Route | undefined {
  return routes.find((route) => {
    for (const ns of namespacesOn(routes)) forgetLearned(ns, ["routes"]);
    const transfer = (): boolean =>
      onEachRoute(prober, [route], ([probe]) => stalls(prober, probe, sender)) === true;
    return sampled(prober.lab, SAMPLE_NAMES[sender], transfer, transferCaption, PART_FRAMES.steady);
  });
}

function stallFault(prober: Prober, routes: readonly Route[], sender: Side): Fault | null {
  const route = stalledRoute(prober, routes, sender);
  if (route === undefined) return null;
  for (const ns of namespacesOn(routes)) forgetLearned(ns, ["routes"]);
  // Only a transfer that has stalled is repeated in a capture.
  return observe(prober).during((observation) =>
    onEachRoute(prober, [route], ([probe]) => {
      stalls(prober, probe, sender);
      const what = `A large transfer ${sender === "client" ? "to" : "from"} ${backendName(route.backend)} stalls`;
      return faultOf(prober, observation, probe, what);
    }),
  );
}

/** Diagnoses the loss of a datagram of `bytes`, where larger ones arrive. */
function holeFault(
  prober: Prober,
  routes: readonly Route[],
  sender: Side,
  bytes: number,
  patienceNs: number,
): Fault {
  return observe(prober).during(
    (observation) =>
      onEachRoute(prober, routes, (probes) => {
        const [lost = probes[0]] = prober.deliver(probes, sender, bytes, patienceNs);
        const isOwn = ({ at, sport }: Connection): boolean =>
          at.machine === prober.from.kernel.name && sport === lost.client.sport;
        const what = `A datagram of ${bytes} bytes is lost, although larger ones arrive`;
        return observation.connectionFault(isOwn, true) ?? faultOf(prober, observation, lost, what);
      })!,
  );
}

/** A black hole loses whole datagrams but passes fragments, so the sizes around each MTU are tried in order. */
function largestDatagram(
  prober: Prober,
  routes: readonly Route[],
  sender: Side,
): { bytes: number; lostAt?: LimitOrigin; fault?: Fault } {
  const { lab, target } = prober;
  const { headerBytes, maxBytes } = isIp6(target.addr) ? DATAGRAM6 : DATAGRAM4;
  const transmissionNs = (8 * maxBytes * SEC) / slowestRate(lab);
  const patienceNs = DATAGRAM_TRIES * (SEC + prober.flightNs + 2 * transmissionNs);
  const send = (bytes: number): LimitOrigin | null =>
    onEachRoute(prober, routes, (probes) => {
      for (const probe of probes) {
        const [lost, recorder] = traced(lab, () => prober.deliver([probe], sender, bytes, patienceNs));
        if (lost.length > 0) return dropOrigin(lab, packetsOf(probe, recorder).reverse());
      }
      return null;
    });
  const lossOf = (bytes: number): LimitOrigin | null =>
    sampled(
      lab,
      SAMPLE_NAMES[sender],
      () => send(bytes),
      (loss) => loss && datagramCaption(bytes),
    );
  const fitting = namespacesOn(routes).flatMap((ns) => ns.devices().map(({ mtu }) => mtu - headerBytes));
  const sizes = [...fitting, ...fitting.map((bytes) => bytes + 1), maxBytes].filter(
    (bytes) => bytes <= maxBytes,
  );
  let passed = MESSAGE_BYTES;
  for (const size of new Set(sizes.sort((a, b) => a - b))) {
    let lostAt = lossOf(size);
    if (lostAt === null) {
      passed = size;
      continue;
    }
    for (let failed = size; failed - passed > 1;) {
      const middle = (passed + failed) >> 1;
      const loss = lossOf(middle);
      if (loss === null) passed = middle;
      else [failed, lostAt] = [middle, loss];
    }
    const isBlackHole = sizes.some((larger) => larger > size && lossOf(larger) === null);
    return {
      bytes: passed,
      lostAt,
      ...(isBlackHole && { fault: holeFault(prober, routes, sender, size, patienceNs) }),
    };
  }
  return { bytes: passed };
}

const fragmentsOf = (ns: NetNs): number =>
  ns.mib[MIB.IpFragCreates] + (ns.ipv6?.mibOf(ns)[MIB.IpFragCreates] ?? 0);

/** Also returns the causes of stalled TCP transfers, and of black holes for datagrams. */
export function checkTransfers(
  prober: Prober,
  routes: readonly Route[],
): LargeTransfer & { faults: Fault[] } {
  const namespaces = namespacesOn(routes);
  const before = namespaces.map(fragmentsOf);
  const fragmenting = (): string[] => [
    ...new Set(
      namespaces
        .filter((ns, i) => fragmentsOf(ns) > before[i])
        .map((ns) => placeOf(enclosingHost(prober.lab, ns))),
    ),
  ];
  if (!prober.isUdp) {
    const response = stallFault(prober, routes, "server");
    const request = stallFault(prober, routes, "client");
    const faults = [request, response].filter((one) => one !== null);
    return { request: request === null, response: response === null, fragmentedBy: fragmenting(), faults };
  }
  const [request, response] = SIDES.map((sender) => largestDatagram(prober, routes, sender));
  const { lostAt } = request.bytes <= response.bytes ? request : response;
  return {
    request: request.lostAt === undefined,
    response: response.lostAt === undefined,
    datagramBytes: { request: request.bytes, response: response.bytes },
    ...(lostAt && { lostAt }),
    fragmentedBy: fragmenting(),
    faults: [request, response].flatMap(({ fault }) => fault ?? []),
  };
}
