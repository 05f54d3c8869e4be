/** Draws conclusions from the programs that a command line ran, and from how it ended. */

import type { Lab } from "../../lab/lab.ts";
import type { ShellResult } from "../../lab/live/results.ts";
import { programsOf } from "../../lab/live/terminal.ts";
import { plannedInText } from "../../userland/shell/runtime/planned-programs.ts";
import type { ProgramRun } from "../../userland/shell/runtime/program-log.ts";
import { hasFlag, type Invocation, roleOf } from "../../userland/shell/runtime/program-roles.ts";

/** Returns the network clients that a command line ran to their end. */
export const clientsOf = (result: ShellResult): ProgramRun[] =>
  programsOf(result).filter(
    ({ role, status, isLeftover }) => role === "client" && status !== "skipped" && !isLeftover,
  );

export const ranClient = (result: ShellResult): boolean => clientsOf(result).length > 0;

/** Reports whether a command line that has not ended names a network client. It cannot see into script files. */
export const namesClient = (text: string): boolean =>
  plannedInText(text).some((program) => roleOf(program) === "client");

/** Reports whether a command line connects to a control plane, as a node that joins does. */
export const callsControlPlane = ({ orchestrators }: Lab, text: string): boolean =>
  orchestrators.controlPorts.some(({ usedBy }) => usedBy?.test(text));

export const isRequest = (lab: Lab, text: string): boolean =>
  namesClient(text) || callsControlPlane(lab, text);

const isNetcat = ({ name }: Invocation): boolean => ["nc", "ncat", "netcat"].includes(name);

/** A UDP sender does not learn that its datagram was lost. */
export function sendsDatagrams(client: Invocation): boolean {
  if (isNetcat(client)) return hasFlag(client.args, "u") || client.args.includes("--udp");
  return client.args.some(
    (arg) => (client.name === "socat" && /^udp/i.test(arg)) || arg.startsWith("/dev/udp/"),
  );
}

/** Other clients also exit with 0 after a stalled transfer, and leave the judgement to the reader of their output. */
const provesSuccess = (client: ProgramRun): boolean =>
  client.ns !== null &&
  (client.name === "curl" || client.name === "wget" || (isNetcat(client) && hasFlag(client.args, "z")));

/** Reports whether a request may have failed although its command line exited with 0, as in `curl … | wc -c`. */
export function hidesFailure(text: string, clients: readonly ProgramRun[]): boolean {
  // In a plain sequence of requests, the earlier ones prepare the last, as port knocking does.
  const planned = plannedInText(text);
  if (planned.length === clients.length && planned.every((program) => roleOf(program) === "client"))
    return clients.slice(-1).some(sendsDatagrams);
  const hasFallback = ({ guard, index }: ProgramRun) =>
    guard === "||" && clients.some((other) => other.index === index + 1 && other.status === 0);
  return clients.some((client) => {
    if (client.status !== 0) return client.guard !== "!" && !hasFallback(client);
    return sendsDatagrams(client) || (client.isFollowed && !provesSuccess(client));
  });
}

/** The shell's exit status for an unknown command. */
const NOT_FOUND = 127;

/** Reports whether a command was unknown or had invalid arguments, as opposed to a request that failed. */
export const isMistyped = ({ misuse, status }: ShellResult): boolean =>
  (misuse !== null && status !== 0 && !misuse.includes("failure in name resolution")) || status === NOT_FOUND;

/** Returns the arguments of a client that can be host names or addresses, without ports and paths. */
export function hostsOf({ args }: Invocation): string[] {
  const host = /^(?:\w+:\/\/|\/dev\/\w+\/)?\[?(\w*:\w*:[\w:]*|[a-z][\w.-]*|\d+(?:\.\d+){3})/i;
  return args.flatMap((arg) => host.exec(arg)?.[1] ?? []);
}
