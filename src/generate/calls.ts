/** What stacks and manifests share in planning the calls that their files declare. */
import type { ImageSpec } from "../host/images/image-spec.ts";
import { callText, isLoopback } from "../host/images/start-script.ts";
import type { DeclaredCall } from "../lab/declared/calls.ts";
import { hasFixedPorts } from "../lab/declared/listeners.ts";
import type { Topology } from "../lab/file/topology.ts";
import type { ListedCall } from "../lab/lab.ts";
import type { Doubt } from "../lab/verdict.ts";
import { groupBy } from "../util/group-by.ts";
import { sh } from "./plan.ts";

export type CallEntry = NonNullable<Topology["calls"]>[number];

/** A service of a stack, or the pods of one owner, as a capture can recognize them. */
export interface Workload {
  /** As in `from` of `calls`. */
  readonly name: string;
  readonly kind: "program" | "proxy" | "database";
  /** The names under which the entries of `calls` reach it. */
  readonly hosts: readonly string[];
  /** For each of its TCP ports, the `HOST:PORT` that leads there. */
  readonly ports: ReadonlyMap<number, string>;
  /** The ports of the nodes that lead to it. */
  readonly published: readonly number[];
  /** The other workloads that can resolve its name. */
  readonly peers: readonly string[];
}

export const workloadKind = (isProxy: boolean, image: ImageSpec | null): Workload["kind"] =>
  isProxy ? "proxy" : hasFixedPorts(image) ? "database" : "program";

export interface Remarks {
  readonly warnings: string[];
  readonly doubts: Doubt[];
}

const DATABASE_SETTING = /DB|DATABASE|SQL|POSTGRES|^PG|MONGO|REDIS/i;

export const CALLS_ASSUMPTION =
  "The programs make the calls that their settings name. After you change such a setting or a Dockerfile, create the lab again.";

/** Reports whether only the cluster's own DNS could know a name. */
export const isInternalName = (host: string): boolean => /^(?:tasks\.)?[^.]+$|\.svc(?:\.|$)/.test(host);

/**
 * Records the calls of one workload that name no service of the project. `mayBeElsewhere` says that it can reach services
 * of other projects. The name of a host outside can be a secret, and `isSecret` selects further ones.
 */
export function noteUnserved(
  caller: string,
  calls: readonly DeclaredCall[],
  { warnings, doubts }: Remarks,
  { mayBeElsewhere = false, isInternal = isInternalName, isSecret = (_: DeclaredCall): boolean => false },
): void {
  // A bare argument that is the name of no service may be anything, even a key.
  const wanted = calls.filter(
    ({ isOptional, source, port }) => !isOptional && (source !== "command" || port !== null),
  );
  const missing = wanted.filter(({ host }) => isInternal(host) && !mayBeElsewhere);
  for (const [call] of groupBy(missing, ({ host }) => host))
    doubts.push({
      kind: "skipped",
      what: `${caller} calls ${isSecret(call) ? "a server" : callText(call)} (${call.origin}), but no service of the project has that name`,
      remedy:
        call.source === "proxy"
          ? "correct the name in the proxy's configuration, or add that service"
          : "correct the name, or delete this entry if the server is optional or exists elsewhere",
    });
  const reasonOf = ({ host }: DeclaredCall): string =>
    host === "" ? "the files do not show the host" : "the host is outside the project";
  for (const group of groupBy(
    wanted.filter((call) => !missing.includes(call)),
    reasonOf,
  ))
    warnings.push(
      `the lab makes no call for ${[...new Set(group.map(({ origin }) => origin))].join(", ")} of ${caller}, because ${reasonOf(group[0])}`,
    );
}

/** Another workload of the project, which a call of loopback may mean. */
export interface Peer {
  readonly name: string;
  readonly image: ImageSpec | null;
  readonly ports: readonly number[];
}

/**
 * Judges the loopback calls of a container that has its namespace to itself. `peers` are the workloads that it does not
 * call by name. Returns the calls of a proxy that seem meant for one of them. Other programs may hold their own database,
 * and their other local URLs are usually for a browser.
 */
export function strayLoopbackCalls(
  { name: caller, ports: entrances }: Omit<Peer, "image">,
  calls: readonly DeclaredCall[],
  peers: readonly Peer[],
  { doubts }: Remarks,
): DeclaredCall[] {
  const local = calls.filter((call) => isLoopback(call) && !call.isOptional);
  for (const call of local.filter(({ source }) => source !== "proxy")) {
    const { port, origin } = call;
    const meant = peers.find(
      ({ image }) =>
        hasFixedPorts(image) && (port === null ? DATABASE_SETTING.test(origin) : image!.tcp.includes(port)),
    );
    if (meant !== undefined)
      doubts.push({
        kind: "guessed",
        what: `${caller} calls ${callText(call)} (${origin}), which is its own container and not ${meant.name}`,
        remedy: "name the service, or delete this entry if the program does not use that setting",
      });
  }
  for (const call of local.filter(({ source, port }) => source === "proxy" && entrances.includes(port!)))
    doubts.push({
      kind: "guessed",
      what: `${caller} forwards to its own listener ${callText(call)} (${call.origin}), so requests may loop`,
      remedy: "name the service, or delete this entry if another route takes those requests",
    });
  return local.filter(
    ({ source, port }) => source === "proxy" && peers.some(({ ports }) => ports.includes(port!)),
  );
}

/** Returns the lab file's key `calls`. `imageOf` returns the image of a caller, or null if it is unknown. */
export const callsKey = <Call extends ListedCall>(
  calls: readonly Call[],
  imageOf: (call: Call) => ImageSpec | null,
): CallEntry[] =>
  calls.map((call) => ({
    from: call.from,
    to: `${callText(call)}${call.protocol === "udp" && call.port !== null ? "/udp" : ""}`,
    origin: call.origin,
    // A database calls its peers in the background, and not for each query.
    ...(call.isOptional ? { optional: true } : hasFixedPorts(imageOf(call)) && { times: 0 }),
  }));

/** Returns the command that makes a call in a container. Without a port, it only resolves the name. */
export function clientCommand({ host, port, protocol }: ListedCall): string {
  if (port === null) return sh`getent hosts ${host}`;
  return protocol === "tcp"
    ? sh`nc -zv -w 5 ${host} ${port}`
    : sh`sh -c ${`echo hello | nc -u -w 2 ${host} ${port} | grep from=`}`;
}

/** Returns the end of a call's command line. Its comment tells the reader of a run which setting declares the call. */
export const commandEnd = ({ isOptional, origin }: ListedCall): string =>
  `${isOptional ? " || echo 'Warning: this call fails, but may not be needed.'" : ""} # ${origin.replace(/[^\w.: -]/g, "_")}`;
