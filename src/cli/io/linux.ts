/** The Linux system calls for TAP devices, which Node.js lacks. They go through koffi, an optional peer dependency. */
import { getSystemErrorName } from "node:util";
import { UsageError } from "../../util/errors.ts";

type Koffi = typeof import("koffi").default;

/** These system calls have the same numbers on all architectures that Node.js supports. */
const SYS_PIDFD_OPEN = 434;
const SYS_PIDFD_GETFD = 438;
/** From linux/if.h and linux/if_tun.h. */
const IFREQ_BYTES = 40;
const IFNAMSIZ = 16;
const TUNSETIFF = 0x400454ca;
const IFF_TAP = 0x0002;
const IFF_NO_PI = 0x1000;

/** Returns the error for a TAP device that cannot be set up on this computer. */
export const tapError = (problem: string): UsageError => new UsageError(`--tap: ${problem}`, 2);

export class Linux {
  /** Closes a descriptor that Node.js did not open. */
  readonly close: (fd: number) => number;
  private readonly koffi: Koffi;
  private readonly syscall: (number: number, a: number, b: number, c: number) => number;
  private readonly ioctl: (fd: number, request: number, argument: Uint8Array) => number;

  private constructor(koffi: Koffi) {
    this.koffi = koffi;
    // The symbols of the process itself, which include those of glibc or musl.
    const libc = koffi.load(null);
    this.close = libc.func("int close(int fd)");
    this.syscall = libc.func("long syscall(long number, long a, long b, long c)");
    this.ioctl = libc.func("int ioctl(int fd, unsigned long request, _Inout_ uint8_t *argument)");
  }

  /** Throws UsageError on other systems, and if koffi is missing. */
  static async load(): Promise<Linux> {
    if (process.platform !== "linux") throw tapError("TAP devices need Linux; --forward works on any system");
    const koffi = await import("koffi").catch(() => {
      throw tapError("cannot load the package koffi; install it with `npm install koffi`");
    });
    return new Linux(koffi.default);
  }

  /** Returns a duplicate of a child process's file descriptor. Throws UsageError. */
  copyDescriptor(pid: number, fd: number): number {
    const hint = "; it needs Linux 5.6 and, in a container, CAP_SYS_PTRACE";
    const pidfd = this.check(this.syscall(SYS_PIDFD_OPEN, pid, 0, 0), "pidfd_open", hint);
    try {
      return this.check(this.syscall(SYS_PIDFD_GETFD, pidfd, fd, 0), "pidfd_getfd", hint);
    } finally {
      this.close(pidfd);
    }
  }

  /** Creates a TAP device in the network namespace in which /dev/net/tun was opened as `fd`. Throws UsageError. */
  createTap(fd: number, name: string): void {
    const request = new Uint8Array(IFREQ_BYTES);
    request.set(new TextEncoder().encode(name));
    new Uint16Array(request.buffer, IFNAMSIZ)[0] = IFF_TAP | IFF_NO_PI;
    this.check(this.ioctl(fd, TUNSETIFF, request), "TUNSETIFF", "; it needs CAP_NET_ADMIN");
  }

  /** Makes `fd` non-blocking and calls `callback` while it is readable. Returns a function that stops this. */
  watch(fd: number, callback: () => void): () => void {
    let pending: NodeJS.Immediate | undefined;
    // Node.js does not run promise callbacks after a call from koffi, but it does after an immediate.
    const handle = this.koffi.node.poll(fd, { readable: true }, () => {
      clearImmediate(pending);
      pending = setImmediate(callback);
    });
    return () => {
      clearImmediate(pending);
      handle.close();
    };
  }

  private check(result: number, call: string, hint: string): number {
    if (result < 0) throw tapError(`${call} failed with ${getSystemErrorName(-this.koffi.errno())}${hint}`);
    return result;
  }
}
