/** The paths that the boot of a Debian 12 machine reads, and the files among them that no model reads. */

import type { Files } from "../../../host/fs/file-system.ts";
import { fnmatch } from "../../../util/fnmatch.ts";
import { modelled, noEffect, notModelled, SettingTable } from "../../../util/setting-table.ts";

/** The files that only one unit reads, by its name. */
const OF_UNITS: Readonly<Record<string, string>> = {
  keepalived: "/etc/default/keepalived",
  haproxy: "/etc/default/haproxy",
  "netfilter-persistent":
    "/etc/default/netfilter-persistent, /etc/iptables/ipsets, /usr/share/netfilter-persistent/plugins.d/*",
  k3s: "/etc/default/k3s, /etc/systemd/system/k3s.service.env",
  "k3s-agent": "/etc/default/k3s-agent, /etc/systemd/system/k3s-agent.service.env",
};

export const BOOT_PATHS: SettingTable = new SettingTable([
  modelled(
    "/etc/systemd/system/*, /lib/systemd/system/*, /usr/lib/systemd/system/*, /usr/local/lib/systemd/system/*",
    "services and targets, with their drop-ins, masks and links",
  ),
  modelled("/etc/: hostname, hosts, resolv.conf, rc.local, modules, modules-load.d/*, modprobe.d/*"),
  modelled(
    "/etc/sysctl.conf, /etc/sysctl.d/*, /lib/sysctl.d/*, /usr/lib/sysctl.d/*, /usr/local/lib/sysctl.d/*",
  ),
  modelled("/lib/modules-load.d/*, /usr/lib/modules-load.d/*, /usr/local/lib/modules-load.d/*"),
  modelled("/etc/: nftables.conf, iptables/rules.v4, iptables/rules.v6, ufw/*, default/ufw, wireguard/*"),
  modelled("/etc/: keepalived/*, haproxy/*, nginx/*, docker/daemon.json, default/docker, rancher/k3s/*"),
  modelled("/tmp/*, /run/*", "a boot deletes them"),
  noEffect(
    "/etc/: fstab, crypttab, machine-id, timezone, default/locale, default/keyboard, ssh/*, rsyslog.d/*",
  ),
  noEffect("/etc/: cron.hourly/*, cron.daily/*, cron.weekly/*, cron.monthly/*", "they do not run at boot"),
  notModelled("any", Object.values(OF_UNITS).join(), "its unit starts without it"),
  notModelled("any", "/etc/crontab, /etc/cron.d/*, /var/spool/cron/*", "a lab has no cron"),
  notModelled(
    "any",
    `/etc/: network/interfaces, network/interfaces.d/*, network/if-*.d/*, default/networking, netplan/*.yaml,
    systemd/network/*, systemd/networkd.conf*, networkd-dispatcher/*, NetworkManager/*, dhcp/dhclient*, dhcpcd.conf,
    systemd/resolved.conf*, cloud/cloud.cfg*`,
    "the front matter configures the NICs",
  ),
  notModelled(
    "any",
    `/etc/udev/rules.d/*.rules, /lib/udev/rules.d/*.rules, /usr/lib/udev/rules.d/*.rules, /etc/tmpfiles.d/*.conf,
    /lib/tmpfiles.d/*.conf, /usr/lib/tmpfiles.d/*.conf, /lib/systemd/network/*, /usr/lib/systemd/network/*,
    /var/lib/systemd/linger/*, /var/lib/cloud/scripts/per-boot/*`,
  ),
  notModelled(
    "any",
    `/etc/: init.d/*, rc*.d/*, default/grub, default/grub.d/*, systemd/system.conf*, systemd/system-generators/*,
    systemd/system.control/*`,
  ),
  notModelled(
    "any",
    `/etc/: firewalld/*, shorewall/*, ferm/*, fail2ban/*, ipvsadm.rules, conntrackd/*, frr/*, bird/*, ipsec.conf,
    swanctl/*, openvpn/*.conf, supervisor/*`,
    "a lab has no such service",
  ),
]);

/** Comments, empty variables, Debian's defaults, and the jobs of cron that run at a fixed hour. */
const IDLE_LINE =
  /^\s*(?:$|#|\w+=(?:""|'')?\s*$|FLUSH_ON_STOP=0|IP6?TABLES_TEST_RULESET=|@(?:daily|weekly|monthly|yearly)\s|\d+\s+\d+\s)/;

/** cron and run-parts skip a name with any character but letters, digits, `_` and `-`. */
const SKIPPED_NAME = /\/(?:cron\.d|if-[\w-]+\.d|dhclient-\w+-hooks\.d|plugins\.d)\/.*[^\w-]/;

const unitOfPath = (path: string): string | undefined =>
  Object.keys(OF_UNITS).find((name) => OF_UNITS[name].split(", ").some((one) => fnmatch(one, path)));

/** Reports whether a file or link exists, and has a line that does something. */
export const hasContent = (files: Files, path: string): boolean =>
  files.symlinks.has(path)
    ? files.symlinks.get(path) !== "/dev/null"
    : (files.get(path) ?? "").split("\n").some((line) => !IDLE_LINE.test(line));

/** Returns the files that a real start of `unit` would read and the lab's does not. Without a unit, those of the boot itself. */
export const unreadFiles = (files: Files, unit?: string): { path: string; instead: string }[] =>
  [...files.keys(), ...files.symlinks.keys()].flatMap((path) => {
    if (SKIPPED_NAME.test(path) || unitOfPath(path) !== unit) return [];
    const shortfall = BOOT_PATHS.find(path) && BOOT_PATHS.shortfall(path);
    return shortfall && hasContent(files, path) ? { path, instead: shortfall.instead } : [];
  });
