/**
 * HTTPS against the results of curl 7.88, wget 1.21, nginx 1.22 and HAProxy 2.6 of Debian 12, on one machine. Each result is
 * the command, its output, its first error line and its status. a.crt is self-signed RSA; b.crt is version 1, from ca.crt.
 */
import { readdirSync, readFileSync } from "node:fs";
import { beforeAll, expect, test } from "vitest";
import type { LabHandle } from "../../src/index.ts";
import { threeMachines } from "../settings/lab.ts";

const directory = new URL("recorded/", import.meta.url);
const files = Object.fromEntries(
  readdirSync(directory).map((name) => [name, readFileSync(new URL(name, directory), "utf8")]),
);
const results = files["results.jsonl"]
  .trim()
  .split("\n")
  .map((line) => JSON.parse(line));

let lab: LabHandle;
beforeAll(() => {
  lab = threeMachines(files);
  expect(lab.shell("lb", "nginx -c /root/nginx.conf; haproxy -D -f haproxy.cfg; sleep 5").text).toBe("");
});

test.each(results)("%s", (command, ...expected) => {
  const { stdout, stderr, status } = lab.shell("lb", command);
  expect([stdout, stderr.split("\n")[0], status]).toEqual(expected);
});
