/** `load --for` with a UDP server, and with a fault that only its traffic shows. */
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { LoadRun } from "../../src/questions/load/comparison.ts";
import { meshwire } from "./in-process.ts";
import { loadIn, notBack } from "./load-recovery-runs.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
const path = join(directory, "lab.md");

/** Its router loads the port forward 5 s after its boot. */
const LAB = `---
segments: { wan: { subnet: 203.0.113.0/24 }, lan: { subnet: 10.1.0.0/24 } }
machines:
  client: { wan: 203.0.113.9 }
  edge: { lan: 10.1.0.1, wan: 203.0.113.1, forward: true }
  sip: { lan: 10.1.0.10 }
---
~~~ini /etc/systemd/system/late.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/sbin/iptables -A INPUT -m conntrack --ctstate INVALID -j DROP
ExecStart=/bin/sleep 5
ExecStart=/usr/sbin/iptables -t nat -A PREROUTING -i eth1 -j DNAT --to 10.1.0.10
[Install]
WantedBy=multi-user.target
~~~
~~~console
sip$ whoami --udp 5060 >/dev/null 2>&1 &
edge$ systemctl enable --now late
~~~
`;

test("every row sends all its datagrams, and the lines of a lost row reproduce its entry", async () => {
  writeFileSync(path, LAB);
  const words = "load lab.md 203.0.113.1:5060/udp --from client --for 5s --jobs 1 --json -".split(" ");
  const { status, stdout, stderr } = await meshwire(directory, words);
  const runs: LoadRun[] = JSON.parse(stdout).runs;
  expect([status, notBack(runs)]).toEqual([1, { "crash edge": "lost" }]);
  expect(runs.map(({ sent }) => sent)).toEqual(runs.map(() => 1350));
  expect(stderr).toMatch(/FAILED +FLOWS .*\ncrash edge +\d+ +both +no recovery +no +nat-no-mapping at edge/);

  const { lines } = runs.find(({ failure }) => failure === "crash edge")!.recovery!;
  const check =
    "edge$ conntrack -L -p udp --sport 40000 2>/dev/null | grep -c 'UNREPLIED] src=203.0.113.1 '\n1";
  appendFileSync(path, `~~~console\n${lines.join("\n")}\n${check}\n~~~\n`);
  const again = await meshwire(directory, ["run", "lab.md"]);
  expect(again.status, again.stdout).toBe(0);
});

test("a row names the full table, although a request after the load succeeds", async () => {
  const source = LAB.replace("whoami --udp 5060", "whoami --port 80").replace(
    "ExecStart=/bin/sleep 5",
    "ExecStart=/bin/sh -c '[ ! -e /etc/once ] || sysctl -w net.netfilter.nf_conntrack_max=60; touch /etc/once'",
  );
  const { stdout } = await loadIn(directory, { source, request: "http://203.0.113.1/" }, "--for", "10s");
  expect(stdout).toMatch(/crash edge .* no +conntrack-full at edge/);
  expect(stdout).toContain("requests still fail: On edge, the conntrack table is full");
});

test("--keep-alive has no note about connections for UDP", async () => {
  const setting = { source: LAB, request: "203.0.113.1:5060/udp" };
  const { status, stderr } = await loadIn(directory, setting, "--keep-alive", "--at", "1s edge$ true");
  expect([status, stderr]).toEqual([0, ""]);
});
