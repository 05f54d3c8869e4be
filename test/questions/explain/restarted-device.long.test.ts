/** After the restart of a tunnel, a route on the gateway would also deliver the request, but outside the tunnel. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const gre = (host: number): string =>
  `ip link add t0 up type gre remote 10.${3 - host}.0.2; ip addr add 10.9.0.${host}/24 dev t0`;
const vxlan = (host: number): string =>
  `ip link add vx up type vxlan id 4 dev t0 remote 10.9.0.${3 - host} dstport 4789; ip addr add 10.8.0.${host}/24 dev vx`;

const labWith = (...lines: string[]) =>
  createLab({
    source: `---
segments: { west: { subnet: 10.1.0.0/24 }, east: { subnet: 10.2.0.0/24 } }
machines: { gw: { west: 10.1.0.1, east: 10.2.0.1, forward: true }, a: { west: 10.1.0.2 }, b: { east: 10.2.0.2 } }
---
\`\`\`console
${[`a$ ${gre(1)}`, `b$ ${gre(2)}`, "b$ whoami --port 80 &", ...lines].join("\n")}
\`\`\`
`,
  });
const explain = (...lines: string[]) => labWith(...lines).explain({ from: "a", to: "10.8.0.2:80" });

const ROUTE = "ip route add 10.8.0.0/24 dev t0";
const FLAP = ["b$ ip addr add 10.8.0.2/32 dev lo", `a$ ${ROUTE}; ip link set t0 down; ip link set t0 up`];

test("the route that a flap has removed is added again", () => {
  const { causes, fix } = explain(...FLAP);
  expect(causes).toMatchObject([{ code: "no-route", machine: "a" }]);
  expect(JSON.stringify(fix)).toContain("ip route replace 10.8.0.0/24 dev t0");
});

test("a flap is not blamed for a route that was deleted later", () => {
  const { causes } = explain(...FLAP, `a$ ${ROUTE}; ip route del 10.8.0.0/24`);
  expect(causes[0].message).toContain("worked before line 11");
});

test.each([
  ["a", 1],
  ["b", 2],
])("%s has lost the overlay above the tunnel", (machine, host) => {
  const { causes, fix } = explain(
    `a$ ${vxlan(1)}`,
    `b$ ${vxlan(2)}`,
    `${machine}$ ip link del t0; ${gre(host)}`,
  );
  expect(causes[0].message).toContain(`${machine} no longer has the tunnel \`vx type vxlan`);
  expect(fix?.verified).toBe(true);
});

test("as in Linux, only the main table loses the routes whose source was on the tunnel", () => {
  const routes = ["main", "7"].map(
    (table) => `a$ ip route add 10.7.0.0/24 dev eth0 src 10.9.0.1 table ${table}`,
  );
  const { stdout } = labWith(...routes, "a$ ip link del t0").shell(
    "a",
    "ip route show table all | grep 10.7",
  );
  expect(stdout).toBe("10.7.0.0/24 dev eth0 table 7 scope link src 10.9.0.1 \n");
});

test.each([
  ["ip link set eth0 down; ip link set eth0 up", "no longer has the route `default via 10.1.0.1"],
  ["ip route del default", "route"],
])("after `%s`, VXLAN lacks the route to its peer, and not an ARP reply", (change, message) => {
  const overlay = (host: number) => vxlan(host).replace(/t0 remote \S+/, `eth0 remote 10.${3 - host}.0.2`);
  const { causes, fix } = explain(`a$ ${overlay(1)}`, `b$ ${overlay(2)}`, `a$ ${change}`);
  expect(causes).toMatchObject([
    { code: "no-route", machine: "a", message: expect.stringContaining(message) },
  ]);
  expect(JSON.stringify(fix)).toContain("via 10.1.0.1");
});
