/** Two agents behind one NAT, with flannel over WireGuard. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";

const PING = "ping -c 1 -W 2 10.244.2.0";
const sourceWith = (agent: string): string => `---
kubernetes: { control-plane: server, flannel: wireguard }
segments:
  home: { subnet: 10.2.0.0/24 }
  net: { subnet: 203.0.113.0/24 }
machines:
  gw: { home: 10.2.0.1, net: 203.0.113.2, nat: aws-nat }
  server: { net: 203.0.113.11, kubernetes: true }
  a1: { home: 10.2.0.11, kubernetes: ${agent} }
  a2: { home: 10.2.0.12, kubernetes: ${agent} }
---
`;

test("explain names the endpoint that they share", () => {
  const lab = createLab({ source: sourceWith("{ public-ip: 203.0.113.2 }"), run: false });
  expect(lab.explain("a1", PING).causes[0].evidence[0]).toContain(
    "a1, a2 announce the same WireGuard endpoint",
  );
});

test("their private addresses work, as it advises", () => {
  const lab = createLab({ source: sourceWith("true") });
  for (const from of ["a1", "server"]) expect(lab.shell(from, PING).stdout).toContain("1 received");
});
