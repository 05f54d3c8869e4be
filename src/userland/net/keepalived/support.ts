/** All keywords of Debian's keepalived 2.2.7, each after the name of its block. keepalived ignores any other word. */

import { SCHEDULERS, UNMODELLED_SCHEDULERS } from "../../../engine/ctl/ipvs.ts";
import {
  modelled,
  noEffect,
  notModelled,
  type SettingGroup,
  SettingTable,
} from "../../../util/setting-table.ts";

const METHODS = ["NAT", "DR", "TUN"];

/** The values of the keywords that have a fixed set. keepalived ignores a line with another one. */
export const KEYWORD_VALUES: ReadonlyMap<string, readonly string[]> = new Map([
  ["state", ["MASTER", "BACKUP"]],
  ["auth_type", ["PASS", "AH"]],
  ["lb_algo", [...SCHEDULERS, ...UNMODELLED_SCHEDULERS]],
  ["lvs_sched", [...SCHEDULERS, ...UNMODELLED_SCHEDULERS]],
  ["lb_kind", METHODS],
  ["lvs_method", METHODS],
  ["protocol", ["TCP", "UDP", "SCTP"]],
  ["ip_family", ["inet", "inet6"]],
]);

/** Returns the keys of keywords that several blocks have. */
const inEach = (blocks: string, keywords: string): string =>
  blocks
    .split(", ")
    .flatMap((block) => keywords.split(",").map((keyword) => `${block}.${keyword.trim()}`))
    .join();

const VRRP = "vrrp_instance, vrrp_sync_group";
const CHECKS = "TCP_CHECK, HTTP_GET";

/** These could attract packets, or send them elsewhere, so they count for all traffic. */
export const LAB_WIDE: readonly SettingGroup[] = [
  notModelled(
    "any",
    `static_ipaddress, static_routes, static_rules, net_namespace, net_namespace_ipvs, vrrp_instance.virtual_routes,
    vrrp_instance.virtual_rules, vrrp_instance.vrf`,
  ),
  notModelled(
    "any",
    "global_defs.: startup_script, notify_fifo_script, vrrp_notify_fifo_script, lvs_notify_fifo_script",
    "the script does not run",
  ),
];

/** These change the election, so they count on a backup too, which sees no traffic for the addresses. */
export const ELECTION: readonly SettingGroup[] = [
  notModelled(
    "any",
    `global_defs.vrrp_version, global_defs.vrrp_mcast_group4, vrrp_instance.version, vrrp_instance.mcast_dst_ip,
    vrrp_instance.unicast_ttl, vrrp_instance.native_ipv6, authentication.auth_type AH`,
    "the peers use plain VRRPv2",
  ),
  notModelled("any", `${inEach(VRRP, "track_file, track_bfd")}, vrrp_instance.unicast_fault_no_peer`),
];

/** The reader of the block reports these. */
export const LEFT_OUT: SettingGroup = notModelled(
  "any",
  `virtual_server.: ${UNMODELLED_SCHEDULERS.map((name) => `lb_algo ${name}`)}, protocol SCTP, ip_family inet6`,
  "the virtual server is left out",
);

