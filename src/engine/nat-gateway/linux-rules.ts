/** The preset `linux` as iptables rules, and the conntrack entries that they create as sessions. */

import { unlessThrown } from "../../util/unless-thrown.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { conntrackDelete, conntrackList } from "../ctl/conntrack.ts";
import { IptcError } from "../ctl/iptables.ts";
import { RT_SCOPE_UNIVERSE } from "../inet/fib.ts";
import { parseCommand } from "../iptables-cli/command.ts";
import { runCommand } from "../iptables-cli/run-command.ts";
import { inetSelectAddr } from "../ipv4/inet-select-addr.ts";
import type { Family } from "../libxtables/options.ts";
import { SEC } from "../sim/sim.ts";
import { formatIp4 } from "../wire/address.ts";
import { IPPROTO_ICMP } from "../wire/ipv4.ts";
import { endpointText } from "./decision.ts";
import type { Opening } from "./hosts.ts";
import { hasPorts } from "./packet.ts";
import type { SessionEnds, SessionView } from "./session.ts";
import { BEHAVIOUR_KEYS, type GatewaySettings } from "./settings.ts";
import { type SenderTest, sourceMatches } from "./sources.ts";

/** Reports whether iptables rules implement a gateway: it is `linux`, and no key changes that behaviour. */
export function usesRules({ preset, options }: GatewaySettings): boolean {
  return preset === "linux" && BEHAVIOUR_KEYS.every((key) => options[key] === undefined);
}

/** With those rules, conntrack's timeout takes the place of the key `half-closed`. */
export const RULES_HALF_CLOSED = { value: "60s", source: "nf_conntrack_tcp_timeout_close_wait" } as const;

/** Returns the rules of a gateway, each as its table, chain and arguments. */
export function linuxRules(settings: GatewaySettings, { name }: NetDevice, exemptsIpsec: boolean): string[] {
  const from = `-i ${name}${exemptsIpsec ? " -m policy --dir in --pol none" : ""}`;
  const to = `-o ${name}${exemptsIpsec ? " -m policy --dir out --pol none" : ""}`;
  return [
    ...settings.public.flatMap(({ insideAddr, publicAddr }) => [
      `nat PREROUTING ${from} -d ${formatIp4(publicAddr)} -j DNAT --to-destination ${formatIp4(insideAddr)}`,
      `nat POSTROUTING ${to} -s ${formatIp4(insideAddr)} -j SNAT --to-source ${formatIp4(publicAddr)}`,
    ]),
    ...settings.open.flatMap(({ proto, port, insideAddr, insidePort, sources }) => {
      const match = `${from} -p ${proto}${port === 0 ? "" : ` --dport ${port}`} -m addrtype --dst-type LOCAL`;
      const target = `-j DNAT --to-destination ${endpointText(insideAddr, insidePort)}`;
      return sourceMatches(sources).map((source) => `nat PREROUTING${source} ${match} ${target}`);
    }),
    `nat POSTROUTING ${to} -j MASQUERADE`,
    `filter FORWARD ${from} ! -o ${name} -m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT -j DROP`,
  ];
}

function edit(ns: NetNs, family: Family, option: "-A" | "-D", rule: string): void {
  const [table, ...args] = rule.split(" ");
  runCommand(ns, parseCommand(ns, ["-t", table, option, ...args], family), () => {});
}

/** Replaces the rules `before` with `after`. The user may have deleted some of them already. */
export function replaceRules(
  ns: NetNs,
  family: Family,
  before: readonly string[],
  after: readonly string[],
): void {
  // Appending first keeps conntrack in use, and its entries with it.
  for (const rule of after) edit(ns, family, "-A", rule);
  for (const rule of before) unlessThrown(IptcError, () => edit(ns, family, "-D", rule));
}

/** Returns the translated conntrack entries of a namespace. */
export function conntrackSessions(ns: NetNs): SessionView[] {
  return conntrackList(ns, { family: 4, nat: "any" }).map(({ conn, assured, expiresS }) => {
    const { proto } = conn;
    const original = [conn.origSrc, conn.origSport, conn.origDst, conn.origDport];
    const reply = [conn.replSrc, conn.replSport, conn.replDst, conn.replDport];
    const [outbound, inbound] = conn.origDst === conn.replSrc ? [original, reply] : [reply, original];
    const hasRemotePort = hasPorts(proto) && proto !== IPPROTO_ICMP;
    const ends: SessionEnds = {
      proto,
      insideAddr: outbound[0],
      insidePort: hasPorts(proto) ? outbound[1] : 0,
      publicAddr: inbound[2],
      publicPort: hasRemotePort ? inbound[3] : proto === IPPROTO_ICMP ? inbound[1] : 0,
      remoteAddr: outbound[2],
      remotePort: hasRemotePort ? outbound[3] : 0,
    };
    return { ends, isEstablished: assured, expiresNs: ns.kernel.sim.now + expiresS * SEC };
  });
}

/** Deletes the conntrack entries of the flows from some senders to a port of the gateway's outside address. */
export function forgetInbound(outside: NetDevice, { proto, port }: Opening, isAffected: SenderTest): void {
  const origDst = { value: inetSelectAddr(outside, 0, RT_SCOPE_UNIVERSE), mask: -1 };
  const filter = { proto, origDst, origDport: port === 0 ? undefined : port };
  conntrackDelete(outside.ns, filter, 0, ({ origSrc }) => isAffected(origSrc));
}
