/**
 * Compares scripts that use a web server (benchmarks, NAT tests, wait loops) with recordings of bash on
 * Debian 12, made in a network namespace with the same nginx configuration.
 */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

type Row = readonly [script: string, stdout: string, stderr: string, status: number];
const read = (path: string) => readFileSync(new URL(path, import.meta.url), "utf8");
const rows = read("fixtures/web-scripts.jsonl")
  .trimEnd()
  .split("\n")
  .map((line) => JSON.parse(line) as Row);

test("scripts that use a web server behave as they do on Debian", () => {
  const page = "---\nsegments:\n  lan: { subnet: 10.0.0.0/24 }\nmachines:\n  m: { lan: 10.0.0.1 }\n---\n";
  const { live } = new LabFileRun(loadLabFile("x.md", page), { traces: false, recordRun: false });
  const own = live.filesOf("m");
  own.set("/etc/nginx/nginx.conf", read("../net/curl/web.conf"));
  live.shell("m", "nginx; nc -lk 83 > /dev/null &");
  live.shell("m", "iptables -A INPUT -p tcp --dport 88 -j DROP");
  live.shell("m", "iptables -A INPUT -p tcp --dport 89 -j REJECT --reject-with icmp-host-unreachable");
  for (const [script, stdout, stderr, status] of rows) {
    for (const name of [...own.keys()]) if (!name.startsWith("/")) own.delete(name);
    own.set("t.sh", `${script}\n`);
    const found = live.shell("m", "bash t.sh < /dev/null");
    expect({ script, ...found }).toMatchObject({ script, stdout, stderr, status });
  }
});
