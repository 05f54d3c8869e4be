/** The main test of the search for repairs: what it may change, and how narrow its rules are. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { ownerOfMachine } from "../../src/inspect/failure/machine-owner.ts";
import { runLab } from "../check/mutants/clusters.ts";
import { block, dropVxlan, PUBLIC, routedSwarm } from "./labs.ts";

test("guesses who owns each machine, unless the lab file says it", () => {
  const { lab } = runLab(`---
segments: { lan: { subnet: 10.1.0.0/24 }, net: { subnet: 203.0.113.0/24 }, far: { subnet: 198.51.100.0/24 } }
machines:
  home: { lan: 10.1.0.1, net: 203.0.113.2, nat: home }
  cloud: { lan: 10.1.0.2, net: 203.0.113.3, nat: aws-nat }
  inner: { lan: 10.1.0.3, forward: true }
  rented: { lan: 10.1.0.4, forward: true, owner: provider }
  isp: { net: 203.0.113.1, far: 198.51.100.1, forward: true }
  client: { net: 203.0.113.7 }
  user-portal: { net: 203.0.113.8 }
  laptop: { net: 203.0.113.9, owner: me }
---
${block(["user-portal$ whoami --port 80 &", "lab$ wait 1s"])}`);
  const mine = [...lab.machines.keys()].filter((name) => ownerOfMachine(lab, name) === "me");
  expect(mine).toEqual(["home", "inner", "user-portal", "laptop"]);
  expect(ownerOfMachine(lab, "client")).toBe("visitor");
});

test("the key owner has three values, and a segment can still have that name", () => {
  const source = (segment: string, keys: string) =>
    `---\nsegments: { ${segment}: { subnet: 10.1.0.0/24 } }\nmachines: { a: { ${keys} } }\n---\n`;
  expect(() => runLab(source("lan", "lan: 10.1.0.1, owner: us"))).toThrow("expected me, provider or visitor");
  expect(runLab(source("owner", "owner: 10.1.0.1")).lab.spec.machines[0].nics).toHaveLength(1);
});

test("a plan admits only the peers to VXLAN", () => {
  const lab = createLab({ source: routedSwarm(PUBLIC, [dropVxlan("n2", "INPUT")]) });
  const { plan } = lab.check();
  expect(plan).toMatchObject({ status: "verified", disruptions: [], breaks: [] });
  expect(new Set(plan.opens.flatMap(({ ports }) => ports))).toEqual(new Set(["8080"]));
  expect(plan.commands[0]).toEqual({
    machine: "n2",
    command: expect.stringMatching(/^iptables -I INPUT .*-s 203\.0\.113\.11 .*4789 -j ACCEPT$/),
  });
});

test("a plan changes no provider's router", () => {
  const source = routedSwarm(PUBLIC, ["router$ iptables -A FORWARD -p udp -j DROP"]);
  const { plan, causes } = createLab({ source }).check();
  expect(plan).toMatchObject({ status: "impossible", advice: expect.stringContaining("Ask the provider") });
  expect(causes.flatMap(({ fix }) => fix?.commands ?? [])).toEqual([]);
});
