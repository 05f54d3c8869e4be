/** Differences of Linux 6.12 and its libiptc from Linux 6.1, applied to each new namespace. */
import type { PernetInit } from "./core/kernel.ts";
import { IntSysctls, StoredSysctls } from "./core/sysctl.ts";
import { xtOf } from "./netfilter/x-tables.ts";
import { tcpOf } from "./tcp/tcp-net.ts";

/** Sysctls of the IPVS rate estimator. They affect only CPU scheduling. */
const IPVS_ESTIMATION = [
  ["net.ipv4.vs.est_cpulist", "0"],
  ["net.ipv4.vs.est_nice", "0"],
] as const;

const MAX_SYN_TIMEOUTS = 127;

export const linux612Init: PernetInit = (ns) => {
  xtOf(ns).keepsPolicyCounters = true;
  ns.kernel.dnatFromFirstPort = true;
  ns.kernel.natReusesClosedPorts = true;
  ns.kernel.natAllowsReverseClash = true;
  ns.kernel.inheritsHelpers = false;
  ns.kernel.outlastsInexactRst = true;
  ns.kernel.nftUpdatesTimeouts = true;
  ns.kernel.recentMaxHits = 0xffff;
  ns.kernel.reportsXfrmLastUse = true;
  ns.kernel.fqHasFastPath = true;
  ns.kernel.tunnelReportsMtuToHost = true;
  ns.kernel.vxlanRefreshesOnReceive = false;
  ns.kernel.nftUpdatesChainDevices = true;
  ns.kernel.renamesLiveDevices = true;
  ns.kernel.xfrmChecksIcmpErrors = true;
  ns.kernel.tunnelRecursionLimit = 5;
  if (ns.id === 0) ns.kernel.advertisesPathMtu = false;
  const tcp = tcpOf(ns);
  tcp.measuredWindows = true;
  tcp.acksZeroWindowOnDrop = true;
  tcp.tsOffsetUsesPorts = true;
  tcp.growsBursts = true;
  tcp.finWaitsForCwnd = true;
  tcp.alwaysAcceptsBareFin = true;
  // Small heads have a cache of their own, of 640 bytes.
  tcp.sndbufOverhead = 896;
  ns.sysctl.register(new StoredSysctls(IPVS_ESTIMATION, new Set(["net.ipv4.vs.est_cpulist"])));
  // An unanswered SYN is retransmitted five times at one-second intervals before exponential backoff starts
  // (tcp_retransmit_timer since 6.5).
  tcp.synLinearTimeouts = 4;
  ns.sysctl.register(
    new IntSysctls(tcp, { "net.ipv4.tcp_syn_linear_timeouts": ["synLinearTimeouts", 0, MAX_SYN_TIMEOUTS] }),
  );
};
