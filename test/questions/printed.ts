/** Collects what a question prints. */
import type { Output } from "../../src/questions/output.ts";

/** Colours become tags, and standard error gets a prefix. */
export function printed(print: (output: Output) => void): string {
  const parts: string[] = [];
  const tag = (name: string) => (text: string) => `<${name}>${text}</>`;
  print({
    out: (text) => parts.push(text),
    err: (text) => parts.push(text && `stderr: ${text}`),
    red: tag("red"),
    green: tag("green"),
    dim: tag("dim"),
  });
  return parts.join("");
}
