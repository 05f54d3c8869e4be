/** The signals that end a lab which keeps running. */

import { ENDING_SIGNALS } from "./temporary-files.js";

/** Installs a signal handler and returns a function that removes it. */
export function handleSignals(handler: (signal: NodeJS.Signals) => void): () => void {
  for (const signal of ENDING_SIGNALS) process.on(signal, handler);
  return () => {
    for (const signal of ENDING_SIGNALS) process.off(signal, handler);
  };
}
