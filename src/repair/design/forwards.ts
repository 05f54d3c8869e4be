/** Reads and writes the port forwards and inbound rules of gateways and Linux routers. Addresses are int32 values. */

import type { Flow } from "../../check/deployment/deployment.ts";
import type { Opening } from "../../engine/nat-gateway/hosts.ts";
import { mergedSources, sourceText } from "../../engine/nat-gateway/sources.ts";
import { formatIp, type IpPrefix } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { listenersOf } from "../../lab/listeners.ts";
import { applianceOn, gatewayOn, ownerOf } from "../../lab/network/underlay.ts";
import { mayMatch, tests } from "../../lab/rules/conditions.ts";
import { rulesOf } from "../../lab/rules/view.ts";
import { type Port, PROTOCOLS, portLabel } from "./flows.ts";
import type { Crossing } from "./sites.ts";

interface Forward {
  readonly address: number;
  readonly port: number;
  /** False if it covers all ports, as for an exposed host. */
  readonly isForPort: boolean;
}

/** Returns where a gateway sends a port of a crossing's outside address, for at least one source. */
export function forwardOf(lab: Lab, crossing: Crossing, { protocol, port }: Port): Forward | undefined {
  const { gateway, inside, outside, isShared } = crossing;
  const settings = applianceOn(lab, gateway)?.settings;
  if (settings === undefined) {
    const packet = { dst: outside, protocol: PROTOCOLS[protocol], dport: port };
    const rule = rulesOf(lab.machine(gateway).hostNs, "nat").find(
      (one) => one.action === "DNAT" && one.nat !== null && mayMatch(one, packet),
    );
    return (
      rule && { address: rule.nat!.minAddr, port: rule.nat!.minPort || port, isForPort: tests(rule, "dport") }
    );
  }
  const entry = settings.open.find(
    (one) =>
      one.proto === PROTOCOLS[protocol] &&
      (one.port || port) === port &&
      (isShared || one.insideAddr === inside),
  );
  return entry && { address: entry.insideAddr, port: entry.insidePort || port, isForPort: entry.port !== 0 };
}

/** Returns the machine whose server would lose its port if a gateway forwarded a flow. */
export function holderOf(lab: Lab, crossing: Crossing, flow: Flow): string | undefined {
  const present = forwardOf(lab, crossing, flow);
  if (present === undefined && !crossing.isShared) return undefined;
  const { address, port } = present ?? { address: crossing.outside, port: flow.port };
  if (address === crossing.inside && port === flow.port) return undefined;
  const name = ownerOf(lab, address)?.machine;
  // Only a crashed machine has an address without being its owner, and it may serve the port when it is back.
  if (name === undefined)
    return lab.spec.machines.find(({ nics }) => nics.some((nic) => nic.address === address))?.name;
  const isNode = lab.orchestrators.nodes().some((node) => node.name === name);
  if (isNode && lab.orchestrators.isControlPort(port)) return undefined;
  const listens = listenersOf(lab, lab.machine(name).hostNs).some(
    (one) => one.port === port && one.protocol === flow.protocol,
  );
  // A router passes the port on, and a node may publish it by a rule.
  const next = { gateway: name, inside: 0, outside: address, isShared: true };
  return listens || forwardOf(lab, next, { ...flow, port }) !== undefined ? name : undefined;
}

/** Returns the entries of a gateway that lead a port to a host. */
export const openingsFor = (
  open: readonly Opening[],
  host: number | undefined,
  { protocol, port }: Port,
): Opening[] =>
  open.filter(
    (one) =>
      one.proto === PROTOCOLS[protocol] &&
      one.port === port &&
      one.insidePort === port &&
      one.insideAddr === host,
  );

/** Names a host in `set`: by its name if that stands for the address. */
function hostText(lab: Lab, { gateway, inside }: Crossing): string {
  const names = [...gatewayOn(lab, gateway)!.settings.hosts.inside];
  return names.find(([, address]) => address === inside)?.[0] ?? formatIp(inside);
}

/** Returns the entry of `set GATEWAY open=` that admits more senders to a port. Null `senders` stands for all. */
export function admittingEntry(
  lab: Lab,
  crossing: Crossing,
  port: Port,
  senders: readonly number[] | null,
): string {
  const { open, open6, hosts } = gatewayOn(lab, crossing.gateway)!.settings;
  const host = hostText(lab, crossing);
  const entry = `${portLabel(port)}:${host}`;
  const present = openingsFor(open, crossing.inside, port);
  if (senders === null || present.some(({ sources }) => sources === null)) return entry;
  const sources: IpPrefix[] = [
    ...mergedSources(
      senders,
      present.flatMap((one) => one.sources!),
    ),
    // The new entry replaces that of the other family too.
    ...openingsFor(open6, hosts.inside6?.get(host), port).flatMap(
      (one) => one.sources ?? { family: 6 as const, addr: 0, prefixLen: 0 },
    ),
  ];
  return `${entry}@${sources.map(sourceText).join("+")}`;
}

/** Returns the entry of `set GATEWAY open=` that closes a port for one host. */
export const closingEntry = (lab: Lab, crossing: Crossing, port: Port): string =>
  `${portLabel(port)}:${hostText(lab, crossing)}@none`;
