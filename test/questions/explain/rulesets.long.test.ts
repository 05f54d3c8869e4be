/** Rulesets with user chains, masks and deliberate blocks, in which a plausible correction is wrong. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

import { createLab } from "../../../src/library/create-lab.ts";

const read = (name: string) => readFileSync(new URL(`rulesets/${name}`, import.meta.url), "utf8");
const labOf = (name: string) =>
  createLab({ source: read(`${name}.md`), files: { "rules.v4": read("rules.v4") } });

test.each([
  ["chains-misread", "banned", "198.51.100.4:80", { file: "rules.v4", line: 7 }],
  ["mark-overwritten", "desk", "203.0.113.1:8080", { line: 19 }],
  ["lost-arp", "h1/c", "172.30.0.2:80", { message: expect.stringContaining("VXLAN device vx") }],
])("%s has its cause", (name, from, to, cause) => {
  expect(labOf(name).explain({ from, to }).causes).toContainEqual(expect.objectContaining(cause));
});

test.each([
  ["fix-closes-traffic", "app", "10.9.0.5:5432", "app", "10.8.0.5 5432", 0],
  ["guess-as-fix", "guest", "10.2.0.9:8080", "guest2", "10.2.0.9 22", 1],
])("in %s, the fix leaves another connection as it was", (name, from, to, other, server, status) => {
  const lab = labOf(name);
  const { fix } = lab.explain({ from, to });
  expect(fix!.verified).toBe(true);
  for (const { machine, command } of fix!.commands) lab.shell(machine, command);
  expect(lab.shell(other, `nc -z -w 2 ${server}`).status).toBe(status);
});
