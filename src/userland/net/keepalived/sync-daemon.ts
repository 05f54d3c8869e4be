/** `lvs_sync_daemon`, which runs the kernel's IPVS synchronisation daemons. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  SYNC_MAX_LENGTH,
  SYNC_ROLES,
  type SyncOptions,
  type SyncRole,
  syncDaemonGet,
  syncDaemonStart,
  syncDaemonStop,
} from "../../../engine/ctl/ipvs-sync.ts";
import { moduleLoad } from "../../../engine/ctl/module.ts";
import { ERRNO_NUMBER, SysError, strerror } from "../../../util/errors.ts";
import type { ConfigFile } from "./blocks.ts";
import { configError } from "./lines.ts";
import { addressOf, find, globalsOf, requiredInteger, unmodelled } from "./values.ts";

export interface SyncDaemonConfig extends SyncOptions {
  /** The VRRP instance whose state selects the daemon. Without one, both daemons run. */
  readonly instance: string | undefined;
}

const KEYWORDS: readonly string[] = ["inst", "id", "maxlen", "port", "ttl", "group"];

/** Returns the setting of a file, or null if it has none. Throws UsageError or NotModelledError. */
export function syncDaemonOf(file: ConfigFile): SyncDaemonConfig | null {
  // The old form is a keyword of the instance.
  const oldForms = file.statements.flatMap((owner) => {
    const found = find(owner, "lvs_sync_daemon_interface");
    return found === undefined ? [] : { ...found, args: [found.args[0], "inst", owner.args[0]] };
  });
  const statement = [...globalsOf(file, "lvs_sync_daemon"), ...oldForms]
    .sort((a, b) => a.order - b.order)
    .at(0);
  if (statement === undefined) return null;
  const [device, ...words] = statement.args;
  if (device === undefined) throw configError(statement, "lvs_sync_daemon needs an interface");
  // Older files give the instance and the ID without their keywords.
  if (words.length > 0 && !KEYWORDS.includes(words[0])) words.unshift("inst");
  if (/^\d/.test(words[2] ?? "")) words.splice(2, 0, "id");
  const values = new Map<string, string>();
  for (let i = 0; i < words.length; i += 2) {
    if (!KEYWORDS.includes(words[i])) throw unmodelled(statement);
    values.set(words[i], words[i + 1]);
  }
  const number = (keyword: string, min: number, max: number): number | undefined =>
    values.has(keyword)
      ? requiredInteger({ ...statement, keyword, args: [values.get(keyword)!] }, min, max)
      : undefined;
  return {
    device,
    instance: values.get("inst"),
    syncId: number("id", 0, 255),
    maxLength: number("maxlen", 1, SYNC_MAX_LENGTH),
    port: number("port", 1, 0xffff),
    ttl: number("ttl", 1, 255),
    group: values.has("group") ? addressOf(statement, values.get("group")) : undefined,
  };
}

/** Starts and stops the daemons of one keepalived. */
export class SyncDaemons {
  private readonly ns: NetNs;
  private readonly options: SyncOptions;
  private readonly log: (text: string) => void;
  private roles: readonly SyncRole[] = [];

  constructor(ns: NetNs, options: SyncOptions, log: (text: string) => void) {
    this.ns = ns;
    this.options = options;
    this.log = log;
  }

  /** Runs exactly these daemons. One that was already running keeps its settings. */
  run(roles: readonly SyncRole[]): void {
    for (const role of SYNC_ROLES) {
      const isRunning = syncDaemonGet(this.ns, role) !== undefined;
      if (roles.includes(role)) {
        if (!isRunning) this.start(role);
      } else if (isRunning && this.roles.includes(role)) syncDaemonStop(this.ns, role);
    }
    this.roles = roles;
  }

  private start(role: SyncRole): void {
    try {
      if (moduleLoad(this.ns.kernel, "ip_vs")) syncDaemonStart(this.ns, role, this.options);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      this.log(
        `IPVS cmd IP_VS_SO_SET_STARTDAEMON(1163) error: ${strerror(error.code)}(${ERRNO_NUMBER[error.code]})`,
      );
    }
  }
}
