/** Tests which inbound policies admit a packet after the states that have decrypted it. */
import { expect, test } from "vitest";
import { IP_CT_ESTABLISHED_REPLY, IP_CT_NEW, type Skb } from "../../../src/engine/core/skb.ts";
import { xfrmStateDump } from "../../../src/engine/ctl/xfrm.ts";
import { IPS_DST_NAT, IPS_SRC_NAT } from "../../../src/engine/netfilter/conntrack/conn.ts";
import { nfNatDecodeSession } from "../../../src/engine/netfilter/nat/decode-session.ts";
import { xfrmPolicyCheck } from "../../../src/engine/xfrm/xfrm-input.ts";
import { XFRM_POLICY_FWD, XFRM_POLICY_IN, type XfrmDir } from "../../../src/engine/xfrm/xfrm-policy.ts";
import { XfrmFlow } from "../../../src/engine/xfrm/xfrm-selector.ts";
import { encode, icmp, ip, ip6, type Packet, udp } from "../../../src/index.ts";
import { gateway, KEY, received, xfrmErrors } from "./gateway.ts";

const ENDS = "src 10.2.0.2 dst 10.2.0.1 proto esp";
const [TUNNEL, TRANSPORT, OF_INTERFACE] = [1, 2, 3];
const SET_UP = [
  "ip link add vpn up type xfrm if_id 7",
  ...["tunnel", "transport", "tunnel if_id 7"].map(
    (mode, i) => `ip xfrm state add ${ENDS} spi ${i + 1} reqid ${i + 1} mode ${mode} ${KEY}`,
  ),
];
const [linux612, linux61] = ["docker-28", "docker-20.10"].map((profile) => gateway(profile, ...SET_UP));
const DATAGRAM = ip({ src: "10.8.0.2", dst: "10.1.0.2" }, udp({ sport: 3, dport: 7 }));

/** Returns the counter of the rejection, or "accepted". `spis` has the outermost state first. */
function check(
  policy: string,
  spis: number[],
  packet: Packet,
  dir: XfrmDir,
  dev = "wan",
  after = linux612,
): string {
  return after([`ip xfrm policy add ${policy}`], (ns) => {
    const skb = received(ns, dev, packet);
    if (spis.length > 0)
      skb.secPath = spis.map((spi) => xfrmStateDump(ns).find(({ spec }) => spec.spi === spi));
    const isAccepted = xfrmPolicyCheck(ns, dir, skb);
    skb.consume();
    return [...(isAccepted ? ["accepted"] : []), ...xfrmErrors(ns)].join();
  });
}

const [MISMATCH, NO_POLICY] = ["XfrmInTmplMismatch", "XfrmInNoPols"];
const IN_TUNNEL = `tmpl ${ENDS} mode tunnel`;
const IN_TRANSPORT = `tmpl ${ENDS} mode transport`;

test.each<[string, number[], string]>([
  [IN_TUNNEL, [TUNNEL], "accepted"],
  [IN_TUNNEL, [], MISMATCH],
  [IN_TUNNEL, [TRANSPORT], MISMATCH],
  [IN_TUNNEL, [TUNNEL, TRANSPORT], "accepted"],
  [IN_TUNNEL, [OF_INTERFACE], "accepted"],
  [IN_TRANSPORT, [TRANSPORT, TUNNEL], MISMATCH],
  [IN_TUNNEL.replace("10.2.0.2", "10.2.0.3"), [TUNNEL], MISMATCH],
  [IN_TUNNEL.replace("10.2.0.2", "0.0.0.0"), [TUNNEL], "accepted"],
  [IN_TRANSPORT.replace("10.2.0.2", "10.2.0.3"), [TRANSPORT], "accepted"],
  [`tmpl ${ENDS} spi 1 mode tunnel reqid 1`, [TUNNEL], "accepted"],
  [`tmpl ${ENDS} spi 9 mode tunnel`, [TUNNEL], MISMATCH],
  [`${IN_TUNNEL} reqid 9`, [TUNNEL], MISMATCH],
  ["", [TRANSPORT], "accepted"],
  ["", [TUNNEL], MISMATCH],
  ["mark 1", [TUNNEL, TRANSPORT], "accepted"],
  ["mark 1", [TRANSPORT, TUNNEL], NO_POLICY],
])("the policy `%s` after the states %j: %s", (policy, spis, expected) => {
  expect(check(`dst 10.1.0.2 dir in ${policy}`, spis, DATAGRAM, XFRM_POLICY_IN)).toBe(expected);
});

