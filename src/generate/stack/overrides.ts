/** Replaces the parts of a stack that need real programs or plugins, and records each replacement with its effect. */

import { stringify } from "yaml";
import { isDatabase } from "../../host/images/server-settings.ts";
import { delaysStart } from "../../host/images/start-script.ts";
import type { Replacement } from "../../lab/file/front-matter.ts";
import { type Dict, dictOf, listOf, textsOf } from "../../userland/docker/stack/normalise.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Service, Stack } from "./load.ts";
import { configText } from "./routes.ts";

export const OVERRIDES = "lab-overrides.yml";

/** One kind of replacement. The names of the services follow `what`. */
interface Rewrite extends Replacement {
  readonly keys?: Record<string, unknown>;
  readonly deploy?: Record<string, unknown>;
}

const REWRITES = {
  command: {
    what: "the command",
    instead: "a stand-in server starts at once",
    effect: "none",
    keys: { entrypoint: "stand-in" },
  },
  delay: {
    what: "the wait in the command",
    instead: "a stand-in server starts at once",
    effect: "failover",
    keys: { entrypoint: "stand-in" },
  },
  script: {
    what: "the script",
    instead: "the container only sleeps",
    effect: "none",
    keys: { entrypoint: "sleep infinity" },
  },
  check: {
    what: "the health check's test",
    instead: "the lab assumes that it passes",
    effect: "none",
  },
  user: { what: "the user", instead: "the container runs as root", effect: "none", keys: { user: "0" } },
  logging: {
    what: "the logging driver",
    instead: "json-file replaces it",
    effect: "none",
    keys: { logging: { driver: "json-file" } },
  },
  socket: {
    what: "the Docker socket proxy",
    instead: "Traefik runs on a manager, and reads its socket",
    effect: "failover",
    keys: { volumes: ["/var/run/docker.sock:/var/run/docker.sock"] },
    deploy: { placement: { constraints: ["node.role==manager"] } },
  },
  reservation: {
    what: "the resource reservation",
    instead: "every node has room",
    effect: "none",
  },
} as const satisfies Record<string, Rewrite>;

const VOLUME: Rewrite = { what: "the volume driver", instead: "the volume is local", effect: "none" };

const SCRIPT = /\.(?:sh|py|js)\b|\b(?:npm|yarn|pip|apk|apt-get) /;

export const argvOf = ({ keys }: Service): string[] => [
  ...textsOf(keys.entrypoint),
  ...textsOf(keys.command),
];
export const commandLineOf = (service: Service): string => argvOf(service).join(" ");

/** An empty list would override nothing, so each generic resource, such as a GPU, gets the count 0. */
function withoutReservation({ generic_resources: generic }: Dict): Rewrite {
  const none = listOf(generic).map((one) => ({
    discrete_resource_spec: { ...dictOf(dictOf(one).discrete_resource_spec), value: 0 },
  }));
  const reservations = { cpus: "0.001", memory: "6M", ...(none.length > 0 && { generic_resources: none }) };
  return { ...REWRITES.reservation, deploy: { resources: { reservations } } };
}

/** Reports whether a container that is no stand-in sleeps in place of its script. */
export const onlySleeps = (service: Service, isClient: boolean): boolean =>
  service.proxy === undefined &&
  service.ports.length === 0 &&
  (isClient || SCRIPT.test(commandLineOf(service)));

function rewritesOf(
  service: Service,
  isStandIn: boolean,
  assumesCheck: boolean,
  isClient: boolean,
): Rewrite[] {
  const { keys, proxy } = service;
  const argv = argvOf(service);
  const line = argv.join(" ");
  const rewrites: Rewrite[] = [];
  if (isStandIn) {
    // A database keeps its command, which selects its keepalives and idle timeout.
    if (/^[^-]/.test(argv[0] ?? "") && !isDatabase(argv[0]))
      rewrites.push(delaysStart(line) ? REWRITES.delay : REWRITES.command);
  } else if (onlySleeps(service, isClient)) rewrites.push(REWRITES.script);
  if (service.replacedProxy !== undefined)
    rewrites.push({
      what: "the proxy",
      instead: "a stand-in answers",
      effect: "none",
      keys: { image: keys.image },
    });
  // The lab does not know the accounts of the image.
  if ((isStandIn || service.built !== undefined) && /^(?!root$).*[a-z]/i.test(String(keys.user ?? "")))
    rewrites.push(REWRITES.user);
  // Docker keeps the other keys of the check, and so its timing.
  if (assumesCheck)
    rewrites.push({ ...REWRITES.check, keys: { healthcheck: { ...service.checkTiming, test: "true" } } });
  if (!/^(?:json-file|local|none)$/.test(String(dictOf(keys.logging).driver ?? "local")))
    rewrites.push(REWRITES.logging);
  if (proxy === "traefik" && /endpoint\W+(?:tcp|http):\/\/\S+:2375/i.test(`${line} ${configText(service)}`))
    rewrites.push(REWRITES.socket);
  const { reservations } = dictOf(dictOf(keys.deploy).resources);
  if (reservations) rewrites.push(withoutReservation(dictOf(reservations)));
  return rewrites;
}

/** Returns the constraints that the overrides add to a service. They depend on nothing but the service. */
export const addedConstraints = (service: Service): string[] =>
  rewritesOf(service, false, false, false).flatMap(({ deploy }) =>
    textsOf(dictOf(deploy?.placement).constraints),
  );

function keysOf(rewrites: readonly Rewrite[]): Record<string, unknown> {
  const deploy = rewrites.flatMap((one) => Object.entries(one.deploy ?? {}));
  return {
    ...Object.fromEntries(rewrites.flatMap(({ keys = {} }) => Object.entries(keys))),
    ...(deploy.length > 0 && { deploy: Object.fromEntries(deploy) }),
  };
}

/** Returns a second Compose file and what it replaces, or null if none is needed. `isClient` selects the commands that could end before the lab makes their calls. */
export function overridesOf(
  { sources, compose, services }: Stack,
  isStandIn: (service: Service) => boolean,
  assumedChecks: readonly Service[],
  isClient: (service: Service) => boolean,
): { text: string; replaced: Replacement[] } | null {
  const changed = services
    .map((one) => ({
      name: one.name,
      rewrites: rewritesOf(one, isStandIn(one), assumedChecks.includes(one), isClient(one)),
    }))
    .filter(({ rewrites }) => rewrites.length > 0);
  const volumes = [...compose.volumes]
    .filter(([, { driver = "local", driver_opts }]) => driver !== "local" || driver_opts)
    .map(([name]) => name);
  const uses = [
    ...changed.flatMap(({ name, rewrites }) => rewrites.map((rewrite) => ({ name, rewrite }))),
    ...volumes.map((name) => ({ name, rewrite: VOLUME })),
  ];
  if (uses.length === 0) return null;
  const replaced = groupBy(uses, ({ rewrite }) => rewrite.what).map((group) => {
    const { what, instead, effect } = group[0].rewrite;
    return { what: `${what} of ${group.map(({ name }) => name).join(", ")}`, instead, effect };
  });
  const document = {
    version: sources[0].written.version,
    services: Object.fromEntries(changed.map(({ name, rewrites }) => [name, keysOf(rewrites)])),
    volumes: Object.fromEntries(volumes.map((name) => [name, { driver: "local", driver_opts: {} }])),
  };
  return { text: stringify(document, { aliasDuplicateObjects: false }), replaced };
}
