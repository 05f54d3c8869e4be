/** The IPVS services that keepalived maintains. Like its addresses, they are no settings. */

import { type ServiceKey, serviceList } from "../../engine/ctl/ipvs.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { formatIp, formatIpPort } from "../../engine/wire/ip-address.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { CheckConfig } from "../../userland/net/keepalived/health-check.ts";
import { isRunning, latestRuns } from "../../userland/net/keepalived/latest-runs.ts";
import type { VirtualServer } from "../../userland/net/keepalived/virtual-server.ts";
import { quotedWord } from "../../userland/shell/runtime/tracing.ts";
import type { Lab } from "../lab.ts";
import type { FailedChecks } from "./floating.ts";

/** Returns those of the daemons that run. */
export const virtualServersIn = (lab: Lab): VirtualServer[] =>
  [...lab.machines.values()].flatMap(latestRuns).flatMap((run) => (isRunning(run) ? run.services : []));

/** Returns the arguments with which ipvsadm names a service. */
export const serviceArguments = ({ fwmark, protocol, addr, port }: ServiceKey): string =>
  fwmark === 0 ? `${protocol === IPPROTO_UDP ? "-u" : "-t"} ${formatIpPort(addr, port)}` : `-f ${fwmark}`;

/** Reports whether a command changes such a service, or one of its real servers. */
export const editsVirtualServer = (lab: Lab, { machine, line }: { machine: string; line: string }): boolean =>
  line.startsWith("ipvsadm ") &&
  virtualServersIn(lab).some(
    ({ ns, config }) =>
      ns.kernel.name === machine && `${line} `.includes(` ${serviceArguments(config.key)} `),
  );

const isSameKey = (a: ServiceKey, b: ServiceKey): boolean =>
  a.fwmark === b.fwmark && a.protocol === b.protocol && a.addr === b.addr && a.port === b.port;

/** Reports whether the kernel's table has one of the configured real servers in service. */
export const hasRealServer = ({ ns, config }: VirtualServer): boolean =>
  serviceList(ns)
    .filter(({ key }) => isSameKey(key, config.key))
    .flatMap(({ dests }) => dests)
    .some(({ addr, weight }) => weight > 0 && config.servers.some(({ dest }) => dest.addr === addr));

/** Names each real server that a health check has taken out of service, with that check. */
export const removedServers = ({ config, failed }: VirtualServer): string[] =>
  config.servers.flatMap(({ dest, checks }) => {
    const check = checks.find((one) => failed.has(one));
    if (check === undefined) return [];
    const name = check.http === null ? "TCP_CHECK" : `HTTP_GET of ${check.http.path}`;
    return `${formatIpPort(dest.addr, dest.port)} (its ${name} on port ${check.port} fails)`;
  });

const commandOf = ({ addr, port, http }: CheckConfig): string =>
  http === null
    ? `nc -z -w 2 ${formatIp(addr)} ${port}`
    : `curl -fsS -m 2 -H ${quotedWord(`Host: ${http.host}`)} ${quotedWord(`http://${formatIpPort(addr, port)}${http.path}`)}`;

const roundNs = ({ intervalNs, retries, retryDelayNs, connect }: CheckConfig): number =>
  intervalNs + (retries + 1) * (retryDelayNs + connect.timeoutNs);

/** Returns the failing health checks of a service on all its directors, because a failover needs them all. */
export function failedHealthChecks(lab: Lab, service: ServiceKey): FailedChecks {
  const all = virtualServersIn(lab)
    .filter(({ config }) => isSameKey(config.key, service))
    .flatMap(({ ns, failed }) => [...failed].map((check) => ({ ns, check })));
  return {
    commands: all.map(({ ns, check }) => ({
      machine: ns.kernel.name,
      netns: ns.name,
      command: commandOf(check),
    })),
    recoveryS: Math.ceil(Math.max(0, ...all.map(({ check }) => roundNs(check))) / SEC),
  };
}
