/** The behaviour of providers that no key changes. The manual gives the source of each. */
import { SEC } from "../sim/sim.ts";
import { IPPROTO_ESP, IPPROTO_ICMP, IPPROTO_TCP, IPPROTO_UDP } from "../wire/ipv4.ts";
import type { NatPreset } from "./options.ts";

/** The limits of a host's own public address. */
interface PublicLimits {
  readonly protocols: ReadonlySet<number>;
  /** The longest idle timeouts of TCP connections that the host opens, and that it accepts. */
  readonly outboundIdleNs: number;
  readonly inboundIdleNs: number;
}

export interface Traits {
  /** In bytes. Null if only the links limit it. */
  readonly mtu: number | null;
  readonly answersPings: boolean;
  /** Whether TCP has a mapping for each destination, so that the preset's `mapping` applies only to UDP. */
  readonly mapsTcpByPort: boolean;
  readonly tracksOpenPorts: boolean;
  /** Whether a tracked connection outlasts the rule that admitted it. */
  readonly keepsTracked: boolean;
  /** Whether its site is a virtual network, which has no multicast, and whose public addresses are beyond its border. */
  readonly isCloud: boolean;
  /** Whether it is a Linux router with MASQUERADE. */
  readonly masquerades: boolean;
  readonly carriesIp6: boolean;
  readonly publicLimits: PublicLimits | null;
}

const USUAL: Traits = {
  mtu: null,
  answersPings: true,
  mapsTcpByPort: false,
  tracksOpenPorts: true,
  keepsTracked: false,
  isCloud: false,
  masquerades: false,
  carriesIp6: true,
  publicLimits: null,
};

const AZURE_PUBLIC: PublicLimits = {
  protocols: new Set([IPPROTO_TCP, IPPROTO_UDP, IPPROTO_ICMP, IPPROTO_ESP]),
  outboundIdleNs: 240 * SEC,
  inboundIdleNs: 1800 * SEC,
};

const TRAITS: Readonly<Partial<Record<NatPreset, Partial<Traits>>>> = {
  linux: { masquerades: true },
  home: { masquerades: true },
  "aws-nat": { isCloud: true, mtu: 8500, answersPings: false },
  "aws-sg": { isCloud: true, tracksOpenPorts: false, keepsTracked: true },
  "azure-nat": { isCloud: true, carriesIp6: false, publicLimits: AZURE_PUBLIC },
  "azure-lb": { isCloud: true, mapsTcpByPort: true, publicLimits: AZURE_PUBLIC },
  "gcp-nat": { isCloud: true },
  "gcp-firewall": { isCloud: true },
};

export const traitsOf = (preset: NatPreset): Traits => ({ ...USUAL, ...TRAITS[preset] });
