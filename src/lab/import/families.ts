/** Selects the state of one IP family, and decides which dumps have IPv6. */

import type { HookTable } from "../../engine/core/hooks.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { addresses6Of, addressesOf } from "../../engine/ctl/address.ts";
import type { IfAddr } from "../../engine/ipv4/in-device.ts";
import { IP6_SCOPE_LINK, type IpFamily, ip6Scope } from "../../engine/wire/ip-address.ts";
import { FAMILIES } from "../../engine/wire/ip-number.ts";
import type { DumpNetns, NodeDump } from "./dump.ts";

export const familiesOf = ({ ipv6 }: NetNs): readonly IpFamily[] => (ipv6 === null ? [4] : FAMILIES);

export const hooksOf = (ns: NetNs, family: IpFamily): HookTable => (family === 6 ? ns.hooks6 : ns.hooks);

/** Returns the addresses of a device, without `::1` and link-local IPv6 addresses. */
export const routableAddresses = (
  dev: NetDevice,
  ...families: IpFamily[]
): Pick<IfAddr, "local" | "address" | "prefixLen">[] =>
  families.flatMap((family): readonly Pick<IfAddr, "local" | "address" | "prefixLen">[] =>
    family === 4
      ? addressesOf(dev)
      : addresses6Of(dev).filter(({ local }) => ip6Scope(local) > IP6_SCOPE_LINK),
  );

/** Reports whether a namespace uses IPv6, and its dump has that state. Earlier scripts collected only the addresses. */
export const hasIpv6State = ({ sections }: DumpNetns): boolean =>
  sections.has("route6") && sections.get("addr")?.text.includes('"inet6"') === true;

export const importsIpv6 = ({ namespaces: [host] }: NodeDump): boolean => hasIpv6State(host);
