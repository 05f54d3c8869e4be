/** The machine key `nat` and its console commands. */
import { expect, test } from "vitest";
import { createLab, ip, type Topology, udp } from "../../src/index.ts";

function site(nat: Topology["machines"][string]["nat"]) {
  const segments = { lan: { subnet: "10.0.0.0/24" }, net: { subnet: "203.0.113.0/24" } };
  const machines = {
    gw: { lan: "10.0.0.1", net: "203.0.113.1", nat },
    n1: { lan: "10.0.0.10" },
    far: { net: "203.0.113.9" },
  };
  const lab = createLab({ topology: { segments, machines } });
  const reached = (dst: string, dport: number) =>
    lab.at("far").send(ip({ dst }, udp({ dport }))).fate.machine;
  return { lab, reached };
}

test.each(["linux", "aws-nat"] as const)("%s keeps changed settings over a reboot", (like) => {
  const { lab, reached } = site({ like, open: { "53/udp": "n1" } });
  for (const command of ["set gw open={ 54/udp: n1 } public=n1:203.0.113.20", "crash gw", "boot gw"])
    lab.shell("lab", command);
  expect([53, 54, 55].map((port) => reached("203.0.113.1", port))).toEqual(["n1", "n1", "gw"]);
  expect(reached("203.0.113.20", 55)).toBe("n1");
  lab.shell("lab", "set gw open=none");
  expect(reached("203.0.113.1", 53)).toBe("gw");
});

test("a segment may be called nat", () => {
  const lab = createLab({
    topology: { segments: { nat: { subnet: "10.0.0.0/24" } }, machines: { n1: { nat: "10.0.0.2" } } },
  });
  expect(lab.at("n1/host/eth0").addresses).toEqual(["10.0.0.2/24"]);
});

test.each([
  ["aws-nta", "topology.machines.gw.nat: unknown NAT preset `aws-nta`; did you mean `aws-nat`?"],
  [true, "expected a NAT preset such as `home`"],
  [{ outside: "wan" }, "topology.machines.gw.nat.outside: `gw` has no NIC on `wan`"],
  [{ open: { "80/tcp": "far" } }, "`open`: unknown inside host `far`"],
  [{ public: { n1: "203.0.113.9" } }, "203.0.113.9 is already assigned to `far`"],
])("rejects nat: %j", (nat, message) => {
  expect(() => site(nat as never)).toThrow(message);
});

test.each([
  ["nat n1", "unknown NAT gateway `n1`; available: gw"],
  ["nat gw flsh", "did you mean `flush`?"],
  ["set gw tcp=30", "`tcp`: expected a duration"],
  ["set gw loss=1%", "unknown NAT key `loss`"],
  ["set gw open=80/tcp", "expected a setting such as `open=80/tcp:web`"],
  ["set gw open={ 80/tcp", "invalid value"],
  ["set gw outside=lan", "`outside` cannot be changed"],
])("rejects %s", (command, message) => {
  expect(() => site("home").lab.shell("lab", command)).toThrow(message);
});

test.each([
  ["linux", /^half-closed +60s +nf_conntrack_tcp_timeout_close_wait$/m],
  ["home", /^half-closed +tcp +assumed$/m],
] as const)("`nat` lists the half-closed timeout that applies to %s", (preset, row) => {
  expect(site(preset).lab.shell("lab", "nat gw").stdout).toMatch(row);
});

test("a key that the provider does not offer gets a note, unless it has the preset's value", () => {
  const { lab } = site({
    like: "aws-nat",
    tcp: "350s",
    open: { "80/tcp": "n1" },
    public: { n1: "203.0.113.20" },
  });
  lab.shell("lab", "set gw udp=9s");
  expect(lab.notes).toEqual(
    ["open", "udp"].map(
      (key) => `gw: aws-nat (AWS NAT gateway) does not offer \`${key}\`; the lab applies it anyway`,
    ),
  );
  expect(site({ like: "azure-lb", open: { "80/tcp": "n1" } }).lab.notes).toEqual([]);
  expect(site({ like: "home", tcp: "60s" }).lab.notes).toEqual([]);
});

test("a console command takes the value of a wildcard, and is checked when it runs", () => {
  const run = (command: string) => () =>
    createLab({
      source: `---
segments: { lan: { subnet: 10.0.0.0/24 }, net: { subnet: 203.0.113.0/24 } }
machines: { gw: { lan: 10.0.0.1, net: 203.0.113.1, nat: home } }
---
~~~console
gw$ echo 9s
<idle>
lab$ ${command}
~~~`,
    });
  expect(run("set gw udp=<idle>")().shell("lab", "nat gw").stdout).toMatch(/^udp +9s/m);
  expect(run("crash <idle>")).toThrow(/lab\.md:8:.*`9s`/);
});

test("a port takes a list of hosts once they have public addresses", () => {
  const lab = createLab({
    source: `---
segments: { lan: { subnet: 10.0.0.0/24 }, net: { subnet: 203.0.113.0/24 } }
machines:
  gw: { lan: 10.0.0.1, net: 203.0.113.2, nat: pfsense }
  a: { lan: 10.0.0.11 }
  b: { lan: 10.0.0.12 }
---
`,
  });
  const open = () => lab.shell("lab", "set gw open=80/tcp:a,80/tcp:b");
  expect(open).toThrow("`a` and `b` share the gateway's address");
  lab.shell("lab", "set gw public=a:203.0.113.11,b:203.0.113.12");
  open();
  expect(lab.shell("lab", "nat gw").stdout.match(/^open /gm)).toHaveLength(2);
});
