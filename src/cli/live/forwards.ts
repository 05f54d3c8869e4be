/** Opens the real ports of `--forward`. */
import { isIPv6 } from "node:net";
import type { PacedClock } from "../../lab/live/paced-clock.ts";
import type { Terminal } from "../io/terminal.ts";
import type { ForwardLog } from "./forward-log.ts";
import { destinationText, type ForwardRule, forwardError, type Listener } from "./forward-rule.ts";
import { forwardTcp } from "./tcp-forward.ts";
import { forwardUdp } from "./udp-forward.ts";

const BIND_PROBLEMS: Readonly<Record<string, string>> = {
  EADDRINUSE: "the port is in use on this computer; choose another, or 0 for a free one",
  EACCES: "no permission to use this port; choose one from 1024 up",
  EADDRNOTAVAIL: "this computer does not have the address to listen on",
  ENOTFOUND: "cannot resolve the host to listen on",
};

/** Listens on the real port of a rule and prints its address. Throws UsageError. */
export async function openForward(
  rule: ForwardRule,
  clock: PacedClock,
  log: ForwardLog,
  terminal: Terminal,
): Promise<Listener> {
  const forward = rule.protocol === "tcp" ? forwardTcp : forwardUdp;
  const listener = await forward(rule, clock, log).catch((error: NodeJS.ErrnoException) => {
    throw forwardError(rule.text, BIND_PROBLEMS[error.code ?? ""] ?? error.message);
  });
  const { address, port } = listener.address;
  const real = `${isIPv6(address) ? `[${address}]` : address}:${port}`;
  terminal.err(`Forwarding ${real} to ${destinationText(rule)} from ${rule.machine.name}.\n`);
  return listener;
}
