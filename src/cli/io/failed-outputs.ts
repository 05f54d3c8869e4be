/** Holds back the error of an output, such as a full disk, so that it costs neither the verdict nor the other outputs. */

import { FileError } from "../../util/file-error.ts";

const failures: FileError[] = [];

/** Returns false if `write` has thrown a FileError, which the program reports after the command. */
export function tryOutput(write: () => void): boolean {
  try {
    write();
    return true;
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    failures.push(error);
    return false;
  }
}

/** Returns the errors since the last call. */
export const takeFailedOutputs = (): FileError[] => failures.splice(0);