test.each([
  ["vpn", [TUNNEL, OF_INTERFACE], "accepted"],
  ["vpn", [OF_INTERFACE, TUNNEL], MISMATCH],
  ["wan", [OF_INTERFACE], NO_POLICY],
])("the policy of an interface, on %s after the states %j: %s", (dev, spis, expected) => {
  expect(check(`dst 10.1.0.2 dir in if_id 7 ${IN_TUNNEL}`, spis, DATAGRAM, XFRM_POLICY_IN, dev)).toBe(
    expected,
  );
});

const FROM_ROUTER = { src: "10.7.0.1", dst: "10.1.0.2" };
const REQUEST = { src: "10.1.0.2", dst: "10.8.0.2" };
const QUOTED = encode(ip(REQUEST, udp({ sport: 7, dport: 3 })));
const error = (type: number, quoted = QUOTED): Packet => ip(FROM_ROUTER, icmp({ type }, quoted));
const forReplies = (ports = ""): string => `src 10.8.0.2 dst 10.1.0.2 ${ports} dir fwd ${IN_TUNNEL}`;

test.each([
  ["destination unreachable", forReplies("proto udp sport 3 dport 7"), error(3), "accepted"],
  [
    "time exceeded about a ping",
    forReplies("proto icmp type 8 code 0"),
    error(11, encode(ip(REQUEST, icmp()))),
    "accepted",
  ],
  ["a quoted IP header alone", forReplies(), error(3, QUOTED.slice(0, 20)), "accepted"],
  ["less than that header", forReplies(), error(3, QUOTED.slice(0, 19)), NO_POLICY],
  ["a parameter problem", forReplies(), error(12), NO_POLICY],
  ["UDP with the same bytes", forReplies(), ip(FROM_ROUTER, udp({ sport: 3, dport: 7 }, QUOTED)), NO_POLICY],
  [
    "a quoted IPv6 packet",
    "dst fd01::2 dir fwd action block",
    error(3, encode(ip6({ src: "fd01::2", dst: "fd08::2" }, udp({ dport: 3 })))),
    NO_POLICY,
  ],
])("a router beyond the tunnel sends %s", (_, policy, packet, expected) => {
  expect(check(policy, [TUNNEL], packet, XFRM_POLICY_FWD)).toBe(expected);
});

test("the quoted packet counts neither for local delivery nor in Linux 6.1", () => {
  expect(check(forReplies(), [TUNNEL], error(3), XFRM_POLICY_IN)).toBe(NO_POLICY);
  expect(check(forReplies(), [TUNNEL], error(3), XFRM_POLICY_FWD, "wan", linux61)).toBe(NO_POLICY);
});

const TUPLES = {
  origSrc: 1,
  origSport: 2,
  origDst: 3,
  origDport: 4,
  replSrc: 5,
  replSport: 6,
  replDst: 7,
  replDport: 8,
};

test.each([
  ["a TCP request with SNAT", 6, IP_CT_NEW, IPS_SRC_NAT, [1, 2, 0, 0]],
  ["a UDP request with DNAT", 17, IP_CT_NEW, IPS_DST_NAT, [0, 0, 3, 4]],
  ["a reply with SNAT", 6, IP_CT_ESTABLISHED_REPLY, IPS_SRC_NAT, [0, 0, 7, 8]],
  ["a reply with DNAT", 6, IP_CT_ESTABLISHED_REPLY, IPS_DST_NAT, [5, 6, 0, 0]],
  ["a ping with both", 1, IP_CT_NEW, IPS_SRC_NAT | IPS_DST_NAT, [1, 0, 3, 0]],
])("a policy sees %s as it arrived", (_, proto, ctInfo, status, expected) => {
  const flow = Object.assign(new XfrmFlow(), { proto });
  nfNatDecodeSession(flow, { ctInfo, ct: { ...TUPLES, status } } as unknown as Skb);
  expect([flow.saddr, flow.sport, flow.daddr, flow.dport]).toEqual(expected);
});
