/** The state machine of one virtual router (RFC 3768 section 6.4), with keepalived's FAULT state. */

import { cloudOf } from "../../../engine/core/cloud-multicast.ts";
import type { HookEntry } from "../../../engine/core/hooks.ts";
import { addressDel, addressesOf, addressReplace } from "../../../engine/ctl/address.ts";
import { arpSend } from "../../../engine/ipv4/arp.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import type { RawSock } from "../../../engine/socket/raw-sock.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { ARPOP_REQUEST } from "../../../engine/wire/arp.ts";
import { ipSaddr } from "../../../engine/wire/ipv4.ts";
import type { ProgramEvent } from "../../../host/program-event.ts";
import { SysError } from "../../../util/errors.ts";
import { advertisement, priorityOf, VRRP_GROUP } from "./advertisement.ts";
import { cloudWatch } from "./cloud-watch.ts";
import type { InstanceConfig, VrrpState } from "./config.ts";
import type { SyncDaemons } from "./sync-daemon.ts";
import { TrackedScript } from "./tracked-script.ts";

/** The priority of the router that owns the addresses, and the one with which a master resigns. */
const PRIORITY_OWNER = 255;
const PRIORITY_RESIGN = 0;
/** A new master sends this many gratuitous ARP requests, and repeats them after the delay. */
const GARP_REPEAT = 5;
const GARP_DELAY_NS = 5 * SEC;
const NEVER = Number.POSITIVE_INFINITY;

/** The services of the daemon that an instance uses. */
export interface InstanceHost {
  log(text: string): void;
  /** Starts a command without waiting for it. */
  notify(command: string): void;
  report(kind: ProgramEvent["kind"], subject: string): void;
}

export class VrrpInstance {
  readonly sk: RawSock;
  readonly scripts: readonly TrackedScript[];
  readonly config: InstanceConfig;
  private readonly host: InstanceHost;
  /** The IPVS daemons that follow its state. */
  syncDaemons: SyncDaemons | null = null;
  state: VrrpState | null = null;
  /** The time of a master's next advertisement, or the time at which a backup takes over. */
  private timerNs = NEVER;
  private garpNs = NEVER;
  /** When it has last heard a master with a lower priority, as a backup. */
  outrankedNs: number = -Infinity;
  private ipId = 0;
  private watch: HookEntry | null = null;

  constructor(config: InstanceConfig, sk: RawSock, host: InstanceHost) {
    this.config = config;
    this.sk = sk;
    this.host = host;
    this.scripts = config.scripts.map((script) => new TrackedScript(script, sk.ns.kernel.sim));
    sk.boundDev = config.dev;
    if (config.peers.length === 0) sk.joinGroup(config.dev, VRRP_GROUP);
    // A daemon that was killed leaves its addresses behind.
    this.removeAddresses();
  }

  /** The time by which {@link update} must be called again. */
  get dueNs(): number {
    return Math.min(this.timerNs, this.garpNs);
  }

  /** Reacts to the state of the interface and scripts, to received advertisements, and to expired timers. */
  update(): void {
    const { dev, startsAsMaster } = this.config;
    // The first state depends on the scripts that can cause a fault.
    if (this.scripts.some((one) => one.isFault && one.succeeds === null)) return;
    const isFault = !dev.isUp || !dev.carrier || this.source === 0 || this.scripts.some((one) => one.isFault);
    if (isFault && this.state !== "FAULT") {
      // keepalived resigns once as it leaves the MASTER state, and once more as it enters the FAULT state.
      if (this.state === "MASTER") this.advertise(PRIORITY_RESIGN);
      this.resign();
      this.enter("FAULT", NEVER);
    } else if (!isFault && (this.state === null || this.state === "FAULT")) {
      if (startsAsMaster && this.priority === PRIORITY_OWNER) this.takeOver();
      else this.enter("BACKUP", this.masterDownNs);
    } else if (this.state === "MASTER" && !this.hasAddresses) {
      this.resign();
      this.enter("BACKUP", this.masterDownNs);
    }
    for (let packet = this.sk.receive(); packet !== null; packet = this.sk.receive()) {
      const priority = priorityOf(this.config, packet);
      const from = ipSaddr(packet.view, 0);
      if (priority === "invalid")
        this.log(`ignoring an advertisement from ${formatIp4(from)} with other settings`);
      else if (priority !== "foreign") {
        if (this.state === "BACKUP" && priority < this.priority) this.outrankedNs = this.now;
        this.receive(priority, from);
      }
    }
    if (this.now >= this.timerNs) {
      if (this.state === "BACKUP") this.takeOver();
      else this.advertise(this.priority);
    }
    if (this.now >= this.garpNs) this.announce(NEVER);
  }

