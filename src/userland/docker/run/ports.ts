/** Ports of `docker run`: `--publish`, `--publish-all`, `--expose` (cli/command/container/opts.go, go-connections nat). */

import type { ImageSpec } from "../../../host/images/image-spec.ts";
import type { PortConfig, Protocol } from "../../../swarm/api/objects.ts";
import type { Flags, Reject } from "../opts/flags.ts";
import { exposedPorts, parseBinding } from "../opts/port-option.ts";

/**
 * Parses the `--publish` values and sorts them by port name. The long syntax is first converted to
 * `published:target/protocol`.
 */
export function portsOf(flags: Flags, reject: Reject): PortConfig[] {
  return flags
    .list("publish")
    .map((text) => (text.includes("=") ? shortForm(text, reject) : text))
    .flatMap((text) => parseBinding(text, reject))
    .map((port) => ({ ...port, mode: "host" as const }))
    .sort((a, b) => (portName(a) < portName(b) ? -1 : portName(a) > portName(b) ? 1 : 0));
}

const portName = ({ targetPort, protocol }: PortConfig): string => `${targetPort}/${protocol}`;

/** Returns the exposed ports: those of the image, of `--expose` and of `--publish`. */
export function exposedOf(
  flags: Flags,
  reject: Reject,
  spec: ImageSpec,
  published: readonly PortConfig[],
): string[] {
  const named = flags.list("expose").flatMap((text) => exposedPorts(text, reject));
  return [...new Set([...spec.exposed, ...named, ...published.map(portName)])].sort();
}

/** Implements `-P`: publishes each remaining exposed port on a port that the node chooses. */
export function publishAll(exposed: readonly string[], published: readonly PortConfig[]): PortConfig[] {
  const unpublished = exposed.filter((name) => published.every((port) => portName(port) !== name));
  const chosen = unpublished.map((name) => {
    const [target, protocol] = name.split("/");
    return {
      protocol: protocol as Protocol,
      targetPort: Number(target),
      publishedPort: 0,
      mode: "host" as const,
    };
  });
  return [...published, ...chosen];
}

function shortForm(text: string, reject: Reject): string {
  const values = new Map([["protocol", "tcp"]]);
  for (const field of text.split(",")) {
    const [key, value] = field.split("=");
    if (value === undefined)
      throw reject(`invalid publish opts format (should be name=value but got '${field}')`);
    values.set(key, value);
  }
  return `${values.get("published") ?? ""}:${values.get("target") ?? ""}/${values.get("protocol")}`;
}
