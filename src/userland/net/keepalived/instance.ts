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
import { unlessSysError } from "../../../util/errors.ts";
import { advertisement, priorityOf, VRRP_GROUP } from "./advertisement.ts";
import { cloudWatch } from "./cloud-watch.ts";
import { type InstanceConfig, PRIORITY_OWNER, type VrrpState } from "./config.ts";
import type { Firewall } from "./firewall.ts";
import type { Script } from "./script.ts";
import type { SyncDaemons } from "./sync-daemon.ts";
import { TrackedScript } from "./tracked-script.ts";
import { adjustmentOf } from "./tracking.ts";

/** The priority with which a master resigns. */
const PRIORITY_RESIGN = 0;
/** A new master sends this many gratuitous ARP requests, and repeats them after the delay. */
const GARP_REPEAT = 5;
const GARP_DELAY_NS = 5 * SEC;
const NEVER = Number.POSITIVE_INFINITY;

/** The services of the daemon that an instance uses. */
export interface InstanceHost {
  log(text: string): void;
  /** Starts a script, if there is one, without waiting for it. */
  notify(script: Script | undefined, moreArgs?: readonly string[]): void;
  report(kind: ProgramEvent["kind"], subject: string): void;
}

export class VrrpInstance {
  readonly sk: RawSock;
  readonly scripts: readonly TrackedScript[];
  readonly config: InstanceConfig;
  private readonly host: InstanceHost;
  private readonly firewall: Firewall;
  /** The IPVS daemons that follow its state. */
  syncDaemons: SyncDaemons | null = null;
  state: VrrpState | null = null;
  /** The instances of its `vrrp_sync_group`, itself included. They change their state together. */
  group: readonly VrrpInstance[] = [this];
  /** It is a backup that hears no master, and waits for the rest of its group. */
  private wantsMaster = false;
  /** The time of a master's next advertisement, or the time at which a backup takes over. */
  private timerNs = NEVER;
  private garpNs = NEVER;
  /** When it has last heard a master with a lower priority, as a backup. */
  outrankedNs: number = -Infinity;
  private ipId = 0;
  private watch: HookEntry | null = null;

  constructor(config: InstanceConfig, sk: RawSock, host: InstanceHost, firewall: Firewall) {
    this.firewall = firewall;
    this.config = config;
    this.sk = sk;
    this.host = host;
    this.scripts = config.scripts.map((script) => new TrackedScript(script, sk.ns.kernel.sim));
    this.bind();
    // A daemon that was killed leaves its addresses behind.
    this.removeAddresses();
  }

  /** The time by which {@link update} must be called again. */
  get dueNs(): number {
    return Math.min(this.timerNs, this.garpNs);
  }

  /** The name of an interface that is down or missing, and so keeps its group in the FAULT state. */
  get downLink(): string | undefined {
    const { dev, addresses, links } = this.config;
    return [
      dev.name,
      ...addresses.flatMap((one) => (one.isTracked ? one.dev.name : [])),
      ...links.flatMap(({ name, weight }) => (weight === 0 ? name : [])),
    ].find((name) => !this.isLinkUp(name));
  }

  /** Whether the cause of a FAULT state is its own, and not only that of its group. */
  get hasFault(): boolean {
    return this.downLink !== undefined || this.source === 0 || this.scripts.some((one) => one.isFault);
  }

  /** Moves to the devices that have replaced deleted ones of the same name. */
  followDevices(): void {
    const { config, sk } = this;
    for (const user of [config, ...config.addresses]) user.dev = sk.ns.device(user.dev.name) ?? user.dev;
    if (sk.boundDev !== config.dev) this.attempt(() => this.bind());
  }

  /** Reacts to the state of the interfaces and scripts, to received advertisements, and to expired timers. */
  update(): void {
    const { group } = this;
    // The first state depends on the scripts that can cause a fault.
    if (group.some(({ scripts }) => scripts.some((one) => one.isFault && one.succeeds === null))) return;
    const isFault = group.some((one) => one.hasFault);
    if (isFault && this.state !== "FAULT") {
      // keepalived resigns once as it enters the FAULT state, and once before if the fault is the instance's own.
      if (this.state === "MASTER" && this.hasFault) this.advertise(PRIORITY_RESIGN);
      this.resign();
      this.enter("FAULT", NEVER);
    } else if (!isFault && (this.state === null || this.state === "FAULT")) {
      if (group.every(({ config }) => config.startsAsMaster && config.priority === PRIORITY_OWNER))
        this.takeOver();
      else this.enter("BACKUP", this.masterDownNs);
    } else if (this.state === "MASTER" && !this.hasAddresses) {
      this.advertise(PRIORITY_RESIGN);
      this.stepDown();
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
      if (this.state === "BACKUP") this.claim();
      else this.advertise(this.priority);
    }
    if (this.now >= this.garpNs) this.announce(NEVER);
  }

