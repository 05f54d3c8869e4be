/** The checks of ip_vs_ctl.c, and what each change does to servers, statistics and cached flows. */
import { expect, test, vi } from "vitest";
import { ipvsOf } from "../../../src/engine/ipvs/ip-vs.ts";
import {
  addDest,
  addService,
  type DestOptions,
  deleteDest,
  deleteService,
  editDest,
  editService,
} from "../../../src/engine/ipvs/ip-vs-ctl.ts";
import { peekDest, scheduleConn } from "../../../src/engine/ipvs/schedule.ts";
import type { ServiceOptions } from "../../../src/engine/ipvs/service.ts";
import { HZ } from "../../../src/engine/sim/timer-wheel.ts";
import { parseIp } from "../../../src/engine/wire/ip-address.ts";
import { router } from "../netfilter/router.ts";

const [VIP, SERVER, CLIENT] = [0x0a000101, 0x0a000202, 0x0a000102];
const KEY = { fwmark: 0, protocol: 6, addr: VIP, port: 80 };
const SERVICE: ServiceOptions = {
  scheduler: "rr",
  persistentSec: 0,
  netmask: -1,
  onePacket: false,
  shPort: false,
  shFallback: false,
};
const DEST: DestOptions = { weight: 1, method: 0, upperThreshold: 0, lowerThreshold: 0 };

function balancer(options: Partial<ServiceOptions> = {}) {
  const { ns, side } = router("true");
  const net = ipvsOf(ns);
  const service = addService(net, KEY, { ...SERVICE, ...options });
  const connect = (port: number) => scheduleConn(net, false, service, 6, CLIENT, port, VIP, 80);
  return { side, kernel: ns.kernel, net, service, connect };
}

test("a server is checked when it is added, and when it is edited", () => {
  const { net } = balancer();
  addDest(net, KEY, SERVER, 80, DEST);
  for (const [address, options, error] of [
    ["10.0.2.2", { weight: -1 }, "ERANGE"],
    ["10.0.2.2", { lowerThreshold: 1 }, "ERANGE"],
    ["fd00::1", {}, "EINVAL"],
  ] as const)
    for (const change of [addDest, editDest])
      expect(() => change(net, KEY, parseIp(address)!, 80, { ...DEST, ...options })).toThrow(
        expect.objectContaining({ code: error }),
      );
  expect(() => addDest(net, KEY, parseIp("fd00::1")!, 80, { ...DEST, method: 2 })).toThrow(
    "tunnelling with IPv6",
  );
  for (const address of ["10.0.2.255", "224.0.0.1"])
    expect(() => addDest(net, KEY, parseIp(address)!, 80, DEST)).toThrow();
});

test("each change invalidates the cached flows", () => {
  const { net, kernel } = balancer();
  const other = { ...KEY, port: 81 };
  const invalidate = vi.spyOn(kernel, "invalidateFlows");
  for (const change of [
    () => addService(net, other, SERVICE),
    () => editService(net, other, SERVICE),
    () => addDest(net, other, SERVER, 80, DEST),
    () => editDest(net, other, SERVER, 80, DEST),
    () => deleteDest(net, other, SERVER, 80),
    () => deleteService(net, other),
  ]) {
    invalidate.mockClear();
    change();
    expect(invalidate, String(change)).toHaveBeenCalled();
  }
});

test.each([
  [0, true],
  [1, false],
  [2, false],
  [3, true],
])("a server at its threshold of 2 accepts more after a change to %i: %s", (upperThreshold, accepts) => {
  const { net, connect } = balancer();
  addDest(net, KEY, SERVER, 80, { ...DEST, upperThreshold: 2 });
  for (const port of [1, 2]) connect(port);
  editDest(net, KEY, SERVER, 80, { ...DEST, upperThreshold });
  expect(connect(3) !== null).toBe(accepts);
});

test("a deleted server's statistics are paused until it is added again, and reset in a new service", () => {
  const { side, net, connect } = balancer();
  const dest = addDest(net, KEY, SERVER, 80, DEST);
  const published = (): number => {
    side.rest(3000);
    return dest.stats.read().conns;
  };
  connect(1);
  deleteDest(net, KEY, SERVER, 80);
  expect(published()).toBe(0);
  addDest(net, KEY, SERVER, 80, DEST);
  expect([published(), dest.available]).toEqual([1, true]);
  deleteService(net, KEY);
  const service = addService(net, KEY, SERVICE);
  addDest(net, KEY, SERVER, 80, DEST);
  expect([published(), dest.service === service]).toEqual([0, true]);
});

