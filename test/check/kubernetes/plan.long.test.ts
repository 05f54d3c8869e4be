/** Tests that the plans for k3s last, and keep what the cluster had. */

import { expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { UNRECORDED } from "../../../src/questions/start.ts";
import { checkSource } from "../../questions/plan/judge.ts";
import { runsAll } from "../../support/sample.ts";
import { expectLastingPlan, type Shape, sourceOf } from "./plan-labs.ts";

const [CLOUD, HIDDEN, HOME] = [{ site: "a" }, { site: "b" }, { site: "c" }] as const;
const OPEN = ["6443/tcp", "8472/udp"];
const PAIR: Shape = { nodes: [CLOUD, HOME], cluster: "control-plane: n1", open: OPEN };

// `deployment.test.ts` tests these steps without the search.
test.runIf(runsAll())(
  "three servers enter a tunnel with their node IPs, and the agent gets their new URL",
  () => {
    const commands = expectLastingPlan({
      nodes: [CLOUD, CLOUD, CLOUD, HIDDEN],
      cluster: "control-plane: [n1, n2, n3]",
      open: ["51820/udp"],
      tunnels: `tunnels: { wg0: { type: wireguard, endpoints: { n1: "203.0.113.11:51820" },
      peers: { n1: 10.99.0.1/24, n2: 10.99.0.2/24, n3: 10.99.0.3/24, n4: 10.99.0.4/24 } } }`,
    });
    expect(commands).toContainEqual(expect.stringMatching(/^n4\$ .*server: https:\/\/10\.99\.0\.1:6443/));
    const afterRestarts = commands.filter((_, i) => commands[i - 1]?.endsWith("restart k3s)"));
    expect(afterRestarts).toEqual(
      ["n1", "n2", "n3"].map((name) => expect.stringContaining(`kubectl get node ${name} |`)),
    );
  },
);

test("a server behind NAT joins etcd through a new tunnel, at the node IPs", () => {
  const shape = { nodes: [CLOUD, CLOUD, HIDDEN], cluster: "control-plane: [n1, n2, n3]", open: OPEN };
  expect(expectLastingPlan(shape).join("\n")).toMatch(/AllowedIPs = [^']*10\.2\.0\.13\/32/);
});

// `deployment.test.ts` tests these steps without the search.
test.runIf(runsAll())("a narrow link gets a new flannel.1, and pods with volumes are not replaced", () => {
  const commands = expectLastingPlan({ ...PAIR, mtu: 1400 }).join("\n");
  expect(commands).toMatch(/n2\$ .*ip link del flannel\.1.*\nn2\$ .*systemctl restart k3s-agent/);
  expect(commands.match(/(?<=rollout restart )[^\s)]+/g)?.sort()).toEqual([
    "daemonset/web",
    "deployment/api",
  ]);
});

// `deployment.test.ts` tests these steps without the search.
test.runIf(runsAll())("without servers in the lab, no node gets an option of servers", () => {
  const commands = expectLastingPlan({ ...PAIR, cluster: "" }).join("\n");
  expect(commands).toContain("public-ip-overwrite=203.0.113.4");
  expect(commands).not.toMatch(/flannel-external-ip|advertise-address/);
});

test("the commands stop at a flag or a file that only the real machine has", () => {
  const source = sourceOf(PAIR);
  const lines = checkSource(source)
    .plan!.commands.filter(({ machine }) => machine === "n2")
    .map(({ command }) => command);
  const run = new LabFileRun(loadLabFile("lab.md", source), UNRECORDED);
  run.run();
  const shell = (line: string) => run.live.shell("n2", line);
  const path = "/etc/rancher/k3s/config.yaml.d/zz-meshwire.yaml";
  shell(`mkdir -p /etc/systemd/system $(dirname ${path}); echo mine > ${path}`);
  shell("echo 'ExecStart=k3s agent --token swordfish --server x' > /etc/systemd/system/k3s-agent.service");
  const flags = shell(lines.find((line) => line.includes("/etc/systemd/system/k3s*"))!);
  expect(flags).toMatchObject({ status: 1, stderr: expect.stringMatching(/--server\n/) });
  expect(flags.text).not.toContain("swordfish");
  expect(shell(lines.findLast((line) => line.includes(path))!).status).not.toBe(0);
  expect(shell(`cat ${path}`).stdout).toBe("mine\n");
});
