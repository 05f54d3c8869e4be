/** The variables and files that kubelet gives to a container (pkg/kubelet: kubelet_pods.go, network/dns). */

import { parseIp4 } from "../../engine/wire/address.ts";
import { asciiText } from "../../host/ascii.ts";
import {
  formatHosts,
  formatResolvConf,
  LOCAL_HOSTS,
  parseResolvConf,
} from "../../host/dns/resolver-files.ts";
import type { FileSystem, UnknownMount } from "../../host/fs/file-system.ts";
import type { Machine } from "../../host/machine.ts";
import { fromBase64 } from "../../util/base64.ts";
import { isMapping } from "../api/manifest.ts";
import type { Pod } from "../api/pod.ts";
import type { ContainerSpec, Objects, PodSpec } from "../api/schema.ts";
import { DOMAIN } from "../api/settings.ts";
import type { Store } from "../api/store.ts";

/** A pod on its node. The address is an int32. */
export interface Placement {
  readonly pod: Pod;
  readonly store: Store;
  readonly machine: Machine;
  readonly clusterDns: number;
}

/** Returns the entries of a ConfigMap or a Secret. One that is missing counts as empty. */
function dataOf(
  store: Store,
  namespace: string | undefined,
  kind: "ConfigMap" | "Secret",
  name = "",
): Record<string, string> {
  const object = store.get(kind, namespace, name);
  return object === undefined || kind === "ConfigMap" ? (object?.data ?? {}) : secretData(object);
}

/** Returns the decoded entries of a Secret. */
export function secretData({ data = {}, stringData = {} }: Objects["Secret"]): Record<string, string> {
  const decoded = Object.entries(data).map(([key, text]) => [
    key,
    asciiText(fromBase64(text) ?? new Uint8Array()),
  ]);
  return { ...Object.fromEntries(decoded), ...stringData };
}

export const hostnameOf = ({ pod, machine }: Placement): string =>
  pod.spec.hostNetwork ? machine.hostname : (pod.spec.hostname ?? pod.name);

/** Replaces each `$(NAME)` that has a value. `$$` stands for `$`. */
export const expand = (text: string, env: ReadonlyMap<string, string>): string =>
  text.replace(/\$\$|\$\(([^)]*)\)/g, (whole, name?: string) =>
    name === undefined ? "$" : (env.get(name) ?? whole),
  );

const field = (value: unknown, key: string): unknown => (isMapping(value) ? value[key] : undefined);

/** Returns a container's variables, with those from ConfigMaps and, if wanted, Secrets. An unknown value is `$NAME`. */
export function declaredVariables(
  store: Store,
  namespace: string | undefined,
  container: ContainerSpec,
  withSecrets: boolean,
  onMissing?: (object: string) => void,
): Map<string, string> {
  const entriesOf = (configMap: unknown, secret: unknown): Record<string, string> => {
    const [kind, reference] = secret ? (["Secret", secret] as const) : (["ConfigMap", configMap] as const);
    const name = String(field(reference, "name"));
    if (reference && !field(reference, "optional") && !store.get(kind, namespace, name))
      onMissing?.(`${kind} ${name}`);
    return kind === "Secret" && !withSecrets ? {} : dataOf(store, namespace, kind, name);
  };
  const variables = new Map<string, string>();
  for (const source of [field(container, "envFrom") ?? []].flat())
    for (const [key, value] of Object.entries(
      entriesOf(field(source, "configMapRef"), field(source, "secretRef")),
    ))
      variables.set(`${field(source, "prefix") ?? ""}${key}`, value);
  for (const entry of container.env ?? []) {
    const [configMap, secret] = ["configMapKeyRef", "secretKeyRef"].map((key) =>
      field(field(entry, "valueFrom"), key),
    );
    const selected: unknown = entriesOf(configMap, secret)[String(field(configMap ?? secret, "key"))];
    const value = typeof selected === "string" ? selected : `$${entry.name}`;
    variables.set(entry.name, field(entry, "valueFrom") ? value : expand(entry.value ?? "", variables));
  }
  return variables;
}