const MODELLED: readonly SettingGroup[] = [
  modelled("global_defs, vrrp_script, vrrp_instance, vrrp_sync_group, virtual_server"),
  modelled("global_defs.: lvs_sync_daemon, vrrp_check_unicast_src, vrrp_version 2"),
  modelled(
    `vrrp_instance.: state, interface, virtual_router_id, priority, advert_int, nopreempt, preempt, authentication,
    virtual_ipaddress, virtual_ipaddress_excluded, unicast_src_ip, mcast_src_ip, unicast_peer, check_unicast_src, accept,
    lvs_sync_daemon_interface, version 2`,
    "intervals are whole seconds, and addresses take `dev`, `label`, `brd`, `no_track` and `scope global`",
  ),
  modelled(
    "global_defs.vrrp_strict, global_defs.nftables, global_defs.nftables_priority, vrrp_instance.strict_mode, vrrp_instance.no_accept",
    "the master drops its own packets for the addresses, in a table of nftables",
  ),
  modelled("vrrp_sync_group.: group, sync_group_tracking_weight, global_tracking"),
  modelled(inEach(VRRP, "track_script, track_interface"), "a weight cannot have `reverse`"),
  modelled(inEach(VRRP, "notify, notify_master, notify_backup, notify_fault, notify_stop")),
  modelled("authentication.: auth_type, auth_pass"),
  modelled("vrrp_script.: script, interval, weight, rise, fall"),
  modelled(`virtual_server.: lb_algo, lvs_sched, lb_kind, sh-port, sh-fallback, ops, persistence_timeout,
    persistence_granularity, protocol, ip_family, quorum, quorum_up, quorum_down, sorry_server, real_server`),
  modelled("real_server.: uthreshold, lthreshold, notify_up, notify_down, TCP_CHECK, HTTP_GET"),
  modelled(inEach("virtual_server, real_server", "lvs_method, weight, inhibit_on_failure, virtualhost")),
  modelled(inEach(CHECKS, "connect_ip, connect_port, bindto, bind_port, bind_if")),
  modelled(
    "HTTP_GET.url, HTTP_GET.virtualhost, HTTP_GET.nb_get_retry, url.path, url.status_code, url.virtualhost",
    "a check has one URL",
  ),
  modelled(
    inEach(
      `virtual_server, real_server, ${CHECKS}`,
      "alpha, connect_timeout, retry, delay_before_retry, warmup, delay_loop",
    ),
    "a check inherits these from the blocks around it",
  ),
];

const WITHOUT_EFFECT: readonly SettingGroup[] = [
  noEffect(
    `global_defs.: router_id, notification_email, notification_email_from, smtp_server, smtp_helo_name,
    smtp_connect_timeout, smtp_alert, smtp_alert_checker, smtp_alert_vrrp, no_email_faults, no_checker_emails,
    checker_log_all_failures, log_unknown_vrids, enable_dbus, dbus_service_name, enable_snmp_checker,
    enable_snmp_keepalived, enable_snmp_rfc, enable_snmp_rfcv2, enable_snmp_rfcv3, enable_snmp_vrrp, enable_traps,
    snmp_socket, notify_fifo, vrrp_notify_fifo, lvs_notify_fifo, vrrp_notify_priority_changes,
    fifo_write_vrrp_states_on_reload`,
    "they only report",
  ),
  noEffect(`${inEach(VRRP, "smtp_alert, notify_priority_changes")}, ${inEach(CHECKS, "log_all_failures")},
    ${inEach("virtual_server, real_server", "smtp_alert, snmp_name")}, vrrp_instance.debug, virtual_server.hashed`),
  noEffect(
    `global_defs.: ${["vrrp", "checker", "bfd"].map(
      (name) =>
        `${name}_process_name, ${name}_priority, ${name}_rt_priority, ${name}_no_swap, ${name}_cpu_affinity,
        ${name}_rlimit_rttime, ${name}_rlimit_rtime`,
    )}, ${[
      "vrrp_netlink_cmd",
      "vrrp_netlink_monitor",
      "lvs_netlink_cmd",
      "lvs_netlink_monitor",
      "process_monitor",
    ].map(
      (name) => `${name}_rcv_bufs, ${name}_rcv_bufs_force`,
    )}, process_name, process_names, lvs_process_name, max_auto_priority, min_auto_priority_delay,
    vrrp_rx_bufs_multiplier, vrrp_rx_bufs_policy, umask, random_seed, config_save_dir, tmp_config_directory,
    data_use_instance, include_check, reload_check_config, reload_file, reload_repeat, reload_time_file`,
    "they configure the process",
  ),
  noEffect(`instance, use_pid_dir, child_wait_time, vrrp_instance.kernel_rx_buf_size, vrrp_instance.notify_deleted,
    vrrp_instance.skip_check_adv_addr, global_defs.vrrp_skip_check_adv_addr`),
  noEffect(
    `SSL, bfd_instance, track_file, track_group, vrrp_track_file, vrrp_track_process, virtual_server_group,
    namespace_with_ipsets, vrrp_instance.old_unicast_checksum, HTTP_GET.enable_sni, ${inEach(
      "global_defs",
      `default_interface, disable_local_igmp, vrrp_iptables, nftables_counters, nftables_ifindex,
      nftables_ipvs, nftables_ipvs_priority, nftables_ipvs_start_fwmark, vmac_prefix, vmac_addr_prefix,
      vrrp_mcast_group6, vrrp_gna_interval, startup_script_timeout, shutdown_script_timeout`,
    )}, ${inEach("url", "regex_no_match, regex_options, regex_min_offset, regex_max_offset, regex_stack")}`,
    "only the setting that uses them counts",
  ),
  noEffect(
    `global_defs.vrrp_garp_interval 0, global_defs.vrrp_garp_master_delay 5, vrrp_instance.garp_master_delay 5`,
    "they repeat a default",
  ),
  noEffect(
    `global_defs.script_user, global_defs.enable_script_security, global_defs.dynamic_interfaces, vrrp_script.user,
    vrrp_script.timeout`,
    "an answer is undecided if a script runs as another user or for too long, or if an interface is missing at the start",
  ),
];

