/** Tests `meshwire new --site`. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { PRESET_NAMES } from "../../src/engine/nat-gateway/presets.ts";
import { readCapture } from "../../src/engine/pcap/read-capture.ts";
import { CLUSTERS } from "../../src/generate/sites/clusters.ts";
import { type SitesOptions, sitesLab } from "../../src/generate/sites/lab-text.ts";
import { evidenceText } from "../../src/inspect/failure/mismatch.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { freshStartCommand } from "../../src/repair/plan/fresh-start.ts";
import { meshwire } from "../cli/in-process.ts";
import { tempDirectory } from "../cli/program.ts";
import { sampled } from "../support/sample.ts";

const directory = tempDirectory();
/** In a TCP segment over Ethernet and IPv4. */
const DESTINATION_PORT_AT = 36;

function play(options: SitesOptions, traces = false): LabFileRun {
  const run = new LabFileRun(loadLabFile("lab.md", sitesLab("lab", options), null), {
    traces,
    recordRun: false,
  });
  run.run();
  expect(run.results.filter(({ ok }) => ok === false)).toEqual([]);
  return run;
}

describe.each(["swarm", "k3s"] as const)("%s", (cluster) => {
  test.each(
    sampled(
      [
        ["direct", "aws-sg:2,azure-vm,public,home"],
        ["wireguard", "cgnat,pfsense:2,gcp-firewall"],
        ["ipsec", "cgnat,aws-sg,azure-nat"],
      ] as const,
      2,
      Number(cluster === "k3s"),
    ),
  )("works %s across %s", (connect, sites) => {
    const run = play({ site: [sites], cluster, connect }, true);
    expect(run.results.at(-1)!.result.text).toContain("Hostname: ");
    const [first] = readCapture(run.live.captures[0].pathPcapng()).frames;
    expect(Buffer.from(first.bytes).readUInt16BE(DESTINATION_PORT_AT)).toBe(CLUSTERS[cluster].entrance);
    expect(checkLab(run.live.lab).findings.map(evidenceText)).toEqual([]);
  });

  test.each(["direct", "wireguard"] as const)("runs %s, although no site can be called", (connect) => {
    const run = play({ site: ["cgnat", "aws-nat"], cluster, connect });
    expect(run.results.at(-1)!.result.text).toContain("timed out");
  });

  test.each(["direct", "wireguard"] as const)(
    "is a valid and narrow file %s, for every gateway",
    (connect) => {
      for (const kind of [...PRESET_NAMES, "azure-vm", "public"]) {
        const text = sitesLab("lab", { site: [`${kind}:25`, kind], cluster, connect });
        // A rule's list of sources cannot be broken.
        expect(text.replaceAll(/-s \S+/g, "")).not.toMatch(/.{81}/);
        expect(() => loadLabFile("lab.md", text, null)).not.toThrow();
      }
    },
  );
});

test.each(["direct", "wireguard"] as const)(
  "a stranger reaches only the published port, %s and after a reboot",
  (connect) => {
    const { live } = play({ site: ["aws-sg,pfsense,public"], cluster: "swarm", connect });
    for (const command of ["crash c1", "boot c1", "wait 60s"]) live.shell("lab", command);
    const counted = "iptables -t security -I INPUT -s 203.0.113.250";
    const targets = { a1: "203.0.113.11", b1: "203.0.113.3", c1: "203.0.113.13" };
    for (const [node, address] of Object.entries(targets)) {
      live.shell(node, counted);
      live.shell("client", `nc -z -w 1 ${address} ${node === "a1" ? 2377 : 7946}`);
      for (const port of connect === "direct" ? [4789, 7946] : [4789, 7946, 51820])
        live.shell("client", `echo x | nc -u -w 1 ${address} ${port}`);
      expect(live.shell(node, "iptables-save -c -t security").stdout).toContain(
        "[0:0] -A INPUT -s 203.0.113.250",
      );
      expect(live.shell("client", `curl -sS -m 5 ${address}:8080`).stdout).toContain("Hostname: ");
    }
  },
);

test("each file is one guarded here-document, also that of a hub with many peers", () => {
  const text = sitesLab("lab", { site: ["public,cgnat:125"], cluster: "k3s", connect: "wireguard" });
  const { commands } = loadLabFile("lab.md", text, null).labFile;
  const writes = commands.filter((one) => one.text.includes("cat >"));
  expect(writes).toHaveLength(4 * 126);
  for (const one of writes) expect(one.text).toMatch(/set -C; cat > \S+ <<'?EOF'?\n.*\nEOF$/s);
});

