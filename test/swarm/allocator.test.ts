/** Allocation of addresses, ports and pools: sequential, without immediate reuse, and always unique. */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { formatIp4, parseIp4 } from "../../src/engine/wire/address.ts";
import type { PortConfig } from "../../src/swarm/api/objects.ts";
import { PortAllocator } from "../../src/swarm/manager/allocator/port.ts";
import { globalPools, localPools, OrdinalSet, Subnet } from "../../src/swarm/network/ipam.ts";

describe("an ordinal set", () => {
  it("continues after the last allocation and wraps around", () => {
    const set = new OrdinalSet(1, 4);
    expect([set.allocate(true), set.allocate(true)]).toEqual([1, 2]);
    set.release(1);
    expect([set.allocate(true), set.allocate(true), set.allocate(true), set.allocate(true)]).toEqual([
      3, 4, 1, -1,
    ]);
  });

  it("never allocates an ordinal twice", async () => {
    const step = fc.record({ serial: fc.boolean(), release: fc.boolean(), pick: fc.nat(30) });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
        const set = new OrdinalSet(1, 20);
        const held = new Set<number>();
        for (const { serial, release, pick } of steps) {
          if (release) {
            set.release(pick);
            held.delete(pick);
            continue;
          }
          const taken = set.allocate(serial);
          expect(held.has(taken)).toBe(false);
          if (taken < 0) expect(held.size).toBe(20);
          else held.add(taken);
        }
      }),
    );
  });
});

describe("a subnet", () => {
  it("allocates every address except the network and broadcast addresses", () => {
    const subnet = new Subnet(parseIp4("10.0.1.0")!, 29);
    const all = Array.from({ length: 7 }, () => subnet.allocate(true)).map((addr) =>
      addr === null ? null : formatIp4(addr),
    );
    expect(all).toEqual([...[1, 2, 3, 4, 5, 6].map((n) => `10.0.1.${n}`), null]);
  });
});

describe("pools", () => {
  it("of a swarm are allocated sequentially as 10.0.N.0/24", () => {
    const pools = globalPools([], 24, false);
    const first = pools.allocate([])!;
    expect(formatIp4(first.addr)).toBe("10.0.0.0");
    expect(formatIp4(pools.allocate([])!.addr)).toBe("10.0.1.0");
  });

  it("of a machine start at 172.17.0.0/16 and skip overlapping subnets", () => {
    const pools = localPools(false);
    const taken = [{ addr: parseIp4("172.17.0.0")!, prefixLen: 16 }];
    expect(formatIp4(pools.allocate(taken)!.addr)).toBe("172.18.0.0");
  });
});

describe("published ports", () => {
  const port = (publishedPort: number, targetPort = 80): PortConfig => ({
    protocol: "tcp",
    targetPort,
    publishedPort,
    mode: "ingress",
  });

  it("are allocated from 30000 when unspecified, and stay with their service", () => {
    const ports = new PortAllocator();
    const first = ports.allocate([], [port(0)])!;
    expect(first[0].publishedPort).toBe(30000);
    expect(ports.allocate([], [port(0)])![0].publishedPort).toBe(30001);
    expect(ports.allocate(first, [port(0), port(8443)])!.map((p) => p.publishedPort)).toEqual([30000, 8443]);
  });

  it("are rejected as a whole if one is in use", () => {
    const ports = new PortAllocator();
    ports.allocate([], [port(8080)]);
    expect(ports.allocate([], [port(9090), port(8080)])).toBeNull();
    expect(ports.allocate([], [port(9090)])).not.toBeNull();
  });
});
