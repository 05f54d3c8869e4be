/** Failing updates with `--update-order start-first` (swarmkit updater.go updateTask). */
import { expect, it } from "vitest";
import { managerLab } from "./manager-lab.ts";

/** Creates a service with two tasks that become healthy four seconds after they start. */
function service() {
  const lab = managerLab(1);
  const m1 = (command: string): string => lab.shell("m1", command).stdout;
  const health = "--health-cmd true --health-interval 4s --health-retries 1";
  const order = "--update-order start-first --update-monitor 60s";
  m1(`docker service create -d --name web --replicas 2 ${health} ${order} whoami; sleep 15`);
  const state = (): string => m1("docker service inspect web -f '{{.UpdateStatus.State}}'").trim();
  const tasks = "docker service ps web -f desired-state=running --format '{{.ID}} {{.CurrentState}}'";
  const running = (): string[] => m1(tasks).match(/^\w+(?= Running)/gm) ?? [];
  return { m1, state, running };
}

it("a slot that is being updated when the update pauses still loses its old task", () => {
  const { m1, state, running } = service();
  const old = running();
  m1("docker service update -d --force web; sleep 7");
  const [renewed, ...others] = running().filter((id) => !old.includes(id));
  expect(others).toEqual([]);
  m1(`docker kill $(docker ps -qf name=${renewed}); sleep 30`);
  expect(state()).toBe("paused");
  expect(running().map((id) => old.includes(id))).toEqual([false, false]);
});

it.each([
  ["pause", "paused"],
  ["continue", "updating"],
])(
  "a new task that never runs leaves the old one running (--update-failure-action %s)",
  (action, expected) => {
    const { m1, state, running } = service();
    const old = running();
    m1(`docker service update -d --update-failure-action ${action} --health-cmd false web; sleep 40`);
    expect(state()).toBe(expected);
    expect(running()).toEqual(old);
    expect(old).toHaveLength(2);
  },
);
