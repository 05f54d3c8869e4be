/** Gives the containers of an application what their Dockerfiles show, and finds the proxies that the lab cannot run. */

import { proxyIn } from "../../host/images/image-spec.ts";
import { builtInImage, type ImageDecl, imageKey } from "../../host/images/images.ts";
import { isLoopback } from "../../host/images/start-script.ts";
import { containersOf } from "../../kube/api/pod.ts";
import type { ContainerSpec } from "../../kube/api/schema.ts";
import { volumeFiles } from "../../kube/node/environment.ts";
import type { Endpoint } from "../../lab/declared/settings.ts";
import { upstreamsOf } from "../../lab/declared/upstreams.ts";
import { builtImage, type Use } from "../build/image.ts";
import { Project } from "../build/project.ts";
import { Sources } from "../build/sources.ts";
import { entrypointObstacle, type Start, startDoubt } from "../build/start.ts";
import type { ReadText } from "../plan.ts";
import { type Application, argvOf, type Template, titleOf } from "./application.ts";
import { probesOf } from "./startup.ts";

export const mountedFiles = (
  { store }: Application,
  { owner, spec }: Template,
  container: ContainerSpec,
): Map<string, string> =>
  new Map(
    [...volumeFiles(store, owner.metadata.namespace, spec, container)].filter(
      ([path]) => !path.endsWith("/"),
    ),
  );

function reach(app: Application, pod: Template, { host, port }: Endpoint): ReturnType<Use["reaches"]> {
  const service = app.resolve(pod, host);
  if (service?.spec.selector === undefined) return "elsewhere";
  return service.spec.ports?.some((one) => one.port === port) ? "yes" : "no";
}

const startOf = (app: Application, pod: Template, container: ContainerSpec): Start => ({
  env: app.variablesOf(pod, container),
  argv: argvOf(container),
  hasEntrypoint: Boolean(container.command?.length),
});

/** Fills `app.built`. `directory` holds the manifests. */
export function readBuilds(app: Application, directory: string, readText: ReadText): void {
  const project = new Project(directory, readText);
  const sources = new Sources(
    project,
    app.templates.flatMap(({ spec }) => containersOf(spec)).map(({ image }) => image),
  );
  for (const pod of app.templates)
    for (const container of containersOf(pod.spec)) {
      const { name, image, ports = [], volumeMounts = [] } = container;
      const isAlone = containersOf(pod.spec).length === 1;
      const declared = ports.map(({ containerPort }) => containerPort);
      const source = sources.find(image, isAlone ? [pod.owner.metadata.name, name] : [name], declared);
      if (source === null) continue;
      const targets = isAlone ? app.targetPortsOf(pod) : [];
      const built = builtImage(project, source, {
        image,
        ...startOf(app, pod, container),
        mounts: volumeMounts.map(({ mountPath }) => mountPath),
        mounted: () => mountedFiles(app, pod, container),
        // A containerPort is only a note, and is often out of date.
        ports: targets.length > 0 ? targets : declared,
        nameServer: "kube-dns.kube-system.svc.cluster.local",
        probed: probesOf(container).flatMap((probe) => probe?.httpGet?.path ?? []),
        reaches: (server) => reach(app, pod, server),
      });
      app.built.set(container, built);
      app.assumptions.add(built.assumption);
      app.doubts.push(...built.doubts);
    }
  app.warnings.push(...sources.warnings());
}

/** Returns stand-ins for the images of nginx and HAProxy if the lab lacks one of their servers, or cannot follow their start. */
export function proxyStandIns(app: Application): Record<string, ImageDecl> {
  const uses = app.templates.flatMap((pod) =>
    containersOf(pod.spec).map((container) => ({ pod, container })),
  );
  const images: Record<string, ImageDecl> = {};
  for (const { pod, container } of uses) {
    const proxy = proxyIn(builtInImage(container.image));
    if (proxy === undefined || proxy === "traefik") continue;
    const files = mountedFiles(app, pod, container);
    const start = startOf(app, pod, container);
    const ownStart = entrypointObstacle(proxy, start, [...files.keys()]);
    if (ownStart !== undefined) app.doubts.push(startDoubt(titleOf(pod.owner), ownStart));
    const outside = upstreamsOf(proxy, files, app.variablesOf(pod, container)).find(
      (server) =>
        !isLoopback(server) &&
        reach(app, pod, server) === "elsewhere" &&
        (server.host.includes(".") || app.resolve(pod, server.host)),
    );
    // A stand-in could not run the pod's own command.
    if (outside === undefined && (ownStart === undefined || start.argv.length > 0)) continue;
    const name = imageKey(container.image);
    const same = uses.filter((one) => imageKey(one.container.image) === name);
    const ports = same.flatMap(
      (one) => one.container.ports?.map(({ containerPort }) => containerPort) ?? app.targetPortsOf(one.pod),
    );
    images[name] = { http: [...new Set(ports)] };
    for (const one of same) app.replacedProxies.add(one.container);
    if (outside !== undefined)
      app.doubt(
        "skipped",
        `a stand-in answers for ${name}, because ${outside.origin} of ${titleOf(pod.owner)} forwards to a server that the manifests do not provide`,
        "correct that name, or add the server to the lab and remove the image from `images`",
      );
  }
  return images;
}
