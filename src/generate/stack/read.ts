/** Plans a lab around a Swarm stack file. */

import { dirname, join } from "node:path";
import { repositoryOf } from "../../host/images/images.ts";
import { sleepSecOf } from "../../host/images/start-script.ts";
import type { Replacement } from "../../lab/file/front-matter.ts";
import type { ImageTopology } from "../../lab/file/topology.ts";
import type { ListedCall } from "../../lab/lab.ts";
import type { Doubt } from "../../lab/verdict.ts";
import { externalName } from "../../userland/docker/stack/networks.ts";
import { dictOf, durationOf, textsOf } from "../../userland/docker/stack/normalise.ts";
import { STACKS_ONLY } from "../../userland/shell/runtime/command-names.ts";
import { UsageError } from "../../util/errors.ts";
import { escapeRegex } from "../../util/escape-regex.ts";
import { FileError, withFileErrors } from "../../util/file-error.ts";
import { callsKey } from "../calls.ts";
import { valuesIn, withoutValues } from "../invalid-file.ts";
import { lanNetwork } from "../lan.ts";
import { type Input, type LabPlan, type Section, sh } from "../plan.ts";
import { CLUSTERS, type Design } from "../sites/clusters.ts";
import { sitesNetwork } from "../sites/lab-text.ts";
import { withBuilds } from "./builds.ts";
import { callSections, callsOf, type ServiceCall, serviceCalls, workloadsOf } from "./calls.ts";
import { addFiles, copyDoubt, losesStart } from "./copies.ts";
import { addDeployment } from "./deployment.ts";
import { hasCheck, testOf } from "./health.ts";
import { declareImages } from "./images.ts";
import { loadStack, readEnv, type Service, type Stack } from "./load.ts";
import { hasName } from "./names.ts";
import { commandLineOf, OVERRIDES, onlySleeps, overridesOf } from "./overrides.ts";
import { type Placement, place } from "./placement.ts";
import { publishedPorts, requestsTo } from "./requests.ts";
import { configText, traefikConfig, traefikLabels } from "./routes.ts";
import { addTraefik } from "./separate-traefik.ts";
import { placeOnSites } from "./site-placement.ts";
import { checkDoubts, circularWaitDoubts, pageDoubts, waitDoubts } from "./skipped-calls.ts";
import { exportCommands } from "./variables.ts";

/** A plan while it is filled. */
export interface Draft {
  readonly stack: Stack;
  /** The name under which the stack is deployed. */
  readonly name: string;
  /** Absent for one LAN. */
  readonly sites: Design | undefined;
  readonly placement: Placement;
  /** The first is a manager. */
  readonly nodes: readonly string[];
  readonly assumptions: string[];
  readonly warnings: string[];
  /** The optional calls that cannot reach a server. Only `check` makes them. */
  readonly unlinked: ListedCall[];
  readonly files: Map<string, string>;
  readonly setup: Section[];
  readonly replaced: Replacement[];
  readonly doubts: Doubt[];
}

/** Labels and proxies often refer to `STACK_network` or `STACK_service`. */
function stackName({ compose, services }: Stack): string {
  const text = services
    .flatMap((one) => [
      ...traefikLabels(one).map((pair) => pair.join("=")),
      ...textsOf(one.keys.command),
      configText(one),
      ...callsOf(one).flatMap(({ host, isOptional }) =>
        isOptional || services.some((other) => hasName(other, host, "")) ? [] : `//${host}`,
      ),
    ])
    .join("\n");
  const own = ["default", ...compose.networks.keys(), ...compose.services.keys()];
  const declared = [...own, ...[...compose.networks].map((entry) => externalName(...entry))];
  const pattern = new RegExp(
    `(?<=network[=:] ?|//|server |tasks\\.)([\\w-]+)_(?:${own.map(escapeRegex).join("|")})(?=:\\d|$)`,
    "gm",
  );
  return [...text.matchAll(pattern)].find(([full]) => !declared.includes(full))?.[1] ?? "app";
}

function deployWithStandIns(
  draft: Draft,
  input: Input,
  images: Record<string, ImageTopology>,
  calls: readonly ServiceCall[],
): void {
  const { stack, assumptions } = draft;
  const files = addFiles(draft, input);
  const isDeclared = ({ keys, built }: Service) =>
    built?.proxy !== undefined || Object.hasOwn(images, repositoryOf(String(keys.image)));
  const isStandIn = (one: Service) => one.proxy === undefined && (one.image?.closed || isDeclared(one));
  const isCopied = draft.files.has(files[0]);
  // Without a test, the settings apply to the image's own check.
  const checks = stack.services.filter(
    (one) => hasCheck(one) && (testOf(one).length === 0 || isDeclared(one) || one.checkTiming !== undefined),
  );
  const isClient = (one: Service): boolean =>
    one.image?.tcp.length === 0 &&
    (calls.some(({ caller }) => caller === one) || (isCopied && losesStart(one))) &&
    !calls.some(({ server }) => server === one) &&
    traefikLabels(one).length === 0;
  for (const one of stack.services.filter((service) => isCopied && !isStandIn(service))) {
    if (hasCheck(one) && !checks.includes(one))
      draft.doubts.push(copyDoubt(`the health check of ${one.name}`, input, false));
    if (losesStart(one) && !onlySleeps(one, isClient(one)))
      draft.doubts.push(copyDoubt(`the command or the variables of ${one.name}`, input, true));
  }
  const overrides = overridesOf(stack, isStandIn, checks, isClient);
  for (const service of stack.services) {
    if (isStandIn(service)) draft.doubts.push(...waitDoubts(service, draft));
    if (isStandIn(service) || service.image?.closed || checks.includes(service))
      draft.doubts.push(...checkDoubts(service, draft, images));
    draft.doubts.push(...pageDoubts(service));
  }
  draft.doubts.push(...circularWaitDoubts(draft));
  if (overrides !== null) {
    draft.files.set(OVERRIDES, overrides.text);
    draft.replaced.push(...overrides.replaced);
    files.push(OVERRIDES);
    assumptions.push(`The lab assumes that the parts under \`replaced\` work. ${OVERRIDES} replaces them.`);
  }
  addDeployment(draft, files, exportCommands(stack, input.nameInLab(dirname(input.path))));
}

