/** What a stack can have besides its layers: NAT, IPVS, filters, clamps and narrow links. */
import type { Prng } from "../../../src/util/prng.ts";

export interface Extra {
  readonly commands: readonly string[];
  /** Another address at which clients call the server. */
  readonly server?: string;
  /** The gateway that translates it. */
  readonly director?: string;
}

/** `devices` are the interfaces of a gateway towards the other site. The last one carries the sites' traffic. */
type Builder = (random: Prng, devices: readonly string[]) => Extra;

const rules = (...commands: string[]): Extra => ({ commands });
const gateway = (random: Prng): string => random.pick(["a", "b"]);

function nft(ns: string, type: string, hook: string, priority: number, rule: string): string {
  const chain = `ip t ${type}_${hook}`;
  return `on ${ns} nft 'add table ip t; add chain ${chain} { type ${type} hook ${hook} priority ${priority}; }; add rule ${chain} ${rule}'`;
}

export const EXTRAS = {
  masquerade: (random, devices) => {
    const [ns, dev] = [gateway(random), random.pick(devices)];
    const exception = random.pick(["", "-m policy --dir out --pol none", "! -d 10.0.0.0/8"]);
    return rules(
      random.fraction() < 0.3
        ? nft(ns, "nat", "postrouting", 101, `oifname "${dev}" masquerade`)
        : `on ${ns} iptables -t nat -A POSTROUTING -o ${dev} ${exception} -j MASQUERADE`,
    );
  },
  snat: (random) =>
    rules(
      random.pick([
        "on a iptables -t nat -A POSTROUTING -d 10.2.0.0/16 -j SNAT --to-source 10.1.0.1",
        "on b iptables -t nat -A POSTROUTING -o lan -j MASQUERADE",
        nft("a", "nat", "postrouting", 101, "ip daddr 10.2.0.0/16 snat to 10.1.7.7"),
      ]),
    ),
  dnat: (random) => {
    const [ns, server] = random.pick([
      ["a", "10.9.0.9"],
      ["b", "10.2.8.8"],
    ]);
    // No policy covers the second address of the server.
    const to = ns === "b" ? random.pick(["10.2.0.2", "192.168.2.2"]) : "10.2.0.2";
    const isNft = random.fraction() < 0.4;
    const commands = ["prerouting", "output"].map((hook) =>
      isNft
        ? nft(ns, "nat", hook, -101, `ip daddr ${server} dnat to ${to}`)
        : `on ${ns} iptables -t nat -A ${hook.toUpperCase()} -d ${server} -j DNAT --to-destination ${to}`,
    );
    return { commands, server, director: ns };
  },
  netmap: () => ({
    commands: [
      "ip -n left route replace default via 192.168.1.1",
      "on a iptables -t nat -A POSTROUTING -s 192.168.1.0/24 -d 10.2.0.0/16 -j NETMAP --to 10.1.5.0/24",
      "on b iptables -t nat -A PREROUTING -d 10.2.5.0/24 -j NETMAP --to 192.168.2.0/24",
    ],
    server: "10.2.5.2",
  }),
  ipvs: (random) => {
    const [ns, server] = random.pick([
      ["a", "10.1.0.100"],
      ["b", "10.2.0.100"],
    ]);
    const commands = [
      `ip -n ${ns} addr add ${server}/32 dev lan`,
      ...[`-t ${server}:80`, `-t ${server}:81`, `-u ${server}:7000`].map(
        (service) => `on ${ns} ipvsadm -A ${service} -s rr; on ${ns} ipvsadm -a ${service} -r 10.2.0.2 -m`,
      ),
    ];
    if (random.fraction() < 0.6) commands.push(`on ${ns} sysctl -qw net.ipv4.vs.conntrack=1`);
    if (random.fraction() < 0.5)
      commands.push(
        `on ${ns} iptables -t nat -A POSTROUTING ${random.pick(["-m ipvs --ipvs", "-d 10.2.0.2"])} -j SNAT --to-source ${server.slice(0, -2)}`,
      );
    return { commands, server, director: ns };
  },
  filter: (random, devices) => {
    const dev = random.pick(devices);
    const rule = random.pick([
      `-A FORWARD -o ${dev} -m policy --dir out --pol none`,
      `-A FORWARD -i ${dev} -m policy --dir in --pol none -p tcp`,
      `-A FORWARD -i ${dev} -m conntrack --ctstate NEW`,
      `-A FORWARD -o ${dev} -p udp`,
      `-A INPUT -i ${dev} -m conntrack --ctstate NEW,INVALID`,
      `-A OUTPUT -o ${dev} -d 10.0.0.0/8`,
    ]);
    return rules(`on ${gateway(random)} iptables ${rule} -j ${random.pick(["DROP", "REJECT"])}`);
  },
  stateful: (random) => {
    const add = `on ${gateway(random)} iptables -A FORWARD -m conntrack --ctstate`;
    return rules(`${add} INVALID -j DROP`, `${add} NEW -s 10.2.0.0/16 -j DROP`);
  },
  guard: (random) =>
    rules(nft(gateway(random), "filter", "postrouting", 0, 'oifname "wan" ip daddr 10.0.0.0/8 drop')),
  clamp: (random) => {
    const chain = random.pick(["FORWARD", "POSTROUTING"]);
    const size = random.pick(["--clamp-mss-to-pmtu", "--clamp-mss-to-pmtu", "--set-mss 1200"]);
    return rules(
      random.fraction() < 0.3
        ? nft(gateway(random), "filter", "forward", 5, "tcp flags syn tcp option maxseg size set rt mtu")
        : `on ${gateway(random)} iptables -t mangle -A ${chain} -p tcp --tcp-flags SYN,RST SYN -j TCPMSS ${size}`,
    );
  },
  narrow: (random) => {
    const mtu = random.pick([1280, 1400, 1492]);
    const silence = random.fraction() < 0.25 ? ["on w iptables -A OUTPUT -p icmp -j DROP"] : [];
    return rules(`ip -n w link set east mtu ${mtu}`, `ip -n b link set wan mtu ${mtu}`, ...silence);
  },
  // The far gateway reports its narrow LAN from an address that no policy covers, and the WAN delivers that.
  "cleartext-icmp": () =>
    rules(
      "ip -n w route add 10.1.0.0/16 via 192.0.2.2",
      "ip -n b link set lan mtu 1200",
      "on b sysctl -qw net.ipv4.icmp_errors_use_inbound_ifaddr=1",
    ),
  "rp-filter": (random) => rules(`on ${gateway(random)} sysctl -qw net.ipv4.conf.all.rp_filter=1`),
  block: (random) =>
    rules(
      `ip -n a xfrm policy add src 0.0.0.0/0 dst 10.2.0.0/16 proto ${random.pick(["tcp", "udp"])} dir out action block`,
    ),
  "br-netfilter": () => rules("modprobe br_netfilter"),
} satisfies Record<string, Builder>;
