/** A `vrrp_sync_group`. Its instances change their state together, and it then runs its own scripts. */

import type { GroupConfig } from "./config.ts";
import type { InstanceHost, VrrpInstance } from "./instance.ts";
import type { VrrpState } from "./tracking.ts";

export class SyncGroup {
  private readonly config: GroupConfig;
  private readonly members: readonly VrrpInstance[];
  private readonly host: InstanceHost;
  private state: VrrpState | null = null;

  constructor(config: GroupConfig, instances: readonly VrrpInstance[], host: InstanceHost) {
    this.config = config;
    this.host = host;
    this.members = instances.filter((one) => config.members.includes(one.config.name));
    for (const one of this.members) one.group = this.members;
  }

  /** Call it after all instances are up to date. */
  update(): void {
    const state = this.members.at(0)?.state ?? null;
    if (state === null || state === this.state) return;
    if (this.state !== null)
      this.host.log(`VRRP_Group(${this.config.name}) Syncing instances to ${state} state`);
    this.state = state;
    this.notify(state);
  }

  notify(state: VrrpState | "STOP"): void {
    const { name, notify } = this.config;
    this.host.notify(notify[state]);
    this.host.notify(notify.ANY, ["GROUP", name, state, "0"]);
  }
}
