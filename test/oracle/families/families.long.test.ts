/** Runs every match and target in both families, and compares frames, counters and conntrack with the host's kernel. */
import { describe, expect, test, vi } from "vitest";
import { MATCHES } from "../../../src/engine/netfilter/xt/matches.ts";
import { TARGETS } from "../../../src/engine/netfilter/xt/targets.ts";
import { LiveLab } from "../../../src/lab/live/live-lab.ts";
import { requires } from "../../support/requires.ts";
import { BARE_MACHINE, MACHINE } from "../bare-machine.ts";
import { MeshSide } from "../mesh-side.ts";
import { namespacePool, REQUIREMENTS, RealSide } from "../real-side.ts";
import { commandOf, expand, observe, routerCase } from "./router.ts";
import { MATCH_ROWS, OPAQUE_ROWS, TARGET_ROWS, UNCOMPARED_ROWS, UNTRACKED_ROWS } from "./table.ts";

test("each extension of ip6tables has a row", () => {
  const text = expand(6, [UNTRACKED_ROWS, MATCH_ROWS, TARGET_ROWS, UNCOMPARED_ROWS, OPAQUE_ROWS].join());
  const names = [...MATCHES, ...TARGETS]
    .filter(({ family }) => family === "both" || family === "ip6")
    .map(({ name }) => name);
  expect(names.filter((name) => !new RegExp(`-[mj] ${name}\\b`).test(text))).toEqual([]);
});

test.each(OPAQUE_ROWS)("%s is not modelled for IPv6", (rule) => {
  const live = new LiveLab({ ...BARE_MACHINE, seed: 1, ipv6: true }, new Map(), false);
  const note = vi.spyOn(live.lab.machine(MACHINE).kernel.notes, "omit");
  live.shell(MACHINE, expand(6, commandOf(rule)));
  expect(note).not.toHaveBeenCalled();
  live.shell(MACHINE, "nc -z -w 1 ::1 21");
  expect(note.mock.calls[0][0].what).toMatch(/-[mj] \w+ for IPv6/);
});

/** Linux stops tracking when the last rule that needs it is deleted, and meshwire does not. */
const KEEP_TRACKING = "-m state --state NEW";

describe.each([4, 6] as const)("IPv%i", (family) => {
  const groups = [
    UNTRACKED_ROWS,
    MATCH_ROWS,
    ...TARGET_ROWS.map((row) => [...row.split("; "), KEEP_TRACKING]),
  ].map((rules) => rules.map((rule) => expand(family, rule)).filter(Boolean));

  test("each rule meets packets, and none leaks", () => {
    const mesh = new MeshSide(routerCase(family), 1);
    mesh.query("r", ["nfacct add a"]);
    for (const rules of [...groups, UNCOMPARED_ROWS]) {
      const idle = observe(mesh, family, rules).counters.filter((line) => line.startsWith("[0:"));
      expect(idle, idle.join("\n")).toHaveLength(rules.filter((rule) => rule.endsWith("# none")).length);
    }
    mesh.close();
  });

  test("the real kernel agrees", requires(...REQUIREMENTS, "ipset"), async () => {
    const mesh = new MeshSide(routerCase(family), 1);
    const real = new RealSide(routerCase(family));
    try {
      for (const rules of groups)
        expect.soft(observe(mesh, family, rules), rules[0]).toEqual(observe(real, family, rules));
    } finally {
      real.close();
      await namespacePool.destroyReleased();
    }
  });
});
