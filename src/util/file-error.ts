/** Errors of the file system, in the words of `strerror`. */

/** A file that cannot be read or written. The message has the path and the system's error text. */
export class FileError extends Error {}

const ERRNO_TEXT: Record<string, string> = {
  ENOENT: "No such file or directory",
  EACCES: "Permission denied",
  EBUSY: "Device or resource busy; close it in the program that has it open",
  EISDIR: "Is a directory",
  ENOTDIR: "Not a directory",
  EEXIST: "File exists",
  EPERM: "Operation not permitted",
  ENOSPC: "No space left on device",
  EDQUOT: "Disk quota exceeded",
  EFBIG: "File too large",
  EINVAL: "Invalid argument",
  EIO: "Input/output error",
  ELOOP: "Too many levels of symbolic links",
  ENAMETOOLONG: "File name too long",
  EROFS: "Read-only file system",
};

/** Returns the `strerror` text of a file or stream error, or null if it is not a system error. */
export function systemErrorText(error: unknown): string | null {
  const { code } = error as { code?: string };
  return code === undefined ? null : (ERRNO_TEXT[code] ?? code);
}

/** Runs `action`, and throws its system errors as a {@link FileError} about `path`. */
export function withFileErrors<T>(path: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    const reason = systemErrorText(error);
    if (reason === null) throw error;
    throw new FileError(`${path}: ${reason}`);
  }
}
