/**
 * The SNMP counters of a namespace (struct netns_mib), named and ordered as in /proc/net/snmp and
 * /proc/net/netstat (net/ipv4/proc.c). Each is incremented at the same point as in Linux. Counters that are
 * never incremented are omitted.
 */
import type { PendingCounters } from "./flow-cache/actions.ts";
import { rec } from "./flow-cache/recorder.ts";

export const SNMP_TABLES = {
  Ip: [
    "InReceives",
    "InHdrErrors",
    "InAddrErrors",
    "ForwDatagrams",
    "InUnknownProtos",
    "InDiscards",
    "InDelivers",
    "OutRequests",
    "OutDiscards",
    "OutNoRoutes",
    "ReasmTimeout",
    "ReasmReqds",
    "ReasmOKs",
    "ReasmFails",
    "FragOKs",
    "FragFails",
    "FragCreates",
  ],
  Icmp: [
    "InMsgs",
    "InErrors",
    "InCsumErrors",
    "OutMsgs",
    "OutErrors",
    "OutRateLimitGlobal",
    "OutRateLimitHost",
  ],
  Tcp: [
    "ActiveOpens",
    "PassiveOpens",
    "AttemptFails",
    "EstabResets",
    "InSegs",
    "OutSegs",
    "RetransSegs",
    "InErrs",
    "OutRsts",
    "InCsumErrors",
  ],
  Udp: [
    "InDatagrams",
    "NoPorts",
    "InErrors",
    "OutDatagrams",
    "RcvbufErrors",
    "SndbufErrors",
    "InCsumErrors",
    "IgnoredMulti",
    "MemErrors",
  ],
  UdpLite: [
    "InDatagrams",
    "NoPorts",
    "InErrors",
    "OutDatagrams",
    "RcvbufErrors",
    "SndbufErrors",
    "InCsumErrors",
    "IgnoredMulti",
    "MemErrors",
  ],
  TcpExt: [
    "SyncookiesSent",
    "SyncookiesRecv",
    "SyncookiesFailed",
    "EmbryonicRsts",
    "PruneCalled",
    "RcvPruned",
    "OfoPruned",
    "OutOfWindowIcmps",
    "LockDroppedIcmps",
    "ArpFilter",
    "TW",
    "TWKilled",
    "PAWSEstab",
    "DelayedACKs",
    "DelayedACKLost",
    "ListenOverflows",
    "ListenDrops",
    "TCPPureAcks",
    "TCPHPAcks",
    "TCPRenoRecovery",
    "TCPSackRecovery",
    "TCPSACKReneging",
    "TCPSACKReorder",
    "TCPRenoReorder",
    "TCPTSReorder",
    "TCPFullUndo",
    "TCPPartialUndo",
    "TCPDSACKUndo",
    "TCPLossUndo",
    "TCPLostRetransmit",
    "TCPRenoFailures",
    "TCPSackFailures",
    "TCPLossFailures",
    "TCPFastRetrans",
    "TCPSlowStartRetrans",
    "TCPTimeouts",
    "TCPLossProbes",
    "TCPLossProbeRecovery",
    "TCPRenoRecoveryFail",
    "TCPSackRecoveryFail",
    "TCPDSACKOldSent",
    "TCPDSACKOfoSent",
    "TCPDSACKRecv",
    "TCPDSACKOfoRecv",
    "TCPAbortOnData",
    "TCPAbortOnClose",
    "TCPAbortOnTimeout",
    "TCPSpuriousRTOs",
    "IPReversePathFilter",
    "TCPReqQFullDoCookies",
    "TCPReqQFullDrop",
    "TCPRetransFail",
    "TCPOFOQueue",
    "TCPOFODrop",
    "TCPOFOMerge",
    "TCPChallengeACK",
    "TCPSYNChallenge",
    "TCPSpuriousRtxHostQueues",
    "TCPFromZeroWindowAdv",
    "TCPToZeroWindowAdv",
    "TCPWantZeroWindowAdv",
    "TCPSynRetrans",
    "TCPOrigDataSent",
    "TCPHystartTrainDetect",
    "TCPHystartTrainCwnd",
    "TCPHystartDelayDetect",
    "TCPHystartDelayCwnd",
    "TCPACKSkippedSynRecv",
    "TCPACKSkippedPAWS",
    "TCPACKSkippedSeq",
    "TCPACKSkippedFinWait2",
    "TCPACKSkippedTimeWait",
    "TCPACKSkippedChallenge",
    "TCPWinProbe",
    "TCPKeepAlive",
    "TCPMTUPFail",
    "TCPMTUPSuccess",
    "TCPDelivered",
    "TCPDeliveredCE",
    "TCPAckCompressed",
    "TCPZeroWindowDrop",
    "TCPRcvQDrop",
    "TcpTimeoutRehash",
    "TCPDSACKRecvSegs",
    "TCPDSACKIgnoredDubious",
  ],
  IpExt: [
    "InNoRoutes",
    "InTruncatedPkts",
    "InMcastPkts",
    "OutMcastPkts",
    "InBcastPkts",
    "OutBcastPkts",
    "InOctets",
    "OutOctets",
    "InMcastOctets",
    "OutMcastOctets",
    "InBcastOctets",
    "OutBcastOctets",
    "InCsumErrors",
    "InNoECTPkts",
    "InECT1Pkts",
    "InECT0Pkts",
    "InCEPkts",
    "ReasmOverlaps",
  ],
  /** The counters of /proc/net/xfrm_stat (net/xfrm/xfrm_proc.c). */
  Xfrm: [
    "InHdrError",
    "InNoStates",
    "InStateProtoError",
    "InStateModeError",
    "InStateSeqError",
    "InStateExpired",
    "InStateMismatch",
    "InTmplMismatch",
    "InNoPols",
    "InPolBlock",
    "OutBundleGenError",
    "OutNoStates",
    "OutStateModeError",
    "OutStateSeqError",
    "OutStateExpired",
    "OutPolBlock",
  ],
} as const;