// Servers are scheduled from the newest to the oldest.
test.each([
  [1, 3, "3 2 1"],
  [1, 2, "3 1 3"],
  [2, 2, "3 2 1 3"],
  [3, 1, "3 2 1 3 2"],
])(
  "after %i connections and the removal of server %i, round robin continues: %s",
  (count, removed, expected) => {
    const { net, connect } = balancer();
    for (const port of [1, 2, 3]) addDest(net, KEY, SERVER, port, DEST);
    const chosen = Array.from({ length: count + 2 }, (_, i) => {
      if (i === count) deleteDest(net, KEY, SERVER, removed);
      return connect(100 + i)!.dport;
    });
    expect(chosen.join(" ")).toBe(expected);
  },
);

test.each([
  ["lc", [1, 9], [1, 1], 1],
  ["wlc", [1, 9], [1, 1], 2],
  ["wlc", [2, 3], [1, 2], 1],
  ["sed", [2, 3], [0, 0], 2],
  ["sed", [4, 7], [0, 1], 1],
  ["sed", [2, 5], [0, 1], 2],
  ["nq", [2, 5], [0, 1], 1],
  ["nq", [1, 5], [1, 2], 2],
  ["fo", [1, 2], [0, 9], 2],
  ["ovf", [1, 2], [0, 2], 2],
  ["ovf", [1, 2], [0, 3], 1],
] as const)(
  "%s with the weights %j and the active connections %j selects server %i",
  (scheduler, weights, active, expected) => {
    const { net, connect } = balancer({ scheduler });
    for (const i of [1, 0])
      addDest(net, KEY, SERVER, i + 1, { ...DEST, weight: weights[i] }).activeConns = active[i];
    expect(connect(1)!.dport).toBe(expected);
  },
);

test("source hashing finds no fallback among drained servers, and no choice is predicted with persistence", () => {
  const { net, service, connect } = balancer({ scheduler: "sh", shFallback: true });
  addDest(net, KEY, SERVER, 80, { ...DEST, weight: 0 });
  expect(connect(1)).toBeNull();
  editDest(net, KEY, SERVER, 80, DEST);
  const predicts = (port: number): boolean => peekDest(net, false, service, 6, CLIENT, 1, VIP, port) !== null;
  expect([80, 81].map(predicts)).toEqual([true, false]);
  editService(net, KEY, { ...SERVICE, persistentSec: 1 });
  expect(predicts(80)).toBe(false);
});

test("the server, its service and the totals count a connection, in the period in which it starts", () => {
  const { side, net, service, connect } = balancer();
  const all = [addDest(net, KEY, SERVER, 80, DEST).stats, service.stats, net.totals];
  const published = (): number[] => all.map((stats) => stats.read().conns);
  connect(1);
  side.rest(3000);
  connect(2);
  expect(published()).toEqual([1, 1, 1]);
  side.rest(2000);
  expect(published()).toEqual([2, 2, 2]);
});

test("a removed connection releases its template and its server, and its record is used again", () => {
  const { net, connect } = balancer({ persistentSec: 9 });
  addDest(net, KEY, SERVER, 80, DEST);
  const conn = connect(1)!;
  const template = conn.control!;
  net.conns.expire(conn);
  expect([template.controlled, conn.dest, conn.isUsed]).toEqual([0, null, false]);
  expect(connect(2)).toMatchObject({ id: conn.id, cport: 2, timeout: 3 * HZ });
});

test("the deletion of a service leaves the others, and a mark overrides the address and port", () => {
  const { net, service } = balancer();
  for (const other of [{ port: 81 }, { protocol: 17 }, { fwmark: 7 }]) {
    const key = { ...KEY, ...other };
    const added = addService(net, key, SERVICE);
    expect(net.find(key)).toBe(added);
    deleteService(net, key);
    expect(net.find(key)?.key).toBeUndefined();
    expect(net.find(KEY)).toBe(service);
    expect(net.services.map((one) => one.key)).toEqual([KEY]);
  }
});
