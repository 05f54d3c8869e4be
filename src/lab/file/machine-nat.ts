/** Validates the machine key `nat`. */

import type { HostLookup } from "../../engine/nat-gateway/hosts.ts";
import { GatewayKeyError, gatewayOptions, gatewaySettings } from "../../engine/nat-gateway/settings.ts";
import { isPrivateIp4 } from "../../engine/wire/address.ts";
import { suggestion } from "../../util/suggestion.ts";
import type { MachineSpec } from "../lab.ts";
import type { YamlPlace } from "../orchestrator.ts";

/** Names each other machine by its address on an inside segment, or else by its first address. */
function hostsBehind(gateway: MachineSpec, outside: string, machines: readonly MachineSpec[]): HostLookup {
  const segments = gateway.nics.map(({ segment }) => segment).filter((segment) => segment !== outside);
  const inside = new Map<string, number>();
  const inside6 = gateway.nics.some(({ address6 }) => address6 !== undefined)
    ? new Map<string, number>()
    : undefined;
  for (const { name, nics } of machines) {
    const nic = nics.find(({ segment }) => segments.includes(segment)) ?? nics[0];
    if (nic !== undefined && nic.address !== 0 && nic.segment !== outside) inside.set(name, nic.address);
    if (nic?.address6 !== undefined && nic.segment !== outside) inside6?.set(name, nic.address6);
  }
  const owners = new Map<number, string>();
  // Another site can use the same addresses, so the gateway's own machines take precedence.
  for (const { name, nics } of machines)
    for (const { segment, address } of nics)
      if (segments.includes(segment) || !owners.has(address)) owners.set(address, name);
  return { inside, inside6, owners };
}

/** Ranks an address by its distance from a LAN: private (RFC 1918), a carrier's 100.64.0.0/10 (RFC 6598), or public. */
function publicity(address: number): number {
  if (address === 0) return 0;
  return isPrivateIp4(address) ? Number(address >>> 24 === 100) : 2;
}

/** Returns a note if the default outside, the last segment, is probably meant to be inside. */
function insideOutNote({ name, nics }: MachineSpec, value: unknown): string | undefined {
  const last = nics.at(-1)!;
  const likely = nics.findLast(({ address }) => publicity(address) > publicity(last.address));
  if (likely === undefined || last.address === 0) return undefined;
  const key = `outside: ${likely.segment}`;
  const advice = typeof value === "string" ? `write nat: { like: ${value}, ${key} }` : `add ${key} to nat`;
  return `${name}: the outside of its NAT is ${last.segment}, its last segment, which is private. For ${likely.segment}, ${advice}.`;
}

/** Returns the machine as a gateway with the keys in `value`. Throws ScenarioError for the first invalid one. */
export function withGateway(
  machine: MachineSpec,
  value: unknown,
  machines: readonly MachineSpec[],
  root: YamlPlace,
): MachineSpec {
  const place = root.at("machines", machine.name, "nat");
  const segments = [...new Set(machine.nics.map(({ segment }) => segment))];
  try {
    const options = gatewayOptions(value);
    if (segments.length < 2)
      throw place.keyError("a NAT gateway needs an address on an inside and on an outside segment");
    const outside = String(options.outside ?? machine.nics.at(-1)!.segment);
    if (!segments.includes(outside))
      throw new GatewayKeyError(
        "outside",
        `\`${machine.name}\` has no NIC on \`${outside}\`${suggestion(outside, segments)}`,
      );
    const settings = gatewaySettings(options, hostsBehind(machine, outside, machines));
    const note = options.outside === undefined ? insideOutNote(machine, value) : undefined;
    return { ...machine, forward: true, nat: { outside, settings, note } };
  } catch (error) {
    if (!(error instanceof GatewayKeyError)) throw error;
    throw (typeof value === "object" ? place.at(error.key) : place).error(error.message);
  }
}
