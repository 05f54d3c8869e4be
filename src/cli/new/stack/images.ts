/** Declares the ports of a stack's images, and reports what their stand-ins cannot show. */
import { repositoryOf } from "../../../host/images/images.ts";
import { isLoopback } from "../../../host/images/start-script.ts";
import type { ImageTopology } from "../../../lab/file/topology.ts";
import type { Doubt } from "../../../lab/verdict.ts";
import { escapeRegex } from "../../../util/escape-regex.ts";
import { runsOwnProgram, standInDoubts } from "../images.ts";
import { checkCalls } from "./health.ts";
import type { Service } from "./load.ts";
import type { Draft } from "./read.ts";
import { configText, traefikLabels } from "./routes.ts";

/** Returns the TCP ports on which the stack expects a service to listen. */
function expectedPorts(service: Service, { stack, name }: Draft): number[] {
  const upstream = new RegExp(
    `(?://|(?:server|_pass|set)\\s+(?:\\S+ +)?"?|tasks\\.)(?:${name}_)?${escapeRegex(service.name)}(?::(\\d+)|(?=[;/"]))`,
    "g",
  );
  return [
    ...new Set([
      ...service.ports.filter(({ protocol }) => protocol === "tcp").map(({ targetPort }) => targetPort),
      ...traefikLabels(service)
        .filter(([key]) => /(?:server|^traefik)\.port$/i.test(key))
        .map(([, port]) => Number(port)),
      ...stack.services
        .flatMap((one) => [...configText(one).matchAll(upstream)])
        .map(([, port = 80]) => Number(port)),
    ]),
  ].filter((port) => port > 0 && port < 65536);
}

/** A stand-in listens wherever a proxy calls it, which would hide a mix-up of the published and the target port. */
const portDoubts = ({ name, ports }: Service, expected: readonly number[]): Doubt[] =>
  expected
    .filter(
      (port) =>
        ports.some((one) => one.publishedPort === port) && !ports.some((one) => one.targetPort === port),
    )
    .map((port) => ({
      kind: "guessed",
      what: `a proxy calls ${name} on its published port ${port}, on which the real container probably does not listen`,
      remedy: "call the target port",
    }));

function checkInputs({ name, keys, proxy, missing }: Service, { assumptions, doubts }: Draft): void {
  for (const target of missing)
    doubts.push({
      kind: "skipped",
      what: `the configuration ${target} of the service ${name} was not found`,
      remedy: "mount it from a relative path, and create the lab again",
    });
  if (proxy === "nginx" && /\/(?:html|www)\b/.test(JSON.stringify(keys.volumes)))
    assumptions.push(`No program fills the volumes of ${name}, so requests for static files can fail.`);
}

export function declareImages(draft: Draft): Record<string, ImageTopology> {
  const { assumptions, doubts } = draft;
  const images = new Map<string, Record<string, number[]>>();
  for (const service of draft.stack.services) {
    const { keys, env, image, ports, proxy } = service;
    checkInputs(service, draft);
    if (proxy !== undefined) continue;
    const repository = repositoryOf(String(keys.image));
    const expected = expectedPorts(service, draft);
    if (expected.length > 0) doubts.push(...standInDoubts(repository));
    doubts.push(...portDoubts(service, expected));
    // The application's own setting wins, so that a wrong target port fails as it would in reality.
    const tcp =
      image === null && expected.length < 2 && /^[1-9]\d{1,3}$/.test(env.get("PORT") ?? "")
        ? [Number(env.get("PORT"))]
        : expected;
    const udp = ports.filter(({ protocol }) => protocol === "udp").map(({ targetPort }) => targetPort);
    if (image !== null) {
      const others = [
        ...tcp.filter((port) => !image.tcp.includes(port)),
        ...udp.filter((port) => !image.udp.includes(port)),
      ];
      if (others.length === 0 || !(image.closed || runsOwnProgram(image, repository))) continue;
      const settings = JSON.stringify([keys.command, keys.entrypoint, [...env]]);
      const isConfigured =
        keys.configs !== undefined || /conf|\/etc\/(?!localtime)/.test(JSON.stringify(keys.volumes));
      if (
        image.tcp.length > 0 &&
        others.length === tcp.length + udp.length &&
        !isConfigured &&
        !others.some((port) => settings.includes(String(port)))
      ) {
        assumptions.push(
          `${repository} listens on ${image.exposed.join(", ")}. If it listens on ${others.join(", ")}, declare it under images.`,
        );
        continue;
      }
    }
    // Without other evidence, the image listens where its health check calls it.
    const checked = checkCalls(service).flatMap((call) => (isLoopback(call) ? (call.port ?? []) : []));
    const declared = images.get(repository) ?? {};
    for (const [key, own, usual = []] of [
      ["http", tcp.length > 0 ? tcp : checked.filter((port) => port < 65536), image?.tcp],
      ["udp-echo", udp, image?.udp],
    ] as const)
      if (own.length + usual.length > 0) declared[key] = [...new Set([...(declared[key] ?? usual), ...own])];
    images.set(repository, Object.keys(declared).length > 0 ? declared : { http: [80] });
  }
  return Object.fromEntries(images);
}
