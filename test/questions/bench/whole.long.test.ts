/**
 * All that `bench` reports for three slow paths. The figures are meshwire's own, so they show only that something has changed:
 * `oracle/queues` and `oracle/wan` compare with Linux.
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { notesOf } from "../../../src/cli/bench/comparison.ts";
import { EXACT_FIGURES } from "../../../src/cli/bench/exact.ts";
import { setUpsOf } from "../../../src/cli/bench/set-up.ts";
import { benchCsv } from "../../../src/questions/bench/csv.ts";
import { headingText, sectionText } from "../../../src/questions/bench/layout.ts";
import { overviewOf } from "../../../src/questions/bench/overview/overview.ts";
import { limitsText, remarksText, tablesText } from "../../../src/questions/bench/overview/text.ts";
import { curvePlotsOf } from "../../../src/questions/bench/plots.ts";
import { summarize } from "../../../src/questions/bench/summary.ts";
import { tableOf } from "../../../src/questions/bench/table.ts";
import { tempDirectory } from "../../cli/program.ts";

const FILE = join(tempDirectory(), "lab.md");
writeFileSync(
  FILE,
  `---
parameters: { loss: 0%, tcp: cubic }
segments:
  lan: { subnet: 10.1.0.0/24 }
  wan: { subnet: 10.2.0.0/24, bandwidth: 100kbit, latency: 10ms, queue: 9000, loss: <loss> }
machines:
  a: { lan: 10.1.0.2, sysctl: { net.ipv4.tcp_congestion_control: <tcp> } }
  b: { lan: 10.1.0.3 }
  r: { lan: 10.1.0.1, wan: 10.2.0.1, forward: true }
  s: { wan: 10.2.0.2 }
  t: { wan: 10.2.0.3 }
---
~~~console
r$ ip tunnel add tun mode ipip local 10.2.0.1 remote 10.2.0.3; ip link set tun up; ip addr add 10.3.0.1/24 dev tun
t$ ip tunnel add tun mode ipip local 10.2.0.3 remote 10.2.0.1; ip link set tun up; ip addr add 10.3.0.3/24 dev tun
t$ ip route add 10.1.0.0/24 dev tun
r$ iptables -t nat -A POSTROUTING -o eth1 -p udp -j MASQUERADE
r$ ipvsadm -A -t 10.1.0.1:80 -s rr; for s in 10.2.0.2 10.3.0.3; do ipvsadm -a -t 10.1.0.1:80 -r $s -m; done
s$ nc -kul -p 9 >/dev/null &
s$ whoami --port 80 &
t$ whoami --port 80 &
~~~
`,
);

test.each([
  ["balanced", { from: "a,b", to: "10.1.0.1:80", streams: 2, direction: "both", rate: 0.5 }],
  ["lossy", { from: "a", to: "s:80", streams: 1, set: { loss: "5%", tcp: "bbr" } }],
  ["udp", { from: "a", to: "s:9/udp", rate: 5, duration: "4s", set: { loss: "5%" } }],
])("the %s path", async (name, flags) => {
  const job = { setUp: setUpsOf(FILE, flags)[0], flows: 2, bytes: null, countsFlows: true };
  const { figures, ...result } = EXACT_FIGURES.run(job, { err() {}, progress() {} });
  expect({ ...result, ...figures }).toMatchObject({ verdict: "true", causes: [], notes: [], flows: 2 });
  const runs = [figures!];
  const summary = summarize(runs);
  const [overview, table] = [overviewOf(summary), tableOf(summary)];
  const lines = [
    tablesText(overview) + remarksText(overview) + limitsText(overview),
    headingText(table) + table.sections.map((section) => sectionText(table, section)).join(""),
    ...notesOf(runs),
    ...Object.entries(figures!.intervals!).map(([key, ends]) => `${key}: ${ends.map(Math.round)}`),
    ...curvePlotsOf(summary).map(
      ({ title, kind, curves: [curve] }) => `${title}: ${kind} ending at ${curve.at(-1)}`,
    ),
    benchCsv(runs),
  ];
  await expect(lines.join("\n")).toMatchFileSnapshot(`whole/${name}.txt`);
});
