/** Each further run of a stopped script goes on, or stops before it disrupts anything more. The last one repairs the cluster. */

import { describe, expect, test } from "vitest";
import { requires } from "../../support/requires.ts";
import { sampled, withFurther } from "../../support/sample.ts";
import { type Disturbance, InterruptedPlan } from "./interruptions.ts";
import { LABS, starter, storedLab } from "./scripts.ts";

test(
  "a plan that moves a swarm into a tunnel survives one disturbance of each kind",
  requires("coreutils"),
  async () => {
    const started = starter(storedLab("openssh"))();
    const plan = new InterruptedPlan(started);
    const advance = (title: string) =>
      plan.advance(started.steps.findIndex((one) => one.title.startsWith(title)) + 1);
    await advance("Test that the nodes reach");
    expect(await plan.withoutTunnel()).toMatch(/10.99.0.1 does not answer.*keeps no service stopped/s);
    await advance("Take all services");
    expect(await plan.disturb("an undone step")).toBe(true);
    await advance("On boss, hand, close");
    await plan.disturb("a reboot of another node");
    const removal = "iptables -t mangle -D INPUT -s 198.51.100.11 -p udp --dport 51820 -j ACCEPT";
    expect((await started.machines.type("boss", removal)).status).toBe(0);
    // Only the node that has rebooted needs its two rules again.
    expect(await plan.advance(plan.stepCount)).toMatch(
      /tunnel.\n {2}Skipped [^\n]*\n {2}Skipped [^\n]*\n\n.*is complete/s,
    );
  },
);

const FURTHER_LABS = LABS.filter((name) => name !== "slow-update");

// A new cluster for each step would repeat the whole plan each time, so one cluster gets a disturbance after every step.
describe.each(withFurther(["slow-update"], FURTHER_LABS))("the plan for %s", (name) => {
  const start = starter(storedLab(name));

  test.for(
    sampled<Disturbance>(["a reboot of the manager", "a reboot of another node", "an undone step"], 3),
  )("goes on after each step and %s", requires("coreutils"), async (disturbance, { annotate }) => {
    let plan = new InterruptedPlan(start());
    const outputs: (string | null)[] = [];
    const failures: string[] = [];
    let count = 0;
    for (let step = 1; step < plan.stepCount; step++) {
      await plan.advance(step).catch(async (error: Error) => {
        // A new cluster lets one run report every step that fails.
        count--;
        failures.push(`${error.message}\n${await plan.state()}`);
        plan = new InterruptedPlan(start());
        return plan.advance(step);
      });
      if (disturbance === "an undone step")
        outputs.push(await plan.withoutTunnel(), await plan.withoutPorts());
      if (await plan.disturb(disturbance)) count++;
    }
    expect(await plan.advance(plan.stepCount)).toContain("The plan is complete");
    await annotate(`${count} runs went on, and ${outputs.filter(Boolean).length} stopped safely`);
    expect(failures).toEqual([]);
  });
});
