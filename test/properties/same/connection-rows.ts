/** Settings of a router that treat some connections differently from others. `change-run.ts` draws the network. */
import { Prng } from "../../../src/util/prng.ts";
import { ChangeRun, type Row, type Topology } from "./change-run.ts";
import { wgDevice, wgPeer } from "./change-topologies.ts";

/** `a` connects to `b`, to `r`, and through VXLAN and WireGuard to `b`. `c` is a second client of `b`, and a second server. */
const GATEWAY: Topology = {
  setup: `iptables -t nat -A PREROUTING -d 10.9.9.9 -j REDIRECT; nft add table t
    nft 'add chain t f { type filter hook forward priority 0; }; add chain t n { type nat hook prerouting priority -110; }'
    ip link add vx type vxlan id 1 remote 10.0.2.2 dstport 4789; ip addr add 172.16.0.1/24 dev vx; ip link set vx up
    ethtool -K eth1 tx off; ip addr add 10.0.1.9/24 dev eth0; sysctl -qw net.ipv4.conf.{all,eth1}.send_redirects=0
    ${wgDevice(1)}; ${wgPeer(2)} endpoint 10.0.2.2:51820 allowed-ips 10.8.0.2/32
    b$ ${wgDevice(2)}; ${wgPeer(1)} endpoint 10.0.2.1:51820 allowed-ips 0.0.0.0/0
    b$ ip rule add from 10.8.0.2 table 6; ip route add default dev wg0 table 6
    b$ ip link add vx type vxlan id 1 remote 10.0.2.1 dstport 4789; ip addr add 172.16.0.2/24 dev vx; ip link set vx up
    b$ ip rule add from 172.16.0.2 table 5; ip route add default via 172.16.0.1 table 5`,
  flows: [
    ["a", "10.0.1.1"],
    ["c", "10.0.1.1"],
    ["a", "10.0.2.2"],
    ["a", "172.16.0.2"],
    ["a", "10.8.0.2"],
    ["r", "10.0.2.2"],
  ],
  servers: ["r", "b", "c"],
  status: `iptables-save -c; nft list ruleset; ipset save; conntrack -L; conntrack -S; ip -s link; ip -s neigh; nstat -as
    ipvsadm -Ln; ipvsadm -Ln --stats; ipvsadm -Lnc; wg show all dump; dmesg`,
};

const forward = (match: string): string => `iptables -I FORWARD ${match}`;
const nft = (match: string): string => `nft 'insert rule t f ${match} counter'`;
const dnat = (rest: string): string => `iptables -t nat -I PREROUTING -d 10.0.1.1 -p tcp ${rest}`;
const snat = (rest: string): string => `iptables -t nat -I POSTROUTING -p tcp ${rest}`;
const sysctl = (setting: string): string => `sysctl -qw net.${setting}`;
const HALF = "-m statistic --mode random --probability 0.5";
const MASQUERADE = `${dnat("-j DNAT --to 10.0.2.2")}; ${snat("-j MASQUERADE")}`;
const balance = (options: string, kind = "-t"): string =>
  `ipvsadm -C; ipvsadm -A ${kind} 10.0.1.1:7 ${options}; ` +
  `ipvsadm -a ${kind} 10.0.1.1:7 -r 10.0.2.2 -m -w 3; ipvsadm -a ${kind} 10.0.1.1:7 -r 172.16.0.2 -m`;
const MESH = `${balance("-s rr")}; ${sysctl("ipv4.vs.conntrack=1")}; ${snat("-m ipvs --ipvs -j MASQUERADE")}`;

/** Table 7 leads to a namespace that sends all packets back. */
const DETOUR = [
  "ip netns add loop; ip link add out type veth peer name eth0 netns loop; ip addr add 10.7.0.1/24 dev out",
  "ip link set out up; ip -n loop addr add 10.7.0.2/24 dev eth0; ip -n loop link set eth0 up",
  "ip -n loop route add default via 10.7.0.1; ip route add default via 10.7.0.2 table 7",
  `ip netns exec loop ${sysctl("ipv4.{ip_forward=1,conf.{all,eth0}.send_redirects=0}")}`,
  sysctl("ipv4.conf.{all,out}.rp_filter=0"),
].join("; ");