  /** Ends the instance when the daemon stops. */
  stop(): void {
    this.resign();
    this.notify("STOP");
  }

  /** Gives up the addresses if this is the master, and tells the backups to take over at once. */
  private resign(): void {
    if (this.state !== "MASTER") return;
    this.advertise(PRIORITY_RESIGN);
    this.removeAddresses();
  }

  private bind(): void {
    const { dev, peers } = this.config;
    if (peers.length === 0) this.sk.joinGroup(dev, VRRP_GROUP);
    this.sk.boundDev = dev;
  }

  private isLinkUp(name: string): boolean {
    const dev = this.sk.ns.device(name);
    return dev?.isUp === true && dev.carrier;
  }

  /** A group takes over only when none of its instances hears a master. */
  private claim(): void {
    this.wantsMaster = true;
    this.timerNs = this.now + this.masterDownNs;
    if (this.group.every((one) => one.wantsMaster)) for (const one of this.group) one.takeOver();
  }

  /** The other instances of the group fall silent too, without resigning. */
  private stepDown(): void {
    for (const one of this.group) {
      one.removeAddresses();
      one.enter("BACKUP", one.masterDownNs);
    }
  }

  private notify(state: VrrpState | "STOP"): void {
    const { name, notify } = this.config;
    this.host.notify(notify[state]);
    this.host.notify(notify.ANY, ["INSTANCE", name, state, String(this.priority)]);
  }

  private get now(): number {
    return this.sk.ns.kernel.sim.now;
  }

  get source(): number {
    return this.config.source || (addressesOf(this.config.dev)[0]?.local ?? 0);
  }

  /** False if someone else has deleted one of the virtual addresses. */
  private get hasAddresses(): boolean {
    return this.config.addresses.every(({ dev, local }) =>
      addressesOf(dev).some((one) => one.local === local),
    );
  }

  /** The priority with the weights of its scripts and interfaces. */
  get priority(): number {
    const { priority, links } = this.config;
    if (priority === PRIORITY_OWNER) return priority;
    let adjusted = this.scripts.reduce((sum, { adjustment }) => sum + adjustment, priority);
    for (const { name, weight } of links) adjusted += adjustmentOf(weight, this.isLinkUp(name));
    return Math.min(Math.max(adjusted, 1), PRIORITY_OWNER - 1);
  }

  /** The delay that lets the backup with the highest priority take over first. */
  private get skewNs(): number {
    return ((256 - this.priority) * SEC) / 256;
  }

  private get masterDownNs(): number {
    return 3 * this.config.intervalSec * SEC + this.skewNs;
  }

  /** Reports whether it stays the master beside one with this priority and address. */
  outranks(priority: number, from: number): boolean {
    return priority < this.priority || (priority === this.priority && from >>> 0 <= this.source >>> 0);
  }

  private receive(priority: number, from: number): void {
    if (this.state === "BACKUP") {
      if (priority === PRIORITY_RESIGN) this.timerNs = this.now + this.skewNs;
      else if (!this.config.preempts || priority >= this.priority) {
        this.timerNs = this.now + this.masterDownNs;
        this.wantsMaster = false;
      }
    } else if (this.state === "MASTER") {
      if (!this.outranks(priority, from)) {
        this.stepDown();
        return;
      }
      this.advertise(this.priority);
      // The other master has redirected the neighbours to itself.
      if (priority !== PRIORITY_RESIGN) for (const one of this.group) one.announce(this.now + GARP_DELAY_NS);
    }
  }

  private enter(state: VrrpState, timeoutNs: number): void {
    this.log(`Entering ${state} STATE${this.state === null && state === "BACKUP" ? " (init)" : ""}`);
    this.state = state;
    this.wantsMaster = false;
    this.timerNs = this.now + timeoutNs;
    this.garpNs = NEVER;
    this.syncDaemons?.run([state === "MASTER" ? "master" : "backup"]);
    this.notify(state);
  }

  private takeOver(): void {
    this.advertise(this.priority);
    this.firewall.block(this.config);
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
    this.firewall.unblock(this.config);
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
      unlessSysError(call);
    } finally {
      kernel.leave();
    }
  }

  private log(text: string): void {
    this.host.log(`(${this.config.name}) ${text}`);
  }
}
