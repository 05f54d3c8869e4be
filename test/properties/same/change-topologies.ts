/** The configurations of `r` that the rows of the invalidation table start from. `change-run.ts` draws the network. */
import { MS } from "../../../src/engine/sim/sim.ts";
import type { ChangeRun, Row, Topology } from "./change-run.ts";

/** Returns a function that makes a row from a change and any further setup. */
export const rowsOf =
  (topology: Topology) =>
  (change: Row["change"], setup = ""): Row => ({ topology, setup, change });

/** Returns a change that keeps the flows alive for a number of seconds. */
export const trickle =
  (seconds: number) =>
  (run: ChangeRun): void => {
    for (let step = 0; step < 10; step++) {
      run.net.wait(seconds * 100 * MS);
      run.send(2);
    }
  };

const COUNTERS = "ip -s link; ip -s neigh; nstat -as";

/** Forwarded, received and sent packets. Both `b` and `c` own 10.0.5.5, and `r` routes it to `b`. */
const ROUTER: Topology = {
  setup: `b$ ip addr add 10.0.5.5/32 dev lo
    c$ ip addr add 10.0.5.5/32 dev lo
    ip route add 10.0.5.0/24 via 10.0.2.2`,
  flows: [
    ["a", "10.0.5.5"],
    ["a", "10.0.1.1"],
    ["r", "10.0.5.5"],
  ],
  servers: ["r", "b", "c"],
  status: `${COUNTERS}; conntrack -L`,
};

export const router = rowsOf(ROUTER);

export const firewall = rowsOf({
  ...ROUTER,
  setup: `${ROUTER.setup}
    sysctl -qw net.netfilter.nf_conntrack_acct=1
    iptables -N user; iptables -A user -p udp; iptables -A FORWARD -j user
    iptables -A FORWARD -m conntrack --ctstate ESTABLISHED; iptables -A FORWARD -m connmark --mark 1 -j DROP`,
  status: `${COUNTERS}; iptables-save -c; conntrack -L`,
});

/** The sets `peers` and `spare`, and the list `all`. A rule consults `all`, which contains `peers`. */
export const sets = rowsOf({
  ...ROUTER,
  setup: `${ROUTER.setup}
    ipset create peers hash:ip counters timeout 0; ipset create spare hash:ip; ipset create all list:set; ipset add all peers
    ipset add peers 10.0.1.2; ipset add spare 10.0.5.5; iptables -A FORWARD -m set --match-set all src`,
  status: "iptables-save -c; ipset save",
});

/** A table that counts forwarded packets, and marks them so that they are routed to `c`. */
export const nft = rowsOf({
  ...ROUTER,
  setup: `${ROUTER.setup}
    nft 'add table t; add chain t user; add counter t seen; add set t peers { type ipv4_addr; }'
    nft 'add chain t f { type filter hook forward priority 0; }; add element t peers { 10.0.1.2 }'
    nft 'add rule t f jump user; add rule t user counter name seen; add rule t user ip ttl 63 ip dscp cs0 counter'
    nft 'add chain t p { type filter hook prerouting priority 0; }; add rule t p meta mark set 1'
    ip rule add fwmark 1 table 5; ip route add 10.0.5.5 via 10.0.2.3 table 5`,
  status: "nft list ruleset",
});

export const queue = rowsOf({ ...ROUTER, status: "tc -s qdisc; tc -s class show dev eth1" });

/** An HTB whose default class is fast, and whose class 1:2 is slow. */
export const HTB = `tc qdisc add dev eth1 root handle 1: htb default 1
  tc class add dev eth1 parent 1: classid 1:1 htb rate 100mbit
  tc class add dev eth1 parent 1: classid 1:2 htb rate 100kbit burst 700 cburst 700`;

export const SERVICE = "-u 10.0.1.1:7";

/** A virtual service on the address of `r`, with `b` as its server. */
export const balancer = rowsOf({
  setup: `ipvsadm -A ${SERVICE} -s rr; ipvsadm -a ${SERVICE} -r 10.0.2.2 -m
    sysctl -qw net.ipv4.vs.expire_nodest_conn=1`,
  flows: [
    ["a", "10.0.1.1"],
    ["a", "10.0.2.3"],
  ],
  servers: ["r", "b", "c"],
  status: `${COUNTERS}; ipvsadm -Ln --stats; ipvsadm -Lnc`,
});

export const BOX_MAC = "02:00:00:00:00:02";
export const REMOTE_MAC = "02:00:00:00:00:03";

