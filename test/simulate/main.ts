/**
 * `npm run simulate -- [--seed S] [--count N] [--story] [--restless | --busy | --hurry]`: N random swarms, the first with seed S. Prints what
 * is wrong in the first one that breaks, and the command that repeats it; with `--story` also what happened. `--restless`: three times
 * as many steps, of more kinds, with short pauses, in either release of Docker. `--busy`: the same with stacks, configs, host ports and
 * clients in the background. `--hurry`: no pauses, and only the lab is to go on. Exit status 1 when a swarm broke, 2 for wrong options.
 */
import { parseArgs } from "node:util";
import { hurry } from "./hurry.ts";
import { simulate } from "./simulate.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "20" },
    story: { type: "boolean", default: false },
    restless: { type: "boolean", default: false },
    busy: { type: "boolean", default: false },
    hurry: { type: "boolean", default: false },
  },
});

const first = Number(values.seed);
const count = Number(values.count);
const paces = (["restless", "busy", "hurry"] as const).filter((name) => values[name]);
const pace = paces.at(0);
if (!Number.isInteger(first) || !Number.isInteger(count) || count < 1 || paces.length > 1) {
  console.error(
    "simulate: --seed takes a whole number, --count one from 1 on; at most one of --restless, --busy, --hurry",
  );
  process.exit(2);
}
const started = performance.now();
for (let seed = first; seed < first + count; seed++) {
  const { wrong, story } = pace === "hurry" ? hurry(seed) : simulate(seed, pace);
  if (values.story) console.log(story.join("\n"));
  if (wrong.length === 0) continue;
  console.error(`seed ${seed}:\n  ${wrong.slice(0, 10).join("\n  ")}`);
  console.error(
    `again: npm run simulate -- --count 1 --seed ${seed} --story${pace === undefined ? "" : ` --${pace}`}`,
  );
  process.exitCode = 1;
  break;
}
if (process.exitCode !== 1) {
  const seconds = ((performance.now() - started) / 1000).toFixed(1);
  console.log(`seeds ${first} to ${first + count - 1}: ${count} swarms, nothing wrong (${seconds} s)`);
}
