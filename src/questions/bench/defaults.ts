/** Chooses the endpoints of `meshwire bench` when `--from` or `--to` is omitted. */
import type { Lab } from "../../lab/lab.ts";
import { failEndpoint, machineAddress, type Target, targetText } from "../ends.ts";

/** Returns the only machine that is neither a node nor a router. Throws UsageError if there is not just one. */
export function defaultSource(lab: Lab): string {
  const clients = lab.spec.machines
    .filter(
      ({ orchestrator, forward, imported }) =>
        orchestrator === undefined && !forward && imported === undefined,
    )
    .map(({ name }) => name);
  if (clients.length === 1) return clients[0];
  return failEndpoint(
    clients.length === 0
      ? "the lab has no client machine; name the sender with --from MACHINE[/NETNS]"
      : `the lab has several clients; choose one with --from: ${clients.join(", ")}`,
  );
}

/** Returns each published port once, at the first manager or node that publishes it. `from` is the sender's machine. */
export function publishedTargets(lab: Lab, from: string): Target[] {
  const targets = new Map<string, Target>();
  for (const machine of lab.machines.values())
    for (const { protocol, port, address } of lab.orchestrators.collect((one) =>
      one.publishedPorts?.(machine),
    )) {
      const addr = address || machineAddress(lab, machine.name, from);
      const key = `${port}/${protocol}`;
      if (addr !== undefined && !targets.has(key)) targets.set(key, { addr, port, protocol });
    }
  return [...targets.values()];
}

/** Returns the only published port as a value for `--to`. Throws UsageError if there is not just one. */
export function defaultTarget(lab: Lab, from: string): string {
  const choices = publishedTargets(lab, from).map(targetText);
  if (choices.length === 1) return choices[0];
  return failEndpoint(
    choices.length === 0
      ? "no port is published at the end of the lab file; name the server with --to ADDRESS:PORT[/udp]"
      : `the lab publishes several ports; choose one with --to: ${choices.join(", ")}`,
  );
}
