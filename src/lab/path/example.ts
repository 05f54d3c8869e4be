/** Chooses one path of a lab, for the command that plain `check` suggests. */
import { MS } from "../../engine/sim/sim.ts";
import { formatIpPort } from "../../engine/wire/ip-address.ts";
import type { Machine } from "../../host/machine.ts";
import { quotedWord } from "../../userland/shell/runtime/tracing.ts";
import { machineAddress } from "../bench/target.ts";
import { listenersFor } from "../check/servers.ts";
import type { Lab } from "../lab.ts";
import { placeOf } from "../reach/traced-rules.ts";

const START_NS = 50 * MS;

interface Server {
  readonly machine: string;
  /** 0 for any address of the machine. */
  readonly address?: number | undefined;
  readonly port: number;
  readonly protocol: string;
}

const flags = (from: string, endpoint: string, protocol: string): string =>
  `--from ${quotedWord(from)} --to ${quotedWord(protocol === "udp" ? `${endpoint}/udp` : endpoint)}`;

const runningMachines = ({ machines }: Lab): Machine[] => [...machines.values()].filter(({ isOn }) => isOn);

/** Prefers a client that is neither a node nor a router. */
function pathTo(lab: Lab, { machine, address, port, protocol }: Server): string[] {
  const others = lab.spec.machines.filter(
    ({ name, isInvented }) => name !== machine && !isInvented && lab.machine(name).isOn,
  );
  const hosts = others.filter(({ forward, nat }) => !forward && nat === undefined);
  const from =
    (hosts.find(({ orchestrator }) => orchestrator === undefined) ?? hosts[0] ?? others[0])?.name ?? machine;
  const addr = address || machineAddress(lab, machine, from);
  return addr === undefined ? [] : [flags(from, formatIpPort(addr, port), protocol)];
}

/** Returns the paths to the virtual IPs of services, each from one of its own tasks. */
function servicePaths(lab: Lab): string[] {
  const namespaces = runningMachines(lab).flatMap(({ kernel }) => kernel.namespaces);
  const services = lab.orchestrators.all.flatMap((one) => one.services());
  // The user's services come after those of the cluster itself.
  return services.toReversed().flatMap(({ vips, tasks }) => {
    const ns = namespaces.find(({ name }) => tasks.some((task) => name.endsWith(`-${task.name}`)));
    if (ns === undefined || vips.length === 0) return [];
    const [vip] = vips[0].split(" ");
    return listenersFor(lab, ns, 4).map(({ port, protocol }) =>
      flags(placeOf(ns), `${vip}:${port}`, protocol),
    );
  });
}

/** Returns `--from` and `--to` for a published port, a service or a host's server; placeholders if there is none. */
export function examplePath(lab: Lab): string {
  // A server that the last command started in the background needs time to listen.
  lab.wait(START_NS);
  const machines = runningMachines(lab);
  const published = machines.flatMap((machine) =>
    lab.orchestrators
      .collect((one) => one.publishedPorts?.(machine))
      .map((port) => ({ ...port, machine: machine.name })),
  );
  const listening = machines.flatMap(({ name, hostNs }) =>
    listenersFor(lab, hostNs, 4)
      .filter(({ program }) => program !== "")
      .map(({ addr, port, protocol }) => ({ machine: name, address: addr, port, protocol })),
  );
  const first = (servers: readonly Server[]): string | undefined =>
    servers.slice(0, 1).flatMap((server) => pathTo(lab, server))[0];
  return (
    first(published) ??
    servicePaths(lab)[0] ??
    first(listening.filter(({ port }) => !lab.orchestrators.isControlPort(port))) ??
    first(listening) ??
    "--from MACHINE --to ADDRESS:PORT"
  );
}
