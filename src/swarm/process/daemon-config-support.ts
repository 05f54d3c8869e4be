/** The support for each key of daemon.json. A key that is not listed keeps dockerd from starting. */
import { modelled, noEffect, notModelled, SettingTable } from "../../util/setting-table.ts";

/** The keys that apply to all of a host's traffic. The others count where the daemon would use them. */
export const HOST_WIDE = notModelled("any", "allow-direct-routing, bridge, bridge-accept-fwmark");

export const DAEMON_SUPPORT = new SettingTable([
  modelled(`bip, default-address-pools, dns, dns-opts, dns-search, icc, ip, ip-forward, ip-masq, iptables, labels,
    log-driver, log-opts, mtu, userland-proxy`),
  modelled(
    "default-network-opts, ip-forward-no-drop",
    "also accepted for Docker 20.10, which does not have them",
  ),
  modelled("firewall-backend", "`nftables` only rules out swarm mode; also accepted before Docker 29"),
  modelled("features", "only `swarm-nftables` has an effect"),
  noEffect(
    `builder, cgroup-parent, containerd, containerd-*, data-root, default-cgroupns-mode, default-ipc-mode,
    default-shm-size, default-ulimits, exec-opts, exec-root, experimental, graph, group,
    init-path, no-new-privileges, oom-score-adjust, pidfile, runtimes, seccomp-profile, selinux-enabled,
    storage-driver, storage-opts, userland-proxy-path, userns-remap`,
    "they configure builds, storage and the isolation of processes",
  ),
  noEffect("debug, log-format, log-level, raw-logs", "the daemon's log stays the same"),
  noEffect(
    "max-concurrent-downloads, max-concurrent-uploads, max-download-attempts",
    "images have no layers",
  ),
  modelled("ipv6, fixed-cidr-v6, ip6tables", "in labs with IPv6, from Docker 28"),
  HOST_WIDE,
  notModelled(
    "any",
    "bip6, default-gateway, default-gateway-v6, fixed-cidr, host-gateway-ip, host-gateway-ips, swarm-default-advertise-addr",
  ),
  notModelled("any", "default-runtime", "containers run as with runc"),
  notModelled("any", "live-restore", "containers stop with the daemon, and swarm mode is allowed"),
  notModelled("listens", "hosts, metrics-addr", "dockerd opens no port for it"),
  notModelled("none", "tls, tlscacert, tlscert, tlskey, tlsverify", "dockerd opens no port for it"),
  notModelled("none", "insecure-registries, proxies, registry-mirrors", "pulls do not use it"),
  notModelled("none", "init, network-control-plane-mtu, node-generic-resources, shutdown-timeout"),
]);
