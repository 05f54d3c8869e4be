/** Task placement and scale-down order, as in SwarmKit's scheduler and replicated orchestrator. */
import { beforeEach, expect, it } from "vitest";
import type { LabHandle } from "../../src/index.ts";
import { managerLab } from "./manager-lab.ts";

let lab: LabHandle;
const sh = (command: string): string => lab.shell("m1", command).stdout;
const wanted = (name: string, format: string): string[] =>
  sh(`docker service ps -f desired-state=running --format '${format}' ${name}`).trim().split("\n").sort();

beforeEach(() => {
  lab = managerLab(1, 2);
});

it("a task's reservation is released when it exits, not when it is asked to stop", () => {
  const all = sh("docker node inspect -f '{{.Description.Resources.MemoryBytes}}' w1").trim();
  const create = `docker service create -d --constraint node.hostname==w1 --reserve-memory ${all}`;
  sh(`${create} --name slow --stop-grace-period 30s busybox sleep 1d; sleep 5`);
  sh(`docker service scale -d slow=0; ${create} --name next whoami; sleep 20`);
  expect(wanted("next", "{{.Error}}")[0]).toContain("no suitable node");
  sh("sleep 20");
  expect(wanted("next", "{{.CurrentState}}")[0]).toMatch(/^Running /);
});

it("scaling down removes an unassigned task first, then one from the busiest node", () => {
  sh("docker node update --availability pause w1; docker node update --availability pause w2");
  sh("docker service create -d --name s --replicas 3 --replicas-max-per-node 2 whoami; sleep 5");
  const [waiting] = wanted("s", "{{.Node}} {{.Name}}");
  expect(waiting).toMatch(/^ ?s\.\d$/);
  sh("docker service scale -d s=2; sleep 5");
  expect(wanted("s", "{{.Node}}")).toEqual(["m1", "m1"]);
  sh("docker node update --availability active w1; docker service scale -d s=3; sleep 5");
  sh("docker service scale -d s=2; sleep 5");
  expect(wanted("s", "{{.Node}}")).toEqual(["m1", "w1"]);
});

it.each([
  ["node.labels.role", ["m1", "m1", "m1", "m1", "m1", "m1"]],
  ["node.role", ["m1", "m1", "m1", "m1"]],
])("placement preferences spread only by labels: spread=%s", (descriptor, atManager) => {
  sh("docker node update --label-add role=manager m1");
  sh(`docker service create -d --name s --replicas 12 --placement-pref spread=${descriptor} whoami; sleep 8`);
  expect(wanted("s", "{{.Node}}").filter((node) => node === "m1")).toEqual(atManager);
});
