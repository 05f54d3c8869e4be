/** The tunnel between the sites' gateways of `meshwire new --connect ipsec`. */

import { NAT_T_PORT } from "../../engine/xfrm/udp-encap.ts";
import { UsageError } from "../../util/errors.ts";
import { gatewayName, type Layout, type Site } from "./layout.ts";
import { tunnelMtuOf } from "./tunnel.ts";

/** Returns the key `tunnels` of the front matter. Throws UsageError if the sites cannot have such a VPN. */
export function gatewayTunnelLines(layout: Layout): string[] {
  const { sites } = layout;
  const bare = sites.find(({ preset }) => preset === null);
  if (bare !== undefined)
    throw new UsageError(
      `--connect ipsec joins gateways, but --site ${bare.kind} has none: choose a gateway, or use --connect wireguard`,
      2,
    );
  const called = sites.filter(({ callable }) => callable !== "none");
  if (called.length === 0)
    throw new UsageError(
      "--connect ipsec needs a gateway that the others can call, but these admit no inbound connections: add a site such as --site aws-sg:1",
      2,
    );
  const entry = (site: Site, value: string): string => `      ${gatewayName(site)}: ${value}`;
  return [
    "",
    "# The gateways encrypt the traffic between the sites, with ESP in UDP.",
    "tunnels:",
    "  vpn:",
    "    type: ipsec",
    `    mtu: ${tunnelMtuOf(layout)}`,
    "    peers:",
    ...sites.map((site, index) => entry(site, `10.99.0.${index + 1}/24`)),
    "    endpoints:",
    ...called.map((site) => entry(site, `"${site.sharedAddress}:${NAT_T_PORT}"`)),
    "    routes:",
    ...sites.map((site) => entry(site, `${site.prefix}.0/24`)),
  ];
}
