/** Reads the recordings of real Kubernetes nodes, which pack.ts has written, and imports their dumps. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { createLab, type LabHandle } from "../../../src/index.ts";

export const MODES = ["iptables", "nftables", "ipvs"] as const;
export type Mode = (typeof MODES)[number];

/** A request, or with `setup` and `undo` a fault. */
export interface RecordedCase {
  readonly id: string;
  /** A machine or a pod. */
  readonly from: string;
  readonly run: string;
  readonly setup?: readonly (readonly [machine: string, command: string])[];
  readonly undo?: readonly (readonly [machine: string, command: string])[];
  readonly stdout: string;
  /** Such as `web-a saw 10.244.0.1`, `refused` or `timeout`. */
  readonly outcome: string;
  /** The counts of the outcomes, if the request was repeated. */
  readonly outcomes?: Readonly<Record<string, number>>;
  /** The frames of the first run in base64, by `MACHINE__INTERFACE` or `POD__eth0`. */
  readonly frames: Readonly<Record<string, readonly string[]>>;
}

/** A request before and after the endpoints of a Service were replaced. The listings below `after-ID/` follow it. */
export interface RecordedChange extends Pick<RecordedCase, "id" | "from" | "run" | "outcome"> {
  readonly before: string;
  readonly service: string;
  readonly endpoints: Readonly<Record<string, "ready" | "unready" | "terminating">>;
  /** The endpoints' new port. */
  readonly port?: number;
}

export interface RecordedPod {
  /** The value of its label `app`. */
  readonly app?: string;
  readonly node: string;
  /** The file of its network namespace. */
  readonly netns: string;
  readonly address: string;
  readonly veth: string;
}

export interface Recording {
  /** The addresses of the machines that are not nodes. */
  readonly clients: Readonly<Record<string, string>>;
  /** The clients' next hop, by prefix. */
  readonly clientRoutes: Readonly<Record<string, string>>;
  /** The ports of the server in each pod and client. */
  readonly http: number;
  readonly udp: number;
  readonly pods: Readonly<Record<string, RecordedPod>>;
  /** By node: its dump, and the listings of its rules, such as `iptables-save.txt` and `nft-kube-proxy.txt`. */
  readonly nodes: Readonly<
    Record<string, { readonly dump: string; readonly listings: Readonly<Record<string, string>> }>
  >;
  readonly requests: readonly RecordedCase[];
  readonly faults: readonly RecordedCase[];
  readonly changes: readonly RecordedChange[];
  /** The Namespaces, Nodes, Services and EndpointSlices that were created. */
  readonly manifests: string;
}

export const readRecording = (file: string): Recording =>
  JSON.parse(brotliDecompressSync(readFileSync(file)).toString());

export const recordingOf = (mode: Mode): Recording =>
  readRecording(join(import.meta.dirname, `${mode}.json.br`));

/** The sections that the script of the recordings did not write yet, and the listings that have their text. */
const NEWER_SECTIONS = { "nft-ruleset": "nft-ruleset.txt", ipset: "ipset.txt" };

/** Returns the dumps by file name, with the host's newer sections added. Those of iptables mode need none. */
export function dumpsOf({ nodes }: Recording): Record<string, string> {
  return Object.fromEntries(
    Object.entries(nodes).map(([name, { dump, listings }]) => {
      const added = Object.entries(NEWER_SECTIONS).flatMap(([section, file]) =>
        file in listings && !dump.includes(`@section ${section}\n`)
          ? `@section ${section}\n${listings[file]}`
          : [],
      );
      return [`${name}.dump`, dump.replace("@section nft\n", (next) => added.join("") + next)];
    }),
  );
}

/** Returns a lab file with the clients and the imported nodes. With `listen`, the pods run built-in servers. */
export function labFileOf(
  { clients, clientRoutes, nodes, pods, http, udp }: Recording,
  listen: boolean,
): string {
  const servers = (node: string) =>
    Object.values(pods).flatMap((pod) =>
      listen && pod.node === node ? `${pod.netns}: { http: ${http}, udp-echo: ${udp} }` : [],
    );
  const routes = Object.entries(clientRoutes).map(([prefix, via]) => `ip route add ${prefix} via ${via}`);
  return [
    "---",
    `segments: { lan: { subnet: ${Object.values(clients)[0].replace(/\d+$/, "0/24")} } }`,
    "machines:",
    ...Object.entries(clients).map(([name, address]) => `  ${name}: { lan: ${address} }`),
    ...Object.keys(nodes).map(
      (name) => `  ${name}: { import: ${name}.dump, listen: { ${servers(name).join(", ")} } }`,
    ),
    "---",
    "```console",
    ...Object.keys(clients).map((name) => `${name}$ ${routes.join("; ")}`),
    "```\n",
  ].join("\n");
}

/** Returns the imported cluster, with built-in servers in all pods. */
export function importedCluster(mode: Mode): LabHandle {
  const recording = recordingOf(mode);
  return createLab({ source: labFileOf(recording, true), files: dumpsOf(recording) });
}
