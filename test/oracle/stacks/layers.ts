/** The layers that a stack can have between the gateways `a` and `b`. Each uses the addresses of the one below it. */
import type { Prng } from "../../../src/util/prng.ts";

/** What a layer offers to the next one at one gateway. */
export interface End {
  readonly ns: "a" | "b";
  /** 1 for `a`, and 2 for `b`. */
  readonly number: number;
  readonly address: string;
  /** The address that the other gateway sees, which differs behind NAT. */
  readonly seen: string;
  readonly dev: string;
  /** The arguments of a route that leads into the layer. */
  readonly via: string;
}

export interface Layer {
  readonly commands: readonly string[];
  readonly end: End;
}

/** Builds one gateway's side. Both sides get equal PRNGs, and so choose the same options. */
type Builder = (own: End, peer: End, level: number, random: Prng) => Layer;

const AEAD = "aead 'rfc4106(gcm(aes))' 0x0102030405060708090a0b0c0d0e0f1011121314 128";

function device(own: End, peer: End, level: number, type: string, more: readonly string[] = []): Layer {
  const dev = `t${level}`;
  const address = `172.16.${level}.${own.number}`;
  return {
    commands: [`ip -n ${own.ns} link add name ${dev} ${type}`, ...more, `up ${own.ns} ${dev} ${address}/24`],
    end: { ...own, address, seen: address, dev, via: `via 172.16.${level}.${peer.number}` },
  };
}

const anyMtu = (random: Prng): string => random.pick(["", "", "mtu 1300", "mtu 1420"]);

function states(own: End, peer: End, level: number, options: string, isInUdp: boolean): string[] {
  const port = 4499 + level;
  const encap = isInUdp ? `encap espinudp ${port} ${port} 0.0.0.0` : "";
  const state = (from: string, to: string, { number }: End): string =>
    `ip -n ${own.ns} xfrm state add src ${from} dst ${to} proto esp spi 0x${level}0${number} ${options} ${AEAD} ${encap}`;
  return [
    state(own.address, peer.seen, own),
    state(peer.seen, own.address, peer),
    ...(isInUdp ? [`espinudp ${own.ns} ${port}`] : []),
  ];
}

function tunnelPolicies(own: End, peer: End, near: string, far: string, options = "priority 2"): string[] {
  const add = `ip -n ${own.ns} xfrm policy add`;
  return [
    `${add} src ${near} dst ${far} dir out ${options} tmpl src ${own.address} dst ${peer.seen} proto esp mode tunnel`,
    ...["in", "fwd"].map(
      (dir) =>
        `${add} src ${far} dst ${near} dir ${dir} ${options} tmpl src ${peer.seen} dst ${own.address} proto esp mode tunnel`,
    ),
  ];
}

/** The policy covers each site's /16, or only the ends of a further tunnel. Its cleartext route may use another device. */
export function policyLayer(
  own: End,
  peer: End,
  level: number,
  random: Prng,
  isInUdp: boolean,
  isTop: boolean,
): Layer {
  const host = ({ number }: End): string => (isTop ? `10.${number}.9.1` : `172.17.${level}.${number}`);
  const subnet = (end: End): string => (isTop ? `10.${end.number}.0.0/16` : host(end));
  const via = random.fraction() < 0.3 ? "dev spare" : own.via;
  return {
    commands: [
      `ip -n ${own.ns} addr add ${host(own)}/32 dev spare`,
      `ip -n ${own.ns} route add ${host(peer)} ${via} src ${host(own)}`,
      ...states(own, peer, level, `mode tunnel ${random.fraction() < 0.1 ? "flag nopmtudisc" : ""}`, isInUdp),
      ...tunnelPolicies(own, peer, subnet(own), subnet(peer)),
    ],
    end: { ...own, address: host(own), seen: host(own), via: `${via} src ${host(own)}` },
  };
}

const xfrmInterface =
  (isInUdp: boolean): Builder =>
  (own, peer, level, random) =>
    device(own, peer, level, `${anyMtu(random)} type xfrm dev ${own.dev} if_id ${level}`, [
      ...states(own, peer, level, `mode tunnel if_id ${level}`, isInUdp),
      ...tunnelPolicies(own, peer, "0.0.0.0/0", "0.0.0.0/0", `if_id ${level}`),
    ]);

/** As in an encrypted overlay, a mark from OUTPUT may select the policy. */
const transport: Builder = (own, peer, level, random) => {
  const isMarked = random.fraction() < 0.3;
  const add = `ip -n ${own.ns} xfrm policy add`;
  const template = "tmpl proto esp mode transport";
  return {
    commands: [
      ...states(own, peer, level, "mode transport", false),
      `${add} src ${own.address} dst ${peer.seen} dir out priority 1 ${isMarked ? "mark 7" : ""} ${template}`,
      isMarked
        ? `on ${own.ns} iptables -t mangle -A OUTPUT -d ${peer.seen} -j MARK --set-mark 7`
        : `${add} src ${peer.seen} dst ${own.address} dir in priority 1 ${template}`,
    ],
    end: own,
  };
};

const ipTunnel =
  (type: string): Builder =>
  (own, peer, level, random) => {
    const options = random.pick(["", "", "ttl 64", "nopmtudisc", type === "ipip" ? "" : "key 5"]);
    return device(
      own,
      peer,
      level,
      `${anyMtu(random)} type ${type} local ${own.address} remote ${peer.seen} ${options}`,
    );
  };

export const LAYERS = {
  routed: (own) => ({ commands: [`ip -n w route add 10.${own.number}.0.0/16 via ${own.address}`], end: own }),
  transport,
  xfrmi: xfrmInterface(false),
  "xfrmi-udp": xfrmInterface(true),
  gre: ipTunnel("gre"),
  gretap: ipTunnel("gretap"),
  ipip: ipTunnel("ipip"),
  vxlan: (own, peer, level, random) => {
    const options = `dstport ${4788 + level} ${random.pick(["", "", "df set", "df inherit", "noudpcsum"])}`;
    const lower = random.pick(["", `dev ${own.dev}`]);
    return device(
      own,
      peer,
      level,
      `${anyMtu(random)} type vxlan id ${level} ${lower} local ${own.address} remote ${peer.seen} ${options}`,
    );
  },
  wireguard: (own, peer, level, random) => {
    const port = 51819 + level;
    const other = `peer $(wg pubkey </tmp/${peer.ns}.key) endpoint ${peer.seen}:${port} allowed-ips 0.0.0.0/0`;
    return device(own, peer, level, `${anyMtu(random)} type wireguard`, [
      `on ${own.ns} wg set t${level} listen-port ${port} private-key /tmp/${own.ns}.key ${other}`,
    ]);
  },
  vlan: (own, peer, level) => device(own, peer, level, `link ${own.dev} type vlan id ${level}0`),
  macvlan: (own, peer, level) =>
    device(own, peer, level, `link ${own.dev} type macvlan mode bridge`, [
      `on ${own.ns} sysctl -qw net.ipv4.conf.all.arp_ignore=1`,
    ]),
  bridge: (own, peer, level) =>
    device(own, peer, level, "type bridge", [`ip -n ${own.ns} link set ${own.dev} master t${level}`]),
} satisfies Record<string, Builder>;
