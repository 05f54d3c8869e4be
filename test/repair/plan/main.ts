/**
 * Judges the plans for many generated labs. Every fifth lab has no mistake, except with `--in-use`.
 * Usage: node test/repair/plan/main.ts [--seed S] [--count N] [--nodes N] [--in-use] [--typed] [--print]
 */

import { parseArgs } from "node:util";
import { useNativeCrypto } from "../../../src/cli/native-crypto.ts";
import { judgeLab } from "./judge.ts";
import { generateLab } from "./labs.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "20" },
    nodes: { type: "string", default: "0" },
    "in-use": { type: "boolean", default: false },
    typed: { type: "boolean" },
    print: { type: "boolean" },
  },
});
useNativeCrypto();
const isInUse = values["in-use"];
const tally = new Map<string, number>();
for (let i = 0; i < Number(values.count); i++) {
  const seed = Number(values.seed) + i;
  const lab = generateLab(seed, {
    nodes: Number(values.nodes),
    isInUse,
    ...(seed % 5 === 0 && !isInUse && { mistakes: 0 }),
  });
  if (values.print) {
    console.log(lab.source);
    continue;
  }
  const { status, advice, error, cpuS } = judgeLab(lab, values.typed);
  const outcome = `${lab.mistakes.length === 0 ? "healthy" : "mistakes"}, ${error === null ? status : "WRONG"}`;
  tally.set(outcome, (tally.get(outcome) ?? 0) + 1);
  const shape = `${lab.isSwarm ? "swarm" : "k3s"}, ${lab.nodes.length} nodes, ${cpuS.toFixed(1)} s`;
  console.log(
    `seed ${seed} (${shape}): ${status}${error === null ? "" : `, but ${error}`} [${lab.mistakes.join("; ")}]`,
  );
  if (advice !== null) console.log(`  ${advice}`);
  if (error !== null) process.exitCode = 1;
}
for (const [outcome, count] of tally) console.log(`${outcome}: ${count}`);