export type SnmpTable = keyof typeof SNMP_TABLES;
type MibName = { [T in SnmpTable]: `${T}${(typeof SNMP_TABLES)[T][number]}` }[SnmpTable];

const NAMES = Object.entries(SNMP_TABLES).flatMap(([table, names]) => names.map((name) => table + name));

/** The index in `NetNs.mib` of each counter, by its nstat name, such as `MIB.TcpExtListenDrops`. */
export const MIB = Object.freeze(Object.fromEntries(NAMES.map((name, index) => [name, index]))) as {
  readonly [K in MibName]: number;
};

/** The per-type ICMP counters (icmpmsg_statistics) follow the named ones: first received, then sent. */
export const MIB_ICMP_IN = NAMES.length;
export const MIB_ICMP_OUT = MIB_ICMP_IN + 256;
/** Ip6InTooBigErrors, the only counter of IPv6 that IPv4 lacks. */
export const MIB_IN_TOO_BIG = MIB_ICMP_OUT + 256;
export const MIB_COUNT = MIB_IN_TOO_BIG + 1;

/** A namespace, or one of its families. IPv6 has its own IP, ICMP and UDP counters under the same indices. */
export interface MibOwner {
  /** The counters, for adding to them. Read them through `mib`. */
  readonly mibCells: Float64Array;
}

/** Counts one packet (SNMP_INC_STATS). */
export function snmpInc({ mibCells: mib }: MibOwner, index: number): void {
  mib[index]++;
  if (rec !== null) rec.countShared(addPackets, mib, undefined, index);
}

/**
 * Adds `count` to a counter. This is not reported to the flow cache, so do not use it on a cacheable path.
 */
export function snmpAdd({ mibCells: mib }: MibOwner, index: number, count: number): void {
  mib[index] += count;
}

function addPackets(mib: Float64Array, { packets }: PendingCounters, index: number): void {
  mib[index] += packets;
}
addPackets.isFlushedOnRead = true;

/** Updates a packet counter and its byte counter (SNMP_UPD_PO_STATS). */
export function snmpUpdPo(
  { mibCells: mib }: MibOwner,
  packetsIndex: number,
  octetsIndex: number,
  lenBytes: number,
): void {
  mib[packetsIndex]++;
  mib[octetsIndex] += lenBytes;
  if (rec !== null) rec.countShared(addPacketsAndOctets, mib, lenBytes, (packetsIndex << 16) | octetsIndex);
}

function addPacketsAndOctets(mib: Float64Array, { packets, bytes }: PendingCounters, indices: number): void {
  mib[indices >>> 16] += packets;
  mib[indices & 0xffff] += bytes;
}
addPacketsAndOctets.isFlushedOnRead = true;
