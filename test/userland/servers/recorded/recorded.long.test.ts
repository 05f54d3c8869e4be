/**
 * Compares the segments that the proxies send with recordings of HAProxy 2.6.12 and nginx 1.22.1 (Debian 12) and of
 * Traefik 3.7.1, which ran the same scenarios in network namespaces. scenario.ts describes the files.
 */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { runScenario, scenariosOf } from "./scenario.ts";

describe.each(["haproxy", "nginx", "traefik"] as const)("%s", (program) => {
  test.each(scenariosOf(readFileSync(new URL(`${program}.txt`, import.meta.url), "utf8")))(
    "$title",
    (scenario) => {
      const { sent, notes } = runScenario(program, scenario);
      expect(sent).toEqual(scenario.values("sent"));
      expect(notes).toEqual([]);
    },
  );
});
