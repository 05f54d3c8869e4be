/** Tests that the plans for k3s last, and keep what the cluster had. */

import { expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { UNRECORDED } from "../../../src/repair/trial/settle.ts";
import { checkSource } from "../../repair/plan/judge.ts";
import { expectLastingPlan, type Shape, sourceOf } from "./plan-labs.ts";

const [CLOUD, HIDDEN, HOME] = [{ site: "a" }, { site: "b" }, { site: "c" }] as const;
const OPEN = ["6443/tcp", "8472/udp"];
const PAIR: Shape = { nodes: [CLOUD, HOME], cluster: "control-plane: n1", open: OPEN };

test("a server behind NAT joins etcd through a new tunnel, at the node IPs", () => {
  const shape = { nodes: [CLOUD, CLOUD, HIDDEN], cluster: "control-plane: [n1, n2, n3]", open: OPEN };
  expect(expectLastingPlan(shape).join("\n")).toMatch(/AllowedIPs = [^']*10\.2\.0\.13\/32/);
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
