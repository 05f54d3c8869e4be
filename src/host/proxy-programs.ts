/** Tells by its name whether a server may pass requests on, so that a path which ends there is not the whole path. */

export const mayBeProxy = (program: string): boolean =>
  /^(?:haproxy|nginx|traefik|envoy|caddy|squid|socat|pgbouncer|pgpool|proxysql|maxscale)\b/.test(program);
