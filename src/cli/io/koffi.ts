/** Loads koffi, the optional peer dependency that makes system calls. */
import { createRequire } from "node:module";
import { UsageError } from "../../util/errors.ts";

export type Koffi = typeof import("koffi").default;

/** Resolves the package from the file `from`. Throws UsageError, which names the `option` that needs it. */
export function loadKoffi(option: string, from: string): Koffi {
  try {
    return createRequire(from)("koffi");
  } catch (error) {
    const [reason] = (error as Error).message.split("\n");
    const lines = [
      `${option} needs the optional npm package koffi for Linux system calls.`,
      reason.includes("module 'koffi'") ? "It is not installed." : `It failed to load: ${reason}`,
      "Run `npm install koffi` in the project where meshwire is installed, or",
      "`npm install -g koffi` if meshwire is installed globally.",
    ];
    throw new UsageError(lines.join("\n"), 2);
  }
}
