/** A program that follows the manual of 2.1.0 finds the names in `manual/names.json`. Removing one needs a step in upgrading.md. */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { buildProgram } from "../../../src/cli/commands/index.ts";
import * as engine from "../../../src/engine/index.ts";
import * as main from "../../../src/index.ts";
import * as pcap from "../../../src/pcap.ts";
import { meshwire } from "../../cli/in-process.ts";
import { tempDirectory } from "../../cli/program.ts";
import { keyPaths, missingFrom } from "./keys.ts";

const MANUAL = join(import.meta.dirname, "manual");
const NAMES = JSON.parse(readFileSync(join(MANUAL, "names.json"), "utf8"));
const rowsOf = (kind: string) =>
  Object.entries<string>(NAMES[kind]).map(([name, words]) => [name, words.match(/\S+/g) ?? []] as const);

const directory = tempDirectory();
const { commands } = buildProgram();

test.each(rowsOf("options"))("%s has its options", (name, options) => {
  const command = commands.find((one) => one.name() === name)!;
  expect(
    missingFrom(
      command.options.map(({ long }) => long),
      options,
    ),
  ).toEqual([]);
});

test.each(rowsOf("exports"))("%s has its members", (name, members) => {
  const lab = main.createLab({ source: readFileSync(join(MANUAL, "web.md"), "utf8") });
  const modules: Record<string, object> = {
    meshwire: main,
    "meshwire/engine": engine,
    "meshwire/pcap": pcap,
    lab,
  };
  expect(missingFrom(Object.keys(modules[name]), members)).toEqual([]);
});

test.each(rowsOf("json"))("the JSON of `%s` has its keys", async (line, keys) => {
  cpSync(MANUAL, directory, { recursive: true });
  cpSync(
    new URL("../../../captures/mtu-black-hole.pcap", import.meta.url),
    join(directory, "mtu-black-hole.pcap"),
  );
  const { stdout } = await meshwire(directory, [...line.split(" "), "--json", "-"]);
  expect(missingFrom(keyPaths(JSON.parse(stdout)), keys)).toEqual([]);
});
