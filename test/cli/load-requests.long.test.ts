/** Captures and traces tell the frames of one request, and of one call, from all others. */

import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { requires } from "../support/requires.ts";
import { meshwire } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const root = tempDirectory();
const SHOP = join(import.meta.dirname, "../../captures/shop.md");
const CURL = "curl -s -o /dev/null http://west1/";

test(
  "the file of the slowest request has its queries on a kept connection, and no others",
  requires("tshark"),
  async () => {
    // The command has a request of its own, and the pause delays the one that starts at 4 s.
    const at = [`0.2s client$ ${CURL}`, "4s lab$ freeze east1", "4.3s lab$ thaw east1"].flatMap((one) => [
      "--at",
      one,
    ]);
    const options = "--from client --rate 2 --duration 5s --keep-alive --jobs 1 --captures out".split(" ");
    const { stdout } = await meshwire(root, ["load", SHOP, "http://west1/", ...options, ...at]);
    expect(stdout).toContain("The slowest request, number 8:");
    expect(stdout).toContain("slowest.pcapng");
    const segments = (file: string, filter: string): number => {
      const args = ["-r", `out/load/${file}.pcapng`, "-Y", filter, "-T", "fields", "-e", "tcp.seq_raw"];
      return new Set(
        execFileSync("tshark", args, { cwd: root, encoding: "utf8", stdio: "pipe" }).match(/\d+/g),
      ).size;
    };
    const queries = "tcp.dstport == 5432 && tcp.len > 0";
    expect(segments("slowest", queries)).toBe(5);
    expect(segments("connections", `${queries} && frame.comment contains "request 2: api > db:5432"`)).toBe(
      5,
    );
    expect(segments("connections", `${queries} && frame.comment contains "api > db:5432"`)).toBe(55);
  },
);

test.each([
  [[], "Use --call db to see", ":5432  GET"],
  [["--call", "db"], ":5432  GET", ":80  SYN"],
  [["--call", "queue"], "no call to queue. Its calls went to api:4000, db:5432", ":80  SYN"],
])("trace %j prints `%s`, and not `%s`", async (flags, shown, hidden) => {
  const { stdout } = await meshwire(root, ["trace", SHOP, CURL, "--from", "client", ...flags]);
  expect(stdout).toContain("api > db:5432 x5");
  expect(stdout).toContain(shown);
  expect(stdout).not.toContain(hidden);
});
