/** A virtual server: an IPVS service whose real servers follow the results of their health checks. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  type DestSpec,
  destAdd,
  destDel,
  destEdit,
  serviceAdd,
  serviceDel,
} from "../../../engine/ctl/ipvs.ts";
import { moduleLoad } from "../../../engine/ctl/module.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { IPPROTO_TCP } from "../../../engine/wire/ipv4.ts";
import { SysError, strerror, unlessSysError } from "../../../util/errors.ts";
import type { CheckConfig } from "./health-check.ts";
import type { InstanceHost } from "./instance.ts";
import type { RealServerConfig, VirtualServerConfig } from "./virtual-server-config.ts";

export class VirtualServer {
  readonly config: VirtualServerConfig;
  readonly ns: NetNs;
  private readonly host: InstanceHost;
  /** The checks whose latest result is a failure. */
  readonly failed: Set<CheckConfig>;
  /** The weight of each destination that is in the kernel's table. */
  private readonly installed = new Map<DestSpec, number>();
  private hasQuorum = false;

  /** Adds the service, in place of one that a killed daemon has left behind. */
  constructor(config: VirtualServerConfig, ns: NetNs, host: InstanceHost) {
    this.config = config;
    this.ns = ns;
    this.host = host;
    this.failed = new Set(
      config.servers.flatMap(({ checks }) => checks.filter(({ startsDown }) => startsDown)),
    );
    moduleLoad(ns.kernel, "ip_vs");
    this.remove();
    serviceAdd(ns, config.key, { ...config.options });
    this.update();
  }

  remove(): void {
    unlessSysError(() => serviceDel(this.ns, this.config.key));
  }

  /** Records the result of a check. A server is alive while all of its checks succeed. */
  report(server: RealServerConfig, check: CheckConfig, isUp: boolean): void {
    const wasAlive = this.isAlive(server);
    if (isUp) this.failed.delete(check);
    else this.failed.add(check);
    if (this.isAlive(server) === wasAlive) return;
    const [name, virtual] = [this.nameOf(server.dest), this.name];
    this.host.report(isUp ? "backend-added" : "backend-removed", name);
    if (server.inhibits) this.host.log(`${isUp ? "Enabling" : "Disabling"} service ${name} of VS ${virtual}`);
    else
      this.host.log(
        isUp ? `Adding service ${name} to VS ${virtual}` : `Removing service ${name} from VS ${virtual}`,
      );
    this.host.notify(isUp ? server.notifyUp : server.notifyDown);
    this.update();
  }

  private isAlive({ checks }: RealServerConfig): boolean {
    return !checks.some((check) => this.failed.has(check));
  }

  /** Brings the kernel's table in line with the state of the servers. */
  private update(): void {
    const { servers, quorum, sorryServer, quorumUp, quorumDown } = this.config;
    const weight = servers.reduce((sum, server) => sum + (this.isAlive(server) ? server.dest.weight : 0), 0);
    if (weight >= quorum !== this.hasQuorum) {
      this.hasQuorum = !this.hasQuorum;
      const comparison = this.hasQuorum
        ? `Gained quorum ${quorum}+0=${quorum} <=`
        : `Lost quorum ${quorum}-0=${quorum} >`;
      this.host.log(`${comparison} ${weight} for VS ${this.name}`);
      this.host.notify(this.hasQuorum ? quorumUp : quorumDown);
    }
    const isSorry = sorryServer !== null && !this.hasQuorum;
    // The sorry server may have the address of a real server, so it leaves first and enters last.
    if (sorryServer !== null && !isSorry) this.setWeight(sorryServer, null);
    for (const server of servers) {
      const idle = server.inhibits ? 0 : null;
      this.setWeight(server.dest, this.isAlive(server) && !isSorry ? server.dest.weight : idle);
    }
    if (isSorry) this.setWeight(sorryServer, sorryServer.weight);
  }

  /** Adds or changes a destination, or deletes it if `weight` is null. */
  private setWeight(dest: DestSpec, weight: number | null): void {
    const { ns, config } = this;
    const installed = this.installed;
    if (weight === (installed.get(dest) ?? null)) return;
    try {
      if (weight === null) {
        installed.delete(dest);
        destDel(ns, config.key, dest.addr, dest.port);
      } else {
        (installed.has(dest) ? destEdit : destAdd)(ns, config.key, { ...dest, weight });
        installed.set(dest, weight);
      }
    } catch (error) {
      // The user may have changed the table with ipvsadm.
      if (!(error instanceof SysError)) throw error;
      this.host.log(`IPVS rejected service ${this.nameOf(dest)} of VS ${this.name}: ${strerror(error.code)}`);
    }
  }

  private get name(): string {
    const { key } = this.config;
    return key.fwmark === 0 ? this.nameOf(key) : `FWM ${key.fwmark >>> 0}`;
  }

  private nameOf({ addr, port }: { addr: number; port: number }): string {
    const { fwmark, protocol } = this.config.key;
    const transport = protocol === IPPROTO_TCP ? "tcp" : "udp";
    return `[${formatIp4(addr)}]:${fwmark === 0 ? transport : "none"}:${port}`;
  }
}
