/**
 * The cluster's name server, after CoreDNS with the plugins `kubernetes` and `forward` and the DNS specification of
 * Kubernetes. It has the addresses of Services and of their endpoints. Other names go to the node's name
 * servers.
 */

import { SEC } from "../../engine/sim/sim.ts";
import { EPOCH_SECONDS } from "../../engine/sim/wall-clock.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import {
  DNS_A,
  DNS_AA,
  DNS_CLASS_IN,
  DNS_CNAME,
  DNS_NXDOMAIN,
  DNS_OPT,
  DNS_QR,
  DNS_RD,
  DNS_SERVFAIL,
  DNS_SOA,
  DNS_SRV,
  DNS_TC,
  type DnsData,
  type DnsMessage,
  type DnsRecord,
  decodeDns,
  encodeDns,
} from "../../engine/wire/dns.ts";
import { frameDns, readDnsFrame } from "../../host/dns/dns-stream.ts";
import { dnsQuery } from "../../host/dns/resolver.ts";
import { Workers } from "../../host/http/workers.ts";
import type { Coroutine, Process, Program } from "../../host/process.ts";
import { GO_BACKLOG, listenTcp, openUdp, recvUdp, sendTcp } from "../../host/socket.ts";
import { SysError } from "../../util/errors.ts";
import { DOMAIN } from "../api/settings.ts";
import type { ServiceState } from "../proxy/service-ports.ts";

const PORT = 53;
const TTL_SEC = 30;
const PLAIN_UDP_BYTES = 512;
const IDLE_NS = 8 * SEC;
const ZONE = `${DOMAIN}.`;
const MAX_ALIASES = 8;

const record = (name: string, type: number, data: DnsData): DnsRecord => ({
  name,
  type,
  class: DNS_CLASS_IN,
  ttl: TTL_SEC,
  data,
});

const SOA = record(ZONE, DNS_SOA, {
  kind: "soa",
  mname: `ns.dns.${ZONE}`,
  rname: `hostmaster.${ZONE}`,
  times: [EPOCH_SECONDS, 7200, 1800, 86400, TTL_SEC],
});

const addressRecord = (name: string, ip: string): DnsRecord =>
  record(name, DNS_A, { kind: "a", addr: parseIp4(ip)! });

function* recordsOf({ service: { metadata, spec }, slices }: ServiceState): Generator<DnsRecord> {
  const name = `${metadata.name}.${metadata.namespace}.svc.${ZONE}`;
  if (spec.type === "ExternalName") {
    yield record(name, DNS_CNAME, { kind: "name", name: spec.externalName!.replace(/\.?$/, ".") });
    return;
  }
  if (spec.clusterIP !== "None") {
    yield addressRecord(name, spec.clusterIP!);
    return;
  }
  for (const {
    addresses: [ip],
    hostname,
    conditions,
  } of slices.flatMap(({ endpoints = [] }) => endpoints)) {
    if (conditions?.ready === false) continue;
    yield addressRecord(name, ip);
    yield addressRecord(`${hostname ?? ip.replaceAll(".", "-")}.${name}`, ip);
  }
}

type Answer = Pick<DnsMessage, "flags" | "answers" | "authorities">;

function* lookUp(
  process: Process,
  zone: readonly DnsRecord[],
  name: string,
  type: number,
  depth = 0,
): Coroutine<Answer> {
  const lower = name.toLowerCase();
  const isOurs = lower === ZONE || lower.endsWith(`.${ZONE}`);
  if (isOurs && (type === DNS_SRV || lower.endsWith(`.pod.${ZONE}`)))
    process.machine.kernel.notes.add(
      "not modelled: SRV and pod records in the cluster's DNS; it has the addresses of Services and their endpoints",
    );
  const own = zone.filter((known) => known.name === lower);
  const [first] = own;
  if (first?.type === DNS_CNAME && first.data.kind === "name" && type !== DNS_CNAME && depth < MAX_ALIASES) {
    const { answers } = yield* lookUp(process, zone, first.data.name, type, depth + 1);
    return { flags: DNS_AA, answers: [{ ...first, name }, ...answers], authorities: [] };
  }
  if (isOurs) {
    const answers = own.filter((known) => known.type === type).map((known) => ({ ...known, name }));
    const exists = own.length > 0 || zone.some((known) => known.name.endsWith(`.${lower}`));
    return {
      flags: DNS_AA | (exists ? 0 : DNS_NXDOMAIN),
      answers,
      authorities: answers.length > 0 ? [] : [SOA],
    };
  }
  const { nameservers } = process.machine;
  // A lab without name servers has no other names.
  if (nameservers.length === 0) return { flags: DNS_NXDOMAIN, answers: [], authorities: [] };
  const replies = yield* dnsQuery(process, name, [type], { nameservers, timeoutSec: 2, attempts: 1 });
  return replies?.[0] ?? { flags: DNS_SERVFAIL, answers: [], authorities: [] };
}

/** Returns the response to a query, or null if it is malformed. */
function* respond(
  process: Process,
  services: readonly ServiceState[],
  bytes: Uint8Array,
  isUdp: boolean,
): Coroutine<Uint8Array | null> {
  const query = decodeDns(bytes);
  if (query === null || query.questions.length !== 1 || (query.flags & DNS_QR) !== 0) return null;
  const [{ name, type }] = query.questions;
  const { flags, answers, authorities } = yield* lookUp(
    process,
    services.flatMap((service) => [...recordsOf(service)]),
    name,
    type,
  );
  const additionals = query.additionals.filter((extra) => extra.type === DNS_OPT);
  const limit = isUdp ? Math.max(PLAIN_UDP_BYTES, additionals.at(0)?.class ?? 0) : Infinity;
  for (let count = answers.length; ; count--) {
    const all = DNS_QR | (query.flags & DNS_RD) | flags | (count < answers.length ? DNS_TC : 0);
    const response = encodeDns(
      { ...query, flags: all, answers: answers.slice(0, count), authorities, additionals },
      true,
    );
    if (response.length <= limit || count === 0) return response;
  }
}

export function clusterDns(services: () => readonly ServiceState[]): Program {
  return function* (process) {
    const workers = new Workers();
    try {
      workers.accept(process, listenTcp(process, 0, PORT, GO_BACKLOG), function* (self, sk) {
        for (;;) {
          const query = yield* readDnsFrame(sk, IDLE_NS);
          if (query === null) return;
          const response = yield* respond(self, services(), query, false);
          if (response !== null) yield* sendTcp(sk, frameDns(response));
        }
      });
      const sk = openUdp(process, 0, PORT);
      for (;;) {
        const datagram = yield* recvUdp(sk);
        workers.start(process, function* (self) {
          try {
            const response = yield* respond(self, services(), datagram.data, true);
            if (response !== null) sk.reply(response, datagram);
          } catch (error) {
            // The client is unreachable.
            if (!(error instanceof SysError)) throw error;
          }
          return 0;
        });
      }
    } finally {
      workers.killAll();
    }
  };
}
