/** IPVS's tables without packets: lookups, thresholds, reuse, removal and settings. */
import { expect, test } from "vitest";
import { NF_INET_FORWARD } from "../../../src/engine/core/hooks.ts";
import { SCHEDULERS } from "../../../src/engine/core/ipvs-schedulers.ts";
import { Kernel } from "../../../src/engine/core/kernel.ts";
import { SkbPool } from "../../../src/engine/core/skb-pool.ts";
import { ipv4Init } from "../../../src/engine/ipv4/ipv4-init.ts";
import { endOf, recordEnd } from "../../../src/engine/ipvs/conn-history.ts";
import { isPortReuse, setState } from "../../../src/engine/ipvs/conn-update.ts";
import { ipvsOf } from "../../../src/engine/ipvs/ip-vs.ts";
import { gatherFragments } from "../../../src/engine/ipvs/ip-vs-core.ts";
import {
  addDest,
  addService,
  type DestOptions,
  deleteDest,
  editDest,
  ipvsInit,
} from "../../../src/engine/ipvs/ip-vs-ctl.ts";
import { stateName } from "../../../src/engine/ipvs/ip-vs-proto.ts";
import { peekDest, scheduleConn } from "../../../src/engine/ipvs/schedule.ts";
import {
  IP_VS_CONN_F_DROUTE,
  IP_VS_CONN_F_MASQ,
  type ServiceOptions,
} from "../../../src/engine/ipvs/service.ts";
import { ipvsSysctls } from "../../../src/engine/ipvs/sysctl.ts";
import { ip6 } from "../../../src/engine/packet/build.ts";
import { encode } from "../../../src/engine/packet/encode.ts";
import { SEC, Sim } from "../../../src/engine/sim/sim.ts";
import { Prng } from "../../../src/util/prng.ts";

const [VIP, SERVER, CLIENT] = [0x0a000001, 0x0a000002, 0x0a000009];
const KEY = { fwmark: 0, protocol: 6, addr: VIP, port: 80 };
const SERVICE: ServiceOptions = {
  scheduler: "rr",
  persistentSec: 0,
  netmask: -1,
  onePacket: false,
  shPort: false,
  shFallback: false,
};
const DEST: DestOptions = { weight: 1, method: IP_VS_CONN_F_MASQ, upperThreshold: 0, lowerThreshold: 0 };

function balancer(serviceOptions: Partial<ServiceOptions> = {}, destOptions: Partial<DestOptions> = {}) {
  const kernel = new Kernel("m", new Sim(), new SkbPool(), new Prng(1, "test"), [ipv4Init, ipvsInit]);
  const net = ipvsOf(kernel.initNs);
  const service = addService(net, KEY, { ...SERVICE, ...serviceOptions });
  const dest = addDest(net, KEY, SERVER, 8080, { ...DEST, ...destOptions });
  const connect = (port: number) => scheduleConn(net, false, service, 6, CLIENT, port, VIP, 80)!;
  return { kernel, net, service, dest, connect };
}

test("a lookup compares every field, and prefers the newest connection", () => {
  const { net, connect } = balancer({ persistentSec: 9 });
  const [, conn] = [connect(1), connect(1)];
  const lookups = [
    [net.conns.findIn, [6, CLIENT, 1, VIP, 80], conn],
    [net.conns.findOut, [6, SERVER, 8080, CLIENT, 1], conn],
    [net.conns.findTemplate, [6, CLIENT, VIP, 80], conn.control!],
  ] as const;
  for (const [find, key, expected] of lookups) {
    const idAt = (fields: readonly number[]) => Reflect.apply(find, net.conns, fields)?.id;
    expect(idAt(key)).toBe(expected.id);
    expect(key.flatMap((field, i) => idAt([...key].with(i, field - 1)) ?? [])).toEqual([]);
  }
});

