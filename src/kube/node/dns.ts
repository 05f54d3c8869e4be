/**
 * The cluster's name server, after CoreDNS with the plugins `kubernetes` and `forward` and the DNS specification of
 * Kubernetes. It has the addresses of Services and of their endpoints. Other names go to the node's name
 * servers.
 */

import { EPOCH_SECONDS } from "../../engine/sim/wall-clock.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import {
  DNS_A,
  DNS_AA,
  DNS_CLASS_IN,
  DNS_CNAME,
  DNS_NXDOMAIN,
  DNS_SERVFAIL,
  DNS_SOA,
  DNS_SRV,
  type DnsData,
  type DnsMessage,
  type DnsRecord,
} from "../../engine/wire/dns.ts";
import { dnsQuery } from "../../host/dns/resolver.ts";
import { nameServer } from "../../host/name-server.ts";
import type { Coroutine, Process, Program } from "../../host/process.ts";
import { DOMAIN } from "../api/settings.ts";
import type { ServiceState } from "../proxy/service-ports.ts";

const TTL_SEC = 30;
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
    process.machine.kernel.noteMet(
      "a query for an SRV or pod record",
      "the cluster's DNS has the addresses of Services and their endpoints",
      "any",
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

export const clusterDns = (services: () => readonly ServiceState[]): Program =>
  nameServer((process, name, type) =>
    lookUp(
      process,
      services().flatMap((service) => [...recordsOf(service)]),
      name,
      type,
    ),
  );
