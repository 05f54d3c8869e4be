/** Shrinks each timeout and each table to a seeded value, and requires that setting as the cause. */
import { describe, expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { Prng } from "../../../src/util/prng.ts";
import { sampled, withFurther } from "../../support/sample.ts";
import { KUBERNETES, LAYOUTS, type Layout, PLAIN, SWARM, shrinksOf, sourceOf } from "./state-labs.ts";

const SEEDS = withFurther([1], [2]);

describe.each(LAYOUTS)("$name", (layout) => {
  describe.each(SEEDS)("seed %i", (seed) => {
    const prng = new Prng(seed, layout.name);
    const size = 2 + prng.below(6);
    const idleS = size + 2 + prng.below(10);
    const shrinks = shrinksOf(layout, size, idleS);
    // The layouts without a cluster have every setting, so the two orchestrators take turns.
    const turn = [SWARM, KUBERNETES].indexOf(layout);
    test.each(turn < 0 ? shrinks : sampled(shrinks, 2, turn))(
      "names $setting",
      ({ setup, command, machine, setting, value, hasFix }) => {
        const lab = createLab({ source: sourceOf(layout, setup), seed, run: false });
        const { causes, fix } = lab.explain("pc", command);
        expect(causes[0]?.message).toContain(setting);
        expect(causes[0].message).toMatch(new RegExp(`\\b${value}\\b`));
        expect(causes[0].machine).toBe(machine);
        if (hasFix) expect(fix?.verified).toBe(true);
      },
    );
  });
});

function messages(layout: Layout, setup: readonly string[], command: string): string {
  const { causes } = createLab({ source: sourceOf(layout, setup), run: false }).explain("pc", command);
  return causes.map(({ message }) => message).join("\n");
}

test.each([PLAIN, SWARM, KUBERNETES])("names a flush in $name", (layout) => {
  const setup = [`n1$ (sleep 2; ${layout.ipvs ?? ""}conntrack -F) &`];
  expect(messages(layout, setup, "curl -sS -m 9 10.1.0.1:30080/wait?s=5")).toContain(
    "flushed (conntrack -F)",
  );
});

test.each(["pc", "n1"])("blames no background traffic of %s", (machine) => {
  const setup = [`${machine}$ (while true; do curl -s -m 1 10.1.0.77; sleep 0.2; done) &`, "lab$ wait 1s"];
  expect(messages(PLAIN, setup, "curl -sS -m 5 10.1.0.1:30080/wait?s=9")).toMatch(
    /^The request arrived at n2/,
  );
});

describe("a proxy's own reason", () => {
  const haproxy = (mode: string, server: string) => [
    `n1$ printf 'listen web\\n mode ${mode}\\n bind :81\\n timeout connect 1s\\n timeout client 30s\\n timeout server 2s\\n server a ${server}\\n' >h.cfg`,
    "n1$ haproxy -D -f h.cfg",
    "lab$ wait 10.5s",
  ];
  const nginx = (config: string) => [
    `n1$ echo 'events {} ${config}' >/tmp/n.conf`,
    "n1$ nginx -c /tmp/n.conf",
  ];
  const http = (servers: string) =>
    nginx(
      `http { upstream u { ${servers} } server { listen 81; location / { proxy_pass http://u; proxy_read_timeout 2s; } } }`,
    );

  test.each([
    ["silent for 2 s (timeout server)", haproxy("tcp", "10.2.0.2:80")],
    ["Nothing listens on 82/tcp of n2", haproxy("http", "10.2.0.2:80 check port 82")],
    ["silent for 2 s (proxy_read_timeout)", http("server 10.2.0.2;")],
    [
      "silent for 2 s (proxy_timeout)",
      nginx("stream { server { listen 81; proxy_pass 10.2.0.2:80; proxy_timeout 2s; } }"),
    ],
  ])("is the cause: %s", (text, setup) => {
    expect(messages(PLAIN, setup, "curl -sS -m 9 10.1.0.1:81/wait?s=5")).toContain(text);
  });
});
