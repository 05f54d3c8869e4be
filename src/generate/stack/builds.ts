/** Gives the services of a stack what their Dockerfiles show, and finds the proxies that the lab cannot run. */

import { builtInImage } from "../../host/images/images.ts";
import { isLoopback } from "../../host/images/start-script.ts";
import type { Endpoint } from "../../lab/declared/settings.ts";
import { upstreamsOf } from "../../lab/declared/upstreams.ts";
import { networkNames } from "../../userland/docker/stack/convert.ts";
import { builtImage, type Use } from "../build/image.ts";
import { Project } from "../build/project.ts";
import { Sources } from "../build/sources.ts";
import { entrypointObstacle } from "../build/start.ts";
import { isInternalName } from "../calls.ts";
import type { ReadText } from "../plan.ts";
import { configRoutes } from "./config-routes.ts";
import { withImageCheck } from "./health.ts";
import { mountsOf, proxyFiles, type Service, type Stack } from "./load.ts";
import { hasName, isExtraHost, isServiceName, seesOthers, sharesNetwork } from "./names.ts";
import { offeredPorts, textsByTarget } from "./routes.ts";

function reach(stack: Stack, caller: Service, { host, port }: Endpoint): ReturnType<Use["reaches"]> {
  if (isLoopback({ host, port }) && !networkNames(caller.keys).some((key) => /host/.test(key))) return "no";
  // The name of the stack follows from such prefixes later.
  const named = stack.services.filter((one) =>
    isServiceName(one, host, host.replace(/^tasks\./, "").slice(0, -one.name.length - 1)),
  );
  if (named.length === 0) {
    const mayExist =
      !isInternalName(host) ||
      seesOthers(stack, caller) ||
      isExtraHost(caller, host) ||
      stack.services.some((one) => hasName(one, host, ""));
    return mayExist ? "elsewhere" : "no";
  }
  const listens = ({ image }: Service): boolean =>
    !image?.tcp.length || port === null || image.tcp.includes(port);
  return named.some((one) => sharesNetwork(stack, caller, one) && listens(one)) ? "yes" : "no";
}

/** Replaces an nginx or HAProxy if the lab lacks its configuration or one of its servers, or cannot follow its start. */
function withRunnableProxy(stack: Stack, service: Service): Service {
  const { name, keys, proxy, missing, env } = service;
  if (proxy === undefined || proxy === "traefik") return service;
  const routed = configRoutes(service).map(({ port }) => port);
  const isIncomplete =
    missing.length > 0 &&
    (routed.length === 0 || offeredPorts(service).some((port) => !routed.includes(port)));
  const outside = upstreamsOf(proxy, textsByTarget(service), env).find(
    (server) => server.host !== "" && reach(stack, service, server) === "elsewhere",
  );
  const ownStart = entrypointObstacle(proxy, service.declared, [
    ...mountsOf(keys, stack.compose).map(([, target]) => target),
    ...textsByTarget(service).keys(),
  ]);
  if (!isIncomplete && outside === undefined && ownStart === undefined) return service;
  const image = `lab/${name.toLowerCase().replace(/[^a-z\d]/g, "")}/stand-in`;
  return {
    ...service,
    keys: { ...keys, image },
    image: null,
    proxy: undefined,
    replacedProxy: { name: proxy, outside, ownStart },
  };
}

export function withBuilds(stack: Stack, readText: ReadText): Stack {
  const { compose } = stack;
  const project = new Project(compose.dir, readText);
  const sources = new Sources(
    project,
    stack.services.map(({ keys }) => String(keys.image)),
  );
  const services = stack.services.map((service): Service => {
    const { name, keys, declared } = service;
    const image = String(keys.image);
    const build =
      keys.build ?? stack.services.find((one) => one.keys.image === image && one.keys.build)?.keys.build;
    const source = sources.find(image, [name], offeredPorts(service), build);
    if (source === null) return withRunnableProxy(stack, service);
    const mounted = (): Service["files"] => proxyFiles(keys, compose, readText).files;
    const built = builtImage(project, source, {
      ...declared,
      image,
      mounts: mountsOf(keys, compose).map(([, target]) => target),
      mounted: () => textsByTarget({ files: mounted() }),
      nameServer: "127.0.0.11",
      ports: offeredPorts(service),
      reaches: (server) => reach(stack, service, server),
    });
    if (built.proxy === undefined) return { ...service, built };
    const files = [
      ...[...built.proxy.files].map(([target, text]) => ({ path: null, target, text })),
      ...mounted(),
    ];
    return { ...service, built, image: builtInImage(built.stage!.base), proxy: built.proxy.name, files };
  });
  return {
    ...stack,
    services: services.map((one) => withImageCheck(one, stack)),
    warnings: [...stack.warnings, ...sources.warnings()],
  };
}
