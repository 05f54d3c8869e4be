/** The lists of accepted settings. The argument names the program. */

import { MODULE_SUPPORT } from "../../../src/engine/core/module-support.ts";
import { SYSCTL_SUPPORT } from "../../../src/engine/core/sysctl-support.ts";
import { ANNOTATION_SUPPORT } from "../../../src/kube/control/annotations.ts";
import { K3S_SUPPORT } from "../../../src/kube/node/k3s-config.ts";
import { DAEMON_SUPPORT } from "../../../src/swarm/process/daemon-config-support.ts";
import { ETHTOOL_SUPPORT } from "../../../src/userland/net/ethtool-support.ts";
import { KEEPALIVED_SUPPORT } from "../../../src/userland/net/keepalived/support.ts";
import { WG_QUICK_SUPPORT } from "../../../src/userland/net/wg/wg-quick-support.ts";
import { HAPROXY_SUPPORT } from "../../../src/userland/servers/haproxy/support.ts";
import { NGINX_SUPPORT } from "../../../src/userland/servers/nginx/support.ts";
import { TRAEFIK_SUPPORT } from "../../../src/userland/servers/traefik/support.ts";
import { SYSTEMCTL_SUPPORT } from "../../../src/userland/system/systemctl.ts";
import { BOOT_PATHS } from "../../../src/userland/system/systemd/boot-paths.ts";
import { UNIT_SUPPORT } from "../../../src/userland/system/systemd/unit-support.ts";
import type { Effect, SettingTable, Support } from "../../../src/util/setting-table.ts";
import { LINK_TABLES } from "../link-options.ts";
import { code, sentence } from "../markdown.ts";

export const SETTING_TABLES: Readonly<Record<string, SettingTable>> = {
  sysctl: SYSCTL_SUPPORT,
  modules: MODULE_SUPPORT,
  ...LINK_TABLES,
  ethtool: ETHTOOL_SUPPORT,
  "daemon.json": DAEMON_SUPPORT,
  boot: BOOT_PATHS,
  units: UNIT_SUPPORT,
  systemctl: SYSTEMCTL_SUPPORT,
  "wg-quick": WG_QUICK_SUPPORT,
  keepalived: KEEPALIVED_SUPPORT,
  haproxy: HAPROXY_SUPPORT,
  nginx: NGINX_SUPPORT,
  annotations: ANNOTATION_SUPPORT,
  k3s: K3S_SUPPORT,
  traefik: TRAEFIK_SUPPORT,
};

const CLASSES: readonly (readonly [Support, Effect, heading: string])[] = [
  ["modelled", "none", "Modelled"],
  ["without effect on packets", "none", "Without effect on packets"],
  ["not modelled", "none", "Not modelled; changes no delivery"],
  ["not modelled", "listens", "Not modelled; could open ports"],
  ["not modelled", "filters", "Not modelled; could drop traffic"],
  ["not modelled", "blocks", "Not modelled; would drop traffic"],
  ["not modelled", "failover", "Not modelled; could change failover"],
  ["not modelled", "any", "Not modelled; could change anything"],
];

export function generate(program: string): string {
  return CLASSES.flatMap(([support, effect, heading]) => {
    const items = SETTING_TABLES[program].groups
      .filter((group) => group.support === support && group.effect === effect)
      .map(
        ({ keys, remark }) => `- ${keys.map(code).join(", ")}${remark === "" ? "" : `. ${sentence(remark)}`}`,
      );
    return items.length === 0 ? [] : [`**${heading}**`, items.join("\n")];
  }).join("\n\n");
}
