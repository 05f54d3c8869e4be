import { expect, test, vi } from "vitest";
import { Kernel } from "../../../src/engine/core/kernel.ts";
import { SkbPool } from "../../../src/engine/core/skb-pool.ts";
import { type NatOptions, SEC } from "../../../src/engine/index.ts";
import { Flow } from "../../../src/engine/nat-gateway/packet.ts";
import { PortAllocator } from "../../../src/engine/nat-gateway/ports.ts";
import { OUTBOUND } from "../../../src/engine/nat-gateway/session.ts";
import { SessionTable } from "../../../src/engine/nat-gateway/session-table.ts";
import { gatewaySettings } from "../../../src/engine/nat-gateway/settings.ts";
import { Sim } from "../../../src/engine/sim/sim.ts";
import { IPPROTO_TCP } from "../../../src/engine/wire/ipv4.ts";
import { TCP_ACK, TCP_RST } from "../../../src/engine/wire/tcp.ts";
import { Prng } from "../../../src/util/prng.ts";

/** A table without a network. */
function gateway(options: NatOptions) {
  const sim = new Sim();
  const kernel = new Kernel("gw", sim, new SkbPool(), new Prng(1, "gw"), []);
  const table = new SessionTable(kernel, gatewaySettings(options, { inside: new Map(), owners: new Map() }));
  const ports = new PortAllocator(table, new Prng(1, "ports"));
  const flow = Object.assign(new Flow(), { proto: IPPROTO_TCP, addr: 1, remoteAddr: 3 });
  function open(remotePort = 80) {
    flow.port++;
    flow.remotePort = remotePort;
    const publicPort = ports.select(flow, 2);
    if (typeof publicPort === "string") return publicPort;
    const ends = { proto: flow.proto, insideAddr: 1, insidePort: flow.port, publicAddr: 2, remoteAddr: 3 };
    return table.add({ ...ends, publicPort, remotePort }, true);
  }
  return { sim, kernel, table, open };
}

const limits = (size: number): [key: string, sharesPorts: boolean, NatOptions][] => [
  ["quota", true, { like: "aws-nat", quota: size }],
  ["quota", false, { like: "home", quota: size }],
  ["per-destination", true, { like: "aws-nat", "per-destination": size }],
  ["ports", true, { like: "aws-nat", ports: `1-${size}` }],
  ["ports", false, { like: "home", ports: `1-${size}` }],
];

test.each(limits(150))("%s (shared ports: %s) refuses exactly at its limit", (key, shares, options) => {
  const { sim, table, open } = gateway({ ...options, transitory: "60s", rest: ["5s", "2s", "1s"] });
  const random = new Prng(7, "ports");
  let refused = 0;
  for (let i = 0; i < 1500; i++) {
    sim.now += random.below(SEC / 8);
    const remotePort = 80 + random.below(2);
    const rivals = table
      .all()
      .filter((one) => one.holdsPort && (!shares || one.ends.remotePort === remotePort));
    const result = open(remotePort);
    expect(result === key).toBe(rivals.length === 150);
    if (typeof result === "string") refused++;
    else expect(rivals.some(({ ends }) => ends.publicPort === result.ends.publicPort)).toBe(false);
    const other = rivals.at(random.below(400));
    if (i % 10 === 0) other?.flush();
    else if (other?.isLive) other.track(OUTBOUND, i % 3 === 0 ? TCP_RST : TCP_ACK);
  }
  expect(refused).toBeGreaterThan(100);
});

test.each(limits(3000))(
  "%s (shared ports: %s) does not scan its sessions for each SYN",
  (key, _, options) => {
    const { kernel, table, open } = gateway(options);
    for (let i = 0; i <= 3000; i++) open();
    // Each reading of a session's timer calls this.
    const refresh = vi.spyOn(kernel.flowCache, "refresh");
    for (const session of table.all().slice(-100)) {
      session.flush();
      expect(open()).not.toBe(key);
      expect(open()).toBe(key);
    }
    expect(refresh.mock.calls.length / 200).toBeLessThan(300);
  },
);
