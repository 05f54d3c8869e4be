/** Runs the scripts of the stored labs with the real sh: interrupted, with pauses, and on clusters that differ. */

import { spawnSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { expectRepaired, LABS, starter, storedLab } from "../../repair/plan/scripts.ts";
import { Operator } from "../../rig/plan/operator.ts";
import { clusterText } from "../../support/cluster.ts";
import { requires } from "../../support/requires.ts";
import { runsAll, sampleSize } from "../../support/sample.ts";
import { expectProven } from "../../truth/plans/proven.ts";

const STATE = "find /var/lib/meshwire; iptables -S; iptables -t mangle -S; docker ps -q";

/** These have a move, a forward and a smaller MTU. `truth/plans/replay.long.test.ts` replays the other kinds of step. */
const USUAL = ["private-manager", "missing-forward", "wan-mtu"];

describe.each(runsAll() ? LABS : USUAL)("the script for %s", (name) => {
  const start = starter(storedLab(name));
  // Each interruption starts the script again, so CI interrupts most scripts only once.
  const callsPerInterruption = sampleSize(name === "private-manager" ? 12 : Number.POSITIVE_INFINITY, 1);

  test("has only steps that have run, or are marked as unproven", () => expectProven(start().steps));

  test("passes shellcheck", requires("shellcheck"), () => {
    expect(spawnSync("shellcheck", ["-"], { input: start().script, encoding: "utf8" })).toMatchObject({
      stdout: "",
      status: 0,
    });
  });

  test("repairs the cluster after interruptions and pauses, and prints no token", {
    // With an interruption after every step, the script starts again dozens of times.
    ...requires("coreutils"),
    timeout: sampleSize(300_000, 1_200_000),
  }, async () => {
    const started = start();
    const { machines, operator } = started;
    const seen = new Set<string>();
    operator.afterCall = async (machine, commands) => {
      const key = `${machine} ${/^(?:check|ensure|once) \S+/m.exec(commands)}`;
      if (seen.has(key)) return false;
      seen.add(key);
      if (/docker (node|swarm) /.test(commands)) await machines.wait(20);
      return (seen.size - 4) % callsPerInterruption === 0;
    };
    const runs = [await operator.run(0)];
    while (runs.at(-1)!.text.includes("Connection closed")) runs.push(await operator.run(0));
    expect(runs.length).toBeGreaterThan(1);
    expect(runs.at(-1)!.status, runs.at(-1)!.text).toBe(0);
    expect(runs.at(-1)!.text).toContain("Test the overlay");
    expect(runs.at(-1)!.text).toContain("Only nodes have called the published ports");
    const backups = runs.at(-1)!.text.match(/\S+(?=:\/var\/lib\/docker\/swarm-backup)/g) ?? [];
    const managers = started.deployment.members.filter((one) => one.isManager && one.state !== "absent");
    expect(backups).toEqual(started.script.includes("save_raft") ? managers.map((one) => one.name) : []);
    expect(runs.map(({ text }) => text).join()).not.toContain("SWMTKN");
    await expectRepaired(started);
    const { live } = started.trial.run;
    const state = () => started.nodes.map((node) => live.shell(node, STATE).stdout).join();
    const repaired = state();
    expect(repaired).not.toContain("/var/lib/meshwire/");
    const again = await operator.run(0);
    expect(again.text).toContain(
      started.disruptions.length > 0 ? "has already been applied" : "The plan is complete",
    );
    expect(state()).toBe(repaired);
  });

  test(
    "stops at a service that the lab lacks, or at a gateway that stays closed",
    requires("coreutils"),
    async () => {
      const { trial, machines, script, disruptions } = start();
      const manager = trial.deployment()!.members[0].name;
      await machines.type(manager, "docker service create -d --name extra -p 9099:80 whoami");
      const { status, text } = await new Operator(machines, { script, manual: [] }).run(0);
      expect(status).toBe(1);
      if (disruptions.length === 0) expect(text).toMatch(/GATEWAY +ACTION.*does not reach/s);
      else
        expect(text).toMatch(
          /^(?!.*Record the progress).*Only the cluster has the replicated service extra/s,
        );
    },
  );
});

describe("a script that disrupts nothing", () => {
  const start = starter(clusterText({ commands: ["n2$ sysctl -w net.ipv4.ip_forward=0"] }));

  test(
    "repairs a fault that has returned, and fails while the published port does",
    requires("coreutils"),
    async () => {
      const started = start();
      const { operator, machines } = started;
      expect((await operator.run()).status).toBe(0);
      await machines.type("n2", "sysctl -w net.ipv4.ip_forward=0");
      expect((await operator.run()).status).toBe(0);
      await expectRepaired(started);
      await machines.type("n2", "iptables -t nat -F DOCKER-INGRESS");
      expect(await operator.run()).toMatchObject({
        status: 1,
        text: expect.stringContaining("n2 still does not forward"),
      });
    },
  );

  test("changes no machine if one has another address", requires("coreutils"), async () => {
    const { operator, machines } = start();
    await machines.type("n2", "ip addr flush dev eth0");
    expect((await operator.run()).text).toMatch(/Only the lab has the address.*has changed nothing/s);
  });
});
