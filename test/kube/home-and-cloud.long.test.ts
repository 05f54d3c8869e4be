/** Mistakes in the example k3s cluster, which has a server in a cloud and two agents behind a home router. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { createLab } from "../../src/index.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { conclusionsOf } from "../../src/questions/load/comparison.ts";
import { runOf } from "../questions/load/runs.ts";
import { runsAll } from "../support/sample.ts";

const PAGE = readFileSync(new URL("../../captures/plan-k3s.md", import.meta.url), "utf8");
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
  expect(causes[0].message).toContain("The gateway vpc does not let in 51820/udp");
});

test("an established tunnel does not hide a closed port", () => {
  expect(causesOf(after("server$ ufw allow 6443/tcp; ufw --force enable"))).toContain("firewall on server");
});

test("without WireGuard, check gives advice in place of port forwards", () => {
  const { findings } = check(HEALTHY.replace("flannel: wireguard", "flannel: vxlan"));
  const found = findings.find(({ cause }) => cause.code === "node-address")!;
  expect(found.advice).toContain("Set `flannel: wireguard`");
  expect(found.cause.remedies).toEqual([]);
  expect(findings.map(({ cause }) => cause.code)).not.toContain("no-listener");
});

test("the loss of the home leaves Traefik without endpoints for almost 6 minutes", () => {
  const at = ["5s lab$ cut net router"];
  const plan = { url: "http://203.0.113.10/", from: "client", rate: 1, duration: "7m", maxOutage: "6m", at };
  const result = createLab({ source: PAGE }).load(plan);
  expect(result.verdict).toBe("true");
  expect(result.failed).toBeGreaterThan(330);
  expect(JSON.stringify(result)).toContain("The Service kube-system/traefik has no endpoints");
});

test("a port forward on one of two home routers is enough", () => {
  const source = HEALTHY.replace(/like: aws-sg\n.*\n/, "like: home\n      hairpin: true\n");
  expect(causesOf(source.replace("public-ip: 203.0.113.10", "public-ip: 203.0.113.2"))).toEqual([]);
});

test("check finds the fragments of jumbo frames in WireGuard, and the MTU that avoids them", () => {
  const jumbo = (source: string) => source.replaceAll("0/24 }", "0/24, mtu: 9000 }");
  expect(check(jumbo(HEALTHY)).findings[0].cause.message).toContain("An MTU of 1420 fits flannel-wg");
  const fix = ["server", "a1", "a2"].map((node) => `${node}$ ip link set flannel-wg mtu 1420`);
  expect(causesOf(jumbo(after(fix.join("\n"))))).toEqual([]);
});

test("two sites may use the same subnet", () => {
  expect(causesOf(HEALTHY.replaceAll("192.168.1.", "172.31.0."))).toEqual([]);
});

if (runsAll())
  test("a site must not use the range of the pods", () => {
    const causes = causesOf(HEALTHY.replaceAll("192.168.1.", "10.42.0."));
    expect(causes).toEqual(["subnet-overlap on a1", "subnet-overlap on a2"]);
  });

function loadWith(failure: string) {
  const at = [`10s lab$ ${failure}`];
  const plan = { url: "http://203.0.113.10/", from: "client", rate: 1, duration: "90s", at };
  return runOf([], { ...createLab({ source: PAGE }).load(plan), failure });
}

test("an outage that an eviction may end is not called a single point of failure", () => {
  const runs = ["cut home router", "crash vpc", "crash server"].map(loadWith);
  const [text] = conclusionsOf(runs, 2000);
  expect(text).toContain("(no recovery within 80.0 s): crash vpc, crash server.");
  expect(text).toMatch(/--duration [78]m\): cut home router\./);
  expect(JSON.stringify(runs[0].outages)).not.toContain("node-address");
  expect(JSON.stringify(runs[0].outages)).toContain("The link of router to segment home is cut");
});
