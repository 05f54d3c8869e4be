/** The uplink of a script's machine, and the stand-in for the internet behind it. Addresses are int32 values. */

import { RTN_LOCAL } from "../engine/core/dst.ts";
import type { NetNs } from "../engine/core/net-ns.ts";
import type { RtnlListener } from "../engine/core/rtnl-notify.ts";
import { routeAdd } from "../engine/ctl/route.ts";
import { RT_TABLE_LOCAL, RTN_THROW } from "../engine/inet/fib.ts";
import type { IfAddr } from "../engine/ipv4/in-device.ts";
import { inetAddrType } from "../engine/ipv4/route/route.ts";
import { isPrivateIp4, parseIp4 } from "../engine/wire/address.ts";
import { DNS_A, DNS_CLASS_IN, DNS_NOERROR, DNS_NXDOMAIN, DNS_RA } from "../engine/wire/dns.ts";
import { ipNetwork, isIp6, parseIpPrefix } from "../engine/wire/ip-address.ts";
import type { Machine } from "../host/machine.ts";
import { type LookUp, nameServer } from "../host/name-server.ts";
import { whoami } from "../host/whoami.ts";
import { succeeds } from "./import/problems.ts";
import { PRIVATE_RANGES } from "./import/stand-in-router.ts";
import type { Lab } from "./lab.ts";
import { SCRIPT_HOST } from "./sender.ts";
import type { Doubt } from "./verdict.ts";

export const INTERNET = "the-internet";

/** The link is in the range for benchmarks, which scripts seldom use. */
export const UPLINK = {
  subnet: "198.19.255.0/24",
  gateway: "198.19.255.1",
  address: "198.19.255.2",
} as const;
/** The address of every public name. Filters for reserved ranges do not match it. */
export const NAMED_SERVER = "198.52.0.80";
/** Matches the addresses above, and the prefixes that a fix could derive from them. */
const INVENTED_ADDRESS = /\b198\.(?:19\.255|52\.0)\.\d+/;
const NAME_SERVER = parseIp4("8.8.8.8")!;
const TTL_SEC = 300;

const NOT_PUBLIC = [
  ...PRIVATE_RANGES,
  "0.0.0.0/8",
  "100.64.0.0/10",
  "169.254.0.0/16",
  "198.18.0.0/15",
  "224.0.0.0/3",
];
/** A name in any other domain is probably meant for a server of the script. */
export const PUBLIC_NAME = /^(?!tasks\.).+\.(?:com|net|org|edu|gov|info|dev|app|one|google|[a-z]{2})\.?$/i;

const NOTE = `\`${INTERNET}\` is a stand-in behind the uplink. It answers ping, HTTP, HTTPS and DNS at the public IPv4 addresses that the script does not use, and has no route to private addresses.`;

export const NO_INTERNET6: Doubt = {
  kind: "not-modelled",
  what: "the internet over IPv6 is not modelled for a script",
  remedy: "ask over IPv4, or run the script from a lab file that has an IPv6 router and server",
};

export interface UplinkSpec {
  /** The name of the NIC. */
  readonly name: string;
  /** The user has given that name. */
  readonly isNameKnown: boolean;
  /** The script has that word, perhaps for an interface of another namespace. */
  readonly isNameWritten: boolean;
  /** Public prefixes that belong to the script, even if no interface gets an address in them. */
  readonly ownRanges: readonly string[];
}

// biome-ignore lint/correctness/useYield: other name servers wait for their upstream
const lookUp: LookUp = function* (_process, name, type) {
  const exists = PUBLIC_NAME.test(name);
  const data = { kind: "a", addr: parseIp4(NAMED_SERVER)! } as const;
  return {
    flags: DNS_RA | (exists ? DNS_NOERROR : DNS_NXDOMAIN),
    answers: exists && type === DNS_A ? [{ name, type, class: DNS_CLASS_IN, ttl: TTL_SEC, data }] : [],
    authorities: [],
  };
};

/** Takes a prefix from the addresses at which the stand-in answers. */
function disown(ns: NetNs, addr: number, dstLen: number): void {
  succeeds(() =>
    routeAdd(ns, { dst: ipNetwork(addr, dstLen), dstLen, type: RTN_THROW, table: RT_TABLE_LOCAL }),
  );
}

function startInternet({ notes }: Lab, machine: Machine, { ownRanges }: UplinkSpec): void {
  const ns = machine.hostNs;
  routeAdd(ns, { dst: 0, dstLen: 0, type: RTN_LOCAL, table: RT_TABLE_LOCAL, dev: ns.device("lo")! });
  for (const range of [...NOT_PUBLIC, ...ownRanges]) {
    const { addr, prefixLen } = parseIpPrefix(range)!;
    disown(ns, addr, prefixLen);
  }
  // A real gateway does not use the addresses behind it in ARP.
  ns.sysctl.set("net.ipv4.conf.all.arp_ignore", "1");
  ns.sysctl.set("net.ipv4.conf.all.arp_announce", "2");
  ns.rtnlListeners.push((topic) => topic === "neigh" && notes.add(NOTE));
  machine.spawn("whoami", ns, whoami({ hostname: INTERNET, extraPorts: [443] }));
  machine.spawn("named", ns, nameServer(lookUp));
}

/** Reports whether the stand-in answers at an address. */
export const isOnInternet = (lab: Lab, address: number): boolean =>
  lab.spec.uplink !== undefined &&
  !isIp6(address) &&
  address >>> 24 !== 127 &&
  inetAddrType(lab.machine(INTERNET).hostNs, address) === RTN_LOCAL;

/** Returns the name of the uplink, unless the user has chosen it or the script relies on it. */
export function inventedNic(lab: Lab): string | undefined {
  const { uplink } = lab.spec;
  if (uplink === undefined || uplink.isNameKnown) return undefined;
  const isUsed = uplink.isNameWritten && lab.machine(SCRIPT_HOST).hostNs.mentionedDevices?.has(uplink.name);
  return isUsed ? undefined : uplink.name;
}

/** Reports whether a command or listing has an address that the user's computer lacks. */
export const hasInventedAddress = ({ spec }: Lab, text: string): boolean =>
  spec.uplink !== undefined && INVENTED_ADDRESS.test(text);

/** Completes either machine of a script's lab after it has booted. */
export function connectUplink(lab: Lab, machine: Machine, spec: UplinkSpec): void {
  if (machine.name === INTERNET) {
    startInternet(lab, machine, spec);
    return;
  }
  machine.nameservers = [NAME_SERVER];
  machine.hosts = new Map([...machine.hosts].filter(([name]) => name !== INTERNET));
  // Otherwise a request that has lost its way to a namespace with a public address would pass.
  const listener: RtnlListener = (topic, _isDeleted, subject) => {
    if (topic !== "address") return;
    const { local, prefixLen } = (subject as { ifa: IfAddr }).ifa;
    if (!isIp6(local) && !isPrivateIp4(local)) disown(lab.machine(INTERNET).hostNs, local, prefixLen);
  };
  machine.kernel.registerPernet((ns) => void ns.rtnlListeners.push(listener));
}