const GARP = `garp_master_delay, garp_master_repeat, garp_master_refresh, garp_master_refresh_repeat,
  garp_lower_prio_delay, garp_lower_prio_repeat, garp_extra_if, vmac_garp_intvl, down_timer_adverts,
  lower_prio_no_advert, higher_prio_send_advert`;

export const KEEPALIVED_SUPPORT: SettingTable = new SettingTable([
  ...MODELLED,
  ...WITHOUT_EFFECT,
  notModelled(
    "failover",
    `vrrp_instance.: ${GARP}, preempt_delay, dont_track_primary, track_process, track_src_ip, promote_secondaries,
    linkbeat_use_polling, notify_master_rx_lower_pri`,
  ),
  notModelled(
    "failover",
    `global_defs.: ${GARP.replace(/\w+/g, "vrrp_$&")}, vrrp_garp_interval, vrrp_min_garp, vrrp_startup_delay,
    shutdown_script, rs_init_notifies, lvs_flush_on_stop, lvs_flush_onstop`,
  ),
  notModelled(
    "failover",
    `garp_group, interface_up_down_delays, linkbeat_interfaces, linkbeat_use_polling, vrrp_sync_group.track_process,
    vrrp_script.init_fail, virtual_server.omega, virtual_server.ha_suspend, virtual_server.sorry_server_inhibit,
    HTTP_GET.fast_recovery`,
  ),
  notModelled("filters", "global_defs.lvs_flush", "the services of other programs stay"),
  notModelled(
    "any",
    "vrrp_instance.: use_vmac, use_vmac_addr, use_ipvlan, vmac_xmit_base",
    "the addresses stay on the interface itself",
  ),
  notModelled(
    "any",
    "real_server.: SSL_GET, BFD_CHECK, DNS_CHECK, FILE_CHECK, MISC_CHECK, PING_CHECK, SMTP_CHECK, UDP_CHECK",
    "the server passes that check",
  ),
  notModelled(
    "any",
    `url.digest, url.regex, HTTP_GET.http_protocol, ${inEach(CHECKS, "fwmark")}, global_defs.lvs_timeouts, ${inEach(
      "virtual_server",
      "hysteresis, persistence_engine, sorry_server_lvs_method, mh-port, mh-fallback, flag-1, flag-2, flag-3",
    )}`,
  ),
  LEFT_OUT,
  ...ELECTION,
  ...LAB_WIDE,
]);

const BLOCKS: ReadonlySet<string> = new Set(
  KEEPALIVED_SUPPORT.groups.flatMap(({ keys }) => keys.flatMap((key) => /^\w+(?=\.)/.exec(key) ?? [])),
);

/** Reports whether the table lists the keywords inside a block. Other blocks hold values, or count as a whole. */
export const hasKeywords = (block: string): boolean => BLOCKS.has(block);

/** `block` is null at the top level. */
export const keyOf = (block: string | null, keyword: string): string =>
  block === null ? keyword : `${block}.${keyword}`;

export const isKeyword = (block: string | null, keyword: string): boolean =>
  !keyword.includes(".") && KEEPALIVED_SUPPORT.find(keyOf(block, keyword)) !== undefined;
