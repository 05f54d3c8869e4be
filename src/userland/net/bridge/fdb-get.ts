/**
 * `bridge fdb get`: looks up the entry for one MAC address (iproute2 6.1 bridge/fdb.c fdb_get;
 * net/core/rtnetlink.c rtnl_fdb_get).
 */

import { bridgePortOf } from "../../../engine/bridge/br-private.ts";
import type { NetDevice } from "../../../engine/core/net-device.ts";
import { type FdbDumpEntry, fdbDump } from "../../../engine/ctl/fdb.ts";
import { parseMac } from "../../../engine/wire/address.ts";
import { NotModelledError, SysError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { garbage } from "../ip/args.ts";
import { FAILED } from "./bridge-args.ts";

const VLAN_IDS = 4095;

interface Query {
  mac: { readonly hi: number; readonly lo: number } | null;
  dev: NetDevice | null;
  br: NetDevice | null;
  vlan: number;
  self: boolean;
}

export function fdbGet(args: readonly string[], context: ToolContext): FdbDumpEntry {
  const query = parseQuery(args, context);
  const { mac, dev, br, vlan, self } = query;
  if (mac === null || (dev === null && br === null))
    throw new UsageError("Device or master and address are required arguments.", FAILED);
  const wantedOwner = self ? dev : (br ?? bridgeOf(dev!));
  const found = fdbDump(context.ns, {}).find((entry) => {
    const owner = entry.master ?? (entry.dst === null ? null : entry.dev);
    return owner === wantedOwner && entry.macHi === mac.hi && entry.macLo === mac.lo && entry.vlan === vlan;
  });
  if (found === undefined) throw new SysError("ENOENT", "Error: Fdb entry not found.");
  return found;
}

function bridgeOf(dev: NetDevice): NetDevice {
  const port = bridgePortOf(dev);
  if (port === null) throw new SysError("EINVAL", "Error: Device is not a bridge port.");
  return port.br.dev;
}

function parseQuery(args: readonly string[], { ns }: ToolContext): Query {
  const query: Query = { mac: null, dev: null, br: null, vlan: 0, self: false };
  const lookup = (name: string, what: string): NetDevice => {
    const dev = ns.device(name);
    if (dev === undefined) throw new UsageError(`Cannot find ${what} "${name}"`, FAILED);
    return dev;
  };
  for (let i = 0; i < args.length; i++) {
    const arg = args[i];
    if (arg === "brport" || arg === "dev") query.dev = lookup(args[++i] ?? "", "device");
    else if (arg === "br") query.br = lookup(args[++i] ?? "", "bridge device");
    else if (arg === "vlan") {
      query.vlan = Number(args[++i] ?? "");
      if (!(query.vlan < VLAN_IDS)) throw new SysError("EINVAL", "Error: invalid vlan id.");
    } else if (arg === "self") query.self = true;
    else if (arg === "vni" || arg === "dynamic") throw new NotModelledError(`bridge fdb get ${arg}`);
    else if (arg !== "master") {
      const text = arg === "to" ? (args[++i] ?? "") : arg;
      if (query.mac !== null) throw garbage("to", text);
      query.mac = parseMac(text);
      if (query.mac === null) throw new UsageError(`Invalid mac address ${text}`, FAILED);
    }
  }
  return query;
}