test.each([
  [6, 80, 80],
  [6, 20, 21],
  [6, 1024, 21],
  [6, 1023, 0],
  [17, 1024, undefined],
])("protocol %i and port %i select the service on port %s", (protocol, port, expected) => {
  const { net } = balancer();
  for (const change of [{ port: 0 }, { port: 21 }, { port: 21, protocol: 17 }, { addr: SERVER, port }])
    addService(net, { ...KEY, ...change }, SERVICE);
  expect(net.match(0, protocol, VIP, port)?.key.port).toBe(expected);
});

test.each([
  [">S", IP_VS_CONN_F_MASQ, "SYN_RECV", 60, "handshake", []],
  [">S >A", IP_VS_CONN_F_MASQ, "ESTABLISHED", 900, "--set tcp", []],
  [">S >A >F", IP_VS_CONN_F_MASQ, "CLOSE_WAIT", 60, "FIN", []],
  [">S >A <F", IP_VS_CONN_F_MASQ, "FIN_WAIT", 120, "--set tcpfin", []],
  [">S >A >F", IP_VS_CONN_F_DROUTE, "FIN_WAIT", 120, "--set tcpfin", [2]],
  [">S <S >A >F", IP_VS_CONN_F_DROUTE, "CLOSE_WAIT", 60, "FIN", []],
  [">S >A >F <F", IP_VS_CONN_F_MASQ, "TIME_WAIT", undefined, undefined, [1, 2]],
  [">S >A >R", IP_VS_CONN_F_MASQ, "CLOSE", undefined, undefined, [1, 2]],
  [">S >P", IP_VS_CONN_F_MASQ, "CLOSE", undefined, undefined, [1, 2]],
] as const)("%s with method %i leads to %s", (segments, method, state, seconds, setting, reuseModes) => {
  const { net, connect } = balancer({}, { method });
  const conn = connect(1);
  for (const [direction, flag] of segments.split(" "))
    setState(conn, 6, Number(direction === "<"), 1 << "FSRPA".indexOf(flag));
  const why = endOf(conn, true) ?? undefined;
  expect([stateName(conn), why && recordEnd(conn, why), endOf(conn, false)]).toEqual([state, seconds, null]);
  expect(why).toEqual(
    setting && { table: "ipvs", kind: "expired", setting: expect.stringMatching(`${setting}$`) },
  );
  const reuses = (mode: number): boolean => {
    net.sysctl.connReuseMode = mode;
    return isPortReuse(net, conn);
  };
  expect([0, 1, 2].filter(reuses)).toEqual(reuseModes);
});

test.each([
  [0, [true, false, false]],
  [2, [true, true, false]],
])("with the thresholds 4 and %i, a server stays overloaded: %j", (lowerThreshold, expected) => {
  const { kernel, net, dest, connect } = balancer(
    { scheduler: "wrr" },
    { upperThreshold: 4, lowerThreshold },
  );
  const conns = [1, 2, 3, 4].map(connect);
  editDest(net, KEY, SERVER, 8080, { ...DEST, upperThreshold: 4, lowerThreshold });
  expect(connect(5)).toBeNull();
  expect([...kernel.log].at(-1)!.text).toBe(
    "IPVS: wrr: TCP 10.0.0.1:80 - no destination available: all destinations are overloaded",
  );
  const overloaded = conns.slice(1).map((conn) => {
    net.conns.expire(conn);
    return dest.overloaded;
  });
  expect(overloaded).toEqual(expected);
});

test.each(SCHEDULERS)("%s predicts its choice, and logs that it has none", (scheduler) => {
  const { kernel, net, service, connect } = balancer({ scheduler, shPort: true });
  addDest(net, KEY, SERVER, 81, { ...DEST, weight: 3 });
  for (let port = 1; port < 9; port++)
    expect(peekDest(net, false, service, 6, CLIENT, port, VIP, 80)!.port).toBe(connect(port).dport);
  for (const port of [81, 8080]) deleteDest(net, KEY, SERVER, port);
  expect(connect(9)).toBeNull();
  expect([...kernel.log].at(-1)!.text).toMatch(/no destination available$/);
});

