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
  [{ like: "aws-nat", members: "filtered" }, "`members: filtered` needs a security group"],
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
  ["set gw open=80/tcp:n1@far", "expected a source address or prefix"],
  ["set gw open=80/tcp:n1@fd00::/8", "of an IP version that `n1` does not have"],
  ["set gw open={ 80/tcp: { to: n1 } }", "hosts with their sources"],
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

test.each(["linux", "home", "aws-sg"] as const)("%s admits only the sources of an entry", (like) => {
  const dst = like === "aws-sg" ? "203.0.113.20" : "203.0.113.1";
  const { lab } = site({
    like,
    ...(like === "aws-sg" && { public: { n1: dst } }),
    open: { "53/udp": { to: ["n1"], from: ["203.0.113.8/31"] }, "54/udp": "n1" },
  });
  lab.shell("far", "ip addr add 203.0.113.10/24 dev eth0");
  const admitted = (dport: number) =>
    ["203.0.113.9", "203.0.113.10"].filter(
      (src) => lab.at("far").send(ip({ src, dst }, udp({ sport: 7, dport }))).fate.machine === "n1",
    );
  expect(admitted(53)).toEqual(["203.0.113.9"]);
  expect(admitted(54)).toHaveLength(2);
  lab.shell("lab", "set gw open=54/udp:n1@198.51.100.1,203.0.113.10,53/udp:n1@none");
  // The tracked flow of a security group lasts until it times out.
  if (like === "aws-sg") lab.shell("lab", "wait 31s");
  expect([admitted(53), admitted(54)]).toEqual([[], ["203.0.113.10"]]);
  expect(lab.shell("lab", "nat gw").stdout).toMatch(/^open +54.udp +to .* from 198.51.100.1, 203.0.113.10$/m);
});

test("new sources keep the connections of the senders that they admit", () => {
  const { lab, reached } = site({ like: "home", open: { "53/udp": "n1" } });
  reached("203.0.113.1", 53);
  const mappings = (sources: string) => {
    lab.shell("lab", `set gw open=53/udp:n1@${sources}`);
    return lab.shell("lab", "nat gw").stdout.match(/^udp +10/gm)?.length ?? 0;
  };
  expect([mappings("203.0.113.0/24"), mappings("203.0.113.10")]).toEqual([1, 0]);
});