  /** Gives up the addresses if this is the master, and tells the backups to take over at once. */
  resign(): void {
    if (this.state !== "MASTER") return;
    this.advertise(PRIORITY_RESIGN);
    this.removeAddresses();
  }

  private get now(): number {
    return this.sk.ns.kernel.sim.now;
  }

  private get source(): number {
    return this.config.source || (addressesOf(this.config.dev)[0]?.local ?? 0);
  }

  /** False if someone else has deleted one of the virtual addresses. */
  private get hasAddresses(): boolean {
    return this.config.addresses.every(({ dev, local }) =>
      addressesOf(dev).some((one) => one.local === local),
    );
  }

  private get priority(): number {
    const { priority } = this.config;
    if (priority === PRIORITY_OWNER) return priority;
    const adjusted = this.scripts.reduce((sum, { adjustment }) => sum + adjustment, priority);
    return Math.min(Math.max(adjusted, 1), PRIORITY_OWNER - 1);
  }

  /** The delay that lets the backup with the highest priority take over first. */
  private get skewNs(): number {
    return ((256 - this.priority) * SEC) / 256;
  }

  private get masterDownNs(): number {
    return 3 * this.config.intervalSec * SEC + this.skewNs;
  }

  private receive(priority: number, from: number): void {
    if (this.state === "BACKUP") {
      if (priority === PRIORITY_RESIGN) this.timerNs = this.now + this.skewNs;
      else if (!this.config.preempts || priority >= this.priority)
        this.timerNs = this.now + this.masterDownNs;
    } else if (this.state === "MASTER") {
      if (priority > this.priority || (priority === this.priority && from >>> 0 > this.source >>> 0)) {
        this.removeAddresses();
        this.enter("BACKUP", this.masterDownNs);
        return;
      }
      this.advertise(this.priority);
      // The other master has redirected the neighbours to itself.
      if (priority !== PRIORITY_RESIGN) this.announce(this.now + GARP_DELAY_NS);
    }
  }

  private enter(state: VrrpState, timeoutNs: number): void {
    this.log(`Entering ${state} STATE${this.state === null && state === "BACKUP" ? " (init)" : ""}`);
    this.state = state;
    this.timerNs = this.now + timeoutNs;
    this.garpNs = NEVER;
    this.syncDaemons?.run([state === "MASTER" ? "master" : "backup"]);
    const command = this.config.notify[state];
    if (command !== undefined) this.host.notify(command);
  }

  private takeOver(): void {
    this.advertise(this.priority);
    for (const address of this.config.addresses) this.attempt(() => addressReplace(address.dev, address));
    for (const { local } of this.config.addresses) this.host.report("address-moved", formatIp4(local));
    this.enter("MASTER", this.config.intervalSec * SEC);
    this.announce(this.now + GARP_DELAY_NS);
  }

  private removeAddresses(): void {
    if (this.watch !== null) this.sk.ns.hooks.unregister(this.watch);
    this.watch = null;
    for (const { dev, local, prefixLen } of this.config.addresses)
      this.attempt(() => addressDel(dev, local, prefixLen));
  }

  private advertise(priority: number): void {
    const { dev, peers, intervalSec } = this.config;
    if (this.watch === null && peers.length === 0 && cloudOf(dev) !== null) {
      this.watch = cloudWatch(this.config);
      this.sk.ns.hooks.register(this.watch);
    }
    this.ipId = (this.ipId % 0xffff) + 1;
    for (const to of peers.length === 0 ? [VRRP_GROUP] : peers) {
      const packet = advertisement(this.config, priority, this.source, to, this.ipId);
      this.attempt(() => this.sk.sendHeaderIncluded(packet, to));
    }
    this.timerNs = this.now + intervalSec * SEC;
  }

  /** Broadcasts gratuitous ARP, so that neighbours update their caches. It is repeated at `againNs`. */
  private announce(againNs: number): void {
    for (let i = 0; i < GARP_REPEAT; i++)
      for (const { dev, local } of this.config.addresses)
        this.attempt(() => arpSend(dev, ARPOP_REQUEST, local, local, 0xffff, -1, 0xffff, -1));
    this.garpNs = againNs;
  }

  /** Makes a system call whose failure, such as a send that the firewall rejects, does not stop the protocol. */
  private attempt(call: () => void): void {
    const { kernel } = this.sk.ns;
    kernel.enter();
    try {
      call();
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
    } finally {
      kernel.leave();
    }
  }

  private log(text: string): void {
    this.host.log(`(${this.config.name}) ${text}`);
  }
}
