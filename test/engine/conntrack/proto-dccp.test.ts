/** DCCP and UDP-Lite, which recent kernels no longer track: irregular handshakes, and checksums after NAT. */
import { expect, test } from "vitest";
import { NF_INET_LOCAL_OUT } from "../../../src/engine/core/hooks.ts";
import { IPS_ASSURED } from "../../../src/engine/netfilter/conntrack/conn.ts";
import { nfConntrackConfirm, nfConntrackIn } from "../../../src/engine/netfilter/conntrack/conntrack-core.ts";
import { conntrackOf } from "../../../src/engine/netfilter/conntrack/conntrack-net.ts";
import { CT_DCCP_NAMES } from "../../../src/engine/netfilter/conntrack/track.ts";
import { Tuple } from "../../../src/engine/netfilter/conntrack/tuple.ts";
import { manipPacket } from "../../../src/engine/netfilter/nat/nat-packet.ts";
import { NF_NAT_MANIP_DST, NF_NAT_MANIP_SRC } from "../../../src/engine/netfilter/nat/nat-range.ts";
import { ip, makeBox, packet } from "../netfilter/lab.ts";

const TYPES = "Request Response Data Ack DataAck CloseReq Close Reset Sync SyncAck Reserved".split(" ");
const OPEN = ">Request <Response >Ack <Data";

// `>` is from the client. `-` selects short sequence numbers, and `?` a wrong acknowledgement number.
test.each([
  [">Request- >Data >Reserved", "", 3],
  [">Request <Reset", "", 0],
  [">Request >Data", "REQUEST", 1],
  [">Request <Response >Ack?", "PARTOPEN", 0],
  [">Request <Response >DataAck >Ack", "PARTOPEN", 0],
  [`${OPEN} >Data- >Ack- >DataAck- >Sync >Reserved`, "OPEN assured", 1],
  [`${OPEN} <CloseReq`, "CLOSEREQ assured", 0],
  [`${OPEN} >Close`, "CLOSING assured", 0],
  [`${OPEN} >Request <Response`, "RESPOND assured", 0],
  [`${OPEN} <Request >Response <Ack`, "PARTOPEN assured", 0],
  [`${OPEN} >Request <Response >Ack`, "PARTOPEN assured", 0],
  [`${OPEN} >Request >Response <Response >Request <Sync`, "OPEN assured", 0],
  [`${OPEN} >Reset <Request >Response`, "RESPOND assured", 0],
  [`${OPEN} >Reset <Request >Response <Ack >Data`, "OPEN assured", 0],
  [">Request <Response >DataAck >Request <Response >Ack", "PARTOPEN assured", 0],
])("%s leaves %j, with %i invalid packets", (dialogue, state, invalid) => {
  const { ns, pool } = makeBox();
  const ct = conntrackOf(ns);
  for (const [, direction, type, mark] of dialogue.matchAll(/([<>])(\w+)(\S?)/g)) {
    const l4 = Object.assign(new Uint8Array(28), {
      4: 7,
      8: 2 * TYPES.indexOf(type) + Number(mark !== "-"),
      15: 5,
      23: mark === "?" ? 6 : 5,
    });
    const skb = packet(pool, {
      proto: 33,
      l4,
      ...(direction === "<" && { src: "10.0.0.2", dst: "10.0.0.1" }),
    });
    nfConntrackIn(ct, skb, NF_INET_LOCAL_OUT);
    nfConntrackConfirm(ct, skb);
  }
  const states = [...ct.list].map(
    ({ protoState, status }) => CT_DCCP_NAMES[protoState] + (status & IPS_ASSURED ? " assured" : ""),
  );
  expect([states.join(), ct.stats.invalid]).toEqual([state, invalid]);
});

// The address and the port each grow by 1, so the checksum falls by 2.
test.each([
  [33, 12, NF_NAT_MANIP_SRC, 9, [1, 0, 7]],
  [33, 12, NF_NAT_MANIP_DST, 2, [0, 1, 0]],
  [33, 11, NF_NAT_MANIP_SRC, 9, [1, 0, 9]],
  [136, 8, NF_NAT_MANIP_SRC, 9, [1, 0, 7]],
  [136, 8, NF_NAT_MANIP_DST, 2, [0, 1, 0xffff]],
] as const)(
  "NAT of protocol %i with %i bytes, at end %i, turns the checksum %i into ports and checksum %j",
  (proto, length, manip, checksum, expected) => {
    const skb = packet(makeBox().pool, { proto, l4: new Uint8Array(length) });
    skb.view.setUint16(skb.transOff + 6, checksum);
    const to = new Tuple();
    to.set(proto, ip("10.0.0.2"), ip("10.0.0.3"), 1, 1);
    manipPacket(skb, skb.netOff, to, manip);
    expect([0, 2, 6].map((at) => skb.view.getUint16(skb.transOff + at))).toEqual(expected);
  },
);
