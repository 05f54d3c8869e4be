/** Decides whether a real server listens on the port of a declared call, where the lab runs only a stand-in. */

import { guessPorts } from "../../host/images/guessed-ports.ts";
import type { ImageSpec } from "../../host/images/image-spec.ts";
import type { ContainerSettings } from "./calls.ts";

export interface Server extends Pick<ContainerSettings, "env" | "argv"> {
  /** Null for a program that meshwire does not know. */
  readonly image: ImageSpec | null;
  /** The ports that its files name, as with `EXPOSE` or a target port. */
  readonly ports: readonly number[];
  /** The paths of its mounts in the container. */
  readonly mounts: readonly string[];
}

/** `unknown`: nothing names a port of the server. `unlikely`: only other ports are named. */
export type Listening = "yes" | "unknown" | "unlikely" | "no";

/** The table of images has all ports of these programs, but only the main ones of others. */
const FIXED_PORTS = /^(?:postgres|mysqld|mongod|redis-server|memcached)$/;
const OWN_PORT = /^(?:(?:HTTP|SERVER|APP|LISTEN)_)?PORT$/;
const PORT_SETTING = /PORT|LISTEN|BIND|ADDR|URLS|OPTS|ARGS|FLAGS|CONFIG/i;

export const hasFixedPorts = (image: ImageSpec | null): boolean => FIXED_PORTS.test(image?.cmd[0] ?? "");

export function listening({ image, ports, env, argv, mounts }: Server, port: number): Listening {
  const number = new RegExp(String.raw`(?<![\d.])${port}(?![\d.])`);
  const isArgued = number.test(argv.join(" "));
  const naming = [...env].filter(([name, value]) => PORT_SETTING.test(name) && number.test(value));
  if (image === null) {
    if (isArgued || naming.length > 0 || ports.includes(port)) return "yes";
    const hasOwn = [...env].some(([name, value]) => OWN_PORT.test(name) && /^\d+$/.test(value));
    return hasOwn || ports.length > 0 ? "unlikely" : "unknown";
  }
  const isUsual = [...image.tcp, ...image.udp].includes(port);
  if (!hasFixedPorts(image))
    return isUsual || isArgued || naming.length > 0 || ports.includes(port) ? "yes" : "unlikely";
  const own = [...env].filter(([name]) => /^PGPORT$|_TCP_PORT$|_PORT_NUMBER$/.test(name));
  if (isArgued || own.some(([, value]) => number.test(value))) return "yes";
  const guess = guessPorts(
    image,
    argv,
    own.map(([, value]) => `PORT=${value}`),
    mounts,
  );
  if (isUsual) return guess?.isLocal || guess?.named.length ? "unlikely" : "yes";
  const mayMove = /\$|\.(?:sh|conf)\b|sentinel|svr\b/.test([...argv, ...own.flat()].join(" "));
  return guess?.hasConfigFile || mayMove || naming.length > 0 ? "unlikely" : "no";
}
