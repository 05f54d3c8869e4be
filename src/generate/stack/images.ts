/** Declares the ports of a stack's images, and reports what their stand-ins cannot show. */

import type { ImageSpec } from "../../host/images/image-spec.ts";
import { repositoryOf } from "../../host/images/images.ts";
import { callText, isLoopback } from "../../host/images/start-script.ts";
import { hasFixedPorts } from "../../lab/declared/listeners.ts";
import type { ImageTopology } from "../../lab/file/topology.ts";
import type { Doubt } from "../../lab/verdict.ts";
import { escapeRegex } from "../../util/escape-regex.ts";
import { distinct } from "../../util/group-by.ts";
import { proxyImages } from "../build/image.ts";
import { startDoubt } from "../build/start.ts";
import { runsOwnProgram, standInDoubts, unexposedDoubts } from "../images.ts";
import type { Input } from "../plan.ts";
import type { ServiceCall } from "./calls.ts";
import { checkCalls, imageReplacements } from "./health.ts";
import { baseOf, type Service } from "./load.ts";
import { OVERRIDES } from "./overrides.ts";
import type { Draft } from "./read.ts";
import { configText, offeredPorts } from "./routes.ts";

/** Returns the TCP ports on which the stack expects a service to listen. */
function expectedPorts(service: Service, { stack, name }: Draft): number[] {
  const upstream = new RegExp(
    `(?://|(?:server|_pass|set)\\s+(?:\\S+ +)?"?|tasks\\.)(?:${name}_)?${escapeRegex(service.name)}(?::(\\d+)|(?=[;/"]))`,
    "g",
  );
  return distinct([
    ...offeredPorts(service),
    ...stack.services
      .flatMap((one) => [...configText(one).matchAll(upstream)])
      .map(([, port = 80]) => Number(port)),
  ]).filter((port) => port > 0 && port < 65536);
}

/** A stand-in listens wherever Traefik calls it, which would hide a mix-up of the published and the target port. */
const portDoubts = (service: Service): Doubt[] =>
  offeredPorts(service)
    .filter(
      (port) =>
        service.ports.some((one) => one.publishedPort === port) &&
        !service.ports.some((one) => one.targetPort === port),
    )
    .map((port) => ({
      kind: "guessed",
      what: `a proxy calls ${service.name} on its published port ${port}, on which the real container probably does not listen`,
      remedy: "call the target port",
    }));

/** The application's own setting wins, so that a wrong target port fails as it would in reality. */
function tcpPorts(service: Service, expected: readonly number[], { stack }: Draft): readonly number[] {
  const { image, declared, built } = service;
  const own = declared.env.get("PORT") ?? "";
  const isShared =
    declared.shared.has("PORT") &&
    stack.services.some(
      (one) => one !== service && one.image === null && one.declared.env.get("PORT") === own,
    );
  const isExposed = built?.stage?.exposed.some(({ port }) => expected.includes(port));
  return image === null && expected.length < 2 && /^[1-9]\d{1,3}$/.test(own) && !isShared && !isExposed
    ? [Number(own)]
    : expected;
}

/** `EXPOSE` only documents a port, so a stand-in still listens on the others. */
function exposeDoubts(service: Service, { stack: { variables } }: Draft): Doubt[] {
  const { name, built, env, declared, proxy } = service;
  if (built?.stage === undefined || proxy !== undefined) return [];
  const ports = offeredPorts(service).filter((port) => ![...variables.values()].includes(String(port)));
  const checked = checkCalls(service).map(({ port }) => String(port));
  const { stage } = built;
  // A right published port must not vouch for the port in a label of Traefik.
  const isPublished = (port: number): boolean => service.ports.some(({ targetPort }) => targetPort === port);
  return [ports.filter(isPublished), ports.filter((port) => !isPublished(port))].flatMap((some) =>
    unexposedDoubts(name, stage, some, { env, argv: [...declared.argv, ...checked] }),
  );
}

/** Lets the stand-ins listen on the ports of the calls that the real servers are taken to answer. */
function openPorts(images: Map<string, Record<string, number[]>>, calls: readonly ServiceCall[]): void {
  for (const {
    server: { keys, image },
    port,
    protocol,
  } of calls.filter(({ opensPort }) => opensPort)) {
    if (image?.[protocol].includes(port!)) continue;
    const repository = repositoryOf(String(keys.image));
    const declared = images.get(repository) ?? { http: [...image!.tcp], "udp-echo": [...image!.udp] };
    const key = protocol === "tcp" ? "http" : "udp-echo";
    images.set(repository, { ...declared, [key]: [...new Set([...(declared[key] ?? []), port!])] });
  }
}

