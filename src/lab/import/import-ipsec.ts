/**
 * Imports the IPsec of Docker's encrypted overlays. A dump has the policies, but no keys, so each pair of nodes gets
 * substitute SAs. Both ends derive them from their addresses.
 */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { RFC4106, xfrmPolicyAdd, xfrmStateAdd, xfrmStateDump } from "../../engine/ctl/xfrm.ts";
import { parseCidr } from "../../engine/wire/address.ts";
import { ipHash, isIp6, parseIp } from "../../engine/wire/ip-address.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import {
  XFRM_POLICY_FWD,
  XFRM_POLICY_IN,
  XFRM_POLICY_OUT,
  type XfrmDir,
  type XfrmPolicySpec,
} from "../../engine/xfrm/xfrm-policy.ts";
import { ANY_MARK, ANY_SELECTOR } from "../../engine/xfrm/xfrm-selector.ts";
import { NO_LIMITS } from "../../engine/xfrm/xfrm-state.ts";
import type { DumpNetns } from "./dump.ts";
import { hasIpv6State } from "./families.ts";
import type { ImportedNs } from "./imported-ns.ts";
import { rowsOf } from "./state/sections.ts";

/** Docker's packet mark, which is also its request ID. */
const MARK = 0xd0c4e3;
const ICV_BITS = 64;
/** An AES-128 key and the salt of RFC 4106. */
const KEY_BYTES = 20;

/** Matches a host prefix of either family, and captures its address. */
const HOST = String.raw`([\d.]+(?=/32)|[\da-f]*:[\da-f:]+(?=/128))/(?:32|128)`;
/** Matches one policy of Docker in the output of `ip xfrm policy`, with single spaces. */
const POLICY = new RegExp(
  String.raw`^src ${HOST} dst ${HOST} proto (?:udp|17) dport (\d+) dir out priority 0 (?:ptype main )?` +
    String.raw`mark (?:0xd0c4e3|${MARK})/0xffffffff tmpl src \1 dst \2 proto esp spi (\w+) reqid ${MARK} mode transport$`,
);

/** Matches a policy that drops all packets between two IPv4 prefixes. It needs no key. */
const BLOCK = /^src ([\d./]+) dst ([\d./]+) dir (in|out|fwd) action block priority (\d+)(?: ptype main)?$/;
const DIRECTIONS: Readonly<Record<string, XfrmDir>> = {
  in: XFRM_POLICY_IN,
  out: XFRM_POLICY_OUT,
  fwd: XFRM_POLICY_FWD,
};

/** Returns the text of each policy, with single spaces. */
function policyTexts({ sections }: DumpNetns): string[] {
  const text = sections.get("xfrm")?.text.trim() ?? "";
  return (text === "" ? [] : text.split(/\n(?=src )/)).map((one) => one.trim().replace(/\s+/g, " "));
}

function blockingPolicy(text: string): XfrmPolicySpec | null {
  const [, from = "", to = "", dir, priority] = BLOCK.exec(text) ?? [];
  const [src, dst] = [parseCidr(from), parseCidr(to)];
  if (src === null || dst === null) return null;
  const ends = { saddr: src.addr, prefixLenS: src.prefixLen, daddr: dst.addr, prefixLenD: dst.prefixLen };
  return {
    sel: { ...ANY_SELECTOR, ...ends },
    dir: DIRECTIONS[dir],
    action: "block",
    priority: Number(priority),
    mark: ANY_MARK,
    tmpl: null,
  };
}

/** A policy that encrypts the marked VXLAN packets to one node. Addresses are int32 values. */
interface OverlayPolicy {
  readonly local: number;
  readonly remote: number;
  readonly port: number;
  /** The real SPI, unsigned. */
  readonly spi: number;
}

/** Returns the policies of a namespace's encrypted overlays, or null if it has another that does not merely block. */
export function overlayPoliciesOf(netns: DumpNetns): OverlayPolicy[] | null {
  const hasIpv6 = hasIpv6State(netns);
  const texts = policyTexts(netns).filter((text) => blockingPolicy(text) === null);
  const policies = texts.map((text) => {
    const [, src = "", dst = "", port, spi] = POLICY.exec(text) ?? [];
    const [local, remote] = [parseIp(src), parseIp(dst)];
    if (local === null || remote === null || isIp6(local) !== isIp6(remote)) return null;
    return isIp6(local) && !hasIpv6 ? null : { local, remote, port: Number(port), spi: Number(spi) };
  });
  return policies.every((policy) => policy !== null) ? policies : null;
}

/** Returns the SPIs of the real SAs for one direction, or null if the dump does not list them. */
export function dumpedSpis(netns: DumpNetns, saddr: number, daddr: number): number[] | null {
  if (!netns.sections.has("xfrm-spi")) return null;
  return rowsOf(netns, "xfrm-spi").flatMap(([src, dst = "", spi]) =>
    parseIp(src) === saddr && parseIp(dst) === daddr ? Number(spi) : [],
  );
}

/** Adds the SA for one direction. Its SPI need only be unique for the destination. */
function addSubstitute(ns: NetNs, saddr: number, daddr: number): void {
  const spi = ipHash(saddr);
  if (xfrmStateDump(ns).some(({ spec }) => spec.daddr === daddr && spec.spi === spi)) return;
  const key = new Uint8Array(KEY_BYTES);
  new DataView(key.buffer).setInt32(0, ipHash(saddr));
  new DataView(key.buffer).setInt32(4, ipHash(daddr));
  xfrmStateAdd(ns, {
    saddr,
    daddr,
    spi,
    reqid: MARK,
    mark: ANY_MARK,
    sel: ANY_SELECTOR,
    flags: 0,
    seq: 0,
    replayWindow: 0,
    algorithm: RFC4106,
    key,
    icvBits: ICV_BITS,
    limits: NO_LIMITS,
  });
}

/** Docker installs the SAs of both directions together with the policy for a node. Either can be lost later. */
export function importIpsec({ ns, dump, hasIpv6 }: ImportedNs): void {
  const overlays = overlayPoliciesOf(dump);
  // A policy that is skipped may take precedence over one that blocks.
  if (overlays === null) return;
  for (const spec of policyTexts(dump).flatMap((text) => blockingPolicy(text) ?? []))
    xfrmPolicyAdd(ns, spec, true);
  for (const { local: saddr, remote: daddr, port, spi } of overlays) {
    if (isIp6(saddr) && !hasIpv6) continue;
    if (dumpedSpis(dump, daddr, saddr)?.length !== 0) addSubstitute(ns, daddr, saddr);
    if (dumpedSpis(dump, saddr, daddr)?.includes(spi) !== false) addSubstitute(ns, saddr, daddr);
    const bits = isIp6(saddr) ? 128 : 32;
    const ends = { saddr, prefixLenS: bits, daddr, prefixLenD: bits };
    xfrmPolicyAdd(
      ns,
      {
        sel: { ...ANY_SELECTOR, ...ends, proto: IPPROTO_UDP, dport: port, dportMask: 0xffff },
        dir: XFRM_POLICY_OUT,
        action: "allow",
        priority: 0,
        mark: { value: MARK, mask: -1 },
        tmpl: { saddr, daddr, spi: ipHash(saddr), reqid: MARK, optional: false },
      },
      true,
    );
  }
}
