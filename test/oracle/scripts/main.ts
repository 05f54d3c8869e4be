/**
 * `npm run oracle -- scripts [--count N] [--seed S] [--kind K]` runs N random scripts of each kind, or of one, on the
 * host's kernel and in a lab. It prints each script up to its first difference, and then exits with status 1.
 */
import { parseArgs } from "node:util";
import { generate, KINDS } from "./generate.ts";
import { differenceText, firstDifference } from "./sides.ts";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "10" },
    seed: { type: "string", default: "1" },
    kind: { type: "string" },
  },
});
const kinds = KINDS.filter((kind) => kind === (values.kind ?? kind));
if (kinds.length === 0) throw new Error(`unknown kind; expected one of: ${KINDS.join(", ")}`);

const first = Number(values.seed);
for (let seed = first; seed < first + Number(values.count); seed++)
  for (const kind of kinds) {
    const script = generate(kind, seed);
    const difference = await firstDifference(script);
    console.log(`${kind}, seed ${seed}: ${difference === null ? "equal" : "different"}`);
    if (difference === null) continue;
    console.log(differenceText(script, difference));
    console.log(`repeat: npm run oracle -- scripts --kind ${kind} --seed ${seed} --count 1`);
    process.exitCode = 1;
  }
