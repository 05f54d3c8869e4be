/** The policies and states at the two ends of IPsec disagree. */

import { checksumFault } from "../../../src/inspect/causes/checksum.ts";
import { asNodes, curl, datagram, edge, MASQUERADE, ping, ROUTED, testCauses } from "../cause-table.ts";

const ENDS = "src 10.1.0.10 dst 10.2.0.20";
const TO_B = ping("10.2.0.20");
const IN_UDP = "spi 7 encap espinudp 4500 4500 0.0.0.0";
const state = (machine: string, spec = "spi 7", digit = "1"): string =>
  `${machine}$ ip xfrm state add ${ENDS} proto esp ${spec} reqid 3 mode tunnel aead 'rfc4106(gcm(aes))' 0x${digit.repeat(40)} 128`;
const policy = (machine: string, dir: string): string =>
  `${machine}$ ip xfrm policy add src 10.1.0.0/24 dst 10.2.0.0/24 dir ${dir} tmpl ${ENDS} proto esp reqid 3 mode tunnel`;
const [OUT, IN] = [policy("a", "out"), policy("b", "in")];

testCauses(
  ROUTED,
  [],
  [
    ["the sender has no policy", "firewall on a", IN, state("a"), state("b"), TO_B],
    ["the receiver has no policy", "firewall on b", OUT, state("a"), state("b"), TO_B],
    ["the sender has no state", "link-down on a", OUT, IN, state("b"), TO_B],
    ["the SPIs differ", "link-down on b", OUT, IN, state("a"), state("b", "spi 8"), TO_B],
    ["the keys differ", "link-down on b", OUT, IN, state("a"), state("b", "spi 7", "2"), TO_B],
    ["only the receiver expects UDP", "link-down on b", OUT, IN, state("a"), state("b", IN_UDP), TO_B],
    ["no daemon receives ESP in UDP", "no-listener on b", OUT, state("a", IN_UDP), state("b", IN_UDP), TO_B],
    [
      "a policy blocks the socket",
      "firewall on a",
      "a$ ip xfrm policy add dst 10.7.0.0/24 dir out action block; ip xfrm policy add dst 10.2.0.0/24 dir out action block; ip xfrm policy add dst 10.8.0.0/24 dir out action block",
      curl("10.2.0.20"),
    ],
  ],
);

const TUNNEL = `\ntunnels: { vpn: { type: ipsec, peers: { a: 10.9.0.1/24, b: 10.9.0.2/24 }, endpoints: { b: "203.0.113.20:4500" } } }`;
const inbound = (spec: string): string =>
  `b$ spi=$(ip xfrm state list dst 203.0.113.20 | grep -o 'spi 0x[0-9a-f]*'); ip xfrm state flush; ip xfrm state add src 203.0.113.1 dst 203.0.113.20 proto esp $spi mode tunnel ${spec} aead 'rfc4106(gcm(aes))' 0x${"1".repeat(40)} 128`;

testCauses(
  edge("nat: home") + TUNNEL,
  ["lab$ wait 1s", ping("10.9.0.2")],
  [
    ["the state for ESP in UDP is lost", "link-down on b", "b$ ip xfrm state flush", ping("10.9.0.2")],
    [
      "the state for ESP in UDP has another key",
      "link-down on b",
      inbound("encap espinudp 4500 4500 0.0.0.0"),
      ping("10.9.0.2"),
    ],
    ["only the sender uses UDP", "link-down on b", inbound(""), ping("10.9.0.2")],
  ],
);

const inTransport = (line: string): string => line.replace("mode tunnel", "mode transport");
const TRANSLATED = [
  ...[OUT, state("a"), state("b").replace("10.1.0.10", "10.2.0.1")].map(inTransport),
  MASQUERADE,
];

testCauses(ROUTED, TRANSLATED, [
  ["NAT breaks the checksum in transport mode", "bad-checksum on r", datagram("10.2.0.20 99")],
]);
testCauses(
  ROUTED,
  TRANSLATED,
  [["two nodes can do without the NAT of ESP", "bad-checksum on r", datagram("10.2.0.20 99")]],
  asNodes({ a: "10.1.0.10", b: "10.2.0.20" }, {}, checksumFault),
);
