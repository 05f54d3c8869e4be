/**
 * Finds the family of a VXLAN device's underlay. `ip` prints it only as part of an address, and Docker's devices
 * have none.
 */
import type { IpFamily } from "../../engine/wire/ip-address.ts";
import type { ImportedNs } from "./imported-ns.ts";
import type { LinkJson } from "./link-json.ts";
import { entriesOf } from "./shared-links.ts";
import { dumpedSockets } from "./sockets.ts";

const ADDRESS_KEYS = ["local", "remote", "group"];

/** Returns the families that the dump allows for a device of `at`, whose socket is in `underlay`. IPv4 is first. */
export function vxlanFamilies(at: ImportedNs, underlay: ImportedNs, link: LinkJson): IpFamily[] {
  const settings = link.linkinfo?.info_data ?? {};
  if (ADDRESS_KEYS.some((key) => `${key}6` in settings)) return [6];
  if (!underlay.hasIpv6 || ADDRESS_KEYS.some((key) => key in settings)) return [4];
  const entries = entriesOf(at.dump, "fdb");
  const remote = entries.find((entry) => (entry.ifname ?? entry.dev) === link.ifname && "dst" in entry);
  if (remote !== undefined) return [String(remote.dst).includes(":") ? 6 : 4];
  const bound = dumpedSockets(underlay.dump.sections.get("sockets")?.text ?? "")
    .filter(({ protocol, port, program }) => protocol === "udp" && port === settings.port && program === "")
    .map(({ address }) => address);
  if (!bound.includes("::")) return [4];
  return bound.includes("0.0.0.0") ? [4, 6] : [6];
}
