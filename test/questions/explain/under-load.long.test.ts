/** `explain` in labs where other requests have filled a table, or are still running. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { diagnoseCommand } from "../../../src/inspect/command/observation.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { block } from "../../lab/import/round-trip/collect.ts";

const sourceOf = (...lines: string[]) => `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { c: { lan: 10.1.0.1, docker: true }, m: { lan: 10.1.0.11, docker: true } }
---${block(lines)}`;

test("a larger conntrack table opens no port", () => {
  const source = sourceOf(
    "m$ docker run -d -p 80:80 -p 81:80 traefik/whoami",
    "m$ sysctl -w net.netfilter.nf_conntrack_max=4",
    "c$ for i in 1 2 3 4; do curl -s m; done",
  );
  expect(createLab({ source }).explain("c", "curl -m 2 m")).toMatchObject({
    causes: [{ code: "conntrack-full", machine: "m" }],
    fix: { verified: true, opens: [] },
  });
});

test.each([
  ["curl -s m", ["no-listener"]],
  ["timeout 5 curl -s m | cat", ["no-listener"]],
  ["docker exec shell curl -s 10.1.0.11", ["no-listener"]],
  ["docker run --rm nicolaka/netshoot curl -s 10.1.0.11", ["no-listener"]],
  ["curl -s m:81/wait?s=3", []],
])("beside a job that gets 5xx responses, `%s` is judged by its own", (text, codes) => {
  const source = sourceOf(
    "m$ echo 'events {} http { server { location / { proxy_pass http://127.0.0.1:9; } } }' > /root/n.conf",
    "m$ docker run -d -p 80:80 -v /root/n.conf:/etc/nginx/nginx.conf nginx",
    "m$ whoami --port 81 & whoami --port 82 &",
    "c$ docker run -d --name shell nicolaka/netshoot sleep 999",
    "c$ while true; do curl -s m > /dev/null; sleep 1; done &",
    "c$ curl -s m:82/wait?s=99 &",
  );
  const run = new LabFileRun(loadLabFile("lab.md", source), { traces: false, recordRun: false });
  run.run();
  const { live } = run;
  const { faults } = diagnoseCommand(live.lab, () => ({ machine: "c", text, result: live.shell("c", text) }));
  expect(faults.map(({ code }) => code)).toEqual(codes);
});
