/**
 * Machine-wide sysctls: net.core, vm, fs and kernel. A few affect the modelled network. The rest are only
 * stored, so that host tuning scripts work. The initial values are those of Debian 12.
 */
import { StoredSysctls, type SysctlTable } from "./sysctl.ts";

const parse = (text: string): [string, string][] =>
  text
    .trim()
    .split(/\s*\n\s*/)
    .flatMap((line) => {
      const colon = line.indexOf(":");
      const prefix = line.slice(0, colon);
      return line
        .slice(colon + 1)
        .trim()
        .split(/\s+/)
        .map((entry): [string, string] => {
          const [name, value] = entry.split("=");
          return [`${prefix}.${name}`, value.replaceAll(",", "\t").replaceAll("_", " ")];
        });
    });

/** Each line is `PREFIX: NAME=VALUE …`. In a value, a comma represents a tab and an underscore a space. */
const GLOBAL = parse(`
  fs: aio-max-nr=65536 dir-notify-enable=1 file-max=9223372036854775807 lease-break-time=45 leases-enable=1 mount-max=100000
  fs: nr_open=1048576 overflowgid=65534 overflowuid=65534 pipe-max-size=1048576 pipe-user-pages-hard=0 pipe-user-pages-soft=16384
  fs: protected_fifos=1 protected_hardlinks=1 protected_regular=2 protected_symlinks=1 suid_dumpable=0
  fs.epoll: max_user_watches=449249
  fs.inotify: max_queued_events=16384 max_user_instances=128 max_user_watches=15633
  fs.mqueue: msg_default=10 msg_max=10 msgsize_default=8192 msgsize_max=8192 queues_max=256
  kernel: acct=4,2,30 core_pattern=core core_pipe_limit=0 core_uses_pid=0 ctrl-alt-del=0 dmesg_restrict=1 domainname=(none)
  kernel: hung_task_timeout_secs=120 hung_task_panic=0 hung_task_warnings=10 kexec_load_disabled=0 kptr_restrict=0
  kernel: modules_disabled=0 msgmax=8192 msgmnb=16384 msgmni=32000 nmi_watchdog=0 numa_balancing=0 oops_limit=10000 panic=0
  kernel: panic_on_oops=0 panic_on_warn=0 perf_event_max_sample_rate=100000 perf_event_paranoid=3 pid_max=4194304 printk=4,4,1,7
  kernel: printk_ratelimit=5 printk_ratelimit_burst=10 randomize_va_space=2 sched_autogroup_enabled=1
  kernel: sched_cfs_bandwidth_slice_us=5000 sched_rt_period_us=1000000 sched_rt_runtime_us=950000 sem=32000,1024000000,500,32000
  kernel: shm_rmid_forced=0 shmall=18446744073692774399 shmmax=18446744073692774399 shmmni=4096 softlockup_panic=0 sysrq=438
  kernel: tainted=0 threads-max=15447 timer_migration=1 unprivileged_bpf_disabled=2 unprivileged_userns_clone=1 watchdog=1
  kernel: watchdog_thresh=10 yama.ptrace_scope=0
  kernel.keys: gc_delay=300 maxbytes=20000 maxkeys=200 root_maxbytes=25000000 root_maxkeys=1000000
  vm: admin_reserve_kbytes=8192 compaction_proactiveness=20 dirty_background_bytes=0 dirty_background_ratio=10 dirty_bytes=0
  vm: dirty_expire_centisecs=3000 dirty_ratio=20 dirty_writeback_centisecs=500 dirtytime_expire_seconds=43200
  vm: extfrag_threshold=500 hugetlb_shm_group=0 laptop_mode=0 legacy_va_layout=0 max_map_count=65530 min_free_kbytes=45056
  vm: min_slab_ratio=5 min_unmapped_ratio=1 mmap_min_addr=65536 mmap_rnd_bits=28 nr_hugepages=0 nr_overcommit_hugepages=0
  vm: oom_dump_tasks=1 oom_kill_allocating_task=0 overcommit_kbytes=0 overcommit_memory=0 overcommit_ratio=50 page-cluster=3
  vm: panic_on_oom=0 stat_interval=1 swappiness=60 unprivileged_userfaultfd=0 user_reserve_kbytes=61087 vfs_cache_pressure=100
  vm: watermark_boost_factor=15000 watermark_scale_factor=10 zone_reclaim_mode=0
`);

/** The net.core parameters that only the initial namespace has. */
const CORE = parse(`
  net.core: bpf_jit_enable=1 bpf_jit_harden=0 bpf_jit_kallsyms=1 bpf_jit_limit=264241152 busy_poll=0 busy_read=0
  net.core: default_qdisc=pfifo_fast dev_weight=64 dev_weight_rx_bias=1 dev_weight_tx_bias=1 devconf_inherit_init_net=0
  net.core: fb_tunnels_only_for_init_net=0 flow_limit_cpu_bitmap=0 flow_limit_table_len=4096 gro_normal_batch=8
  net.core: high_order_alloc_disable=0 max_skb_frags=17 message_burst=10 message_cost=5 netdev_budget=300
  net.core: netdev_budget_usecs=8000 netdev_max_backlog=1000 netdev_tstamp_prequeue=1 netdev_unregister_timeout_secs=10
  net.core: optmem_max=20480 rmem_default=212992 rmem_max=212992 rps_sock_flow_entries=0 skb_defer_max=64 tstamp_allow_data=1
  net.core: warnings=0 wmem_default=212992 wmem_max=212992
`);

const TEXT_NAMES: ReadonlySet<string> = new Set([
  "kernel.core_pattern",
  "kernel.domainname",
  "net.core.default_qdisc",
]);

export class KernelParameters {
  /** The parameters visible in every namespace. `core` is only visible in the initial one. */
  private readonly everywhere = new StoredSysctls(GLOBAL, TEXT_NAMES);
  private readonly core = new StoredSysctls(CORE, TEXT_NAMES);

  /** The largest receive buffer that a socket can request, in bytes (net.core.rmem_max). */
  get rmemMax(): number {
    return Number(this.core.get("net.core.rmem_max"));
  }

  /** The largest send buffer that a socket can request, in bytes (net.core.wmem_max). */
  get wmemMax(): number {
    return Number(this.core.get("net.core.wmem_max"));
  }

  /** The default send buffer of UDP sockets, in bytes (net.core.wmem_default). */
  get wmemDefault(): number {
    return Number(this.core.get("net.core.wmem_default"));
  }

  /** The default receive buffer of non-TCP sockets, in bytes (net.core.rmem_default). */
  get rmemDefault(): number {
    return Number(this.core.get("net.core.rmem_default"));
  }

  /** The kind of qdisc that a NIC gets at boot, or when its root qdisc is deleted (net.core.default_qdisc). */
  get defaultQdisc(): string {
    return this.core.get("net.core.default_qdisc")!.trim();
  }

  register(table: SysctlTable, isInitNs: boolean): void {
    table.register(this.everywhere);
    if (isInitNs) table.register(this.core);
    // The kernel's default is 10. systemd raises it in the initial namespace.
    table.register(new StoredSysctls([["net.unix.max_dgram_qlen", isInitNs ? "512" : "10"]], TEXT_NAMES));
  }
}
