import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const subnet6 = "2001:db8:1::/64";
const lan = "2001:db8:1::10";

test.each([
  [{ subnet6: "10.0.0.0/8" }, {}, "expected an IPv6 subnet"],
  [{ subnet6: `${lan}/64` }, {}, `use ${subnet6}`],
  [{ subnet6, mtu: 1200 }, {}, "at least 1280"],
  [{ subnet6, ra: true }, { lan }, "no machine can advertise"],
  [{ subnet: "10.0.0.0/8" }, { lan }, "add `subnet6`"],
  [{ subnet6 }, { lan: "10.0.0.1" }, "add `subnet`"],
  [{ subnet6 }, { lan: "fd00::1" }, "outside segment"],
  [{ subnet6 }, { lan: [lan, { address6: lan }] }, "already assigned"],
  [{ subnet6 }, { lan, gateway6: "fd00::1" }, `outside ${subnet6}`],
])("rejects the segment %j with the machine %j", (segment, a, message) => {
  expect(() => createLab({ topology: { segments: { lan: segment }, machines: { a } } })).toThrow(message);
});

test("`ipv6: true` gives machines IPv6 sockets", () => {
  const machines = { a: { lan: "10.0.0.1", forward: true, docker: true } };
  const lab = createLab({ topology: { ipv6: true, segments: { lan: { subnet: "10.0.0.0/24" } }, machines } });
  expect(lab.at("a").openUdp({ address: "::", port: 7 }).port).toBe(7);
});

const host = (ipv6: boolean) =>
  createLab({
    topology: { ipv6, segments: { lan: { subnet: "10.0.0.0/24" } }, machines: { a: { lan: "10.0.0.1" } } },
  });

test("`ip -6 rule` prints what iproute2 prints", () => {
  const { stdout, stderr } = host(true).shell(
    "a",
    `ip -6 rule add from 2001:db8::/32 to fd00::1 lookup 7
ip -6 rule add to ::/1 prohibit
ip -6 rule add from 10.0.0.1 lookup 7
ip -6 rule
ip -6 -j rule show from 2001::/16
ip -6 rule del to ::/1
ip -6 rule flush
ip -6 rule
ip rule
`,
  );
  expect(stderr + stdout).toBe(`Error: inet6 prefix is expected rather than "10.0.0.1".
0:\tfrom all lookup local
32764:\tfrom all to ::/1 prohibit
32765:\tfrom 2001:db8::/32 to fd00::1 lookup 7
32766:\tfrom all lookup main
[{"priority":32765,"src":"2001:db8::","srclen":32,"dst":"fd00::1","table":"7"}]
0:\tfrom all lookup local
0:\tfrom all lookup local
32766:\tfrom all lookup main
32767:\tfrom all lookup default
`);
});

test("flushing IPv6 keeps IPv4 addresses and neighbours", () => {
  const lab = host(false);
  lab.shell("a", "ip neigh add 10.0.0.2 lladdr 02:00:00:00:00:02 dev eth0 nud stale");
  lab.shell("a", "ip -6 addr flush dev eth0; ip -6 neigh flush dev eth0");
  expect(lab.shell("a", "ip -br addr; ip neigh").stdout).toMatch(/10.0.0.1\/24.*10.0.0.2/s);
});

test("a reboot restores the IPv6 keys, and forgets commands", () => {
  const lab = createLab({
    topology: { segments: { lan: { subnet6 } }, machines: { a: { lan }, b: { lan: `${lan}1` } } },
  });
  const state = () => lab.shell("a", "sleep 3; ip -br addr; ip -6 route").stdout;
  const before = state();
  expect(before).toContain("default via 2001:db8:1::1 ");
  lab.shell("a", "ip addr add fd00::1/64 dev eth0; ip -6 route del default");
  for (const command of ["crash a", "boot a"]) lab.shell("lab", command);
  expect(state()).toBe(before);
  expect(lab.shell("b", `ping -c1 ${lan}`).status).toBe(0);
});

test.each(["addr add fd00::1/64 dev eth0", "route add default via fd00::1", "-6 nexthop add blackhole"])(
  "without IPv6, `ip %s` names the key",
  (command) => {
    expect(() => host(false).shell("a", `ip ${command}`)).toThrow("the lab key `ipv6`");
  },
);