test("the pods of a k3s server that is alone behind a router reach the API server", () => {
  const { live } = play({ site: ["home,public"], cluster: "k3s", connect: "direct" });
  expect(checkLab(live.lab).findings.map(evidenceText)).toEqual([]);
});

test("k3s follows its tunnel through a restart, a stop and a reboot", () => {
  const { live } = play({ site: ["aws-sg,home"], cluster: "k3s", connect: "wireguard" });
  const tunnel = (node: string, verb: string) => [node, `systemctl ${verb} wg-quick@wg-mesh`];
  for (const events of [
    [tunnel("a1", "restart")],
    [tunnel("b1", "stop"), ["lab", "wait 60s"], tunnel("b1", "start")],
    ["crash a1", "boot a1"].map((event) => ["lab", event]),
  ]) {
    for (const [machine, command] of events) expect(live.shell(machine, command).status).toBe(0);
    live.shell("lab", "wait 60s");
    expect(checkLab(live.lab).findings.map(evidenceText)).toEqual([]);
  }
});

test.each(["aws-sg", "public"])("%s admits a home at its next public address", (kind) => {
  const { live } = play({ site: [kind, "home"], cluster: "swarm", connect: "wireguard" });
  const renumber = "ip addr flush dev eth1 && ip addr add 203.0.113.99/24 dev eth1";
  expect(live.shell("gw-b", renumber).status).toBe(0);
  for (const command of ["nat gw-b flush", "wait 60s"]) live.shell("lab", command);
  expect(live.shell("a1", "wg show wg-mesh endpoints").stdout).toContain("203.0.113.99:");
  expect(checkLab(live.lab).findings.map(evidenceText)).toEqual([]);
});

test("a direct lab names the command for the same sites with a tunnel", () => {
  const site = ["aws-sg:2,gcp-firewall,azure-vm,cgnat,home:3"];
  const commandOf = (connect: SitesOptions["connect"]) =>
    freshStartCommand(loadLabFile("lab.md", sitesLab("lab", { site, cluster: "k3s", connect }), null));
  expect(commandOf("direct")).toBe(
    "npx meshwire new wireguard.md --site aws-sg:2 --site gcp-firewall:1 --site azure-vm:1 --site cgnat:1 --site home:3 --cluster k3s --connect wireguard",
  );
  expect(commandOf("wireguard")).toBeNull();
});

const DESIGNS = [
  "direct --site aws-sg:2,public",
  "direct --site aws-sg,home",
  "direct --site gcp-firewall:2,aws-sg:2",
  "direct --site azure-vm:2,pfsense",
  "wireguard --site aws-sg:2,cgnat",
  "ipsec --site gcp-firewall,aws-nat",
].flatMap((design) => ["k3s", "swarm"].map((cluster) => `--cluster ${cluster} --connect ${design}`));

test.each(["--template swarm", "--template sites", ...sampled(DESIGNS, 3)])(
  "the lab of `new %s` passes the advised command, and `check`",
  async (options) => {
    const file = `${options.replaceAll(/\W+/g, "_")}.md`;
    const made = await meshwire(directory, ["new", file, ...options.split(" ")]);
    const advised = /npx meshwire (.*)\n$/.exec(made.stdout)![1];
    for (const command of new Set([advised, `check ${file}`])) {
      const { status, stdout } = await meshwire(directory, command.split(" "));
      expect(status, stdout).toBe(0);
    }
  },
);

test("a lab with a tunnel runs the engine of its profile", () => {
  const { live } = play({ site: ["aws-sg,home"], cluster: "swarm", connect: "wireguard" });
  expect(live.shell("a1", "docker version --format {{.Server.Version}}").stdout).toBe("29.7.2\n");
});

test.each([
  ["--site hom:2 --site home", "did you mean `home`?"],
  ["--site home:0 --site home", "expected a number of nodes"],
  ["--site home:2", "2 to 9 sites"],
  ["--site home:200 --site home", "at most 200 nodes"],
  ["--cluster k3s", "--cluster needs the sites"],
  ["--site home,home --template sites", "cannot be used with"],
])("%s is an error", async (options, message) => {
  const { status, stderr } = await meshwire(directory, ["new", "bad.md", ...options.split(" ")]);
  expect(stderr).toContain(message);
  expect([status, existsSync(join(directory, "bad.md"))]).toEqual([2, false]);
});
