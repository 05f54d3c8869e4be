/** `format-1.json` is the output of the release 9f8a25ec. Later releases only add keys to it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { withJson } from "../../cli/cross-program.ts";
import { tempDirectory } from "../../cli/program.ts";
import { RECORDINGS } from "./captures.ts";

const directory = tempDirectory();

test("the JSON keeps the keys and values of format 1", async () => {
  const path = (name: string): string => join(RECORDINGS, "dual-stack-faults", name);
  const files = ["pc", "gw", "srv"].map((name) => path(`${name}.pcap.gz`));
  const { json } = await withJson<object>(directory, "stitch", ...files, "--unfiltered");
  expect(json).toMatchObject(JSON.parse(readFileSync(path("format-1.json"), "utf8")));
});
