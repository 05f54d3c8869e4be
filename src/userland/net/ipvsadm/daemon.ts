/** The options and the listing of the synchronisation daemons. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  SYNC_MAX_LENGTH,
  SYNC_ROLES,
  type SyncOptions,
  type SyncRole,
  syncDaemonGet,
} from "../../../engine/ctl/ipvs-sync.ts";
import { formatIp, ipIsMulticast, parseIp } from "../../../engine/wire/ip-address.ts";
import { type CommandLine, usage, wholeNumber } from "./options.ts";

export interface DaemonArgs {
  readonly kind: "daemon";
  readonly verb: "start" | "stop";
  readonly role: SyncRole;
  readonly options: SyncOptions;
}

function parseGroup(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const group = parseIp(text);
  if (group !== null && ipIsMulticast(group)) return group;
  throw usage(`invalid IPv${text.includes(":") ? 6 : 4} mcast-group \`${text}'`);
}

/** Parses `--start-daemon` or `--stop-daemon`. Throws UsageError. */
export function parseDaemon({ command, value, options }: CommandLine): DaemonArgs {
  const verb = command === "start-daemon" ? "start" : "stop";
  const role = SYNC_ROLES.find((name) => name === value);
  if (role === undefined)
    throw usage(
      verb === "start" ? "illegal start-daemon parameter specified" : "illegal start_daemon specified",
    );
  const number = (name: string, min: number, max: number): number | undefined =>
    options.has(name) ? wholeNumber(options.get(name)!, min, max, `illegal ${name} specified`) : undefined;
  return {
    kind: "daemon",
    verb,
    role,
    options: {
      device: options.get("mcast-interface") ?? "eth0",
      syncId: number("syncid", 0, 255),
      maxLength: number("sync-maxlen", 1, SYNC_MAX_LENGTH),
      group: parseGroup(options.get("mcast-group")),
      port: number("mcast-port", 1, 0xffff),
      ttl: number("mcast-ttl", 1, 255),
    },
  };
}

export function renderDaemons(ns: NetNs): string {
  return SYNC_ROLES.map((role) => {
    const config = syncDaemonGet(ns, role);
    if (config === undefined) return "";
    const { device, syncId, maxLength, group, port, ttl } = config;
    return `${role} sync daemon (mcast=${device}, syncid=${syncId}, maxlen=${maxLength}, group=${formatIp(group)}, port=${port}, ttl=${ttl})\n`;
  }).join("");
}
