/** The keywords of keepalived.conf, each after the name of its block. `check` stands for TCP_CHECK and HTTP_GET. */

import {
  modelled,
  noEffect,
  notModelled,
  type SettingGroup,
  SettingTable,
} from "../../../util/setting-table.ts";

/** These change only the packets that reach this machine. Any other omission could attract packets, as a further address does. */
export const LOCAL_GROUPS: readonly SettingGroup[] = [
  notModelled(
    "filters",
    "global_defs.vrrp_strict, vrrp_instance.strict_mode, vrrp_instance.no_accept",
    "no rule drops the packets for a virtual address",
  ),
  notModelled(
    "any",
    "vrrp_instance.: use_vmac, vmac_xmit_base",
    "the addresses stay on the interface itself",
  ),
  notModelled(
    "any",
    "global_defs.vrrp_version, global_defs.vrrp_mcast_group4, vrrp_instance.version, authentication.auth_type",
    "the peers use plain VRRPv2",
  ),
  notModelled("any", "real_server.: *_CHECK, SSL_GET", "the server passes that check"),
  notModelled(
    "any",
    "url.digest, url.regex*, check.http_protocol, virtual_server.hysteresis, global_defs.lvs_timeouts",
  ),
];

export const KEEPALIVED_SUPPORT: SettingTable = new SettingTable([
  modelled(
    "global_defs, vrrp_script, vrrp_instance, virtual_server, global_defs.lvs_sync_daemon, global_defs.vrrp_version 2",
  ),
  modelled(
    `vrrp_instance.: state, interface, virtual_router_id, priority, advert_int, nopreempt, preempt, authentication,
    virtual_ipaddress, unicast_src_ip, mcast_src_ip, unicast_peer, track_script, notify_master, notify_backup,
    notify_fault, accept, version 2`,
    "intervals are whole seconds, and addresses take `dev`, `label` and `scope global`",
  ),
  modelled("authentication.: auth_type PASS, auth_pass"),
  modelled("vrrp_script.: script, interval, weight, rise, fall"),
  modelled(`virtual_server.: lb_algo, lvs_sched, sh-port, sh-fallback, ops, persistence_timeout, persistence_granularity,
    protocol, quorum, quorum_up, quorum_down, sorry_server, real_server`),
  modelled("real_server.: weight, uthreshold, lthreshold, notify_up, notify_down, TCP_CHECK, HTTP_GET"),
  modelled("*_server.: lb_kind, lvs_method, inhibit_on_failure"),
  modelled("check.: connect_ip, connect_port, bindto, bind_port, bind_if, url", "a check has one URL"),
  modelled("url.: path, status_code"),
  modelled(
    "*.: alpha, connect_timeout, retry, delay_before_retry, warmup, delay_loop, virtualhost",
    "a check inherits these from the blocks around it",
  ),
  noEffect(`global_defs.: router_id, lvs_id, script_user, max_auto_priority, notification_email*,
    smtp_*, no_email_faults, enable_dbus, enable_snmp*, enable_traps, snmp_socket, *process_name*, *_no_swap,
    vrrp_priority, checker_priority, *_rt_priority, vrrp_iptables, vrrp_ipsets, vrrp_skip_check_adv_addr,
    vrrp_gna_interval`),
  noEffect(
    "global_defs.enable_script_security",
    "without a user for a script, an answer that depends on that script is undecided",
  ),
  noEffect("*.smtp_alert, *.snmp_name, vrrp_instance.debug, vrrp_script.user, check.log_all_failures"),
  noEffect("*.nb_get_retry, *.nat_mask", "keepalived 2.2 ignores them"),
  noEffect(
    `vrrp_track_process, vrrp_track_file, track_file, virtual_server_group, vrrp_sync_group.group,
    vrrp_sync_group.global_tracking, vrrp_sync_group.sync_group_tracking_weight`,
    "only the setting that uses them counts",
  ),
  notModelled("failover", "vrrp_sync_group", "each instance changes its state alone"),
  notModelled("failover", "vrrp_instance.: track_interface, track_process, dont_track_primary, notify_stop"),
  notModelled(
    "failover",
    `global_defs.vrrp_garp_*, global_defs.vrrp_*_advert, vrrp_instance.garp_*, vrrp_instance.*_advert,
    vrrp_instance.preempt_delay, vrrp_script.timeout, vrrp_script.init_fail`,
  ),
  ...LOCAL_GROUPS,
]);
