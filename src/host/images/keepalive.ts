/** The TCP keepalives and idle timeouts of real servers. Their stand-ins have the same. */
import type { NetNs } from "../../engine/core/net-ns.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { tcpOf } from "../../engine/tcp/tcp-net.ts";
import { GO_KEEP_ALIVE, type KeepAlive } from "../socket.ts";
import {
  hasUnreadConfig,
  originalOf,
  type ServerSettings,
  type ServerStart,
  serverSettingsOf,
} from "./server-settings.ts";

type Setting = (settings: ServerSettings, ns: NetNs) => KeepAlive | undefined;

/** SO_KEEPALIVE alone, so that the sysctls of the container set the timers. */
const sysctls: Setting = () => ({});
const go: Setting = () => GO_KEEP_ALIVE;

/** MongoDB and Elasticsearch lower the idle time to five minutes. */
const idleAtMost300 = (ns: NetNs): number => Math.min(tcpOf(ns).keepaliveTimeSec, 300);

const SERVERS: ReadonlyMap<string, Setting> = new Map([
  [
    "postgres",
    (settings) => ({
      idleSec: settings.get("tcp-keepalives-idle"),
      intervalSec: settings.get("tcp-keepalives-interval"),
      probes: settings.get("tcp-keepalives-count"),
    }),
  ],
  [
    "redis-server",
    (settings) => {
      const idleSec = settings.get("tcp-keepalive") ?? 300;
      return idleSec === 0 ? undefined : { idleSec, intervalSec: Math.floor(idleSec / 3) || 1, probes: 3 };
    },
  ],
  ["mongod", (_, ns) => ({ idleSec: idleAtMost300(ns), intervalSec: 1 })],
  ["eswrapper", (_, ns) => ({ idleSec: idleAtMost300(ns) })],
  [
    "mysqld",
    // Only MariaDB has these settings.
    (settings) => ({
      idleSec: settings.get("tcp-keepalive-time"),
      intervalSec: settings.get("tcp-keepalive-interval"),
      probes: settings.get("tcp-keepalive-probes"),
    }),
  ],
  ["memcached", sysctls],
  ["cassandra", sysctls],
  ["httpd-foreground", sysctls],
  ["apache2-foreground", sysctls],
  ["prometheus", go],
  ["alertmanager", go],
  ["node_exporter", go],
]);

const MYSQL_WAIT_TIMEOUT_SEC = 28_800;

/** Returns the time after which the server itself closes an idle connection, or 0 if it never does. */
function idleTimeoutSec(program: string, settings: ServerSettings): number {
  if (program === "redis-server") return settings.get("timeout") ?? 0;
  return program === "mysqld" ? (settings.get("wait-timeout") ?? MYSQL_WAIT_TIMEOUT_SEC) : 0;
}

/** Returns the keepalive and the idle timeout of a server that runs in `ns`. Each is undefined if it has none. */
export function idleOptionsOf(start: ServerStart, ns: NetNs): { keepAlive?: KeepAlive; idleNs?: number } {
  const program = originalOf(start.program);
  const settings = serverSettingsOf(start);
  if (hasUnreadConfig(start))
    ns.kernel.noteNotModelled(
      `a configuration file of ${program}`,
      "if it sets keepalives or an idle timeout, give those as arguments",
      "none",
    );
  return {
    keepAlive: SERVERS.get(program)?.(settings, ns),
    idleNs: idleTimeoutSec(program, settings) * SEC || undefined,
  };
}
