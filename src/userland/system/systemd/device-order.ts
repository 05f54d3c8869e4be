/**
 * Finds the races of a boot: a unit needs a device, an address, a directory or Docker's chain, and nothing orders it after
 * the unit that makes it. systemd starts such units together, so the lab's own order proves nothing.
 */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { DeviceListener, NetNs } from "../../../engine/core/net-ns.ts";
import type { RtnlListener } from "../../../engine/core/rtnl-notify.ts";
import { xfrmStateDump } from "../../../engine/ctl/xfrm.ts";
import type { FibAlias } from "../../../engine/inet/fib.ts";
import { xtOf } from "../../../engine/netfilter/x-tables.ts";
import { formatIp, type IpAddr, isIp6 } from "../../../engine/wire/ip-address.ts";
import type { Machine, UnitWatcher } from "../../../host/machine.ts";
import type { Process } from "../../../host/process.ts";
import { ENCRYPTION_MARK } from "../../../swarm/profile/firewall-rules.ts";
import { USER } from "../../../swarm/profile/iptables-ops.ts";
import { doubt } from "./doubts.ts";
import type { Unit } from "./unit.ts";

const USER_CHAIN = `the chain ${USER}`;

export class DeviceOrder implements DeviceListener, UnitWatcher {
  /** The unit whose own code runs now, outside any process. */
  daemon: string | null = null;
  private readonly machine: Machine;
  private readonly ns: NetNs;
  private readonly order: ReadonlyMap<Unit, ReadonlySet<Unit>>;
  /** The unit that has made each device and address, by its name or text. */
  private readonly makers = new Map<string, string>();
  /** The devices and addresses that each unit has needed. */
  private readonly needs = new Map<string, Set<string>>();
  /** The units that create Docker's chain themselves if it is missing. */
  private readonly chainMakers = new Set<string>();
  private readonly onChange: RtnlListener = (topic, isDeleted, subject) => {
    if (isDeleted) return;
    if (topic === "address") this.made(formatIp((subject as { ifa: { local: IpAddr } }).ifa.local));
    // A route needs the device of its gateway, even if the command does not name it.
    if (topic === "route") this.lookedUp((subject as FibAlias).dev?.name ?? "");
  };

  constructor(machine: Machine, order: ReadonlyMap<Unit, ReadonlySet<Unit>>) {
    this.machine = machine;
    this.ns = machine.hostNs;
    this.order = order;
    this.ns.listeners.push(this);
    this.ns.rtnlListeners.push(this.onChange);
    this.ns.lookupWatcher = this;
    machine.unitWatcher = this;
    machine.files.watcher = this;
  }

  /** Call it before Docker starts. Saved rules may have created its chain already. */
  expectDocker(): void {
    if (xtOf(this.ns).find("filter")?.chain(USER) === undefined) this.makers.set(USER_CHAIN, "docker");
  }

  usesChain(name: string, creates: boolean): void {
    const unit = this.machine.runningUnit;
    if (name !== USER || unit === null) return;
    const earlier = [...this.order].find(([one]) => one.name === unit)?.[1] ?? [];
    if (creates) this.chainMakers.add(unit);
    else if (![unit, ...[...earlier].map((one) => one.name)].some((one) => this.chainMakers.has(one)))
      this.need(unit, USER_CHAIN);
  }

  created(name: string): void {
    if (name.endsWith("/")) this.made(name.slice(0, -1));
  }

  registered({ name }: NetDevice): void {
    this.made(name);
  }

  lookedUp(name: string): void {
    const unit = this.machine.runningUnit;
    // The request of a `docker` command runs in its process, but waits for the daemon through its socket.
    if (unit === null || (this.machine.cpu.running as Process).comm === "docker") return;
    const { job, main } = this.machine.unitRun(unit);
    // The later scripts of a daemon that has detached are no part of its start.
    if (job === "start" || main?.parent !== null) this.need(unit, name);
  }

  /** Reports the races that have shown so far. */
  judge(): void {
    this.findBoundAddresses();
    const byName = new Map([...this.order.keys()].map((unit) => [unit.name, unit]));
    for (const [name, needed] of this.needs)
      for (const object of needed) {
        const [user, maker] = [byName.get(name), byName.get(this.makers.get(object) ?? "")];
        if (user === undefined || maker === undefined || user === maker) continue;
        if (this.order.get(user)!.has(maker) || this.order.get(maker)!.has(user)) continue;
        doubt(
          this.machine,
          `the race of ${user.fullName} with ${maker.fullName} for ${object}`,
          "a real boot starts both at once",
          `add \`After=${maker.fullName}\` to the [Unit] section of ${user.fullName}`,
        );
      }
  }

  close(): void {
    const { listeners, rtnlListeners } = this.ns;
    listeners.splice(listeners.indexOf(this), 1);
    rtnlListeners.splice(rtnlListeners.indexOf(this.onChange), 1);
    this.ns.lookupWatcher = null;
    this.machine.unitWatcher = null;
    this.machine.files.watcher = null;
  }

  private made(object: string): void {
    const unit = this.daemon ?? this.machine.runningUnit;
    if (unit !== null && !this.makers.has(object)) this.makers.set(object, unit);
  }

  need(unit: string, object: string): void {
    this.needs.set(unit, (this.needs.get(unit) ?? new Set<string>()).add(object));
  }

  /** dockerd retries its other uses of a tunnel, but neither a published port nor an encrypted overlay. */
  private findBoundAddresses(): void {
    const { machine, ns } = this;
    const mustExist = (addr: IpAddr): boolean =>
      addr !== 0 && ns.sysctl.find(`net.ipv${isIp6(addr) ? 6 : 4}.ip_nonlocal_bind`) !== "1";
    for (const process of machine.processes) {
      const unit = process.comm === "docker-proxy" ? "docker" : process.unit;
      for (const sk of process.fdTable?.files ?? [])
        if (unit !== null && sk?.ns === ns && sk.daddr === 0 && mustExist(sk.rcvSaddr))
          this.need(unit, formatIp(sk.rcvSaddr));
    }
    for (const { spec } of xfrmStateDump(ns))
      if (spec.reqid === ENCRYPTION_MARK) this.need("docker", formatIp(spec.saddr));
  }
}
