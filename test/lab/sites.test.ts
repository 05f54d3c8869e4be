/** Tests sites that are joined by NAT and WireGuard. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { LabFileRun, loadLabFile } from "../../src/lab/file/run.ts";
import { CommandTrace } from "../../src/lab/prompt/command-trace.ts";

const HOMES = `---
segments:
  west: { subnet: 192.168.1.0/24 }
  east: { subnet: 192.168.1.0/24 }
  net: { subnet: 203.0.113.0/24, latency: 150ms }
machines:
  r1: { west: 192.168.1.1, net: 203.0.113.2, nat: home }
  r2: { east: 192.168.1.1, net: 203.0.113.3, nat: home }
  a: { west: 192.168.1.20 }
  b: { east: 192.168.1.20 }
  hub: { net: 203.0.113.9 }
tunnels:
  wg0:
    type: wireguard
    peers: { hub: 10.99.0.1/24, a: 10.99.0.2/24, b: 10.99.0.3/24 }
    endpoints: { hub: "203.0.113.9:8472" }
---
`;

test("two sites can use one subnet", () => {
  const lab = createLab({ source: HOMES });
  expect(lab.shell("a", "ping -c1 10.99.0.3").status).toBe(0);
  expect(lab.shell("hub", "wg show wg0 endpoints").stdout).toMatch(/113\.2:.*\n.*113\.3:/);
});

test("an endpoint on flannel's port is an error of the lab file", () => {
  const source = HOMES.replace("113.9 }", "113.9, kubernetes: true }");
  expect(() => createLab({ source })).toThrow(/lab.md:16:.*UDP port 8472 is already in use on `hub`/);
});

test("a trace leaves out a packet that is already in the tunnel, and its reply", () => {
  const { live } = new LabFileRun(loadLabFile("lab.md", HOMES, null), { traces: true, recordRun: false });
  live.shell("b", "ping -c1 10.99.0.1 &");
  const trace = new CommandTrace(live.lab);
  const text = "ping -c1 10.99.0.1";
  trace.finish({ machine: "a", text, result: live.shell("a", text) });
  expect(trace.journeys().map(({ hops, replies }) => [hops[0].machine, replies[0].hops[0].machine])).toEqual([
    ["a", "hub"],
  ]);
});

const UPLINKS = `---
segments: { fibre: { subnet: 10.1.0.0/24 }, lte: { subnet: 10.2.0.0/24 }, wan: { subnet: 10.3.0.0/24 } }
machines:
  isp: { fibre: 10.1.0.1, lte: 10.2.0.1, wan: 10.3.0.1, forward: true }
  branch: { fibre: 10.1.0.2, lte: 10.2.0.2 }
  head: { wan: 10.3.0.2 }
tunnels:
  wg0: { type: wireguard, peers: { head: 10.9.0.1/24, branch: 10.9.0.2/24 }, endpoints: { head: "10.3.0.2:51820" } }
---
`;

test.each([
  ["ip route replace default via 10.2.0.1", "10.2.0.2"],
  [
    "ip addr flush dev eth0; ip addr add 10.1.0.7/24 dev eth0; ip route replace default via 10.1.0.1",
    "10.1.0.7",
  ],
])("WireGuard selects a new source after `%s`", (change, source) => {
  const lab = createLab({ source: UPLINKS });
  expect(lab.shell("branch", `${change}; ping -c1 -W1 10.9.0.1`).status).toBe(0);
  expect(lab.shell("head", "wg show wg0 endpoints").stdout).toContain(`${source}:`);
});

test("a persistent keepalive starts when the private key is set last", () => {
  const script = `ip link add wg1 up type wireguard; umask 077; wg genkey > key
    wg set wg1 peer $(wg genkey | wg pubkey) endpoint 10.3.0.2:1 persistent-keepalive 1
    wg show wg1 transfer | cut -f3; wg set wg1 private-key key; wg show wg1 transfer | cut -f3`;
  expect(createLab({ source: UPLINKS }).shell("branch", script).stdout).toBe("0\n148\n");
});
