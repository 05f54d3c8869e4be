/**
 * iptables rules on the host that are common to all Docker releases. Each release decides where to put them.
 */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { formatIp, formatIpPort, type IpFamily } from "../../engine/wire/ip-address.ts";
import type { PortConfig } from "../api/objects.ts";
import { appendOnce, DOCKER, deleteIfExists, TABLES } from "./iptables-ops.ts";
import type { BridgeRules } from "./profile.ts";

/** The fwmark of packets to encrypt, which is also the reqid of all SAs. */
export const ENCRYPTION_MARK = 0xd0c4e3;
export const REPLIES = "-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT";
export const SETUP_FAILED = "Failed to Setup IP tables: ";

/** Sends packets for local addresses through the chain of published ports. docker-proxy serves loopback. */
export function hookPublishedPorts(ns: NetNs, hairpin: boolean, family: IpFamily = 4): void {
  const { nat } = TABLES[family];
  const all = `-m addrtype --dst-type LOCAL -j ${DOCKER}`;
  const exceptLoopback = `! -d ${family === 6 ? "::1" : "127.0.0.0/8"} ${all}`;
  appendOnce(ns, nat, "PREROUTING", all);
  deleteIfExists(ns, nat, "OUTPUT", hairpin ? exceptLoopback : all);
  appendOnce(ns, nat, "OUTPUT", hairpin ? all : exceptLoopback);
}

/**
 * Returns the rules of a published port: `dnat` translates to the container at `addr` (int32), `accept`
 * admits the translated packets, and `masquerade` lets the container reach its own port.
 */
export function portRules(
  { bridge, hairpin, family, icc }: BridgeRules,
  port: PortConfig & { readonly fromBridge?: boolean },
  addr: number,
) {
  const { protocol, publishedPort, targetPort, hostIp = 0 } = port;
  const ip = formatIp(addr);
  // A link-local client could not be answered from another link, so docker-proxy serves it.
  const from = family === 6 ? "! -s fe80::/10 " : "";
  const to = hostIp === 0 ? "" : `-d ${formatIp4(hostIp)} `;
  const dnat = `-j DNAT --to-destination ${formatIpPort(addr, targetPort)}`;
  return {
    dnat: `${from}${to}${hairpin || (port.fromBridge && !icc) ? "" : `! -i ${bridge} `}-p ${protocol} --dport ${publishedPort} ${dnat}`,
    accept: `-d ${ip} ! -i ${bridge} -o ${bridge} -p ${protocol} --dport ${targetPort} -j ACCEPT`,
    masquerade: `-p ${protocol} -s ${ip} -d ${ip} --dport ${targetPort} -j MASQUERADE`,
  };
}

/** Returns the rule that gives connections from the host a source address that containers can reply to. */
export const hairpinRule = ({ bridge }: BridgeRules): string =>
  `-m addrtype --src-type LOCAL -o ${bridge} -j MASQUERADE`;

export function masqueradeRule({ bridge, subnet, prefixLen, hostAddress }: BridgeRules): string {
  const target = hostAddress === undefined ? "MASQUERADE" : `SNAT --to-source ${hostAddress}`;
  return `-s ${formatIp(subnet)}/${prefixLen} ! -o ${bridge} -j ${target}`;
}

/** Returns the rules that block traffic into and out of an internal network (setupInternalNetworkRules). */
export function internalRules({ bridge, subnet, prefixLen, family }: BridgeRules): readonly string[] {
  const own = `${formatIp(subnet)}/${prefixLen}`;
  // Neighbour discovery on the bridge uses addresses outside the subnet.
  if (family === 6)
    return [
      `-i ${bridge} ! -o ${bridge} ! -d ${own} -j DROP`,
      `! -i ${bridge} -o ${bridge} ! -s ${own} -j DROP`,
    ];
  return [`-i ${bridge} ! -d ${own} -j DROP`, `-o ${bridge} ! -s ${own} -j DROP`];
}

/** Formats dockerd's error for an iptables command that failed because a chain is missing. */
export const noChain = (args: string): string =>
  ` (iptables failed: iptables --wait ${args}: iptables: No chain/target/match by that name.\n (exit status 1))`;

/** Fallback for cases in which no recording shows which rule dockerd names. */
export const MISSING_CHAIN_ERROR = `${SETUP_FAILED}iptables: No chain/target/match by that name.`;

export const unableTo = (rule: string, args: string): string =>
  `Unable to enable ${rule} rule: ${noChain(args)}`;

/** Returns the rules of a published port with the exact arguments that dockerd passes to iptables. */
export function portArguments(bridge: string, port: PortConfig, addr: number) {
  const { protocol, publishedPort, targetPort, hostIp = 0 } = port;
  const [ip, to] = [formatIp4(addr), hostIp === 0 ? "0/0" : formatIp4(hostIp)];
  return {
    dnat: `-p ${protocol} -d ${to} --dport ${publishedPort} -j DNAT --to-destination ${ip}:${targetPort} ! -i ${bridge}`,
    accept: `! -i ${bridge} -o ${bridge} -p ${protocol} -d ${ip} --dport ${targetPort} -j ACCEPT`,
  };
}

/**
 * Returns the rules for the VXLAN packets of an encrypted network, selected by `match`: mark outgoing packets
 * and drop incoming cleartext.
 */
export function encryptionRules(match: readonly string[]) {
  return {
    mark: [...match, "-j", "MARK", "--set-mark", `${ENCRYPTION_MARK}`],
    refuse: ["-m", "policy", "--dir", "in", "--pol", "none", ...match, "-j", "DROP"],
    accept: ["-m", "policy", "--dir", "in", "--pol", "ipsec", ...match, "-j", "ACCEPT"],
  };
}