function checkInputs(
  { name, keys, proxy, missing, built, replacedProxy }: Service,
  { assumptions, doubts }: Draft,
): void {
  if (built !== undefined) {
    assumptions.push(built.assumption);
    doubts.push(...built.doubts);
  }
  if (replacedProxy?.ownStart !== undefined) doubts.push(startDoubt(name, replacedProxy.ownStart));
  else if (replacedProxy?.outside !== undefined)
    doubts.push({
      kind: "skipped",
      what: `a stand-in answers for ${name}, because ${replacedProxy.outside.origin} forwards to ${callText(replacedProxy.outside)}, which the stack does not provide`,
      remedy: `correct that name, or add the server to the lab and remove the image from ${OVERRIDES}`,
    });
  for (const target of missing)
    doubts.push({
      kind: "skipped",
      what: `the configuration ${target} of the service ${name} was not found`,
      remedy: "mount it from a relative path, and create the lab again",
    });
  if (proxy === "nginx" && /\/(?:html|www)\b/.test(JSON.stringify(keys.volumes)))
    assumptions.push(`No program fills the volumes of ${name}, so requests for static files can fail.`);
}

/** Reports whether a well-known image refuses the unusual `ports`. If that is only likely, it records a doubt instead. */
function keepsUsualPorts(
  { name, keys, env }: Service,
  image: ImageSpec,
  ports: readonly number[],
  { assumptions, doubts }: Draft,
): boolean {
  const settings = JSON.stringify([keys.command, keys.entrypoint, [...env]]);
  const isConfigured =
    keys.configs !== undefined || /conf|\/etc\/(?!localtime)/.test(JSON.stringify(keys.volumes));
  const isFpm = /:.*fpm/.test(String(keys.image)) && ports.includes(9000);
  if (
    image.tcp.length === 0 ||
    isConfigured ||
    isFpm ||
    ports.some((port) => settings.includes(String(port)))
  )
    return false;
  const usual = `${repositoryOf(String(keys.image))} listens on ${image.exposed.join(", ")}`;
  if (hasFixedPorts(image) || image.tcp.length === 1) {
    assumptions.push(`${usual}. If it listens on ${ports.join(", ")}, declare it under images.`);
    return true;
  }
  doubts.push({
    kind: "guessed",
    what: `${name} is called on port ${ports.join(", ")}, but by default ${usual}`,
    remedy: "correct the port, or delete this entry if the program listens there",
  });
  return false;
}

export function declareImages(
  draft: Draft,
  calls: readonly ServiceCall[],
  input: Input,
): Record<string, ImageTopology> {
  const { doubts } = draft;
  const images = new Map<string, Record<string, number[]>>();
  for (const service of draft.stack.services) {
    const { keys, image, ports, proxy } = service;
    checkInputs(service, draft);
    draft.replaced.push(...imageReplacements(service));
    if (proxy !== undefined) continue;
    const repository = repositoryOf(String(keys.image));
    const expected = expectedPorts(service, draft);
    if (expected.length > 0) doubts.push(...standInDoubts(repository, service.built));
    doubts.push(...portDoubts(service), ...exposeDoubts(service, draft));
    const tcp = tcpPorts(service, expected, draft);
    const udp = ports.filter(({ protocol }) => protocol === "udp").map(({ targetPort }) => targetPort);
    if (image !== null) {
      const others = [
        ...tcp.filter((port) => !image.tcp.includes(port)),
        ...udp.filter((port) => !image.udp.includes(port)),
      ];
      if (others.length === 0 || !(image.closed || runsOwnProgram(image, repository))) continue;
      if (others.length === tcp.length + udp.length && keepsUsualPorts(service, image, others, draft))
        continue;
    }
    // Without other evidence, the image listens where its health check calls it.
    const checked = checkCalls(service).flatMap((call) => (isLoopback(call) ? (call.port ?? []) : []));
    const exposed = (service.built?.stage?.exposed ?? []).flatMap(({ port, protocol }) =>
      protocol === "tcp" ? port : [],
    );
    const inherited = image === null && hasFixedPorts(baseOf(service)) ? baseOf(service)!.tcp : [];
    const named = [...checked, ...exposed, ...inherited].filter((port) => port < 65536);
    // The port of a caller is no evidence against the server's own files.
    const isContradicted =
      offeredPorts(service).length === 0 && calls.some((one) => one.server === service && one.isContradicted);
    const declared = images.get(repository) ?? {};
    for (const [key, own, usual = []] of [
      ["http", tcp.length === 0 || isContradicted ? [...named, ...tcp] : tcp, image?.tcp],
      ["udp-echo", udp, image?.udp],
    ] as const)
      if (own.length + usual.length > 0) declared[key] = [...new Set([...(declared[key] ?? usual), ...own])];
    images.set(repository, Object.keys(declared).length > 0 ? declared : { http: [80] });
  }
  openPorts(images, calls);
  const built = draft.stack.services.map(({ keys, built }) => [String(keys.image), built] as const);
  return { ...Object.fromEntries(images), ...proxyImages(built, doubts, input) };
}