test.each([
  [170, false, {}, 8080, true],
  [260, false, {}, 8080, false],
  [260, true, {}, 8080, true],
  [1, true, {}, 8081, false],
  [1, true, { port: 81 }, 8080, false],
  [1, true, { protocol: 17 }, 8080, false],
  [1, true, { addr: CLIENT }, 8080, false],
  [1, true, { fwmark: 1 }, 8080, false],
])(
  "after %i s (in use: %s), the service %j with port %i gets the deleted server back: %s",
  (seconds, isUsed, change, port, expected) => {
    const { kernel, net, dest, connect } = balancer();
    if (isUsed) connect(1);
    deleteDest(net, KEY, SERVER, 8080);
    kernel.sim.runUntil(seconds * SEC);
    const key = { ...KEY, ...change };
    if (net.find(key) === null) addService(net, key, SERVICE);
    expect(addDest(net, key, SERVER, port, DEST) === dest).toBe(expected);
  },
);

test("expire_nodest_conn removes a server's connections with their template", () => {
  const { kernel, net, dest, connect } = balancer({ persistentSec: 99 });
  const [conn] = [1, 2].map(connect);
  net.sysctl.expireNodestConn = 1;
  deleteDest(net, KEY, SERVER, 8080);
  setState(conn, 6, 0, 2);
  expect(endOf(conn, false)).toMatchObject({ kind: "flushed", setting: "net.ipv4.vs.expire_nodest_conn" });
  kernel.sim.runUntil(SEC);
  expect([net.conns.size, dest.persistConns, dest.activeConns, dest.inactConns]).toEqual([0, 0, 0, 0]);
});

test("a rate moves a quarter of the way every two seconds, unless estimation is off", () => {
  const { kernel, net } = balancer();
  const rateAt = (seconds: number): number[] => {
    kernel.sim.runUntil(seconds * SEC);
    const { outPackets, outBytes } = net.totals.readRates();
    return [outPackets, outBytes];
  };
  for (let i = 0; i < 512; i++) net.totals.countOut(10);
  expect([1, 3, 7].map(rateAt).join(" ")).toBe("0,0 64,640 36,360");
  kernel.sim.runUntil(9 * SEC);
  ipvsSysctls(net).set("net.ipv4.vs.run_estimation", "0");
  expect(rateAt(99)).toEqual([27, 270]);
  net.totals.reset();
  expect([...rateAt(99), net.totals.read().outBytes]).toEqual([0, 0, 0]);
});

test("sysctls accept their own values, and reject what is not modelled", () => {
  const { net } = balancer();
  const sysctls = ipvsSysctls(net);
  for (const name of sysctls.names()) {
    expect(`${name}=${sysctls.get(name)}`).toMatch(/^net\.ipv4\.vs\.\w+=\d/);
    expect(sysctls.set(name, `${sysctls.get(name)}\n`)).toBe(true);
  }
  for (const name of ["drop_entry", "secure_tcp"].map((one) => `net.ipv4.vs.${one}`)) {
    expect([sysctls.set(name, "2"), sysctls.get(name)]).toEqual([true, "1"]);
    expect(() => sysctls.set(name, "3\n")).toThrow(`${name} = 3`);
  }
  expect(() => sysctls.set("net.ipv4.vs.cache_bypass", "1")).toThrow("other than 0");
  for (const name of ["drop_packet", "am_droprate"]) sysctls.set(`net.ipv4.vs.${name}`, "3");
  expect([1, 2, 3, 4, 5].filter(() => net.defense.mustDrop())).toEqual([1, 4]);
});

test("IPVS leaves the reassembly of IPv6 to netfilter", () => {
  const { kernel } = balancer();
  const fragment = new Uint8Array(16).with(0, 17).with(3, 1);
  const skb = kernel.pool.from(encode(ip6({ src: "fd00::1", dst: "fd00::2", protocol: 44 }, fragment)));
  Object.assign(skb, { protocol: 0x86dd, netOff: skb.data });
  expect(gatherFragments(kernel.initNs, skb, NF_INET_FORWARD)).toBe(true);
});
