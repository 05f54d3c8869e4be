/** Draws a cluster and changes for a seed, and establishes by requests whether it works. */

import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { withStandInCipher } from "../../../src/lab/file/unread-traffic.ts";
import { Prng } from "../../../src/util/prng.ts";
import { block } from "../../lab/import/round-trip/collect.ts";
import { type Cluster, drawCluster, labFileOf } from "./clusters.ts";
import { type Change, drawChange, FAULT_KINDS, type Kind, type Scope } from "./grammar.ts";
import { drawNoise } from "./noise.ts";
import { firstFailure, type Request, works } from "./requests.ts";
import type { Shell } from "./shell.ts";

export interface Specimen {
  readonly cluster: Cluster;
  /** The lab file, with the noise and the changes. */
  readonly source: string;
  /** If a request fails, each of them alone breaks one. Otherwise, no request notices them. */
  readonly changes: readonly Change[];
  /** A request that fails, with its prompt. */
  readonly failure: string | undefined;
  /** The machines whose dumps `check` gets. Empty if it gets the lab file. */
  readonly dumped: readonly string[];
}

/** Drawing a new kind after each harmless change would favour the kinds that always break. */
const DRAWS_PER_KIND = 4;
const MAX_DRAWS = 100;
/** A request that meets a fault on one of three backends fails again within this many repeats. */
const REPEATS = 12;

/** Runs a lab file. Returns null if one of its commands fails. */
export function start(source: string): Shell | null {
  const run = new LabFileRun(withStandInCipher(loadLabFile("lab.md", source), ""), {
    traces: false,
    recordRun: false,
  });
  run.run();
  return run.results.every(({ result }) => result.status === 0)
    ? (machine, line) => run.live.shell(machine, line)
    : null;
}

export const promptsOf = (changes: readonly Change[]): string[] =>
  changes.flatMap(({ machine, lines }) => lines.map((line) => `${machine}$ ${line}`));

/** Returns a request that keeps failing. A fault that a daemon repairs by itself proves nothing. */
function lastingFailure(cluster: Cluster, sh: Shell): Request | undefined {
  const failure = firstFailure(cluster, sh);
  if (failure === undefined) return undefined;
  sh("lab", "wait 40s");
  return Array.from({ length: REPEATS }).some(() => !works(failure, sh)) ? failure : undefined;
}

/** Caches and leases hide some faults for a while, so the requests must also work later. */
function keepsWorking(cluster: Cluster, sh: Shell): boolean {
  if (firstFailure(cluster, sh) !== undefined) return false;
  sh("lab", "wait 70s");
  return firstFailure(cluster, sh) === undefined;
}

function* candidates(kinds: readonly Kind[], scope: Scope, prng: Prng): Generator<Change> {
  for (let draws = 0; draws < MAX_DRAWS; draws += DRAWS_PER_KIND) {
    const kind = prng.pick(kinds);
    for (let i = 0; i < DRAWS_PER_KIND; i++) {
      const change = drawChange(kind, scope, prng);
      if (change === null) break;
      yield change;
    }
  }
}

/** Returns a cluster with noise, whose requests work. */
function drawHealthy(seed: number, prng: Prng): { cluster: Cluster; source: string; scope: Scope } {
  const cluster = drawCluster(prng);
  const { nodes, routers } = cluster;
  const machines = [...nodes.map(({ name }) => name), ...routers];
  const source = labFileOf(cluster, seed) + block(drawNoise(machines, prng));
  const sh = start(source);
  if (sh === null) throw new Error(`a command of this lab fails:\n${source}`);
  const failure = firstFailure(cluster, sh);
  if (failure) throw new Error(`${failure.machine}$ ${failure.line} fails without a fault:\n${source}`);
  const addresses = nodes.flatMap(({ address, advertised }) => [address, advertised]);
  return { cluster, source, scope: { machines, addresses, sh } };
}

function drawDumped({ nodes, routers, layout }: Cluster, changes: readonly Change[], prng: Prng): string[] {
  const hasRouters = changes.some(({ machine }) => routers.includes(machine)) || prng.below(2) === 0;
  // Without the dump of a NAT between the nodes, the right verdict is "undecided".
  const hasNat = layout === "nat" || layout === "wireguard";
  return prng.below(3) > 0
    ? []
    : [...nodes.map(({ name }) => name), ...(hasRouters || hasNat ? routers : [])];
}

/** Of ten seeds, six have one fault, one has two, two have a change that no request notices, and one has only noise. */
export function drawSpecimen(seed: number, kinds: readonly Kind[] = FAULT_KINDS): Specimen {
  const prng = new Prng(seed, "faults");
  const { cluster, source, scope } = drawHealthy(seed, prng);
  const count = [1, 1, 1, 1, 1, 1, 2, 1, 1, 0][seed % 10];
  const isBroken = seed % 10 < 7;
  // After the longer time, the cluster has reacted to a lost node.
  const wait = `lab$ wait ${prng.pick([6, 6, 6, 60])}s`;
  const sourceWith = (changes: readonly Change[]) => source + block([...promptsOf(changes), wait]);

  const changes: Change[] = [];
  let failure: Request | undefined;
  const fits = (tried: readonly Change[]): boolean => {
    const sh = start(sourceWith(tried));
    if (sh === null) return false;
    if (!isBroken) return keepsWorking(cluster, sh);
    const found = lastingFailure(cluster, sh);
    if (tried.length > changes.length) failure = found ?? failure;
    return found !== undefined;
  };
  for (let i = 0; i < count; i++)
    for (const change of candidates(kinds, scope, prng)) {
      if (!fits([change]) || (changes.length > 0 && !fits([...changes, change]))) continue;
      changes.push(change);
      break;
    }

  const dumped = drawDumped(cluster, changes, prng);
  // The emulated tc has no JSON output, so the dumps of a lab lack its qdiscs.
  const hasQdisc = sourceWith(changes).includes(" tc qdisc ");
  return {
    cluster,
    source: sourceWith(changes),
    changes,
    failure: failure && `${failure.machine}$ ${failure.line}`,
    dumped: hasQdisc ? [] : dumped,
  };
}
