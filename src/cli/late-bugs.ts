/** Holds back the bugs that `afterVerdict` catches until the command has printed and written its answer. */

import { CiphertextNeeded } from "../engine/core/stand-in-cipher.ts";
import { withKeeper } from "../util/after-verdict.ts";
import { CancelledError, InterruptedError, inputErrorText } from "./failure.ts";

const isBug = (error: unknown): boolean =>
  inputErrorText(error) === null &&
  ![InterruptedError, CancelledError, CiphertextNeeded].some((type) => error instanceof type);

/** Runs `work`, and adds its late bugs to `bugs`. The caller must throw one in the end. */
export const keepingBugs = <T>(bugs: unknown[], work: () => T): T =>
  withKeeper((error) => isBug(error) && bugs.push(error) > 0, work);

/** Runs a command, and then throws its first late bug. That also replaces a later error, which it may have caused. */
export function withLateBugs<T>(command: () => T): T {
  const bugs: unknown[] = [];
  try {
    const result = keepingBugs(bugs, command);
    if (bugs.length === 0) return result;
  } catch (error) {
    if (bugs.length === 0 || error instanceof InterruptedError || error instanceof CancelledError)
      throw error;
  }
  throw bugs[0];
}
