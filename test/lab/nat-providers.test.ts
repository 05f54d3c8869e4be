import { expect, test } from "vitest";
import { icmp, ip, type NatOptions, SEC, tcp } from "../../src/engine/index.ts";
import { createLab } from "../../src/index.ts";
import { A, decision, outcome, PUBLIC, SERVER, SHARED, site } from "../engine/nat-gateway/site.ts";

test("pf shortens the timeout of UDP at the second packet", () => {
  const { gw, out } = site("pfsense");
  for (const timeoutSec of [60, 30, 30]) {
    out();
    expect(gw.nat.mappings()[0].expiresInNs / SEC).toBeCloseTo(timeoutSec, 0);
  }
});

test.each([
  [{}, "half-closed", 900],
  [{ tcp: "60s" }, "tcp", 60],
  [{ tcp: "60s", "half-closed": "90s" }, "half-closed", 90],
])("a half-closed connection through pf with %j expires by %s", (options, key, timeoutSec) => {
  const { net, connect } = site({ like: "pfsense", ...options });
  const { out, back } = connect();
  out("FA");
  net.wait((timeoutSec + 1) * SEC);
  expect(decision(back("A"))).toMatchObject({
    event: "expired",
    timer: { key, timeoutNs: timeoutSec * SEC },
  });
});

test("aws-sg tracks only the flows of closed ports", () => {
  const { net, connect } = site({
    like: "aws-sg",
    tcp: "350s",
    public: { [A]: PUBLIC },
    open: { "81/tcp": A },
  });
  const flows = [connect(81), connect(82)];
  net.wait(400 * SEC);
  expect(flows.map(({ back }) => outcome(back("A")))).toEqual(["a", "NAT_EXPIRED"]);
});

test("aws-nat answers no ping", () => {
  const { send, server } = site("aws-nat");
  expect(outcome(send(server, ip({ dst: SHARED }, icmp({ type: 8 }))))).toBe("NAT_NO_MAPPING");
});

test("azure-lb shares a port between destinations only for TCP", () => {
  const { send, a, out } = site({ like: "azure-lb", quota: 1 });
  const syn = (sport: number, dport: number) =>
    send(a, ip({ dst: SERVER }, tcp({ sport, dport, flags: "S" })));
  expect([syn(1, 80), syn(2, 81), syn(3, 81)].map(outcome)).toEqual([
    "server",
    "server",
    "NAT_PORTS_EXHAUSTED",
  ]);
  expect([out(1, SERVER, 80), out(2, SERVER, 81)].map(outcome)).toEqual(["server", "NAT_PORTS_EXHAUSTED"]);
});

test("an Azure public address has a fixed timeout for outbound connections", () => {
  const { net, connect } = site({ like: "azure-nat", tcp: "30m", public: { [A]: PUBLIC } });
  const { back } = connect();
  net.wait(239 * SEC);
  expect(outcome(back("A"))).toBe("a");
  net.wait(241 * SEC);
  expect(outcome(back("A"))).toBe("NAT_EXPIRED");
});

function jumboLab(nat: NatOptions) {
  const lab = createLab({
    topology: {
      segments: { vpc: { subnet: "10.0.0.0/24", mtu: 9001 }, net: { subnet: "203.0.113.0/24", mtu: 9001 } },
      machines: { gw: { vpc: "10.0.0.1", net: SHARED, nat }, vm: { vpc: A }, far: { net: SERVER } },
    },
  });
  lab.shell("far", "whoami --port 80 &");
  return lab;
}

test("aws-nat has an MTU of 8500, and clamps the MSS in both directions", () => {
  const lab = jumboLab({ like: "aws-nat" });
  for (const host of ["vm", "far"])
    lab.shell(host, "iptables -A INPUT -p tcp --tcp-flags SYN SYN -m tcpmss ! --mss 8460 -j DROP");
  expect(lab.shell("vm", "curl -s -m 3 'far/data?size=50000'").stdout).toHaveLength(50000);
  expect(lab.shell("vm", "ping -c 1 -M do -s 8472 far").stdout).toContain("1 received");
  expect(lab.shell("vm", "ping -c 1 -M do -s 8473 far").stdout).toContain("mtu = 8500");
});

test.each([
  [{}, true],
  [{ rest: "240s" }, false],
])("a load through azure-lb with %j names `rest` as assumed: %s", (options, isAssumed) => {
  const lab = jumboLab({ like: "azure-lb", quota: 2, ...options });
  const { outages } = lab.load({ url: "far", from: "vm", rate: 2, duration: "2s" });
  expect(outages[0].causes[0].message.includes("rest=240s")).toBe(isAssumed);
  expect(lab.notes.join().includes("rest=240s")).toBe(isAssumed);
});