/** Settings under which shared paths serve the connections, including their SYNs. */
export const SHARED: Readonly<Record<string, string>> = {
  "port ranges": `${forward("-p tcp --sport 20001:45000")}; ${forward("-p tcp --dport 20001")}`,
  "inverted ports": `${forward("-p tcp ! --sport 20001:45000")}; ${forward("-p tcp ! --dport 50000:")}`,
  multiport: `${forward("-p tcp -m multiport --sports 20001,50000:55000")}; ${forward("-p tcp -m multiport --dports 20002")}`,
  "an indexed chain": `for p in $(seq 20001 20020); do ${forward("-p tcp --sport $p")}; done`,
  "the ports of a tunnel":
    "iptables -I OUTPUT -p udp ! --sport 45000:; iptables -I INPUT -p udp --sport 45000:",
  "VXLAN in WireGuard": `ip link set vx type vxlan remote 10.8.0.2
    b$ ip link set vx type vxlan remote 10.8.0.1`,
  flags: `${forward("-p tcp --tcp-flags FIN FIN")}; ${forward("-p tcp --tcp-flags PSH NONE")}`,
  "nftables ports": `${nft("tcp sport > 45000")}; ${nft("tcp dport { 20001, 40000-50000 }")}`,
  "nftables flags and status": `${nft("tcp flags fin")}; ${nft("ct status seen-reply")}`,
  "NAT with clashing ports": MASQUERADE,
  "two source addresses": `${snat("-o eth1 -j SNAT --to 10.0.1.1")}; ${snat(`-o eth1 ${HALF} -j SNAT --to 10.0.1.9`)}`,
  "random ports": `${MASQUERADE} --random-fully; iptables -I OUTPUT -p udp --sport 45000:`,
  "a random server": `${MASQUERADE}; ${dnat(`${HALF} -j DNAT --to 172.16.0.2`)}`,
  numgen: `${MASQUERADE}; nft 'add rule t n ip daddr 10.0.1.1 dnat to numgen random mod 2 map { 0 : 10.0.2.2, 1 : 172.16.0.2 }'`,
  accounting: sysctl("netfilter.nf_conntrack_acct=1"),
  "no tracking": "iptables -t raw -I PREROUTING -p tcp --sport 20002: -j NOTRACK",
  "a qdisc": "tc qdisc replace dev eth1 root fq_codel",
  "IPVS with conntrack": MESH,
  "IPVS for UDP": balance("-s rr", "-u"),
  "IPVS with wrr": balance("-s wrr"),
  "IPVS with lc": balance("-s lc"),
  "IPVS with a hash of the port": balance("-s sh -b sh-port"),
};

