/** The extensions that need a socket, an accounting object, an offload or a kernel older than the recorded one. */
import { expect, test } from "vitest";
import { AccountingObject, accountingOf } from "../../../../src/engine/netfilter/accounting.ts";
import { jhash2 } from "../../../../src/engine/netfilter/nat/jhash.ts";
import { icmp, tcp, udp } from "../../../../src/engine/packet/build.ts";
import { UdpSock } from "../../../../src/engine/socket/udp-sock.ts";
import { hex } from "../../../oracle/families/router.ts";
import { reply, request } from "../../../oracle/recorded/scenario.ts";
import { arpFor, on, packet } from "../../../oracle/recorded/scenarios/ethernet.ts";
import { router } from "../router.ts";

const RULE = "{ip|ip6}tables -t mangle -A PREROUTING";
const datagram = (sport: number, dport: number, fields = {}) => request(4, udp({ sport, dport }), fields);

const counters = (shell: (command: string) => string): string =>
  shell("{ip|ip6}tables-save -c -t mangle")
    .match(/(?<=^\[)\d+/gm)!
    .join(" ");

test("the socket match skips wildcard sockets, and restores the mark", () => {
  const rules = ["", "--nowildcard", "--transparent", "--restore-skmark"].map(
    (options) => `${RULE} -m socket ${options}`,
  );
  const { ns, shell, send } = router(`${rules.join("; ")}; ${RULE} -m mark --mark 5`);
  Object.assign(new UdpSock(ns), { mark: 5 }).bind(0x0a000101, 7);
  Object.assign(new UdpSock(ns), { mark: 5 }).bind(0, 8);
  for (const dport of [7, 8, 9]) send(datagram(1, dport, { dst: "<1.1>" }));
  for (const protocol of [17, 99]) send(request(4, hex("00010007000800"), { dst: "<1.1>", protocol }));
  expect(counters(shell)).toBe("1 2 0 1 1");
});

test("the socket match finds the socket behind SNAT", () => {
  const { ns, shell, send } = router(
    `iptables -t nat -A POSTROUTING -p udp -j SNAT --to <2.9>:99; ${RULE} -m socket`,
  );
  shell("ip address add <1.2> dev lo; sysctl -w net.ipv4.conf.all.accept_local=1");
  new UdpSock(ns).bind(0x0a000102, 7);
  send(datagram(7, 9));
  send(reply(4, udp({ sport: 9, dport: 99 }), { dst: "<2.9>" }));
  expect(counters(shell)).toBe("1");
});

// Each packet has 28 bytes.
test.each([
  [null, "3", false],
  [{ mode: "packet", limit: 2 }, "1", true],
  [{ mode: "byte", limit: 84 }, "0", true],
  [{ mode: "byte", limit: 85 }, "0", false],
] as const)(
  "of three packets, nfacct with the quota %j matches %s, and is over it: %s",
  (quota, matched, overQuota) => {
    const { ns, shell, send } = router("iptables -t mangle -S");
    const object = new AccountingObject("a", quota);
    accountingOf(ns).set("a", object);
    shell(`${RULE} -m nfacct --nfacct-name a`);
    for (const sport of [1, 2, 3]) send(datagram(sport, 9));
    expect([counters(shell), object]).toMatchObject([matched, { packets: 3, bytes: 84, overQuota }]);
    object.reset();
    expect(object).toMatchObject({ packets: 0, bytes: 0, overQuota: false });
  },
);

const cluster = (mode: string): string =>
  `ip address add <1.9>/24 dev eth1; iptables -A INPUT -d <1.9> -i eth1 -j CLUSTERIP --new --hashmode ${mode} ` +
  "--clustermac 01:00:5e:00:00:20 --total-nodes 3 --local-node 2 --hash-init 7";

// jhash_Nwords() is jhash2() of N words, which the recordings of nftables verify. The ports are in network order.
test.each([
  ["sourceip", 1],
  ["sourceip-sourceport", 2],
  ["sourceip-sourceport-destport", 3],
])("CLUSTERIP with %s accepts the connections of its node, and marks them", (mode, words) => {
  const { shell, send } = router(`${cluster(mode)}; iptables -A OUTPUT -j DROP`);
  const hosts = Array.from({ length: 20 }, (_, i) => i + 10);
  for (const host of hosts) send(datagram(host, 9, { src: `<1.${host}>`, dst: "<1.9>" }));
  const own = hosts.filter((host) => {
    const hash = jhash2(Int32Array.of(0x0a000100 + host, host << 8, 9 << 8), words, 7) >>> 0;
    return Math.floor((3 * hash) / 2 ** 32) === 1;
  });
  const tracked = [...shell("conntrack -L").matchAll(/sport=(\d+) .* mark=2 /g)].map(([, port]) =>
    Number(port),
  );
  expect(tracked.sort()).toEqual(own);
});

test("CLUSTERIP answers ARP with its MAC address on its interface only, and drops invalid packets", () => {
  const { send } = router(cluster("sourceip"));
  const asked = (link: number, target: string): string =>
    send(on(link, arpFor(target, { senderIp: `10.0.${link}.2` })));
  expect([asked(1, "10.0.1.9"), asked(1, "10.0.1.1")]).toEqual([
    "w1 arp 01005e000020",
    "w1 arp 020000000101",
  ]);
  expect(asked(2, "10.0.1.9")).not.toContain("arp");
  for (const invalid of [tcp({ dport: 9, flags: "SF" }), icmp({ type: 0 })])
    expect(send(request(4, invalid, { dst: "<1.9>" }))).toBe("NETFILTER_DROP");
});

test("sets of two networks prefer the longer first prefix, and marks are masked", () => {
  const { shell, send } =
    router(`ipset create pairs hash:net,net counters; ipset create marks hash:ip,mark markmask 0xf0
    ipset add pairs <1.0>/24,<2.0>/24; ipset add pairs <1.0>/24,<2.3>; ipset add pairs <1.3>,<2.0>/23
    ${RULE} -m set --match-set pairs src,dst -j MARK --set-mark 0x35; ${RULE} -j SET --add-set marks dst,dst`);
  for (const fields of [
    {},
    {},
    {},
    { dst: "<2.3>" },
    { src: "<1.3>", dst: "<2.3>" },
    { src: "<1.3>" },
    { dst: "<1.3>" },
  ])
    send(datagram(1, 9, fields));
  expect(
    shell("ipset save pairs; ipset save marks")
      .match(/(?<=^add \w+ )\S+( packets \d+)?/gm)!
      .sort(),
  ).toEqual([
    "10.0.1.0/24,10.0.2.0/24 packets 3",
    "10.0.1.0/24,10.0.2.3 packets 1",
    "10.0.1.3,0x00000000",
    "10.0.1.3,10.0.2.0/23 packets 2",
    "10.0.2.2,0x00000030",
    "10.0.2.3,0x00000030",
  ]);
});

test("a full set with forceadd replaces an element", () => {
  const { shell } = router("ipset create s hash:ip maxelem 1 forceadd; ipset add s <1.1>; ipset add s <1.2>");
  expect(shell("ipset save s").match(/^add.*/gm)).toEqual(["add s 10.0.1.2"]);
});

test("LOG names the ports of a bridge", () => {
  const { ns, send } =
    router(`ip link add br0 type bridge; ip link set eth1 master br0; ip link set eth2 master br0
    ip link set br0 up; iptables -A FORWARD -j LOG`);
  ns.kernel.nfLogAllNetns = 1;
  send(on(1, packet(4, udp({ dport: 9 }))));
  expect([...ns.kernel.log].at(-1)!.text).toMatch(/^IN=br0 OUT=br0 PHYSIN=eth1 PHYSOUT=eth2 MAC=02:/);
});
