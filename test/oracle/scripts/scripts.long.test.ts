/** Compares scripts with the host's kernel. `npm run oracle -- scripts` runs further seeds. */
import { describe, expect, test } from "vitest";
import { requires } from "../../support/requires.ts";
import { OWN_GATEWAY, VXLAN_GROUP } from "./by-hand.ts";
import { generate, KINDS } from "./generate.ts";
import { differenceText, firstDifference, runEmulated, SCRIPT_NEEDS, type Script } from "./sides.ts";
import { DEFAULT_ROUTES, SITE } from "./site.ts";
import { EFFECTS, effectSteps } from "./sysctls.ts";

async function expectSame(script: Script, emulated = runEmulated(script)): Promise<void> {
  expect(emulated).toHaveLength(script.length);
  const difference = await firstDifference(script, emulated);
  expect(difference === null ? "" : differenceText(script, difference)).toBe("");
}

// A real script mostly waits for its timeouts.
describe.concurrent("as on the host's kernel", requires(...SCRIPT_NEEDS), () => {
  test.each(EFFECTS)("`all` and the interface combine in $name", (effect) => {
    const steps = effectSteps(effect);
    const script = [...SITE, DEFAULT_ROUTES, effect.setup ?? ":", ...steps];
    const emulated = runEmulated(script);
    // The probe must show the setting.
    expect(new Set(emulated.slice(-steps.length)).size).toBeGreaterThan(1);
    return expectSame(script, emulated);
  });

  test("VXLAN floods to its multicast group, and learns", requires("tcpdump"), () => {
    const emulated = runEmulated(VXLAN_GROUP);
    expect(emulated.join("")).toMatch(/> 01:00:5e:01:01:01.* ttl 1,/);
    return expectSame(VXLAN_GROUP, emulated);
  });

  test("a route via the host's own address is direct", () => expectSame(OWN_GATEWAY));

  test.each(KINDS)("a random script of the kind %s", (kind) => expectSame(generate(kind, 1)));
});
