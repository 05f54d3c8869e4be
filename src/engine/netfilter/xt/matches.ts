/** The list of iptables matches. */

import { ADDRTYPE } from "./match/addrtype.ts";
import { BPF } from "./match/bpf.ts";
import { CGROUP } from "./match/cgroup.ts";
import { CLUSTER } from "./match/cluster.ts";
import { COMMENT } from "./match/comment.ts";
import { CONNBYTES } from "./match/connbytes.ts";
import { CONNLABEL } from "./match/connlabel.ts";
import { CONNLIMIT } from "./match/connlimit.ts";
import { CONNTRACK } from "./match/conntrack.ts";
import { CPU } from "./match/cpu.ts";
import { DCCP } from "./match/dccp.ts";
import { DEVGROUP } from "./match/devgroup.ts";
import { ECN_MATCH } from "./match/ecn.ts";
import { FRAG } from "./match/frag.ts";
import { HASHLIMIT } from "./match/hashlimit.ts";
import { HELPER } from "./match/helper.ts";
import { ICMP } from "./match/icmp.ts";
import { ICMP6 } from "./match/icmp6.ts";
import { IPRANGE } from "./match/iprange.ts";
import { IPVS } from "./match/ipvs.ts";
import { LENGTH } from "./match/length.ts";
import { LIMIT } from "./match/limit.ts";
import { MAC } from "./match/mac.ts";
import { CONNMARK_MATCH, MARK_MATCH } from "./match/mark.ts";
import { MULTIPORT } from "./match/multiport.ts";
import { NFACCT } from "./match/nfacct.ts";
import { OSF } from "./match/osf.ts";
import { OWNER } from "./match/owner.ts";
import { PHYSDEV } from "./match/physdev.ts";
import { PKTTYPE } from "./match/pkttype.ts";
import { POLICY } from "./match/policy.ts";
import { QUOTA } from "./match/quota.ts";
import { RATEEST_MATCH } from "./match/rateest.ts";
import { REALM } from "./match/realm.ts";
import { RECENT } from "./match/recent.ts";
import { RPFILTER } from "./match/rpfilter.ts";
import { RT } from "./match/rt.ts";
import { SCTP } from "./match/sctp.ts";
import { SET_MATCH } from "./match/set.ts";
import { SOCKET } from "./match/socket.ts";
import { AH, ESP, IPCOMP } from "./match/spi.ts";
import { STATE } from "./match/state.ts";
import { STATISTIC } from "./match/statistic.ts";
import { STRING } from "./match/string.ts";
import { TCP } from "./match/tcp.ts";
import { TCPMSS_MATCH } from "./match/tcpmss.ts";
import { TIME } from "./match/time.ts";
import { DSCP_MATCH, TOS_MATCH } from "./match/tos.ts";
import { HL_MATCH, TTL_MATCH } from "./match/ttl.ts";
import { U32 } from "./match/u32.ts";
import { UDP } from "./match/udp.ts";
import type { OpaqueSpec } from "./opaque.ts";

export const MATCHES = [
  ADDRTYPE,
  AH,
  BPF,
  CGROUP,
  CLUSTER,
  COMMENT,
  CONNBYTES,
  CONNLABEL,
  CONNLIMIT,
  CONNMARK_MATCH,
  CONNTRACK,
  CPU,
  DCCP,
  DEVGROUP,
  DSCP_MATCH,
  ECN_MATCH,
  ESP,
  FRAG,
  HASHLIMIT,
  HELPER,
  HL_MATCH,
  ICMP,
  ICMP6,
  IPCOMP,
  IPRANGE,
  IPVS,
  LENGTH,
  LIMIT,
  MAC,
  MARK_MATCH,
  MULTIPORT,
  NFACCT,
  OSF,
  OWNER,
  PHYSDEV,
  PKTTYPE,
  POLICY,
  QUOTA,
  RATEEST_MATCH,
  REALM,
  RECENT,
  RPFILTER,
  RT,
  SCTP,
  SET_MATCH,
  SOCKET,
  STATE,
  STATISTIC,
  STRING,
  TCP,
  TCPMSS_MATCH,
  TIME,
  TOS_MATCH,
  TTL_MATCH,
  U32,
  UDP,
] as const;

/** A parsed match: plain data, discriminated by `name`. */
export type MatchSpec = Parameters<(typeof MATCHES)[number]["save"]>[0] | OpaqueSpec<"opaque">;

/** Matches of iptables 1.8.9 that are not modelled. */
export const UNMODELLED_MATCHES: ReadonlySet<string> = new Set(["unclean"]);

/** Matches of ip6tables 1.8.9 that are not modelled. */
export const UNMODELLED_MATCHES6: ReadonlySet<string> = new Set("dst eui64 hbh ipv6header mh srh".split(" "));
