/** The sysctls under net.ipv4.neigh and net.ipv6.neigh (net/core/neighbour.c). */

import {
  IntSysctls,
  parseSysctlInt,
  type SysctlProvider,
  splitDeviceSysctl,
  sysctlNameOf,
} from "../core/sysctl.ts";
import { type InetNet, inetDevOf } from "./inet-net.ts";
import { NEIGH_FIELDS, type NeighField, type NeighParms } from "./neigh-parms.ts";

const INT_MAX = 0x7fffffff;

export function neighSysctlInit(net: InetNet): void {
  const { ns } = net;
  const prefix = `net.ipv${net.rules.family}.neigh.`;
  ns.sysctl.register(new NeighSysctls(net, prefix));
  if (ns.id === 0) {
    ns.sysctl.register(
      new IntSysctls(net.neighbours.limits, {
        [`${prefix}default.gc_interval`]: ["gcInterval", 0, INT_MAX],
        [`${prefix}default.gc_thresh1`]: ["gcThresh1", 0, INT_MAX],
        [`${prefix}default.gc_thresh2`]: ["gcThresh2", 0, INT_MAX],
        [`${prefix}default.gc_thresh3`]: ["gcThresh3", 0, INT_MAX],
      }),
    );
  }
}

/** `default` is visible only in the initial namespace. */
class NeighSysctls implements SysctlProvider {
  private readonly net: InetNet;
  private readonly prefix: string;
  private readonly isInit: boolean;

  constructor(net: InetNet, prefix: string) {
    this.prefix = prefix;
    this.net = net;
    this.isInit = net.ns.id === 0;
  }

  names(): string[] {
    const devices = this.net.ns.devices().filter((dev) => inetDevOf(dev, this.net.rules.family) !== null);
    return [...(this.isInit ? ["default"] : []), ...devices.map(sysctlNameOf)].flatMap((dev) =>
      [...NEIGH_FIELDS.keys()].map((field) => `${this.prefix}${dev}.${field}`),
    );
  }

  get(name: string): string | undefined {
    const found = this.find(name);
    return found === null ? undefined : String(found.parms[found.field]);
  }

  set(name: string, value: string): boolean {
    const found = this.find(name);
    if (found === null) return false;
    const { parms, field } = found;
    const number = parseSysctlInt(name, value, 0);
    const isDefault = parms === this.net.neighDefault;
    if (!isDefault && !parms.overridden.includes(field)) parms.overridden = [...parms.overridden, field];
    for (const one of isDefault ? [parms, ...this.followers(field)] : [parms]) {
      one[field] = number;
      if (field === "baseReachableTimeMs") one.resetReachableTime();
    }
    return true;
  }

  /** Returns the parameters of the devices that take a new default (neigh_copy_dflt_parms). */
  private followers(field: NeighField): NeighParms[] {
    return this.net.ns.devices().flatMap((dev) => {
      const inet = inetDevOf(dev, this.net.rules.family);
      if (inet === null || (inet.hadAddress && !this.net.ns.kernel.isBooting)) return [];
      return inet.neighParms.overridden.includes(field) ? [] : [inet.neighParms];
    });
  }

  private find(name: string): { parms: NeighParms; field: NeighField } | null {
    const [dev = "", key = ""] = splitDeviceSysctl(name, this.prefix) ?? [];
    const field = NEIGH_FIELDS.get(key);
    if (field === undefined) return null;
    if (dev === "default") return this.isInit ? { parms: this.net.neighDefault, field } : null;
    const device = this.net.ns.device(dev);
    const parms = device && inetDevOf(device, this.net.rules.family)?.neighParms;
    return parms === undefined ? null : { parms, field };
  }
}
