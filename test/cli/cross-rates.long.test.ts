/** `load` passes just below the rate that `check --to` reports, and fails just above it, or the output says why not. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { LoadResult } from "../../src/questions/load/types.ts";
import type { PathLimits } from "../../src/questions/path/types.ts";
import { chain, SERVER } from "../questions/path/labs.ts";
import { withFurther } from "../support/sample.ts";
import { withJson } from "./cross-program.ts";
import { tempDirectory } from "./program.ts";

const TARGET = `${SERVER}:8080`;
const MARGIN = 0.05;
/** `check` counts 60 s for TIME-WAIT, to which the kernel's timer wheel adds up to 4 s. */
const TIME_WAIT_MARGIN = 0.1;

const directory = tempDirectory();
const fewPorts = (machine: string) => `${machine}$ sysctl -qw net.ipv4.ip_local_port_range="40000 40029"`;

function labWith(commands: readonly string[], r2?: string): string {
  const path = join(mkdtempSync(join(directory, "d")), "lab.md");
  writeFileSync(path, chain(["srv$ whoami --port 8080 &", ...commands], r2));
  return path;
}

async function check(lab: string, from: string, to = TARGET) {
  const { json, text } = await withJson<{ path: PathLimits }>(
    directory,
    "check",
    lab,
    "--from",
    from,
    "--to",
    to,
  );
  return { ...json.path.rate!, text };
}

/** The duration is longer than any closed connection lingers. */
async function load(lab: string, perSecond: number, to = TARGET) {
  const options = ["--from", "app", "--rate", perSecond.toFixed(3), "--duration", "5m", "--max-failed", "0"];
  const { json, ...answer } = await withJson<{ runs: LoadResult[] }>(
    directory,
    "load",
    lab,
    `http://${to}/`,
    ...options,
  );
  return { ...answer, ...json.runs[0] };
}

async function expectAgreement(lab: string, from: string, setting: RegExp, to = TARGET, margin = MARGIN) {
  const rate = await check(lab, from);
  expect(rate).toMatchObject({ machine: "r2", measured: true, setting: expect.stringMatching(setting) });
  expect(await load(lab, rate.perSecond * (1 - margin), to)).toMatchObject({ status: 0, exhaustions: [] });
  const above = await load(lab, rate.perSecond * (1 + margin), to);
  expect(above.status, above.text).toBe(1);
  expect(above.outages.flatMap(({ causes }) => causes)[0]).toMatchObject({
    machine: "r2",
    message: expect.stringMatching(setting),
  });
}

test.each(["gcp-nat", "{ like: azure-lb, quota: 64 }"])("the quota of %s", (nat) =>
  expectAgreement(labWith([], `nat: ${nat}`), "app", /quota/),
);

test.each(
  withFurther(
    [
      [/port range/, "iptables -t nat -A POSTROUTING -o eth1 -p tcp -j SNAT --to 10.3.0.1:2000-2063"],
      [
        /nf_conntrack_max/,
        "iptables -A FORWARD -m conntrack --ctstate INVALID -j DROP; sysctl -qw net.netfilter.nf_conntrack_max=60",
      ],
    ],
    [
      [
        /rule 2 of filter FORWARD/,
        "iptables -A FORWARD -p tcp --syn -m limit --limit 1/s -j ACCEPT; iptables -A FORWARD -p tcp --syn -j DROP",
      ],
    ],
  ),
)("a router's limit: %s", (setting, command) => expectAgreement(labWith([`r2$ ${command}`]), "app", setting));

test("the ports of a proxy limit the path that starts at the proxy", async () => {
  const proxy = "10.2.0.1:8080";
  const config = `events {} http { server { listen 8080; location / { proxy_pass http://${TARGET}; } } }`;
  const lab = labWith([fewPorts("r2"), `r2$ echo '${config}' > n.conf; nginx -c n.conf`]);
  expect((await check(lab, "app", proxy)).text).toMatch(/path ends at nginx/);
  await expectAgreement(lab, "r2", /ip_local_port_range/, proxy, TIME_WAIT_MARGIN);
});

test("the ports of the client do not limit a load, and both commands say why", async () => {
  const reason = "lets the server close first";
  const lab = labWith([fewPorts("app")]);
  const { perSecond, text } = await check(lab, "app");
  expect(text).toContain(reason);
  expect(await load(lab, perSecond * (1 - MARGIN))).toMatchObject({
    status: 0,
    text: expect.not.stringContaining(reason),
  });
  expect(await load(lab, perSecond * (1 + MARGIN))).toMatchObject({
    status: 0,
    text: expect.stringContaining(reason),
  });
});