/** Settings that send some packets, or all, through the slow path. */
export const IRREGULAR: Readonly<Record<string, string>> = {
  "a full table": `${MASQUERADE}; ${sysctl("netfilter.nf_conntrack_max=70")}`,
  "few NAT ports": `${MASQUERADE} --to-ports 3000-3030`,
  "expired entries": `${MASQUERADE}; ${sysctl("netfilter.nf_conntrack_{udp_timeout,tcp_timeout_established}=1")}`,
  "a miss after a random choice": `${forward("-p tcp --sport 20002: -m length --length 60")}; ${forward(HALF)}`,
  "every third packet": forward("-m statistic --mode nth --every 3 --packet 0"),
  "numgen inc": nft("numgen inc mod 3 0"),
  "a rate limit": forward("-p tcp -m limit --limit 100/s"),
  "an assured entry": forward("-m conntrack --ctstatus ASSURED"),
  "an assured entry in nftables": nft("ct status assured"),
  "the ports of an entry": forward("-p tcp -m conntrack --ctorigsrcport 20002:65535"),
  "the ports of an entry in nftables": nft("meta l4proto tcp ct original proto-src > 20001"),
  "a bit of a port": forward("-m u32 --u32 '20&0x10000=0'"),
  "a bit of a port in a tunnel": "iptables -I OUTPUT -p udp --dport 4789 -m u32 --u32 '70&0x10000=0'",
  "a concatenation with a port": nft("ip saddr . tcp sport { 10.0.1.2 . 20001 }"),
  "a set of ports": `ipset -! create ports bitmap:port range 20000-20009; ipset -! add ports 20001; ${forward("-m set --match-set ports src")}`,
  "connection marks": `${forward("-m connmark --mark 1")}; ${forward(`-p tcp --syn ${HALF} -j CONNMARK --set-mark 1`)}`,
  zones: "iptables -t raw -I PREROUTING -p tcp -j CT --zone 5",
  "zones in nftables":
    "nft 'add chain t z { type filter hook prerouting priority raw; }; add rule t z ct original zone set tcp sport map { 20001 : 1, 20002 : 2 }'",
  "a routing rule": "ip rule add iif eth0 ipproto tcp sport 20000-20001 blackhole",
  "a multipath route": `${sysctl("ipv4.fib_multipath_hash_policy=1")}; ip route replace 172.16.0.2 nexthop via 10.0.2.2 nexthop dev vx`,
  "an IPsec selector": ["sport 20001", "dport 20002"]
    .map((port) => `ip xfrm policy update src 0.0.0.0/0 dst 0.0.0.0/0 proto tcp ${port} dir fwd action block`)
    .join("; "),
  "a connection that passes twice": `${DETOUR}; ip rule add iif eth0 table 7`,
  "a burst whose last segment alone has a path": [
    `${DETOUR}; ip rule add iif lo to 10.0.2.2 ipproto tcp table 7; ip netns exec loop ${snat("-j MASQUERADE")}`,
    `ip netns exec loop ${forward("-p tcp --tcp-flags PSH NONE -m length --length 60")}`,
  ].join("; "),
  "a small MTU": "ip route replace 10.0.2.2 dev eth1 mtu 700",
  persistence: balance("-s rr -p 1"),
  "one-packet scheduling": balance("-s rr -o", "-u"),
  "a connection limit": `${MESH}; ipvsadm -e -t 10.0.1.1:7 -r 10.0.2.2 -m -x 8`,
  "direct routing": `${balance("-s rr")}; ipvsadm -e -t 10.0.1.1:7 -r 10.0.2.2 -g`,
  "no reuse of IPVS connections": `${MESH}; ${sysctl("ipv4.vs.conn_reuse_mode=0")}`,
  "IPVS synchronisation": `${MESH}; ipvsadm -L --daemon | grep -q master || ipvsadm --start-daemon master`,
  "sloppy TCP": `${MESH}; ${sysctl("ipv4.vs.sloppy_tcp=1")}`,
  "the defence of IPVS": `${MESH}; ${sysctl("ipv4.vs.drop_packet=3")}`,
  "errors for real servers": `${MESH}; ${sysctl("ipv4.vs.nat_icmp_send=1")}`,
};

/** Changes that remove what open connections use. */
const REMOVALS: readonly string[] = [
  "ipvsadm -d -t 10.0.1.1:7 -r 10.0.2.2; conntrack -D -p tcp --sport 20001; true",
  "conntrack -F",
  "iptables -F; iptables -t raw -F; nft flush chain t f",
  "iptables -t nat -F POSTROUTING",
  `${sysctl("netfilter.nf_conntrack_max=65536")}; ip xfrm policy flush`,
];

/** Returns a row that runs under a setting, and then loses a server and some entries. */
export const connectionRow = (setup: string): Row => ({
  topology: GATEWAY,
  setup,
  change: (run) => {
    run.send(10);
    run.shell(REMOVALS[0]);
  },
});

/** Returns a run that makes up to `changes` random settings and removals while connections are open. */
export function randomConnections(seed: number, changes: number, flowCache: boolean): ChangeRun {
  const prng = new Prng(seed, "same connections");
  const [shared, irregular] = [Object.values(SHARED), Object.values(IRREGULAR)];
  const change = (run: ChangeRun): void => {
    for (let i = 0; i < changes; i++) {
      run.shell(`${prng.pick(prng.pick([shared, shared, irregular, REMOVALS]))}; true`);
      for (const pauseMs of [0, prng.pick([0, 1100, 11_000, 130_000])]) {
        run.net.wait(pauseMs * 1e6);
        run.send(8);
      }
      run.shell(GATEWAY.status);
    }
  };
  return new ChangeRun({ topology: GATEWAY, setup: "", change }, flowCache, seed);
}
