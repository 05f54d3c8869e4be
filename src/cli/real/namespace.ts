/**
 * A real network namespace whose only link is a TUN device. A shell of our own holds and configures it. That shell gets
 * only numbers from a lab, and ends when its input closes.
 */
import { type NamespaceSupport, TUN } from "../io/namespace-support.ts";
import { unshareOptions } from "../io/system-programs.ts";
import { readProc } from "./limits.ts";
import { quoted, Shell } from "./shell.ts";

export const DEVICE = "lab0";
const TUN_FD = 4;
/** Under root, programs run as this user and group. */
const NOBODY = 65_534;

const SYSCTLS = {
  "net.ipv4.ip_unprivileged_port_start": "0",
  "net.ipv4.conf.all.route_localnet": "1",
  "net.ipv4.conf.all.accept_local": "1",
  "net.ipv4.conf.all.rp_filter": "0",
  [`net.ipv4.conf.${DEVICE}.rp_filter`]: "0",
};
/** Only arriving packets are local. Those for the program's own addresses leave too, for the lab's rules and sockets. */
const SET_UP = [
  "link set lo up",
  `link set ${DEVICE} mtu 65000 txqueuelen 10000 up`,
  `rule add pref 1 iif ${DEVICE} lookup local`,
  "rule del pref 0",
];

const explain = (reason: string): string => `cannot set up a network namespace: ${reason}`;

export class TunNamespace {
  /** The descriptor of the device. It does not block. */
  readonly fd: number;
  readonly support: NamespaceSupport;
  private readonly holder: Shell;
  private readonly holderId: number | undefined;

  /** Throws UsageError. */
  constructor(support: NamespaceSupport) {
    const { linux, unshare, needsUserNamespace } = support;
    this.support = support;
    this.holderId = needsUserNamespace && process.geteuid!() === 0 ? NOBODY : undefined;
    const command = [unshare, ...unshareOptions(needsUserNamespace), "/bin/sh", "-e"];
    this.holder = new Shell(linux, command, { id: this.holderId });
    this.holder.call(`exec ${TUN_FD}<>${TUN}`, explain);
    this.fd = linux.copyDescriptor(this.holder.pid, TUN_FD);
    linux.createDevice(this.fd, DEVICE, "tun");
    linux.setNonBlocking(this.fd);
    this.configure(SET_UP, SYSCTLS);
  }

  /** Runs commands of `ip`, and sets parameters of the namespace. Throws UsageError. */
  configure(commands: readonly string[], sysctls: Readonly<Record<string, string>>): void {
    const writes = Object.entries(sysctls).map(
      ([name, value]) => `echo ${quoted(value)} >/proc/sys/${name.replaceAll(".", "/")}`,
    );
    const batch = `echo ${quoted(commands.join("\n"))} | ${quoted(this.support.ip)} -4 -batch -`;
    this.holder.call([...writes, batch].join("\n"), explain);
  }

  /** Starts a command in the namespace. It never has root's ID on the host. */
  start(command: readonly string[], descriptors: readonly number[]): Shell {
    const { linux, nsenter, needsUserNamespace } = this.support;
    // The PID names our namespace only while the holder lives.
    this.holder.call(":", explain);
    const user = needsUserNamespace
      ? ["--user", "--preserve-credentials"]
      : [`--setuid=${NOBODY}`, `--setgid=${NOBODY}`];
    const entry = [nsenter, `--target=${this.holder.pid}`, "--net", ...user, "--"];
    return new Shell(linux, [...entry, ...command], { id: this.holderId, descriptors });
  }

  /** Returns the number of TCP and UDP sockets. */
  socketCount(): number {
    // A kernel without IPv6 lacks the second file.
    const counts = ["sockstat", "sockstat6"].flatMap((name) => [
      ...readProc(`/proc/${this.holder.pid}/net/${name}`).matchAll(/^(?:TCP|UDP)6?: inuse (\d+)/gm),
    ]);
    return counts.reduce((sum, [, count]) => sum + Number(count), 0);
  }

  close(): void {
    this.support.linux.close(this.fd);
    this.holder.close();
  }
}