function addStartup(draft: Draft): void {
  const { services } = draft.stack;
  const intervalsNs = services.map(({ keys }) =>
    keys.healthcheck ? (durationOf(dictOf(keys.healthcheck).interval) ?? 30e9) : 0,
  );
  const sleepSec = Math.max(0, ...services.map((one) => sleepSecOf(commandLineOf(one))));
  draft.setup.push({
    text: "The tasks start and pass their health checks, and gossip carries their addresses to every node.",
    steps: [
      {
        machine: "lab",
        command: `wait ${40 + sleepSec + Math.ceil((2 * Math.max(0, ...intervalsNs)) / 1e9)}s`,
      },
      { machine: "lab", command: "wait until converged" },
      {
        machine: draft.nodes[0],
        command: "docker service ls --format '{{.Replicas}} {{.Name}} {{.Ports}}'",
      },
      ...services
        .filter(({ proxy }) => proxy !== undefined)
        .map(({ name }) => ({
          machine: draft.nodes[0],
          command: sh`docker service logs --raw ${`${draft.name}_${name}`} 2>&1 | grep -E 'emerg|ALERT|ERR|error' | tail -2`,
        })),
    ],
  });
}

function planStack(input: Input, stack: Stack): LabPlan {
  const name = stackName(stack);
  const placement = input.sites ? placeOnSites(stack.services, input.sites, name) : place(stack.services);
  const sites = placement.onSites?.design;
  const assumptions = [
    "Only nginx, HAProxy and Traefik follow their configuration. Other programs, including databases, answer HTTP and echo UDP on their usual ports or on those under images.",
  ];
  const draft: Draft = {
    stack,
    name,
    sites,
    placement,
    nodes: placement.nodes.map((node) => node.name),
    assumptions,
    warnings: [...stack.warnings],
    unlinked: [],
    files: new Map(),
    setup: [],
    replaced: [],
    doubts: [],
  };
  const calls = serviceCalls(draft);
  const images = declareImages(draft, calls, input);
  deployWithStandIns(draft, input, images, calls);
  const services = [...stack.services];
  const dynamic = traefikConfig(services, draft.doubts);
  if (
    dynamic.routers.size + dynamic.tcpRouters.size > 0 &&
    !services.some(
      ({ keys, proxy }) => proxy === "traefik" || /traefik$/.test(repositoryOf(String(keys.image))),
    )
  )
    services.push(addTraefik(draft, dynamic));
  addStartup(draft);
  const requests = services.flatMap((service) => requestsTo(service, dynamic, draft));
  if (requests.length + calls.length === 0)
    draft.doubts.push({
      kind: "skipped",
      what: "the stack has no published port or Traefik router to test",
      remedy: "add a request to the lab",
    });
  return {
    ...draft,
    network: sites
      ? sitesNetwork(sites, CLUSTERS.swarm, publishedPorts(services))
      : lanNetwork("docker", draft.nodes),
    placed: placement.onSites?.placed,
    settings: {
      profile: "docker-29",
      images,
      calls: [...callsKey(calls, ({ caller }) => caller.image), ...callsKey(draft.unlinked, () => null)],
    },
    workloads: workloadsOf(draft, calls, images),
    requests,
    hasTraefik: services.some(({ proxy }) => proxy === "traefik"),
    inside: callSections(calls, draft),
    ownStatuses: services.flatMap(({ built }) => built?.proxy?.statuses ?? []),
  };
}

const SERVICES_KEY = /^(?:["']?|[ \t{]*")services["']?\s*:/m;

export const isStackText = (text: string): boolean => SERVICES_KEY.test(text);

/** Returns null unless the input is a stack. Throws FileError if it is invalid. */
export function readStack(input: Input): LabPlan | null {
  const { path, text, overrides, readText } = input;
  if (text === null) return null;
  const files = [{ path, text }, ...overrides];
  if (!files.some((one) => isStackText(one.text))) return null;
  const paths = files.map((one) => one.path).join(" with ");
  let stack: Stack | undefined;
  try {
    stack = withFileErrors(path, () => loadStack(files, readText));
    return withFileErrors(path, () => planStack(input, withBuilds(stack!, readText)));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    const envFile = join(dirname(path), ".env");
    const variables = Object.entries(readEnv(envFile, readText)).map(([name, value]) => ({
      place: `${paths}, with ${name} of ${envFile}`,
      value: String(value),
    }));
    const { text: reason, place = paths } = withoutValues(error.message.trim(), [
      ...files.flatMap((one) => valuesIn(one.path, one.text)),
      ...variables,
    ]);
    throw new FileError(`${place}: ${reason}${stack === undefined ? `\n${STACKS_ONLY}` : ""}`);
  }
}
