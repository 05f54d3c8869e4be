/** Plans a lab around Kubernetes manifests. */

import { dirname } from "node:path";
import { builtInImage } from "../../host/images/images.ts";
import { KINDS, kindOf } from "../../kube/api/kinds.ts";
import { isMapping } from "../../kube/api/manifest.ts";
import { isPassive } from "../../kube/control/custom-resources.ts";
import { SYSTEM_NAMESPACES } from "../../kube/control/system-objects.ts";
import type { Topology } from "../../lab/file/topology.ts";
import { dictOf } from "../../userland/docker/stack/normalise.ts";
import { FileError } from "../../util/file-error.ts";
import { groupBy } from "../../util/group-by.ts";
import { allowedFiles } from "../allowlist/files.ts";
import { callsKey } from "../calls.ts";
import { lanNetwork } from "../lan.ts";
import { type Input, type LabPlan, type Section, sh } from "../plan.ts";
import { CLUSTERS } from "../sites/clusters.ts";
import { sitesNetwork } from "../sites/lab-text.ts";
import { Application, titleOf } from "./application.ts";
import { proxyStandIns, readBuilds } from "./builds.ts";
import { callSections, keepsRunning, podCalls, workloadsOf } from "./calls.ts";
import { addressRanges, placeNodes } from "./cluster.ts";
import { doubtCopies } from "./copies.ts";
import { Entrances, kubectl, NODE } from "./entrances.ts";
import { declareImages, isProxy } from "./images.ts";
import { placeOnSites, type SitePlacement } from "./on-sites.ts";
import { doubtCircularWaits, doubtPages, doubtWaits, startupWait } from "./startup.ts";

const COPY = "copied-manifests.yaml";

/** Finds the Secrets and ConfigMaps without which a pod cannot start. */
function* referencesIn(
  value: unknown,
): Generator<{ kind: "Secret" | "ConfigMap"; name: string; isMounted: boolean; entry: unknown }> {
  if (typeof value !== "object" || value === null) return;
  for (const [key, inner] of Object.entries(value))
    if (!/^(?:secret|configMap)(?:Ref|KeyRef)?$/.test(key) || !isMapping(inner)) yield* referencesIn(inner);
    else if (inner["optional"] !== true)
      yield {
        kind: key.startsWith("secret") ? "Secret" : "ConfigMap",
        name: String(inner["name"] ?? inner["secretName"]),
        entry: inner["key"],
        isMounted: !key.endsWith("Ref"),
      };
}

function noteStandIns({ assumptions, copies }: Application, hasPolicies: boolean): void {
  assumptions.add(
    `The cluster runs flannel and kube-proxy${hasPolicies ? ", and enforces NetworkPolicy objects" : ""}.`,
  );
  assumptions.add(
    "A server that answers every HTTP request stands in for each application, on the ports of its image.",
  );
  if (copies.length > 0)
    assumptions.add(
      "Manifests that the lab cannot apply in place are copied below, with placeholders for variables, arguments, probes and data.",
    );
}

function noteReferences(app: Application): void {
  const { store, assumptions } = app;
  for (const { owner, spec } of app.templates)
    for (const { kind, name, isMounted, entry } of referencesIn(spec)) {
      const found = store.get(kind, owner.metadata.namespace, name);
      const { data, stringData } = dictOf(found);
      if (
        found !== undefined &&
        typeof entry === "string" &&
        !Object.hasOwn({ ...dictOf(data), ...dictOf(stringData) }, entry)
      )
        app.doubt(
          "failed",
          `${titleOf(owner)} needs the key ${entry}, which the ${kind} ${name} lacks, so its real pods do not start`,
          "add the key, or delete this entry if the cluster's object has it",
        );
      if (found !== undefined) continue;
      assumptions.add(
        `The ${kind} ${name} exists, although no manifest defines it. Without it, pods would not start.`,
      );
      if (isMounted && kind === "ConfigMap" && spec.containers.some((one) => isProxy(app, one)))
        app.doubt("skipped", `${titleOf(owner)} mounts the missing ConfigMap ${name}`, "add its manifest");
    }
}

function noteOmissions(app: Application): void {
  const { store, assumptions } = app;
  for (const { metadata, spec } of store.list("Ingress")) {
    assumptions.add(
      "Traefik serves every Ingress, as in k3s, whatever its class and annotations. Another installation can report another client address.",
    );
    for (const { secretName } of spec.tls ?? [])
      if (secretName && store.get("Secret", metadata.namespace, secretName) === undefined)
        assumptions.add(`Traefik's default certificate stands in for the missing Secret ${secretName}.`);
  }
  for (const policy of store.list("Ingress").length > 0 ? store.list("NetworkPolicy") : [])
    if (
      policy.spec.ingress?.some(({ from }) =>
        from?.some((peer) => /ingress|nginx|traefik/.test(JSON.stringify(peer.namespaceSelector))),
      )
    )
      app.doubt(
        "guessed",
        `${titleOf(policy)} admits the namespace of another ingress controller than the lab's`,
        "admit kube-system too, where Traefik runs",
      );
  const idle = store
    .list()
    .filter((one) => !KINDS.includes(kindOf(one)) || /Job$|^ReplicationController$/.test(one.kind));
  for (const objects of groupBy(idle, ({ kind }) => kind)) {
    const [{ kind, apiVersion }] = objects;
    const what = `controller runs for the ${kind} ${objects.map(({ metadata }) => metadata.name).join(", ")} (${apiVersion})`;
    if (objects.every((one) => isPassive(one, store.list())) || kind.endsWith("Job"))
      assumptions.add(`No ${what}.`);
    else
      app.doubt(
        "not-modelled",
        `no ${what}`,
        "express its effect on requests as a Deployment, an Ingress or a NetworkPolicy",
      );
  }
}

