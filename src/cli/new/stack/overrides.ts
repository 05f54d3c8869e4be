/** Replaces the parts of a stack that need real programs or plugins. */

import { stringify } from "yaml";
import { isDatabase } from "../../../host/images/server-settings.ts";
import { dictOf, textsOf } from "../../../userland/docker/stack/normalise.ts";
import type { Service, Stack } from "./load.ts";
import { configText } from "./routes.ts";

/** Returns a second Compose file, or null if none is needed. */
export function overridesOf(
  { written, compose, services }: Stack,
  isStandIn: (service: Service) => boolean,
): string | null {
  const changed = services.flatMap((service) => {
    const { name, keys, proxy, ports } = service;
    const argv = [...textsOf(keys.entrypoint), ...textsOf(keys.command)];
    const changes: Record<string, unknown> = {};
    if (isStandIn(service)) {
      // A database keeps its command, which selects its keepalives and idle timeout.
      if (/^[^-]/.test(argv[0] ?? "") && !isDatabase(argv[0])) changes.entrypoint = "stand-in";
    } else if (
      proxy === undefined &&
      ports.length === 0 &&
      /\.(?:sh|py|js)\b|\b(?:npm|yarn|pip|apk|apt-get) /.test(argv.join(" "))
    )
      changes.entrypoint = "sleep infinity";
    if (!/^(?:json-file|local|none)$/.test(String(dictOf(keys.logging).driver ?? "local")))
      changes.logging = { driver: "json-file" };
    if (
      proxy === "traefik" &&
      /endpoint\W+(?:tcp|http):\/\/\S+:2375/i.test(`${argv.join(" ")} ${configText(service)}`)
    ) {
      changes.volumes = ["/var/run/docker.sock:/var/run/docker.sock"];
      changes.deploy = { placement: { constraints: ["node.role==manager"] } };
    }
    if (dictOf(dictOf(keys.deploy).resources).reservations)
      changes.deploy = {
        ...dictOf(changes.deploy),
        resources: { reservations: { cpus: "0.001", memory: "6M" } },
      };
    return Object.keys(changes).length === 0 ? [] : [[name, changes]];
  });
  const volumes = [...compose.volumes]
    .filter(([, { driver = "local", driver_opts }]) => driver !== "local" || driver_opts)
    .map(([name]) => [name, { driver: "local", driver_opts: {} }]);
  if (changed.length + volumes.length === 0) return null;
  return stringify({
    version: written.version,
    services: Object.fromEntries(changed),
    volumes: Object.fromEntries(volumes),
  });
}
