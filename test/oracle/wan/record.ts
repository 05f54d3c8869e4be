/** Runs scenarios in the rig's kernel. A tbf stands for the link's rate, and a bridge with netem for its length. */

import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import {
  clientScript,
  type Figures,
  parseFigures,
  SCENARIOS,
  type Scenario,
  SERVER,
  serverScript,
} from "./scenarios.ts";

const LAB = join(import.meta.dirname, "../../rig/lab");
/** More scenarios in one kernel would delay its timers. */
const SIDE_BY_SIDE = 3;
const KERNELS = 2;

const on = (ns: string, script = "") => (script === "" ? "" : `on ${ns} sh -e <<'END'\n${script}\nEND`);

function setupScript(scenario: Scenario, i: number): string {
  const {
    link: [mbits, roundTripMs, queueKb, loss = 0],
    qdisc = {},
    setup = {},
  } = scenario;
  const rate = (dev: string, child?: string) =>
    mbits === 0
      ? ""
      : `tc qdisc add dev ${dev} root handle 1: tbf rate ${mbits}mbit overhead 24 burst 4k limit ${queueKb * 1000}
${child === undefined ? "" : `tc qdisc add dev ${dev} parent 1:1 ${child}`}`;
  const netem = `root netem limit 10000 delay ${roundTripMs / 2}ms loss ${loss}%`;
  return `ns c${i} r${i} w${i} s${i}
link c${i}:eth0:10.81.0.10/24 r${i}:eth0:10.81.0.1/24
link r${i}:eth1:10.82.0.1/24 w${i}:eth0
link s${i}:eth0:${SERVER}/24 w${i}:eth1
${on(`w${i}`, `ip link add br0 up type bridge\nfor dev in eth0 eth1; do ip link set $dev master br0; tc qdisc add dev $dev ${netem}; done`)}
${on(`r${i}`, `echo 1 >/proc/sys/net/ipv4/ip_forward\n${rate("eth1", qdisc.r)}\n${setup.r ?? ""}`)}
${on(`c${i}`, `ip route add default via 10.81.0.1\n${setup.c ?? ""}`)}
${on(`s${i}`, `ip route add default via 10.82.0.1\n${rate("eth0", qdisc.s)}\n${setup.s ?? ""}\n${serverScript(scenario)}`)}
${scenario.download === undefined ? "" : `serve s${i}`}`;
}

function kernelScript(scenarios: readonly Scenario[]): string {
  // A download is too short to share the CPU with the start of another program.
  const runs = scenarios.map(
    (one, i) =>
      `(mkdir /tmp/c${i}; cd /tmp/c${i}; ${on(`c${i}`, clientScript(one))}\n) >"$OUT/${i}" 2>&1 ${one.iperf ? "&" : ""}`,
  );
  return `#!/bin/bash
modprobe tcp_bbr
echo reno cubic bbr >/proc/sys/net/ipv4/tcp_allowed_congestion_control
echo cubic >/proc/sys/net/ipv4/tcp_congestion_control
${scenarios.map(setupScript).join("\n")}
${runs.join("\n")}
wait
uname -r
`;
}

/** Calls `onRun` as each scenario ends. A failed one is reported, and the others go on. */
export async function record(
  names: readonly string[],
  onRun: (name: string, figures: Figures, kernel: string) => void,
) {
  const left = [...names];
  const work = async () => {
    while (left.length > 0) {
      const batch = left.splice(0, SIDE_BY_SIDE);
      const out = mkdtempSync(join(tmpdir(), "meshwire-wan-"));
      try {
        writeFileSync(join(out, "script"), kernelScript(batch.map((name) => SCENARIOS[name])));
        const args = ["kernel", "--timeout", "90", "--out", out, join(out, "script")];
        const { stdout, stderr } = await promisify(execFile)(LAB, args);
        if (stderr !== "") throw new Error(stderr);
        for (const [i, name] of batch.entries())
          onRun(name, parseFigures(readFileSync(join(out, `${i}`), "utf8")), stdout.trim());
      } catch (error) {
        console.error(`${batch.join("; ")}: ${error}`);
        process.exitCode = 1;
      }
      rmSync(out, { recursive: true });
    }
  };
  await Promise.all(Array.from({ length: KERNELS }, work));
}
