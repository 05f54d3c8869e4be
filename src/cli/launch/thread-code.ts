/** Passes the main thread's bytecode from the launcher, which is outside the bundle, to the thread pools. */
import type { CompiledCode } from "./code-cache.js";

/** Returns the code for new threads, or null if they need none. */
export let codeForThreads: () => CompiledCode | null = () => null;

export function setCodeForThreads(source: typeof codeForThreads): void {
  codeForThreads = source;
}
