/** Reads what the client of a command knows about its request, from its arguments, output and exit status. */

import { parseIp4 } from "../../engine/wire/address.ts";
import { type IpAddr, parseIp } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespaceOf } from "../../lab/network/underlay.ts";
import type { ProgramRun } from "../../userland/shell/runtime/program-log.ts";
import { hasFlag } from "../../userland/shell/runtime/program-roles.ts";
import { hostsOf } from "../diagnosis/command-line.ts";
import type { Caller } from "../diagnosis/request.ts";
import type { FinishedCommand } from "../failure/failure.ts";

/** The messages of clients about a name that does not resolve. The group that matches is the name. */
const UNRESOLVED =
  /Could not resolve host: (\S+)|bad address '([^':]+)|unable to resolve host address .([\w.-]+)|(\S+): (?:Name or service not known|Temporary failure in name resolution)|getaddrinfo for host "([^"]+)"/;
/** The exit status of curl for such a name. */
const CURL_UNRESOLVED = 6;

/** Returns the first client of a command that failed, or else its first. */
const failedClient = ({ clients }: FinishedCommand): ProgramRun | undefined =>
  clients.find(({ status }) => status !== 0) ?? clients[0];

function addressesOf(lab: Lab, command: FinishedCommand, hasIp6: boolean): IpAddr[] {
  const client = failedClient(command);
  const wantsIp6 = hasFlag(client?.args ?? [], "6") || client?.name === "ping6";
  const { hosts, ip6Hosts } = lab.machine(command.machine);
  const printed = command.result.text.match(/\b\d+\.\d+\.\d+\.\d+\b/g) ?? [];
  const usesIp6 = (name: string) => !hosts.has(name) || wantsIp6;
  return [...(client ? hostsOf(client) : []), ...printed]
    .map((word) => (usesIp6(word) && ip6Hosts.get(word)) || word)
    .flatMap((word) => (hasIp6 ? parseIp : parseIp4)(word) ?? hosts.get(word) ?? []);
}

export function callerOf(lab: Lab, command: FinishedCommand): Caller {
  const { machine, netns = "host", result } = command;
  const client = failedClient(command);
  const ns = client?.ns ?? namespaceOf(lab, machine, netns);
  return {
    ...command,
    ns,
    hasFailed: result.status !== 0,
    hasNoPort: (client ?? result).status !== 0,
    host: (client && hostsOf(client).at(-1)) ?? "",
    unresolved: UNRESOLVED.exec(result.text)
      ?.slice(1)
      .find((group) => group !== undefined),
    isUnresolved: client?.name === "curl" && client.status === CURL_UNRESOLVED,
    // The shell does not know the namespace of every program in a container.
    addresses: () => (client?.ns === null ? [] : addressesOf(lab, command, ns?.ipv6 != null)),
  };
}
