/** The NICs of a machine in the front matter. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

const SOURCE = `---
segments:
  lan: { subnet: 192.168.200.0/24 }
machines:
  n1: { lan: [192.168.200.10, 192.168.200.20] }
  n2: { lan: 192.168.200.30 }
---
`;

test("a list of addresses creates one NIC each, and cut disconnects all of them", () => {
  const { live } = new LabFileRun(loadLabFile("nics.md", SOURCE), { traces: false, recordRun: false });
  expect(live.shell("n1", "ip -4 route show proto kernel").text).toBe(
    "192.168.200.0/24 dev eth0 scope link src 192.168.200.10 \n" +
      "192.168.200.0/24 dev eth1 scope link src 192.168.200.20 \n",
  );
  const ask = "for a in 10 20; do ping -c 1 -W 1 -q 192.168.200.$a | grep -o '[01] received'; done";
  expect(live.shell("n2", ask).text).toBe("1 received\n1 received\n");
  live.runConsole("cut lan n1");
  expect(live.shell("n2", ask).text).toBe("0 received\n0 received\n");
});

const named = (name: string, command = "true"): string => `---
segments: { lan: { subnet: 10.1.0.0/24 }, wan: { subnet: 10.2.0.0/24 } }
machines:
  a: { lan: { address: 10.1.0.5, name: ${name} }, wan: 10.2.0.5 }
---
\`\`\`console
a$ ${command}
\`\`\`
`;

test("a NIC keeps its name and its default route after a boot, and the others keep their numbers", () => {
  const lab = createLab({ source: named("ens3", "true\nlab$ crash a\nlab$ boot a") });
  expect(lab.shell("a", "ip route").text).toMatch(/^default via 10.1.0.1 dev ens3.*10.2.0.0\/24 dev eth1/s);
});

test.each([
  ["eth1", "two NICs called `eth1`"],
  ["lo", "the kernel has its own device"],
  ["tunl0", "the kernel has its own device"],
  ["docker0", "reserved; use another, such as `ens3`"],
  ["a".repeat(16), "at most 15 characters"],
  ["[a]", "expected an interface name"],
])("the name %s is refused", (name, message) => {
  expect(() => loadLabFile("a.md", named(name))).toThrow(message);
});

const NICS = "ens4, which a rule or command names. It has ens3 on lan, eth1 on wan.";

test.each([
  ["iptables -A INPUT ! -i ens4; iptables -F", NICS],
  ["iptables -A OUTPUT -o lan", "lan is a segment, and the NIC on it is ens3"],
  ["nft 'add table t; add chain t c; add rule t c iifname { ens3, ens4 }'", NICS],
  ["nft 'add table t; add chain t c; add rule t c oifname \"wl*\"'", "no interface wl+"],
  ["ip link add v type vxlan id 1 dev ens4; ip link set v up; true", NICS],
  ["ufw enable; ufw deny in on ens4", NICS],
  ["ip rule add iif ens4 table 5", NICS],
  ["sysctl -w net.ipv4.conf.ens4.rp_filter=0", NICS],
  ["ethtool -K ens4 tx off 2> /dev/null || true", NICS],
  ["ip netns add n; ip netns exec n iptables -A INPUT -i ens3", "a/n has no interface ens3"],
  ["iptables -A FORWARD -i ens+ -o eth1", null],
  ["iptables -A INPUT -i br+; ip link add br0 type bridge; ip link del br0", null],
  ["ifconfig tunl0 10.9.0.1 up && ip link set gre0 mtu 1400", null],
])("the note on absent interfaces after `%s`", (command, note) => {
  const { notes } = createLab({ source: named("ens3", command) });
  expect(notes).toEqual(note === null ? [] : [expect.stringContaining(note)]);
});

test("a command that stops the run at an absent interface shows the key", () => {
  expect(() => createLab({ source: named("ens3", "ip link set ens4 up") })).toThrow(
    `${NICS}\nTo name a NIC, write`,
  );
});

test("a bridge that Docker creates later is not absent", () => {
  const source = named("ens3", "iptables -A INPUT -i docker_gwbridge");
  expect(createLab({ source: source.replace("wan: 10.2.0.5", "docker: true") }).notes).toEqual([]);
});
