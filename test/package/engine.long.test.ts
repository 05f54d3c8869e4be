/** Checks that `meshwire/engine` and `meshwire/pcap` do not depend on the higher layers. */
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { expect, test } from "vitest";

test.each(["src/engine/index.ts", "src/pcap.ts"])(
  "the bundle of %s contains only engine/ and util/",
  async (entry) => {
    const absWorkingDir = fileURLToPath(new URL("../..", import.meta.url));
    const { metafile } = await build({
      absWorkingDir,
      entryPoints: [entry],
      bundle: true,
      format: "esm",
      write: false,
      metafile: true,
    });
    const sources = Object.keys(metafile.inputs).filter((path) => path.startsWith("src/") && path !== entry);
    expect(sources.filter((path) => !/^src\/(engine|util)\//.test(path))).toEqual([]);
  },
);
