/** Mistakes in the manual's cluster, which has a server in a cloud and two agents behind a home router. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { checkLab } from "../../src/lab/check/check-lab.ts";
import { LabFileRun, loadLabFile } from "../../src/lab/file/run.ts";

const PAGE = readFileSync(new URL("../../src/docs/how-to/plan-k3s.md", import.meta.url), "utf8");
const HEALTHY = PAGE.replace(/client\$ curl.*\n.*\n/, "");
const CLOSED = HEALTHY.replace(", 51820/udp: server", "");
const after = (line: string): string => `${HEALTHY}\n\`\`\`console\n${line}\n\`\`\`\n`;

function check(source: string) {
  const run = new LabFileRun(loadLabFile("lab.md", source), { traces: true, recordRun: false });
  run.run();
  return checkLab(run.live.lab);
}

const causesOf = (source: string): string[] => [
  ...new Set(check(source).findings.map(({ cause }) => `${cause.code} on ${cause.machine}`)),
];

test("the healthy cluster has no fault", () => {
  expect(causesOf(HEALTHY)).toEqual([]);
});

test("a closed WireGuard port is the only cause, in both directions", () => {
  expect(causesOf(CLOSED)).toEqual(["nat-no-mapping on vpc"]);
  const { causes } = createLab({ source: CLOSED, run: false }).explain("server", "ping -c 1 -W 6 10.42.1.0");
  expect(causes[0].message).toContain("does not let in 51820/udp");
});

test("an established tunnel does not hide a closed port", () => {
  expect(causesOf(after("server$ ufw allow 6443/tcp; ufw --force enable"))).toContain("firewall on server");
});

test.each([
  ["flannel: wireguard", "flannel: vxlan", "Set `flannel: wireguard`"],
  ["{ public-ip: 203.0.113.10 }", "true", "--node-external-ip"],
])("without %s, check gives advice in place of port forwards", (from, to, advice) => {
  const { findings } = check(HEALTHY.replace(from, to));
  const found = findings.find(({ cause }) => cause.code === "node-address")!;
  expect(found.advice).toContain(advice);
  expect(found.cause.remedies).toEqual([]);
  expect(findings.map(({ cause }) => cause.code)).not.toContain("no-listener");
});

test("check warns about etcd over public addresses", () => {
  const source = HEALTHY.replace("control-plane: server", "control-plane: [server, client]")
    .replace("203.0.113.99", "203.0.113.99, kubernetes: true")
    .replace("80/tcp: server", "2380/tcp: server");
  expect(check(source).warnings.join()).toContain("2380/tcp of server only at its public address");
});

test("the loss of the home leaves Traefik without endpoints for almost 6 minutes", () => {
  const at = ["5s lab$ cut net router"];
  const plan = { url: "http://203.0.113.10/", from: "client", rate: 1, duration: "7m", maxOutage: "6m", at };
  const result = createLab({ source: PAGE }).load(plan);
  expect(result.verdict).toBe("true");
  expect(result.failed).toBeGreaterThan(330);
  expect(JSON.stringify(result)).toContain("The Service kube-system/traefik has no endpoints");
});
