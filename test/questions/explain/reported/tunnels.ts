/** Labs with faults of WireGuard, IPsec, GRE and VXLAN tunnels. */
import {
  ACROSS,
  curl,
  edge,
  HOME,
  HOST,
  IPSEC,
  LAN,
  MASQUERADE,
  type ReportedFault,
  roadWarrior,
  SERVER,
  SITES,
  TWO_HOSTS,
  TWO_UPLINKS,
  UDP_SERVER,
  web,
  wg0,
  wireguard,
} from "./sites.ts";

/** Sends all of `laptop`'s traffic into `wg0`, except the packets that WireGuard marks. */
const FULL_TUNNEL = [
  ...roadWarrior("0.0.0.0/0"),
  "laptop$ wg set wg0 fwmark 51820; ip route add default dev wg0 table 51820",
  "laptop$ ip rule add not fwmark 51820 table 51820; ip rule add table main suppress_prefixlength 0",
];

const KILL_SWITCH = "OUTPUT ! -o wg0 -m mark ! --mark 51820 -m addrtype ! --dst-type LOCAL -j REJECT";
/** Gives `machine` the device `wg0` with the address 10.9.0.`host`, and stores its public key as `<MACHINEkey>`. */
const tunnelEnd = (machine: string, host: number): string[] => [
  `${machine}$ ip link add wg0 type wireguard; ip addr add 10.9.0.${host}/24 dev wg0; wg genkey > key`,
  `${machine}$ wg set wg0 listen-port 51820 private-key key; ip link set wg0 up; wg pubkey < key`,
  `<${machine}key>`,
];

/** Gives an IPsec endpoint its states, and policies for TCP port 80 from the virtual address 172.16.201.2. */
const ipsecEnd = (machine: string, request: string, reply: string): string[] => {
  const aead = "aead 'rfc4106(gcm(aes))' 0x000102030405060708090a0b0c0d0e0f10111213 128";
  const up = "src 198.51.100.20 dst 203.0.113.1 proto esp";
  const down = "src 203.0.113.1 dst 198.51.100.20 proto esp";
  return [
    `ip xfrm state add ${up} spi 0x101 mode tunnel ${aead}`,
    `ip xfrm state add ${down} spi 0x102 mode tunnel ${aead}`,
    `ip xfrm policy add src 172.16.201.2/32 dst 10.1.0.4/32 proto tcp dport 80 dir ${request} tmpl ${up} mode tunnel`,
    `ip xfrm policy add src 10.1.0.4/32 dst 172.16.201.2/32 proto tcp sport 80 dir ${reply} tmpl ${down} mode tunnel`,
  ].map((command) => `${machine}$ ${command}`);
};

const wgEasy = (target: number): string[] => [
  `n1$ docker run -d --name wg-easy --cap-add NET_ADMIN -p 21820:${target}/udp -v /etc/wireguard:/etc/wireguard nicolaka/netshoot sleep 100000`,
  "n1$ docker exec wg-easy sh -c 'ip link add wg0 type wireguard; wg setconf wg0 /etc/wireguard/wg0.conf'",
  "n1$ docker exec wg-easy sh -c 'ip addr add 10.9.0.1/24 dev wg0; ip link set wg0 up'",
];

