/** Tables for one detector. Plain machines stand for nodes, dumps and Docker hosts, which cost much more. */
import type { Detector, Failure } from "../../../src/inspect/failure/failure.ts";
import { parseDump } from "../../../src/lab/import/dump.ts";
import type { Lab } from "../../../src/lab/lab.ts";
import { type } from "../../support/labs.ts";
import { failureOf, nodesAt, testCauses } from "../cause-table.ts";

/** The circumstances in which the detector sees a failure. */
export interface Scene {
  /** The advertised address of each node. */
  readonly nodes?: Record<string, string>;
  /** The sections of each dumped machine. */
  readonly dumps?: Record<string, string>;
  /** A machine that the import has guessed. */
  readonly invented?: string;
  /** A console line that runs after the request. */
  readonly later?: string;
  readonly fields?: Partial<Failure>;
}

type Part = string | Scene;

export const PROBE: Scene = { fields: { isProbe: true } };

export function markImported(lab: Lab, { dumps = {}, invented }: Scene): void {
  const importOf = (name: string) => ({
    dump: parseDump(name, `@meshwire-dump 1\n@netns /proc/1/ns/net\n${dumps[name]}@end\n`),
    namespaces: [{ name: "host" }],
    listen: {},
  });
  const machines = lab.spec.machines.map((one) => ({
    ...one,
    ...(one.name in dumps && { imported: importOf(one.name) }),
    ...(one.name === invented && { isInvented: true }),
  }));
  const guesses = invented ? [{ machine: invented, observed: [] }] : [];
  Object.assign(lab, { spec: { ...lab.spec, machines, guesses } });
}

/** Works like `testCauses`. The scenes of a row override those of `setUp`. */
export function testDetector(
  detect: Detector,
  topology: string,
  setUp: readonly Part[],
  rows: readonly (readonly [name: string, cause: string, ...parts: Part[]])[],
): void {
  for (const [name, cause, ...own] of rows) {
    const parts = [...setUp, ...own];
    const lines = parts.filter((part) => typeof part === "string");
    const scene: Scene = Object.assign({}, ...parts.filter((part) => typeof part !== "string"));
    testCauses(topology, [], [[name, cause, ...lines]], (live, request) => {
      const failure = failureOf(live, request);
      if (scene.later) type(live, scene.later);
      markImported(live.lab, scene);
      const found = detect({
        ...failure,
        // The later line may have replaced the interface.
        dev: failure.dev && failure.ns?.device(failure.dev.name),
        nodes: nodesAt(live, scene.nodes ?? {}),
        diagnoses: [],
        ...scene.fields,
      });
      return found === null ? [] : [found];
    });
  }
}

/** Creates a bridge with the address `subnet`.1, and turns forwarding on. */
export const bridge = (machine: string, name = "docker0", subnet = "172.17.0"): string =>
  `${machine}$ ip link add ${name} up type bridge; ip addr add ${subnet}.1/24 dev ${name}; sysctl -w net.ipv4.ip_forward=1`;

/** Creates a namespace on such a bridge. The host's end of its veth has the same name. */
export const tenant = (machine: string, name = "web", master = "docker0", address = "172.17.0.2"): string =>
  `${machine}$ ip netns add ${name}; ip link add ${name} up master ${master} type veth peer name eth0 netns ${name}; ip -n ${name} addr add ${address}/24 dev eth0; ip -n ${name} link set eth0 up; ip -n ${name} route add default via ${address.replace(/\d+$/, "1")}`;

/** Moves a console line into a namespace of its machine. */
export const within = (netns: string, line: string): string => line.replace(" ", ` ip netns exec ${netns} `);

export const nftTable = (machine: string, text: string): string =>
  `${machine}$ echo 'table ${text}' | nft -f -`;
