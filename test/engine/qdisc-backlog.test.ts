/** The backlog of a qdisc counts only the packets that still wait. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";

const SOURCE =
  "---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }\n---\n";

test.each(["pfifo", "fq_codel", "netem delay 1ms"])(
  "a deleted %s takes its packets out of the backlog above it",
  (child) => {
    const { stdout } = createLab({ source: SOURCE }).shell(
      "a",
      `tc qdisc add dev eth0 root handle 1: tbf rate 10kbit burst 2k limit 100k
    tc qdisc add dev eth0 parent 1:1 ${child}
    ping -q -c 9 -i 0.01 -s 1400 10.1.0.2 >/dev/null & sleep 0.5
    tc -s qdisc show dev eth0 | grep -m 1 backlog; tc qdisc del dev eth0 parent 1:1; tc -s qdisc show dev eth0`,
    );
    expect(stdout.match(/backlog \S+ \S+/g)).toEqual(["backlog 11536b 8p", "backlog 0b 0p"]);
  },
);

test("the drops of fq_codel leave the backlog of the htb above it", () => {
  const lab = createLab({ source: SOURCE });
  const { stdout } = lab.shell(
    "a",
    `tc qdisc add dev eth0 root handle 1: htb default 1
    tc class add dev eth0 parent 1: classid 1:1 htb rate 1mbit
    tc qdisc add dev eth0 parent 1:1 fq_codel
    ping -q -c 200 -i 0.002 -s 1400 10.1.0.2 >/dev/null; sleep 5; tc -s qdisc show dev eth0`,
  );
  expect(stdout).toMatch(/dropped [1-9]/);
  expect(stdout.match(/backlog \S+ \S+/g)).toEqual(["backlog 0b 0p", "backlog 0b 0p"]);
});

const ADDRESSES = (dev: string, host: number) =>
  `ip addr add 10.2.0.${host}/24 dev ${dev}; ip addr add fd00::${host}/64 dev ${dev} nodad`;
const VLAN = "ip link add link eth0 name v up type vlan id 5";
const VXLAN = "ip link add v up mtu 1450 type vxlan id 5 remote 10.1.0.PEER dstport 4789";

// Of six fragments, one leaves and two wait. A tunnel hides the drops below it.
test.each([
  ["10.2.0.2", "true", 1, 1],
  ["fd00::2", "true", 1, 1],
  ["10.2.0.2", VLAN, 1, 1],
  ["10.2.0.2", VXLAN, 3, 0],
])("fragments to %s after `%s` meet %i drops in a full qdisc, and %i FragFails", (to, link, drops, fails) => {
  const lab = createLab({ source: SOURCE.replace("segments", "ipv6: true\nsegments") });
  const dev = link === "true" ? "eth0" : "v";
  lab.shell("a", `${link.replace("PEER", "2")}; ${ADDRESSES(dev, 1)}`);
  lab.shell("b", `${link.replace("PEER", "1")}; ${ADDRESSES(dev, 2)}`);
  const { stdout } = lab.shell(
    "a",
    `sleep 3; ping -c 1 ${to}; tc qdisc add dev eth0 root tbf rate 100kbit burst 2k limit 3100
    ping -c 1 -W 1 -s 8400 ${to}; tc -s qdisc show dev eth0; nstat -az | grep Ip${to.includes(":") ? 6 : ""}FragFails`,
  );
  expect(
    stdout
      .match(/dropped (\d+).*FragFails +(\d+)/s)!
      .slice(1)
      .map(Number),
  ).toEqual([drops, fails]);
});
