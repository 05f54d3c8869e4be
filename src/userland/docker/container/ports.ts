/** docker port, and the PORTS column of `docker ps` (cli/command/formatter/container.go). */

import type { Container } from "../../../swarm/dockerd/container/container.ts";
import type { PortMapping } from "../../../swarm/network/types.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, failed, ok } from "../command.ts";
import { hostBindings } from "../inspect/container-json.ts";

interface DisplayPort {
  /** Host address, or "" if the port is exposed but not published. */
  readonly ip: string;
  readonly containerPort: number;
  readonly hostPort: number;
  readonly protocol: string;
}

function displayPorts({ options, mappedPorts, sandbox }: Container, anyIp6: string): DisplayPort[] {
  if (sandbox === null || sandbox.gatewayEndpoint() === null) return [];
  const mapped = mappedPorts.flatMap((port) =>
    hostBindings(port, anyIp6).map((binding) => ({
      ip: binding.ip,
      containerPort: port.targetPort,
      hostPort: binding.port,
      protocol: port.protocol,
    })),
  );
  const exposed = options.exposed.map((name) => {
    const [containerPort, protocol] = name.split("/");
    return { ip: "", containerPort: Number(containerPort), hostPort: 0, protocol };
  });
  const isMapped = (one: DisplayPort): boolean =>
    mapped.some(
      ({ containerPort, protocol }) => containerPort === one.containerPort && protocol === one.protocol,
    );
  return [...mapped, ...exposed.filter((one) => !isMapped(one))];
}

const byText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

function compare(a: DisplayPort, b: DisplayPort): number {
  return (
    a.containerPort - b.containerPort ||
    byText(a.ip, b.ip) ||
    a.hostPort - b.hostPort ||
    byText(a.protocol, b.protocol)
  );
}

/**
 * Formats the PORTS column. Consecutive ports with equal host and container numbers collapse into ranges;
 * remapped ports follow individually.
 */
export function displayablePorts(container: Container, anyIp6: string): string {
  const groups = new Map<string, { port: DisplayPort; first: number; last: number }>();
  const shown: string[] = [];
  const remapped: string[] = [];
  for (const port of displayPorts(container, anyIp6).sort(compare)) {
    const { ip, containerPort, hostPort, protocol } = port;
    if (ip !== "" && hostPort !== containerPort) {
      remapped.push(`${ip}:${hostPort}->${containerPort}/${protocol}`);
      continue;
    }
    const key = `${ip}/${protocol}`;
    const group = groups.get(key);
    if (group !== undefined && containerPort === group.last + 1) {
      group.last = containerPort;
      continue;
    }
    if (group !== undefined) shown.push(groupText(group));
    // Overwriting the key keeps the map position of the first port with this address and protocol.
    groups.set(key, { port, first: containerPort, last: containerPort });
  }
  return [...shown, ...[...groups.values()].map(groupText), ...remapped].join(", ");
}

function groupText({ port, first, last }: { port: DisplayPort; first: number; last: number }): string {
  const range = first === last ? String(first) : `${first}-${last}`;
  return `${port.ip === "" ? range : `${port.ip}:${range}->${range}`}/${port.protocol}`;
}

const bindings = (port: PortMapping, anyIp6: string): string[] =>
  hostBindings(port, anyIp6).map((binding) => `${binding.ip}:${binding.port || ""}`);

export const port: DockerCommand = {
  usage: "CONTAINER [PRIVATE_PORT[/PROTO]]",
  short: "Show the host addresses of a container's published ports",
  flags: [],
  run(flags, { dockerd }): ToolOutput {
    const [name, wanted] = flags.args;
    const container = dockerd.findContainer(name);
    if (container === null) return failed(`Error: No such container: ${name}`);
    const mapped = container.mappedPorts;
    const { anyIp6 } = dockerd.fabric.profile.texts;
    if (wanted === undefined)
      return ok(
        mapped
          .flatMap((one) =>
            bindings(one, anyIp6).map((address) => `${one.targetPort}/${one.protocol} -> ${address}\n`),
          )
          .join(""),
      );
    const key = wanted.includes("/") ? wanted : `${wanted}/tcp`;
    const found = mapped.filter((one) => `${one.targetPort}/${one.protocol}` === key);
    if (found.length === 0) return failed(`Error: No public port '${key}' published for ${name}`);
    return ok(found.flatMap((one) => bindings(one, anyIp6).map((address) => `${address}\n`)).join(""));
  },
};
