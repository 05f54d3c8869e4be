/**
 * Packs the states that `lab paths` or kubernetes/mutants/paths.ts has recorded into one fixture.
 * Usage: node test/rig/pack-paths.ts DIRECTORY FILE
 */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { brotliCompressSync, constants } from "node:zlib";

const [store, file] = process.argv.slice(2);
const states = readdirSync(store).map((state) => {
  const read = (name: string) => readFileSync(join(store, state, name), "utf8");
  const names = readdirSync(join(store, state)).filter((name) => name.endsWith(".dump"));
  return [
    state,
    { ...JSON.parse(read("state.json")), dumps: names.map((name) => ({ name, text: read(name) })) },
  ];
});
// The large window lets each dump refer to the earlier ones.
const params = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_QUALITY]: 9 };
writeFileSync(file, brotliCompressSync(JSON.stringify(Object.fromEntries(states)), { params }));
