/** Tunnels with `routes`, of both types, between gateways. */

import { describe, expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { tunnelsOf } from "../../src/report/map-tunnels.ts";
import { allEndpoints, call, expectJoined, opening, page, type Sites, start } from "./three-sites.ts";

describe.each(["ipsec", "wireguard"])("%s", (type) => {
  test.each(["home", "linux", "pfsense"])("%s gateways that all have endpoints need no hub", (preset) => {
    const lab = start({
      type,
      first: opening(preset),
      others: opening(preset),
      endpoints: allEndpoints(":4500"),
    });
    expectJoined(lab);
    lab.shell("lab", "crash g1");
    expect(call(lab, 2, 3)).toBe("10.2.0.200");
  });

  test.each([["crash g1", "boot g1"], ["crash g2", "boot g2"], ["nat g2 flush"]])(
    "it returns after %s",
    (...commands) => {
      const lab = start({ type, others: "pfsense" });
      expectJoined(lab);
      for (const command of commands) lab.shell("lab", command);
      lab.wait("3m");
      expectJoined(lab);
    },
  );

  test("the map joins the hub with each spoke", () => {
    const { lab } = new LabFileRun(loadLabFile("lab.md", page({ type })), { traces: false, recordRun: false })
      .live;
    const devices = lab.devices();
    expect(
      tunnelsOf(lab, devices)
        .map((one) => `${one.type} ${one.ends.map((end) => devices[end].ns.kernel.name)}`)
        .sort(),
    ).toEqual(["g1,g2", "g1,g3"].map((ends) => `${type === "ipsec" ? "esp" : type} ${ends}`));
  });

  test("keepalives hold a short mapping between the connections of an experiment", () => {
    const commands = "```console\nh2$ whoami --port 80 &\n```";
    const source = page({ type, others: "{ like: home, udp: 3s }", more: "keepalive: 2s" }) + commands;
    expect(createLab({ source, run: false }).explain("h1", "curl 10.2.0.200").dependencies).not.toBeNull();
  });

  test("the preset keeps a port closed", () => {
    expect(call(start({ type, first: "home" }), 2, 1)).toBeUndefined();
  });

  test("without keepalives, an idle site must call first", () => {
    const lab = start({ type, others: "pfsense", more: "keepalive: off" });
    lab.wait("10m");
    expect([call(lab, 1, 2), call(lab, 2, 1), call(lab, 1, 2)]).toEqual([
      undefined,
      "10.2.0.200",
      "10.1.0.200",
    ]);
  });

  test("a peer cannot send from another's subnet", () => {
    const lab = start({ type });
    lab.shell("h1", "iptables -A INPUT -p icmp");
    lab.shell(
      "g2",
      "ip addr add 10.3.0.9 dev lo; for a in 10.3.0.9 10.2.0.1; do ping -c 1 -W 1 -I $a 10.1.0.200; done",
    );
    expect(lab.shell("h1", "iptables-save -c").stdout).toContain("[1:84] -A INPUT");
  });
});

test.each(["home", "linux", "pfsense", "aws-sg"])("plain ESP joins %s gateways", (preset) => {
  const lab = start({
    first: opening(preset, "esp"),
    others: opening(preset, "esp"),
    endpoints: allEndpoints(""),
  });
  expectJoined(lab);
  expect(lab.shell("g1", "ip xfrm state").stdout).not.toContain("encap");
});

test("a gateway that gets its route to the endpoint later joins, and its keepalives end at the socket", () => {
  const source = page({
    first: "linux",
    others: "linux, gateway: none",
    endpoints: 'g1: "198.51.100.1:4500"',
  });
  const lab = createLab({ source });
  lab.shell("g1", "ip addr add 198.51.100.1 dev lo");
  lab.shell("g2", "ip route add 198.51.100.1 via 203.0.113.11");
  const capture = lab.startCapture("idle");
  lab.wait("30s");
  const keepalives = capture.journeys().filter(({ hops }) => hops[0].before.dport === 4500);
  expect(new Set(keepalives.map(({ hops }) => hops.at(-1)!.decisions.at(-1)!.kind))).toEqual(
    new Set(["deliver"]),
  );
  expect(lab.shell("h2", "ping -c 1 10.1.0.200").status).toBe(0);
});

test("plain ESP passes once a gateway opens it", () => {
  const lab = start({ first: "home", endpoints: allEndpoints("") });
  expect(call(lab, 2, 1)).toBeUndefined();
  lab.shell("lab", "set g1 open=esp:g1");
  expect(call(lab, 2, 1)).toBe("10.2.0.200");
});

test.each<[Sites, string]>([
  [{ routes: "g1: 10.1.0.0/24, g2: 10.0.0.0/14" }, "10.0.0.0/14 overlaps 10.1.0.0/24 behind `g1`"],
  [{ routes: "g1: 10.0.0.0/8" }, "overlaps `vpn` (10.99.0.0/24)"],
  [{ routes: "g1: 10.2.0.0/24" }, "overlaps `s2` (10.2.0.0/24), to which `g2` is attached"],
  [
    { routes: "g1: 10.7.0.0/24" },
    "`g1` cannot reach 10.7.0.0/24: list a segment behind it. It is attached to `s1` (10.1.0.0/24), `wan` (203.0.113.0/24)",
  ],
  [{ routes: "g1: 10.2.0.0/16" }, "`g1` cannot reach 10.2.0.0/16"],
  [{ routes: "g1: 203.0.0.0/16" }, "contains the endpoint of `g1`"],
  [{ routes: "g1: 10.1.0.1/24" }, "write 10.1.0.0/24"],
  [{ routes: "g1: 10.1.0.0" }, "invalid subnet `10.1.0.0`"],
  [{ endpoints: "g1: west" }, 'such as "203.0.113.9:4500"'],
  [{ routes: "g1: west" }, "invalid subnet `west`"],
  [{ routes: 'g1: "fd01::/64"' }, "is IPv6"],
  [{ routes: "h1: 10.1.0.0/24" }, "`h1` is not in `peers`"],
  [{ endpoints: "g1: 203.0.113.11" }, "so `g2` needs such an endpoint too"],
  [{ endpoints: "g1: 203.0.113.11", type: "wireguard" }, "expected an address and a port"],
  [{ endpoints: 'g1: "[2001:db8::1]:4500"' }, "IPv6 is not modelled"],
])("%o is an error", (sites, message) => {
  const line = page(sites)
    .split("\n")
    .findIndex((one) =>
      one.includes(message.includes("not modelled") ? "type:" : `${Object.keys(sites)[0]}:`),
    );
  expect(() => start(sites)).toThrow(message);
  expect(() => start(sites)).toThrow(`:${line + 1}:`);
});
