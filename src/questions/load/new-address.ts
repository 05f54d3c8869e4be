/** Lists the rows of `--for` in which a provider gives a NAT gateway another public address. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import type { NatPreset } from "../../engine/nat-gateway/options.ts";
import { formatIpPrefix, type IpAddr, ipAdd, ipNetwork, parseIp } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { senderOf } from "../../lab/sender.ts";
import { lookUp } from "../ends.ts";
import type { Failure, LoadPlan } from "./plan.ts";

/** The owner of any other gateway reserves its address. */
const DYNAMIC: readonly NatPreset[] = ["home", "cgnat"];

/** Returns the highest address of an interface's subnet that no machine has, even while it is off. */
function freeAddress(lab: Lab, dev: NetDevice): IpAddr | undefined {
  const [{ local, prefixLen }] = addressesOf(dev);
  const taken = new Set([
    ...lab.devices().flatMap((one) => addressesOf(one).map((address) => address.local)),
    ...lab.spec.machines.flatMap(({ nics }) => nics.map(({ address }) => address)),
  ]);
  for (let host = 2 ** (32 - prefixLen) - 2; host > 1; host--) {
    const addr = ipAdd(ipNetwork(local, prefixLen), host);
    if (!taken.has(addr)) return addr;
  }
  return undefined;
}

/** A client that calls the gateway's own address would need dynamic DNS, which a lab lacks. */
function isCalled(lab: Lab, { machine, netns, url }: LoadPlan, name: string, addr: IpAddr): boolean {
  if (parseIp(url.host) === addr) return true;
  const found = lookUp(lab, senderOf(lab, `${machine}/${netns}`), url.host);
  return Array.isArray(found) ? found.includes(addr) : url.host === name;
}

/** Virtual time passes if the URL's name needs a name server. */
export const newAddressFailures = (lab: Lab, plan: LoadPlan): Failure[] =>
  [...lab.gateways].flatMap(([machine, { settings, outside }]) => {
    const [old] = addressesOf(outside);
    if (!DYNAMIC.includes(settings.preset) || !lab.machine(machine).isOn || old === undefined) return [];
    const next = freeAddress(lab, outside);
    if (next === undefined || isCalled(lab, plan, machine, old.local)) return [];
    const change = (verb: string, addr: IpAddr): string =>
      `ip addr ${verb} ${formatIpPrefix(addr, old.prefixLen)} dev ${outside.name}`;
    // The routes stay, as they do when a DHCP client gets another lease.
    const promote = `sysctl -qw net.ipv4.conf.${outside.name}.promote_secondaries=1`;
    const commands = [promote, change("add", next), change("del", old.local)];
    return { name: `new address ${machine}`, commands: [commands.join(" && ")], prompt: machine, machine };
  });