export const TUNNELS: Readonly<Record<string, ReportedFault>> = {
  "WireGuard's AllowedIPs lack the other site": {
    topology: SITES,
    lines: [UDP_SERVER, ...wireguard("10.9.0.1/32")],
    request: `client$ ${curl("10.2.0.80")}`,
    causes: /^no-route on rb$/,
  },
  "ufw blocks WireGuard's port": {
    topology: SITES,
    lines: [UDP_SERVER, ...wireguard(), "rb$ ufw default allow routed; ufw --force enable"],
    request: `client$ ${curl("10.2.0.80")}`,
    causes: /^firewall on rb$/,
  },
  "MASQUERADE takes packets out of the IPsec policy": {
    topology: SITES,
    lines: [
      UDP_SERVER,
      ...IPSEC,
      // Without these, the fix would cut the client off from the far gateway, and the gate would refuse it.
      ...IPSEC.filter((line) => line.includes("dir fwd")).map((line) => line.replace("dir fwd", "dir in")),
      "ra$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE",
      "rb$ iptables -A FORWARD -i eth1 -m policy --dir in --pol none -m conntrack --ctstate NEW -j DROP",
    ],
    request: `client$ ${curl("10.2.0.80")}`,
    causes: /^\S+ on ra$/,
  },
  "an IPsec gateway lacks its fwd policy": {
    topology: SITES,
    lines: [UDP_SERVER, ...IPSEC.slice(0, -1)],
    request: `client$ ${curl("10.2.0.80")}`,
    causes: /^(?!unknown)\S+ on rb$/,
  },
  "ESP is closed on an IPsec gateway": {
    topology: SITES,
    lines: [
      UDP_SERVER,
      ...IPSEC,
      "rb$ iptables -A INPUT -p udp -m multiport --dports 500,4500 -j ACCEPT; iptables -P INPUT DROP",
    ],
    request: `client$ ${curl("10.2.0.80")}`,
    causes: /^firewall on rb$/,
  },
  "a VPN client's policy rule captures the replies": {
    topology: SITES,
    lines: [
      "n2$ docker run -d -p 8080:80 whoami",
      "n2$ ip link add tun0 type dummy; ip link set tun0 up; ip route add default dev tun0 table 200",
      "n2$ ip rule add lookup 200 priority 100; ip rule add lookup main suppress_prefixlength 0 priority 99",
    ],
    request: `client$ ${curl("10.2.0.10:8080")}`,
    causes: /^no-route on n2$/,
  },
  "WireGuard has the peer's old public key": {
    topology: SITES,
    lines: [UDP_SERVER, ...wireguard(), "rb$ wg genkey > new; wg set wg0 private-key new"],
    request: `client$ ${curl("10.2.0.80")}`,
    causes: /^link-down on r[ab]$/,
  },
  "WireGuard listens on another port": {
    topology: SITES,
    lines: [UDP_SERVER, ...wireguard(), "rb$ wg set wg0 listen-port 51821"],
    request: `client$ ${curl("10.2.0.80")}`,
    causes: /^(link-down|no-listener) on r[ab]$/,
  },
  "an IPsec gateway has lost its states": {
    topology: SITES,
    lines: [UDP_SERVER, ...IPSEC, "rb$ ip xfrm state flush"],
    request: `client$ ${curl("10.2.0.80")}`,
    causes: /^link-down on rb$/,
  },
  "an IPsec gateway has lost its policies, under a swarm": {
    topology: SITES,
    lines: [...IPSEC, ...ACROSS, ...web("n2"), "ra$ ip xfrm policy flush"],
    request: `client$ ${curl("10.1.0.10:8080")}`,
    causes: /^firewall on ra$/,
  },
  "a GRE tunnel has the peer's old address": {
    topology: SITES,
    lines: [
      UDP_SERVER,
      "ra$ ip tunnel add gre1 mode gre local 203.0.113.1 remote 203.0.113.2; ip link set gre1 up; ip route add 10.2.0.0/24 dev gre1",
      "rb$ ip tunnel add gre1 mode gre local 203.0.113.2 remote 203.0.113.7; ip link set gre1 up; ip route add 10.1.0.0/24 dev gre1",
    ],
    request: `client$ ${curl("10.2.0.80")}`,
    causes: /^(?!unknown)\S+ on rb$/,
  },
  "WireGuard's route is missing on one gateway": {
    topology: SITES,
    lines: [UDP_SERVER, ...wireguard(), "rb$ ip route del 10.1.0.0/24 dev wg0; ip route del default"],
    request: `client$ ${curl("10.2.0.80")}`,
    causes: /^no-route on rb$/,
  },
  "a swarm across WireGuard, whose AllowedIPs lack a node": {
    topology: SITES,
    lines: [...wireguard(), ...ACROSS, ...web("n2"), "ra$ wg set wg0 peer <rbkey> allowed-ips 10.9.0.2/32"],
    request: `client$ ${curl("10.1.0.10:8080")}`,
    causes: /^no-route on ra$/,
  },
  // The strict reverse path filter ignores the restored mark unless src_valid_mark is set.
  "a full tunnel without src_valid_mark": {
    source: "https://github.com/tailscale/tailscale/pull/19537",
    topology: edge(),
    lines: [
      SERVER,
      ...FULL_TUNNEL,
      "laptop$ iptables -t mangle -A POSTROUTING -p udp -m mark --mark 51820 -j CONNMARK --save-mark",
      "laptop$ iptables -t mangle -A PREROUTING -p udp -j CONNMARK --restore-mark",
      "laptop$ sysctl -w net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.eth0.rp_filter=1",
    ],
    request: `laptop$ ${curl("10.9.0.1")}`,
    cure: ["laptop$ sysctl -w net.ipv4.conf.all.src_valid_mark=1"],
    causes: /^rp-filter on laptop$/,
  },
  // The NAT forgets an idle tunnel, so the server cannot reach its client.
  "a WireGuard client behind NAT sends no keepalives": {
    source: "https://github.com/pivpn/pivpn/issues/990",
    topology: edge(),
    lines: [
      ...roadWarrior("10.9.0.0/24"),
      "laptop$ whoami --port 80 &",
      "laptop$ ping -c 1 10.9.0.1",
      "lab$ wait 10m",
    ],
    request: `server$ ${curl("10.9.0.2")}`,
    cure: ["laptop$ wg set wg0 peer <serverkey> persistent-keepalive 25", "lab$ wait 10m"],
    causes: /^nat-(expired|no-mapping) on gw$/,
  },
  // A prefix belongs to one peer, so the second peer takes it from the first.
  "two WireGuard peers have the same allowed IPs": {
    source: "https://github.com/rcmcdonald91/pfSense-pkg-WireGuard/issues/88",
    topology: edge(),
    lines: [
      SERVER,
      ...roadWarrior("10.9.0.0/24"),
      ...wg0("client", 3),
      "server$ wg set wg0 peer <laptopkey> allowed-ips 0.0.0.0/0; wg set wg0 peer <clientkey> allowed-ips 0.0.0.0/0",
    ],
    request: `laptop$ ${curl("10.9.0.1")}`,
    cure: [
      "server$ wg set wg0 peer <laptopkey> allowed-ips 10.9.0.2/32 peer <clientkey> allowed-ips 10.9.0.3/32",
    ],
    causes: /^no-route on server$/,
  },
  // The direct peer entry has no endpoint, and is more specific than the hub's prefix.
  "a WireGuard peer without an endpoint shadows the hub": {
    source: "https://github.com/githubixx/ansible-role-wireguard/issues/101",
    topology: edge(),
    lines: [
      ...roadWarrior("10.9.0.0/24"),
      ...wg0("client", 3),
      "server$ sysctl -w net.ipv4.ip_forward=1; wg set wg0 peer <clientkey> allowed-ips 10.9.0.3/32",
      "client$ wg set wg0 peer <serverkey> endpoint 203.0.113.80:51820 allowed-ips 10.9.0.0/24 persistent-keepalive 25",
      "client$ whoami --port 80 &",
      "laptop$ wg set wg0 peer <clientkey> allowed-ips 10.9.0.3/32",
      "lab$ wait 1s",
    ],
    request: `laptop$ ${curl("10.9.0.3")}`,
    cure: ["laptop$ wg set wg0 peer <clientkey> remove"],
    causes: /^(no-route|link-down) on laptop$/,
  },
  // The default route sends WireGuard's own packets back into the tunnel.
  "the route into a tunnel covers its endpoint": {
    source: "https://github.com/SagerNet/sing-box/issues/3858",
    topology: edge(),
    lines: [SERVER, ...roadWarrior("0.0.0.0/0"), "laptop$ ip route replace default dev wg0"],
    request: `laptop$ ${curl("10.9.0.1")}`,
    cure: ["laptop$ ip route add 203.0.113.80/32 via 192.168.1.1"],
    causes: /^no-route on laptop$/,
  },
  // The provider's kill switch rejects the replies to the LAN.
  "a VPN kill switch hides a web interface": {
    source: "https://github.com/DyonR/docker-qbittorrentvpn/issues/30",
    topology: edge(),
    lines: [...FULL_TUNNEL, "laptop$ whoami --port 8080 &", `laptop$ iptables -I ${KILL_SWITCH}`],
    request: `n1$ ${curl("192.168.1.50:8080")}`,
    cure: [`laptop$ iptables -D ${KILL_SWITCH}`],
    causes: /^firewall on laptop(,firewall on laptop)?$/,
  },
  // The container has no route to the LAN, so its replies follow the default route into the VPN.
  "a VPN container answers the LAN through its tunnel": {
    source: "https://github.com/dperson/openvpn-client/issues/287",
    topology: LAN,
    lines: [
      "n1$ docker run -d --name vpn --cap-add NET_ADMIN -p 8080:80 nicolaka/netshoot sleep 100000",
      "n1$ docker run -d --network container:vpn whoami",
      "n1$ docker exec vpn sh -c 'ip link add tun0 type ipip remote 192.168.1.12; ip link set tun0 up'",
      "n1$ docker exec vpn sh -c 'ip route add 192.168.1.12 via 172.17.0.1; ip addr add 10.8.0.2/24 dev tun0'",
      "n1$ docker exec vpn sh -c 'ip route add 0.0.0.0/1 dev tun0; ip route add 128.0.0.0/1 dev tun0'",
      "n2$ ip link add tun0 type ipip remote 192.168.1.11; ip addr add 10.8.0.1/24 dev tun0; ip link set tun0 up",
    ],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    cure: ["n1$ docker exec vpn ip route add 192.168.1.0/24 via 172.17.0.1"],
    causes: /^no-route on n1$/,
  },
  // The gateway's own packets get its public address, which the IPsec policy does not select.
  "an IPsec gateway cannot reach the other site itself": {
    source: "https://github.com/xelerance/Openswan/issues/225",
    topology: `${SITES.replace("gateway: 203.0.113.2 ", "gateway: 203.0.113.254 ")}
  isp: { wan: 203.0.113.254, forward: true, gateway: none }`,
    lines: [
      SERVER,
      ...IPSEC,
      ...IPSEC.filter((line) => line.includes("dir fwd")).map((line) => line.replace("dir fwd", "dir in")),
    ],
    request: `ra$ ${curl("10.2.0.80")}`,
    cure: ["ra$ ip route add 10.2.0.0/24 via 203.0.113.254 src 10.1.0.1"],
    causes: /^(no-route|firewall) on ra$/,
  },
  // The policy for 0.0.0.0/0 also selects the gateway's replies to its own LAN.
  "a full IPsec tunnel hides the gateway from its LAN": {
    source: "https://github.com/opnsense/core/issues/1890",
    topology: SITES,
    lines: [
      "ra$ whoami --port 80 &",
      ...IPSEC.map((line) => line.replace("10.2.0.0/24", "0.0.0.0/0").replace(" dir ", " priority 100 dir ")),
    ],
    request: `client$ ${curl("10.1.0.1")}`,
    cure: ["ra$ ip xfrm policy add src 10.1.0.0/24 dst 10.1.0.0/24 dir out priority 1"],
    causes: /^(no-route|firewall) on ra$/,
  },
  // The other nodes keep a permanent neighbour entry with the old MAC address of flannel.1.
  "a VXLAN device has a new MAC address": {
    source: "https://github.com/flannel-io/flannel/issues/1795",
    topology: LAN,
    lines: [
      ...[
        [1, 2],
        [2, 1],
      ].flatMap(([own, other]) =>
        [
          "ip link add flannel.1 type vxlan id 1 dev eth0 dstport 8472 nolearning",
          `ip link set flannel.1 address 02:00:00:00:00:0${own} up; ip addr add 10.244.${own}.0/32 dev flannel.1`,
          `ip neigh add 10.244.${other}.0 lladdr 02:00:00:00:00:0${other} dev flannel.1 nud permanent`,
          `bridge fdb add 02:00:00:00:00:0${other} dev flannel.1 dst 192.168.1.1${other}`,
          `ip route add 10.244.${other}.0/24 via 10.244.${other}.0 dev flannel.1 onlink`,
        ].map((command) => `n${own}$ ${command}`),
      ),
      "n1$ ip neigh replace 10.244.2.0 lladdr 02:00:00:00:00:99 dev flannel.1 nud permanent",
      "n1$ bridge fdb add 02:00:00:00:00:99 dev flannel.1 dst 192.168.1.12",
      "n2$ whoami --port 80 &",
    ],
    request: `n1$ ${curl("10.244.2.0")}`,
    cure: ["n1$ ip neigh replace 10.244.2.0 lladdr 02:00:00:00:00:02 dev flannel.1 nud permanent"],
    causes: /^(no-neighbour|overlay-state) on n1$/,
  },
  // Docker 28 drops packets for a container's address in the raw table, before DOCKER-USER can accept them.
  "Docker 28 blocks routed access through WireGuard": {
    source: "https://github.com/psviderski/uncloud/issues/293",
    topology: LAN,
    lines: [
      ...wg0("n1", 1),
      ...wg0("n2", 2),
      "n1$ wg set wg0 peer <n2key> allowed-ips 10.9.0.2/32; iptables -I DOCKER-USER -i wg0 -j ACCEPT",
      "n1$ docker network create --subnet 10.210.1.0/24 app; docker run -d --network app whoami",
      "n2$ wg set wg0 peer <n1key> endpoint 192.168.1.11:51820 allowed-ips 10.9.0.1/32,10.210.1.0/24",
      "n2$ ip route add 10.210.1.0/24 dev wg0",
    ],
    request: `n2$ ${curl("10.210.1.2")}`,
    cure: ["n1$ iptables -t raw -I PREROUTING -i wg0 -d 10.210.1.0/24 -j ACCEPT"],
    causes: /^firewall on n1$/,
  },
  // The replies to policy-routed traffic arrive on an interface that the main table does not choose.
  "policy routing into WireGuard meets the strict reverse path filter": {
    source: "https://github.com/stangri/source.openwrt.melmac.ca/issues/41",
    topology: SITES,
    lines: [
      SERVER,
      ...wireguard(),
      "ra$ ip route del 10.2.0.0/24; ip route add default dev wg0 table 201; ip rule add fwmark 0x10000 table 201",
      "ra$ iptables -t mangle -A PREROUTING -s 10.1.0.50 -j MARK --set-mark 0x10000",
      "ra$ sysctl -w net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.wg0.rp_filter=1",
    ],
    request: `client$ ${curl("10.2.0.80")}`,
    cure: ["ra$ sysctl -w net.ipv4.conf.all.rp_filter=2"],
    causes: /^rp-filter on ra$/,
  },
  // Tailscale's table 52 precedes the main table, and has an accepted route to the host's own LAN.
  "a VPN's subnet route covers the host's own LAN": {
    source: "https://github.com/lmagyar/homeassistant-addon-tailscale/issues/20",
    topology: edge(),
    lines: [
      MASQUERADE,
      ...tunnelEnd("server", 1),
      ...tunnelEnd("laptop", 2),
      "server$ wg set wg0 peer <laptopkey> allowed-ips 10.9.0.2/32",
      "laptop$ wg set wg0 fwmark 0x80000 peer <serverkey> endpoint 203.0.113.80:51820 allowed-ips 10.9.0.1/32,192.168.1.0/24",
      "laptop$ ip rule add fwmark 0x80000/0xff0000 lookup main priority 5210; ip rule add lookup 52 priority 5270",
      "laptop$ ip route add 192.168.1.0/24 dev wg0 table 52; whoami --port 8123 &",
    ],
    request: `n1$ ${curl("192.168.1.50:8123")}`,
    cure: ["laptop$ ip rule add to 192.168.1.0/24 priority 5000 table main"],
    causes: /^(no-route|rp-filter) on laptop$/,
  },
  // WireGuard resolves an endpoint once, so it keeps the old address of a peer with dynamic DNS.
  "a WireGuard peer gets a new public address": {
    source: "https://github.com/Lochnair/vyatta-wireguard/issues/15",
    topology: SITES,
    lines: [
      SERVER,
      ...wireguard(),
      "rb$ ip addr del 203.0.113.2/24 dev eth1; ip addr add 203.0.113.30/24 dev eth1",
    ],
    request: `client$ ${curl("10.2.0.80")}`,
    cure: ["rb$ wg set wg0 peer <rakey> persistent-keepalive 25", "lab$ wait 30s"],
    causes: /^link-down on r[ab](,|$)/,
  },
  // Cilium's identity in the packet mark matches Tailscale's bypass mark, so VXLAN misses the VPN.
  "a packet mark sends VXLAN past the VPN": {
    source: "https://github.com/cilium/cilium/issues/35338",
    topology: edge(),
    lines: [
      ...tunnelEnd("server", 1),
      ...tunnelEnd("laptop", 2),
      MASQUERADE,
      "server$ wg set wg0 peer <laptopkey> allowed-ips 10.9.0.2/32",
      "laptop$ wg set wg0 peer <serverkey> endpoint 203.0.113.80:51820 allowed-ips 10.9.0.1/32",
      "laptop$ ip route del 10.9.0.0/24; ip route add 10.9.0.1 dev wg0 table 52; ip rule add lookup 52 priority 5270",
      "laptop$ ip rule add fwmark 0x80000/0xff0000 lookup main priority 5210",
      ...["server", "laptop"].flatMap((machine, index) => [
        `${machine}$ ip link add vx0 type vxlan id 2 remote 10.9.0.${2 - index} dstport 8472`,
        `${machine}$ ip addr add 10.244.0.${index + 1}/24 dev vx0; ip link set vx0 mtu 1370 up`,
      ]),
      "laptop$ iptables -t mangle -A OUTPUT -p udp --dport 8472 -j MARK --set-mark 0x12080f00",
      SERVER,
    ],
    request: `laptop$ ${curl("10.244.0.1")}`,
    cure: ["laptop$ ip rule del priority 5210; ip rule add fwmark 0x8000/0xf000 lookup main priority 5210"],
    causes: /^(firewall|no-route) on laptop$/,
  },
  // WireGuard answers a handshake through another uplink than the one on which it arrived.
  "a WireGuard server with two uplinks replies through the wrong one": {
    source: "https://github.com/openwrt/packages/issues/9538",
    topology: TWO_UPLINKS,
    lines: [
      SERVER,
      "ra$ iptables -A FORWARD -i eth0 ! -s 10.1.0.80 -j DROP",
      "client$ iptables -A INPUT -i eth0 -m conntrack ! --ctstate ESTABLISHED,RELATED -j DROP",
      ...tunnelEnd("server", 1),
      ...tunnelEnd("client", 2),
      "server$ wg set wg0 peer <clientkey> allowed-ips 10.9.0.2/32",
      "client$ wg set wg0 peer <serverkey> endpoint 10.2.0.80:51820 allowed-ips 10.9.0.1/32",
    ],
    request: `client$ ${curl("10.9.0.1")}`,
    cure: ["server$ ip route add 203.0.113.99 via 10.2.0.1", "lab$ wait 10s"],
    causes: /^(no-route|hairpin|rp-filter) on server$/,
  },
  // The LAN's firewall drops the replies that it should route back to a VPN server on the same interface.
  "a firewall sees only the replies to VPN clients": {
    source: "https://wireguard25.rssing.com/chan-80665336/article5.html",
    topology: edge(),
    lines: [
      "gw$ iptables -t nat -A PREROUTING -i eth1 -p udp --dport 51820 -j DNAT --to 192.168.1.50",
      "gw$ ip route add 10.9.0.0/24 via 192.168.1.50; iptables -A FORWARD -m conntrack --ctstate INVALID -j DROP",
      ...tunnelEnd("laptop", 1),
      ...tunnelEnd("client", 2),
      "laptop$ sysctl -w net.ipv4.ip_forward=1; wg set wg0 peer <clientkey> allowed-ips 10.9.0.2/32",
      "client$ wg set wg0 peer <laptopkey> endpoint 203.0.113.1:51820 allowed-ips 192.168.1.0/24",
      "client$ ip route add 192.168.1.0/24 dev wg0",
      "n1$ sysctl -w net.ipv4.conf.eth0.accept_redirects=0; whoami --port 80 &",
    ],
    request: `client$ ${curl("192.168.1.11")}`,
    cure: ["gw$ iptables -I FORWARD -i eth0 -o eth0 -j ACCEPT"],
    causes: /^firewall on gw$/,
  },
  // Cause: the rule for the LAN's subnet also matches the router's own address, so its replies enter the tunnel.
  // Fix: match the input interface instead.
  "a VPN router sends its own DNS replies into the tunnel": {
    source: "https://github.com/skycoin/skywire/pull/3551",
    topology: HOME,
    lines: [
      ...wg0("server", 1),
      ...wg0("gw", 2),
      "server$ wg set wg0 peer <gwkey> allowed-ips 10.9.0.2/32",
      "gw$ wg set wg0 peer <serverkey> endpoint 203.0.113.80:51820 allowed-ips 0.0.0.0/0",
      "gw$ ip route add default dev wg0 table 100; ip rule add from 192.168.1.0/24 lookup 100",
      "gw$ iptables -t nat -A POSTROUTING -o wg0 -j MASQUERADE",
      "gw$ dnsmasq --no-resolv --address=/example.com/203.0.113.80",
    ],
    request: "laptop$ dig +time=2 +tries=1 @192.168.1.1 example.com",
    cure: ["gw$ ip rule del from 192.168.1.0/24 lookup 100; ip rule add iif eth0 lookup 100"],
    causes: /^no-route on gw$/,
  },
  // Cause: one VXLAN device uses the kernel's default port 8472 instead of 4789. The report's devices were Docker's,
  // on Linux 3.10. Fix: make it use 4789.
  "a VXLAN device listens on the kernel's default port": {
    source: "https://github.com/moby/moby/issues/18929",
    topology: TWO_HOSTS,
    lines: [
      "server$ ip link add vx0 type vxlan id 256 remote 192.168.1.99 dev eth0 dstport 8472",
      "server$ ip addr add 10.0.0.2/24 dev vx0; ip link set vx0 up",
      SERVER,
      "client$ ip link add vx0 type vxlan id 256 remote 192.168.1.80 dev eth0 dstport 4789",
      "client$ ip addr add 10.0.0.3/24 dev vx0; ip link set vx0 up",
    ],
    request: `client$ ${curl("10.0.0.2")}`,
    cure: [
      "server$ ip link del vx0; ip link add vx0 type vxlan id 256 remote 192.168.1.99 dev eth0 dstport 4789",
      "server$ ip addr add 10.0.0.2/24 dev vx0; ip link set vx0 up",
    ],
    causes: /^(link-down|no-listener) on (server|client)$/,
  },
  // Cause: a script that routes marked destinations into a VPN leaves an unreachable rule for the mark instead.
  // Fix: delete that rule, and add the one that selects the VPN's table.
  "an unreachable rule catches the packets marked for a VPN": {
    source: "https://github.com/Ranger802004/asusmerlin/issues/76",
    topology: HOME,
    lines: [
      "client$ whoami --port 80 &",
      ...wg0("server", 1),
      ...wg0("gw", 2),
      "server$ wg set wg0 peer <gwkey> allowed-ips 10.9.0.2/32",
      "server$ sysctl -w net.ipv4.ip_forward=1; iptables -t nat -A POSTROUTING -s 10.9.0.0/24 -o eth0 -j MASQUERADE",
      "gw$ wg set wg0 peer <serverkey> endpoint 203.0.113.80:51820 allowed-ips 0.0.0.0/0",
      "gw$ ip route add 0.0.0.0/1 dev wg0 table 1; ip route add 128.0.0.0/1 dev wg0 table 1",
      MASQUERADE,
      "gw$ iptables -t nat -A POSTROUTING -o wg0 -j MASQUERADE",
      "gw$ ip rule add fwmark 0xa000/0xf000 unreachable prio 6000",
      "gw$ ipset create domains hash:ip; ipset add domains 203.0.113.99",
      "gw$ iptables -t mangle -A PREROUTING -m set --match-set domains dst -j MARK --set-xmark 0xa000/0xf000",
    ],
    request: `laptop$ ${curl("203.0.113.99")}`,
    cure: [
      "gw$ ip rule del fwmark 0xa000/0xf000 unreachable prio 6000; ip rule add fwmark 0xa000/0xf000 lookup 1",
    ],
    causes: /^no-route on gw$/,
  },
  // Cause: the new public port is published to the same port of the container, where WireGuard still listens on 51820.
  // Fix: publish it to 51820.
  "a WireGuard container is published to a port that it does not use": {
    source: "https://github.com/wg-easy/wg-easy/issues/54",
    topology: HOST,
    lines: [
      ...wg0("client", 2),
      "n1$ wg genkey | tee key | wg pubkey",
      "<n1key>",
      "n1$ mkdir -p /etc/wireguard; umask 077",
      "n1$ printf '[Interface]\\nPrivateKey = %s\\nListenPort = 51820\\n' $(cat key) > /etc/wireguard/wg0.conf",
      "n1$ printf '[Peer]\\nPublicKey = <clientkey>\\nAllowedIPs = 10.9.0.2/32\\n' >> /etc/wireguard/wg0.conf",
      ...wgEasy(21820),
      "client$ wg set wg0 peer <n1key> endpoint 192.168.1.11:21820 allowed-ips 10.9.0.0/24",
    ],
    request: "client$ ping -c 1 -W 4 10.9.0.1",
    cure: ["n1$ docker rm -f wg-easy", ...wgEasy(51820), "lab$ wait 10s"],
    causes: /^(no-listener|link-down) on n1$/,
  },
  // Cause: strongSwan installs no route for a selector with a protocol, so the client does not send from its virtual
  // address and misses the policy. Fix: add the route with that source to table 220.
  "an IPsec client does not send from its virtual address": {
    source: "https://github.com/strongswan/strongswan/issues/2339",
    topology: `segments:
  access: { subnet: 198.51.100.0/24 }
  wan: { subnet: 203.0.113.0/24, latency: 10ms }
  office: { subnet: 10.1.0.0/24 }
machines:
  laptop: { access: 198.51.100.20 }
  isp: { access: 198.51.100.1, wan: 203.0.113.2, forward: true }
  gw: { office: 10.1.0.1, wan: 203.0.113.1, forward: true, gateway: 203.0.113.2 }
  server: { office: 10.1.0.4 }`,
    lines: [
      SERVER,
      ...ipsecEnd("gw", "fwd", "out"),
      "laptop$ ip rule add pref 220 lookup 220; ip addr add 172.16.201.2/32 dev eth0",
      ...ipsecEnd("laptop", "out", "in"),
    ],
    request: `laptop$ ${curl("10.1.0.4")}`,
    cure: ["laptop$ ip route add table 220 10.1.0.4 via 198.51.100.1 dev eth0 src 172.16.201.2"],
    causes: /^(no-route|firewall) on laptop$/,
  },
  // Cause: the provider requires a preshared key, which the client's instructions call optional. Fix: set it.
  "a WireGuard client lacks the preshared key": {
    source: "https://github.com/qdm12/gluetun-wiki/issues/138",
    topology: HOME,
    lines: [
      MASQUERADE,
      "client$ whoami --port 80 &",
      ...wg0("server", 1),
      ...wg0("laptop", 2),
      "server$ wg genpsk | tee psk",
      "<psk>",
      "server$ wg set wg0 peer <laptopkey> preshared-key psk allowed-ips 10.9.0.2/32",
      "server$ sysctl -w net.ipv4.ip_forward=1; iptables -t nat -A POSTROUTING -s 10.9.0.0/24 -o eth0 -j MASQUERADE",
      "laptop$ wg set wg0 fwmark 51820 peer <serverkey> endpoint 203.0.113.80:51820 allowed-ips 0.0.0.0/0",
      "laptop$ ip route add default dev wg0 table 51820; ip rule add not fwmark 51820 lookup 51820",
    ],
    request: `laptop$ ${curl("203.0.113.99")}`,
    cure: ["laptop$ echo <psk> > psk; wg set wg0 peer <serverkey> preshared-key psk", "lab$ wait 10s"],
    causes: /^link-down on (laptop|server)$/,
  },
};
