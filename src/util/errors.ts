/**
 * The error types. Packets never cause exceptions; they are dropped with a reason.
 *
 * - SysError: the kernel rejects a request.
 * - UsageError: a command line is invalid.
 * - ScenarioError: a lab file is invalid.
 * - NotModelledError: the feature exists in reality, but not in meshwire.
 * - InvariantError: a bug in meshwire.
 */

/** The errno names that `engine/ctl` and the socket calls use (errno-base.h, errno.h). */
export type Errno = keyof typeof STRERROR;

/** The numbers of the errors of sockets, which some logs show. */
export const ERRNO_NUMBER: Readonly<Partial<Record<Errno, number>>> = {
  EPERM: 1,
  ENOENT: 2,
  ENODEV: 19,
  ENOTDIR: 20,
  EINVAL: 22,
  EADDRINUSE: 98,
  ENETUNREACH: 101,
  ECONNRESET: 104,
  ETIMEDOUT: 110,
  ECONNREFUSED: 111,
  EHOSTUNREACH: 113,
};

const STRERROR = {
  EROFS: "Read-only file system",
  EPERM: "Operation not permitted",
  ENOENT: "No such file or directory",
  ESRCH: "No such process",
  EINTR: "Interrupted system call",
  EIO: "Input/output error",
  ENXIO: "No such device or address",
  EBADF: "Bad file descriptor",
  EAGAIN: "Resource temporarily unavailable",
  ENOMEM: "Cannot allocate memory",
  EACCES: "Permission denied",
  EBUSY: "Device or resource busy",
  EEXIST: "File exists",
  ENODEV: "No such device",
  ENOTDIR: "Not a directory",
  EISDIR: "Is a directory",
  EINVAL: "Invalid argument",
  EPIPE: "Broken pipe",
  ERANGE: "Numerical result out of range",
  ENOPROTOOPT: "Protocol not available",
  EPROTONOSUPPORT: "Protocol not supported",
  EOPNOTSUPP: "Operation not supported",
  EADDRINUSE: "Address already in use",
  EAFNOSUPPORT: "Address family not supported by protocol",
  EADDRNOTAVAIL: "Cannot assign requested address",
  ENOSPC: "No space left on device",
  ENETDOWN: "Network is down",
  ENETUNREACH: "Network is unreachable",
  ECONNABORTED: "Software caused connection abort",
  ECONNRESET: "Connection reset by peer",
  ENOBUFS: "No buffer space available",
  EISCONN: "Transport endpoint is already connected",
  ENOTCONN: "Transport endpoint is not connected",
  EMSGSIZE: "Message too long",
  ETIMEDOUT: "Connection timed out",
  ECONNREFUSED: "Connection refused",
  EHOSTDOWN: "Host is down",
  EHOSTUNREACH: "No route to host",
  ENONET: "Machine is not on the network",
  EPROTO: "Protocol error",
  EALREADY: "Operation already in progress",
  EINPROGRESS: "Operation now in progress",
  EDESTADDRREQ: "Destination address required",
  ENOKEY: "Required key not available",
  ELOOP: "Too many levels of symbolic links",
  EMLINK: "Too many links",
  EXDEV: "Invalid cross-device link",
  ENFILE: "Too many open files in system",
};

/** Returns glibc's message for an errno, such as "File exists" for EEXIST. */
export function strerror(code: Errno): string {
  return STRERROR[code];
}

/** A request that the kernel rejects. `detail` describes it for logs; tools print `strerror(code)`. */
export class SysError extends Error {
  readonly code: Errno;
  readonly detail: string;
  constructor(code: Errno, detail = "") {
    super(detail === "" ? STRERROR[code] : `${STRERROR[code]}: ${detail}`);
    this.name = "SysError";
    this.code = code;
    this.detail = detail;
  }
}

/** A file that cannot be opened. `detail` is its path, which programs print. */
export class PathError extends SysError {}

/** An invalid command line. `message` and `status` are the real tool's message and exit status. */
export class UsageError extends Error {
  readonly status: number;
  constructor(message: string, status = 1) {
    super(message);
    this.name = "UsageError";
    this.status = status;
  }
}

/** A command lacks a valid client or target. The command line adds an example for the user's lab. */
export class EndpointError extends UsageError {
  constructor(message: string) {
    super(message, 2);
  }
}

/** A real feature that meshwire does not model. It ends the run with exit status 2. */
export class NotModelledError extends Error {
  /** The feature, as the message names it. */
  readonly what: string;
  /** What works in its place, as an imperative. */
  readonly advice: string | undefined;
  constructor(what: string, advice?: string) {
    super(`meshwire: not modelled: ${what}${advice === undefined ? "" : `; ${advice}`}`);
    this.advice = advice;
    this.what = what;
    this.name = "NotModelledError";
  }
}

/**
 * An error in a lab file. `line` and `col` count from 1, and the message describes the problem and its fix.
 */
export class ScenarioError extends Error {
  readonly file: string;
  readonly line: number;
  readonly col: number;
  constructor(file: string, line: number, col: number, message: string) {
    super(`${file}:${line}:${col}: ${message}`);
    this.name = "ScenarioError";
    this.file = file;
    this.line = line;
    this.col = col;
  }
}

/** A bug in meshwire. */
export class InvariantError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "InvariantError";
  }
}

/** Runs `action`, and replaces an error of class `type` with the one that `errorOf` makes from it. */
export function withError<T, E extends Error>(
  type: abstract new (...args: never[]) => E,
  action: () => T,
  errorOf: (error: E) => Error,
): T {
  try {
    return action();
  } catch (error) {
    throw error instanceof type ? errorOf(error) : error;
  }
}

/** Runs `action`, and replaces its SysError with the error that `errorOf` makes from the text of strerror. */
export function withSysError<T>(action: () => T, errorOf: (reason: string) => Error): T {
  return withError(SysError, action, ({ code }) => errorOf(strerror(code)));
}

/** Runs `action`, and returns undefined if it throws SysError. */
export function unlessSysError<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return undefined;
  }
}

/** Runs `action`, and returns the text of strerror if it throws SysError, or else null. */
export function sysErrorText(action: () => unknown): string | null {
  try {
    action();
    return null;
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return strerror(error.code);
  }
}
