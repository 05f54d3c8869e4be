/** The address families on which the servers of images listen by default (model-labelled). */

import type { Kernel } from "../../engine/core/kernel.ts";
import type { BindAddress } from "../socket.ts";

const DUAL_STACK =
  /^(?:whoami|nginx|traefik|caddy|httpd-foreground|redis-server|postgres|mysqld|memcached|portainer|prometheus|node_exporter|php-fpm)$/;
const IP4_ONLY = /^(?:mongod|rails|gunicorn)$/;

/** Returns the address that the stand-in for `program` binds, and notes if that is a guess. */
export function wildcardOf(program: string, kernel: Kernel): BindAddress {
  if (!kernel.hasIpv6 || IP4_ONLY.test(program)) return 0;
  if (!DUAL_STACK.test(program))
    kernel.noteNotModelled(`the address families of ${program}`, "it listens on IPv4 and IPv6", "none");
  return "dual-stack";
}