const vtep = (machine: string): string =>
  `${machine}$ ip link add vx address ${REMOTE_MAC} type vxlan id 1 remote 10.0.2.1 dstport 4789; ` +
  "ip addr add 172.16.0.3/24 dev vx; ip link set vx up";

/**
 * The namespace `box` (172.16.0.2) on a bridge with a VXLAN device. Both `b` and `c` answer for 172.16.0.3 with the
 * same MAC address, and the device's default destination is `b`.
 */
const OVERLAY: Topology = {
  setup: `ip netns add box; ip link add br0 address 02:00:00:00:00:01 type bridge; ip addr add 172.16.0.1/24 dev br0
    ip link add vx type vxlan id 1 remote 10.0.2.2 dstport 4789; ip link set vx master br0 up
    ip link add port type veth peer name eth0 address ${BOX_MAC} netns box; ip link set port master br0 up
    ip link set br0 up; ip -n box addr add 172.16.0.2/24 dev eth0; ip -n box link set eth0 up
    ip -n box route add default via 172.16.0.1; ethtool -K eth1 tx off
    ${vtep("b")}
    ${vtep("c")}`,
  flows: [
    ["a", "172.16.0.2"],
    ["r/box", "172.16.0.3"],
  ],
  servers: ["r/box", "b", "c"],
  status: `${COUNTERS}; bridge -s fdb; iptables-save -c`,
};

export const overlay = rowsOf(OVERLAY);

export const sa = (spi: number, key = "11"): string =>
  `src 10.0.2.1 dst 10.0.2.2 proto esp spi ${spi} mode transport aead 'rfc4106(gcm(aes))' 0x${key.repeat(20)} 64`;
export const SELECTOR = "src 10.0.2.1 dst 10.0.2.2 proto udp dport 4789 dir out";
const POLICY = `${SELECTOR} tmpl src 10.0.2.1 dst 10.0.2.2 proto esp mode transport`;

/** The overlay, with the packets from `r` to `b` encrypted. */
export const encrypted = rowsOf({
  ...OVERLAY,
  setup: `${OVERLAY.setup}
    b$ ip xfrm state add ${sa(256)}; ip xfrm state add ${sa(257)}
    ip xfrm state add ${sa(256)}; ip xfrm policy add ${POLICY}`,
  status: `${COUNTERS}; ip -s xfrm state; ip -s xfrm policy; cat /proc/net/xfrm_stat`,
});

/** Returns the commands that encrypt VXLAN between two addresses of either family. */
export function encryptVxlan(local: string, remote: string): string[] {
  const [out, back] = [`src ${local} dst ${remote}`, `src ${remote} dst ${local}`];
  const esp = "proto esp spi 256 mode transport";
  return [
    ...[out, back].map(
      (ends) => `ip xfrm state add ${ends} ${esp} aead 'rfc4106(gcm(aes))' 0x${"11".repeat(20)} 64`,
    ),
    `ip xfrm policy add ${out} proto udp dport 4789 dir out tmpl ${out} ${esp}`,
  ];
}

const privateKey = (id: number): string => Buffer.alloc(32, id).toString("base64");
export const wgPeer = (id: number): string => `wg set wg0 peer $(echo ${privateKey(id)} | wg pubkey)`;
export const wgKey = (id: number): string => `echo ${privateKey(id)} > key; wg set wg0 private-key key`;

export const wgDevice = (id: number): string =>
  `ip link add wg0 type wireguard; ${wgKey(id)} listen-port 51820; ip addr add 10.8.0.${id}/24 dev wg0; ip link set wg0 up`;
const spoke = (id: number): string =>
  `${wgDevice(id)}; ${wgPeer(1)} endpoint 10.0.2.1:51820 allowed-ips 0.0.0.0/0; ip route add 10.0.1.0/24 dev wg0`;

/** A WireGuard hub (peer 1) with the spokes `b` (2) and `c` (3). */
export const hub = rowsOf({
  setup: `${wgDevice(1)}; ${wgPeer(2)} allowed-ips 10.8.0.2/32; ${wgPeer(3)} allowed-ips 10.8.0.3/32
    b$ ${spoke(2)}; ping -c 1 10.8.0.1
    c$ ${spoke(3)}; ping -c 1 10.8.0.2`,
  flows: [
    ["a", "10.8.0.2"],
    ["r", "10.8.0.2"],
    ["c", "10.8.0.2"],
  ],
  servers: ["b", "c"],
  status: `${COUNTERS}; wg show all dump; iptables-save -c`,
});