function deployment(
  { store, inPlace, copies }: Application,
  nodes: ReadonlyMap<string, object>,
  onSites: SitePlacement | undefined,
): Section[] {
  const namespaces = [...new Set(store.list().flatMap(({ metadata }) => metadata.namespace ?? []))].filter(
    (name) => !SYSTEM_NAMESPACES.includes(name),
  );
  const labels = [...nodes].flatMap(([name, own]) => {
    const pairs = Object.entries(own).map((pair) => pair.join("="));
    return pairs.length === 0 ? [] : kubectl(undefined, sh`label --overwrite node ${name} ${pairs}`);
  });
  const files = [...inPlace, ...(copies.length > 0 ? [{ name: COPY, namespace: undefined }] : [])];
  const applies = groupBy(files, ({ namespace }) => namespace ?? "").map((group) =>
    kubectl(group[0].namespace, `apply ${group.map(({ name }) => sh`-f ${name}`).join(" \\\n    ")}`),
  );
  return [
    { text: "Assumed: the nodes have the labels that the pods select.", steps: labels },
    {
      text: "Assumed: the namespaces are created first.",
      steps: namespaces.map((name) => kubectl(undefined, sh`create namespace ${name}`)),
    },
    ...(onSites?.before ?? []),
    { text: "Apply the manifests. An object without a namespace goes into default.", steps: applies },
    ...(onSites?.after ?? []),
    { text: "The pods run on these nodes.", steps: [kubectl(undefined, "get pods -A -o wide")] },
  ];
}

function clusterKeys(
  app: Application,
  onSites: SitePlacement | undefined,
): NonNullable<Topology["kubernetes"]> {
  const has = (kind: "Ingress" | "NetworkPolicy"): boolean => app.store.list(kind).length > 0;
  return {
    proxy: "iptables",
    ...(onSites && CLUSTERS.k3s.keys(onSites.design).kubernetes),
    ...addressRanges(app),
    ...(has("Ingress") && { ingress: "traefik" }),
    ...(has("NetworkPolicy") && { "network-policy": true }),
  };
}

/** Lets another node run the commands of kubectl. */
const typedOn = (server: string, sections: readonly Section[]): Section[] =>
  sections.map(({ text, steps }) => ({
    text,
    steps: steps.map((step) => (step.machine === NODE ? { ...step, machine: server } : step)),
  }));

/** Returns null if the input has no manifests. Throws FileError if none of them can be used. */
export function readManifests(input: Input): LabPlan | null {
  const app = new Application(input);
  const { store, assumptions, doubts, copies } = app;
  if (store.list().length === 0) {
    if (doubts.length === 0) return null;
    throw new FileError(`${doubts[0].what}; ${doubts[0].remedy}`);
  }
  const hasPolicies = store.list("NetworkPolicy").length > 0;
  noteStandIns(app, hasPolicies);
  const onSites = input.sites && placeOnSites(app, input.sites);
  const nodes = onSites?.nodes ?? placeNodes(app);
  const server = onSites?.design.manager.name ?? NODE;
  readBuilds(app, input.text === null ? input.path : dirname(input.path), input.readText);
  const calls = podCalls(app);
  const images = { ...declareImages(app), ...proxyStandIns(app) };
  noteReferences(app);
  noteOmissions(app);
  doubtWaits(app);
  doubtCircularWaits(app);
  doubtPages(app);
  doubtCopies(app);
  const { setup, requests, inside, ports } = new Entrances(app, onSites);
  if (requests.length === 0 && (inside.length === 0 || hasPolicies))
    app.doubt(
      "skipped",
      "the manifests expose no port that the lab can check",
      "add a request that must succeed",
    );
  const listed = calls.filter(({ pod }) => keepsRunning(pod));
  return {
    network: onSites
      ? sitesNetwork(onSites.design, CLUSTERS.k3s, ports)
      : lanNetwork("kubernetes", [...nodes.keys()]),
    placed: onSites?.placed,
    settings: {
      kubernetes: clusterKeys(app, onSites),
      ...(Object.keys(images).length > 0 && { images }),
      calls: callsKey(listed, ({ pod }) => builtInImage(pod.spec.containers[0].image)),
    },
    workloads: workloadsOf(app, listed),
    warnings: app.warnings,
    ownStatuses: [...app.built.values()].flatMap(({ proxy }) => proxy?.statuses ?? []),
    assumptions: [...assumptions],
    files: allowedFiles(new Map(copies.length > 0 ? [[COPY, copies.join("---\n")]] : [])),
    setup: typedOn(server, [...deployment(app, nodes, onSites), ...startupWait(app), ...setup]),
    requests,
    backendsDiffer: hasPolicies || store.list("Service").some((one) => app.selectedBy(one).length > 1),
    inside: typedOn(server, [...inside, ...callSections(calls)]),
    doubts,
  };
}
