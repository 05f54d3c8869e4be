/** Rewrites the script of a stack for IPv6. The address 10.1.0.2/24 becomes fd00:10:1:0::2/64. */

const PREFIXES: Readonly<Record<string, number>> = { 8: 32, 16: 48, 24: 64, 32: 128 };
const ADDRESS = /(bind=)?\b(\d+)\.(\$?\d+)\.(\$?\d+)\.(\d+)(?:\/(\d+))?(:\d)?/g;
const SYSCTLS = [
  "conf.all.disable_ipv6=0",
  "conf.all.forwarding=1",
  "conf.all.keep_addr_on_down=1",
  "conf.default.accept_dad=0",
  "icmp.ratelimit=0",
];

export function toIpv6(script: string): string {
  return script
    .replaceAll("0.0.0.0/0", "::/0")
    .replace(ADDRESS, (_, before = "", a, b, c, d, length, port = "") => {
      const address = `fd00:${a}:${b}:${c}::${d}`;
      if (before !== "" || port !== "") return `${before}[${address}]${port}`;
      return length === undefined ? address : `${address}/${PREFIXES[length]}`;
    })
    .replace("net.ipv4.ip_forward=1", SYSCTLS.map((setting) => `net.ipv6.${setting}`).join(" "))
    .replace(/\bip (-n \S+ route)/g, "ip -6 $1")
    .replace(/\bip (t|daddr)\b/g, "ip6 $1")
    .replace(/\b(TCP|UDP)(-LISTEN|-RECVFROM)/g, "$16$2")
    .replaceAll("iptables", "ip6tables")
    .replaceAll("ipv4.ipfrag", "ipv6.ip6frag")
    .replaceAll("-p icmp ", "-p icmpv6 --icmpv6-type packet-too-big ")
    .replaceAll("icmp-net-unreachable", "icmp6-no-route")
    .replaceAll("-m ipvs --ipvs", "-p tcp")
    .replace(/conntrack (-[DL])/g, "conntrack -f ipv6 $1");
}
