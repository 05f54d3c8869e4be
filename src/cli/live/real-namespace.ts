/**
 * A new network namespace of the real kernel. It has no name: a shell holds it until that shell's input closes, so
 * it disappears even if this process is killed. Without CAP_SYS_ADMIN, it is created inside a new user namespace.
 */
import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readlinkSync } from "node:fs";
import { ignoringErrors } from "../../util/unless-thrown.ts";
import { type NamespaceSupport, TUN } from "../io/namespace-support.ts";
import { unshareOptions } from "../io/system-programs.ts";

const TUN_FD = 3;
/**
 * For each line of input, opens the TUN driver and prints a line. The device will belong to the namespace that opened
 * the driver. IPv6 is off because `--tap` gives the namespace only IPv4 addresses.
 */
const HOLDER_SCRIPT = `echo 1 >/proc/sys/net/ipv6/conf/default/disable_ipv6; while read -r _; do exec ${TUN_FD}<>${TUN}; echo; done`;

/** Returns the identity of a process's network namespace, or null if it has exited or is not ours to inspect. */
const namespaceOf = (pid: number): string | null =>
  ignoringErrors(() => readlinkSync(`/proc/${pid}/ns/net`), null);

export class RealNamespace {
  private readonly support: NamespaceSupport;
  private readonly holder: ChildProcessWithoutNullStreams;
  private readonly holderEnded: Promise<unknown>;
  /** The kernel's identity of the namespace, once the holder has entered it. */
  private identity: string | null = null;

  constructor(support: NamespaceSupport) {
    this.support = support;
    const args = [...unshareOptions(support.needsUserNamespace), "/bin/sh", "-c", HOLDER_SCRIPT];
    // A session of its own keeps the terminal's Ctrl-C away from the holder.
    this.holder = spawn(support.unshare, args, { detached: true });
    this.holderEnded = once(this.holder, "close");
    // `openTap` reports a holder that has ended.
    this.holder.stdin.on("error", () => {});
  }

  /** Creates a TAP device and returns its descriptor. Closing that deletes the device. Throws UsageError. */
  async openTap(name: string): Promise<number> {
    const { holder, support } = this;
    holder.stdin.write("\n");
    const isOpen = await Promise.race([
      once(holder.stdout, "data").then(() => true),
      this.holderEnded.then(() => false),
    ]);
    if (!isOpen) throw this.support.linux.error(`cannot open ${TUN} in a new network namespace`);
    this.identity = namespaceOf(holder.pid!);
    const fd = support.linux.copyDescriptor(holder.pid!, TUN_FD);
    support.linux.createDevice(fd, name, "tap");
    return fd;
  }

  /** Returns the command line that runs `command` in the namespace. Call `openTap` first. */
  commandLine(command: readonly string[]): string[] {
    const { nsenter, needsUserNamespace } = this.support;
    const user = needsUserNamespace ? ["--user", "--preserve-credentials"] : [];
    return [nsenter, "--target", String(this.holder.pid), ...user, "--net", "--", ...command];
  }

  /** Runs commands of `ip` in the namespace. Throws UsageError if one fails. */
  configure(commands: readonly string[]): void {
    const [program, ...args] = this.commandLine([this.support.ip, "-batch", "-"]);
    const { status, stderr } = spawnSync(program, args, { input: commands.join("\n"), encoding: "utf8" });
    if (status !== 0)
      throw this.support.linux.error(`cannot configure the namespace: ${stderr.trim().split("\n")[0]}`);
  }

  /** Kills the processes that are still in the namespace, because they would keep it alive. */
  async close(): Promise<void> {
    const { holder } = this;
    const identity = this.identity;
    // Once the holder has ended, another namespace may have got the same identity.
    if (identity !== null && namespaceOf(holder.pid!) === identity)
      // It may have exited in the meantime.
      for (const pid of readdirSync("/proc").map(Number))
        if (pid !== holder.pid && namespaceOf(pid) === identity)
          ignoringErrors(() => process.kill(pid, "SIGKILL"));
    holder.stdin.end();
    holder.stdout.resume();
    await this.holderEnded;
  }
}
