/** The TCP sysctls that can be read and written but have no effect on the model. */
import { prefixSysctls, StoredSysctls, type SysctlProvider } from "../core/sysctl.ts";

const PREFIX = "net.ipv4.tcp_";

const PER_NAMESPACE = prefixSysctls(PREFIX, {
  adv_win_scale: "1",
  allowed_congestion_control: "reno cubic",
  app_win: "31",
  autocorking: "1",
  challenge_ack_limit: "2147483647",
  child_ehash_entries: "0",
  comp_sack_delay_ns: "1000000",
  comp_sack_nr: "44",
  comp_sack_slack_ns: "100000",
  early_retrans: "3",
  ehash_entries: "16384",
  fack: "0",
  fastopen: "1",
  fastopen_blackhole_timeout_sec: "0",
  fastopen_key: "00000000-00000000-00000000-00000000",
  invalid_ratelimit: "500",
  l3mdev_accept: "0",
  limit_output_bytes: "1048576",
  max_tw_buckets: "8192",
  migrate_req: "0",
  min_rtt_wlen: "300",
  min_snd_mss: "48",
  min_tso_segs: "2",
  no_metrics_save: "0",
  no_ssthresh_metrics_save: "1",
  notsent_lowat: "4294967295",
  pacing_ca_ratio: "120",
  pacing_ss_ratio: "200",
  recovery: "1",
  reflect_tos: "0",
  rfc1337: "0",
  shrink_window: "0",
  stdurg: "0",
  thin_linear_timeouts: "0",
  tso_rtt_log: "9",
  tso_win_divisor: "3",
  workaround_signed_windows: "0",
});

/** Host-wide parameters, visible only in the initial namespace. */
const INIT_NS_ONLY = prefixSysctls(PREFIX, {
  available_ulp: "",
  low_latency: "0",
  max_orphans: "8192",
  mem: "13854\t18473\t27708",
});

const STRING_VALUED: ReadonlySet<string> = new Set(
  ["allowed_congestion_control", "fastopen_key"].map((name) => PREFIX + name),
);

/** Returns the provider of these sysctls. `first` is true for the initial namespace. */
export function inertTcpSysctls(first: boolean): SysctlProvider {
  return new StoredSysctls(
    first ? new Map([...PER_NAMESPACE, ...INIT_NS_ONLY]) : PER_NAMESPACE,
    STRING_VALUED,
  );
}