function resolvConf({ pod, machine, clusterDns }: Placement): string {
  const {
    dnsPolicy = "ClusterFirst",
    hostNetwork,
    dnsConfig: { nameservers = [], searches = [], options = [] } = {},
  } = pod.spec;
  const ofNode = {
    ...parseResolvConf(machine.files.get("/etc/resolv.conf") ?? ""),
    nameservers: machine.nameservers,
  };
  const ofCluster = {
    nameservers: [clusterDns],
    search: [`${pod.namespace}.svc.${DOMAIN}`, `svc.${DOMAIN}`, DOMAIN, ...(ofNode.search ?? [])],
    options: ["ndots:5"],
  };
  const usesCluster =
    dnsPolicy === "ClusterFirstWithHostNet" || (dnsPolicy === "ClusterFirst" && !hostNetwork);
  const base = dnsPolicy === "None" ? undefined : usesCluster ? ofCluster : ofNode;
  return formatResolvConf({
    nameservers: [...(base?.nameservers ?? []), ...nameservers.map((text) => parseIp4(text)!)],
    search: [...(base?.search ?? []), ...searches],
    options: [
      ...(base?.options ?? []).filter((option) => !options.some(({ name }) => option.split(":")[0] === name)),
      ...options.map(({ name, value }) => (value === undefined ? name : `${name}:${value}`)),
    ],
  });
}

function hostsFile(placement: Placement): string {
  const { pod, machine } = placement;
  const { hostNetwork, hostAliases = [] } = pod.spec;
  const aliases = hostAliases.map(({ ip, hostnames = [] }) => `${[ip, ...hostnames].join("\t")}\n`);
  const own = [hostnameOf(placement), pod.address!] as const;
  return formatHosts(hostNetwork ? machine.hosts : [own], LOCAL_HOSTS) + aliases.join("");
}

/** Returns the files of kubelet, and those of the container's volumes. */
export function filesOf(placement: Placement, container: ContainerSpec): Map<string, string> {
  const { store, pod } = placement;
  return new Map([
    ["/etc/hostname", `${hostnameOf(placement)}\n`],
    ["/etc/hosts", hostsFile(placement)],
    ["/etc/resolv.conf", resolvConf(placement)],
    ...volumeFiles(store, pod.namespace, pod.spec, container),
  ]);
}

/** Returns the files of the mounted ConfigMaps and Secrets. Other volumes are empty directories. */
export function volumeFiles(
  store: Store,
  namespace: string | undefined,
  { volumes }: PodSpec,
  { volumeMounts = [] }: ContainerSpec,
): Map<string, string> {
  const files = new Map<string, string>();
  for (const { name, mountPath, subPath } of volumeMounts) {
    const { configMap, secret } = volumes?.find((volume) => volume.name === name) ?? {};
    const data = {
      ...dataOf(store, namespace, "ConfigMap", configMap?.name),
      ...dataOf(store, namespace, "Secret", secret?.secretName),
    };
    const items = (configMap ?? secret)?.items ?? Object.keys(data).map((key) => ({ key, path: key }));
    const target = mountPath.replace(/\/$/, "");
    const single = items.find(({ path }) => path === subPath);
    if (single !== undefined) files.set(target, data[single.key] ?? "");
    else
      for (const { key, path } of [{ key: "", path: "" }, ...items])
        files.set(`${target}/${path}`, data[key] ?? "");
  }
  return files;
}

/** Returns the volumes that are empty only because the lab lacks their contents. */
export function unknownMounts(
  { store, pod }: Placement,
  { volumeMounts = [] }: ContainerSpec,
  files: FileSystem,
): UnknownMount[] {
  return volumeMounts.flatMap(({ name, mountPath }) => {
    const volume = pod.spec.volumes?.find((one) => one.name === name);
    if (volume === undefined || field(volume, "emptyDir") !== undefined) return [];
    const { configMap, secret } = volume;
    const [kind, object] = secret
      ? (["Secret", secret.secretName] as const)
      : (["ConfigMap", configMap?.name] as const);
    if (
      object !== undefined &&
      (field(configMap ?? secret, "optional") || store.get(kind, pod.namespace, object))
    )
      return [];
    const target = mountPath.replace(/\/$/, "");
    return {
      target,
      source: object === undefined ? `the contents of the volume ${name}` : `the ${kind} ${object}`,
      isEmpty: () => ![...files.keys()].some((path) => path.startsWith(`${target}/`) && files.get(path)),
    };
  });
}
