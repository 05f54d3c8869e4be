/** Derives mutants from a seed, and records each on real nodes in new namespaces. */

import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { Prng } from "../../../../src/util/prng.ts";

interface Kind {
  readonly script: string;
  readonly on?: readonly string[];
  readonly stale?: readonly string[];
}

export interface Mutant {
  readonly kind: string;
  readonly mode: string;
  /** The backend of iptables. */
  readonly backend: string;
  /** The mutated machine, or `all`. */
  readonly machine: string;
  readonly peer: string;
  readonly script: string;
  readonly stale?: readonly string[];
  readonly dumped: readonly string[];
}

const HERE = import.meta.dirname;
const read = (name: string) => parse(readFileSync(join(HERE, name), "utf8"));
const NODES = Object.keys(read("spec.yaml").nodes);
const CATALOGUE: Record<string, Kind> = Object.assign({}, ...Object.values(read("catalogue.yaml")));

/** The kinds of the catalogue, in an order that depends on the seed, so that the first ones are a sample. */
export function kindsOf(seed: number): string[] {
  const prng = new Prng(seed, "order");
  const ranked = Object.keys(CATALOGUE).map((kind) => ({ kind, rank: prng.below(2 ** 30) }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ kind }) => kind);
}

export function mutantOf(seed: number, kind: string): Mutant {
  const prng = new Prng(seed, kind);
  const pick = <T>(list: readonly T[]): T => list[prng.below(list.length)];
  const expand = (text: string) => text.replace(/<<(.*?)>>/g, (_, choices) => pick(choices.split("|")));
  const { script, on = NODES, stale } = CATALOGUE[kind];
  const machine = pick(on);
  const [backend, other] = pick([0, 1, 2]) === 0 ? ["legacy", "nft"] : ["nft", "legacy"];
  return {
    kind,
    mode: pick(["iptables", "nftables"]),
    backend,
    machine,
    peer: pick(NODES.filter((name) => name !== machine)),
    script: expand(script).replace("$OTHER_IPTABLES", `iptables-${other}`),
    ...(stale && { stale: stale.map(expand) }),
    dumped: machine === "router" ? [...NODES, machine] : NODES,
  };
}

/** Writes mutant.json, result.json and the dumps to `directory`. Returns the rig's error, or null. */
export function record(mutant: Mutant, directory: string, collectFile: string): string | null {
  const { KUBE_BIN, CNI_PATH = "/usr/lib/cni" } = process.env;
  if (KUBE_BIN === undefined) throw new Error("set KUBE_BIN to the directory with kube-proxy");
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, "mutant.json"), JSON.stringify(mutant, null, 1));
  const namespaces = ["--net", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const program = ["/usr/bin/python3", "-Bu", join(HERE, "../mutant.py"), mutant.mode, directory];
  const PATH = `${realpathSync(KUBE_BIN)}:/usr/sbin:/usr/bin:/sbin:/bin`;
  const settings = { CLUSTER: HERE, COLLECT: collectFile, IPTABLES: mutant.backend, REPLAY: "", SLOW: "1" };
  const { status, stderr } = spawnSync("unshare", [...namespaces, ...program], {
    env: { PATH, CNI_PATH, ...settings },
    encoding: "utf8",
  });
  return status === 0 ? null : stderr;
}
