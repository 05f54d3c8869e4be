/** The options that a lab's iperf3 refuses. */
import { UNMODELLED_LONGS } from "../../../src/userland/net/iperf3/args.ts";
import { code } from "../markdown.ts";

export function generate(): string {
  const names = UNMODELLED_LONGS.map((name) => code(`--${name}`));
  return `\`iperf3\` does not support these options, or their short forms: ${names.join(", ")}.`;
}
