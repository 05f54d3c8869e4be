/** Records the settings that apply to a container's traffic in Docker, and not in the lab. */

import { parseCidr } from "../../../engine/wire/address.ts";
import { ipInPrefix } from "../../../engine/wire/ip-address.ts";
import { isIp6 } from "../../../host/ipv6.ts";
import { IGNORED } from "../../../util/setting-table.ts";
import type { Dockerd } from "../dockerd.ts";
import type { Container } from "./container.ts";
import { dnsOf } from "./container-dns.ts";

/** Linux's default soft limit. A lower one may cap the connections of a server. */
const USUAL_OPEN_FILES = 1024;
/** Runtimes that leave networking to the host's kernel. gVisor and Kata bring their own network stacks. */
const NATIVE_RUNTIME = /^(?:|runc|crun|youki|nvidia|sysbox-runc|io\.containerd\.runc\.v\d)$/;

/** The container must have its namespace. */
export function noteIgnoredSettings({ daemon }: Dockerd, { options, sandbox }: Container): void {
  const { hosts = [], ulimits = [] } = options.settings;
  const ns = sandbox!.ns!;
  const meetKeys = (...keys: string[]): void => {
    for (const key of keys) daemon.ignored.get(key)?.meetings.meetIn(ns);
  };

  const ip6Effect = ns.kernel.hasIpv6 ? "any" : "none";
  const { nameservers } = dnsOf(options.settings, daemon);
  const dnsEffect = nameservers.every(isIp6) ? ip6Effect : "none";
  for (const server of nameservers.filter(isIp6))
    ns.noteNotModelled(`the IPv6 name server ${server} of a container`, IGNORED, dnsEffect);
  for (const [address, name] of hosts.map((line) => line.split(" "))) {
    if (address === "host-gateway") meetKeys("host-gateway-ip", "host-gateway-ips");
    if (isIp6(address))
      ns.noteNotModelled(`the IPv6 address ${address} of the extra host ${name}`, IGNORED, ip6Effect);
  }

  for (const { name, soft } of ulimits)
    if (name === "nofile" && soft >= 0 && soft < USUAL_OPEN_FILES)
      ns.noteNotModelled(`the ulimit nofile=${soft}`, "open files have no limit", "filters");

  const runtime = String(options.kept?.Runtime ?? daemon.ignored.get("default-runtime")?.value ?? "");
  if (!NATIVE_RUNTIME.test(runtime))
    ns.noteNotModelled(`the container runtime ${runtime}`, "the container runs as with runc", "any");

  const onDocker0 = sandbox!.endpoints.find(({ network }) => network.name === "bridge");
  if (onDocker0 === undefined) return;
  meetKeys("default-gateway");
  if (ns.kernel.hasIpv6) meetKeys("bip6", "default-gateway-v6");
  const range = parseCidr(String(daemon.ignored.get("fixed-cidr")?.value));
  if (range === null || !ipInPrefix(onDocker0.addresses[0], range.addr, range.prefixLen))
    meetKeys("fixed-cidr");
}
