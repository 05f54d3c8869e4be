/** The kinds of tunnel devices that the engine has, by `DeviceOps.kind`. */

interface TunnelTraits {
  readonly payload: "packets" | "frames";
  readonly isEncrypted: boolean;
  /** Each inner flow has its own outer source port. Otherwise all share one outer flow. */
  readonly hasFlowPorts: boolean;
}

export const TUNNEL_KINDS: ReadonlyMap<string, TunnelTraits> = new Map([
  ["ipip", { payload: "packets", isEncrypted: false, hasFlowPorts: false }],
  ["gre", { payload: "packets", isEncrypted: false, hasFlowPorts: false }],
  ["gretap", { payload: "frames", isEncrypted: false, hasFlowPorts: false }],
  ["vxlan", { payload: "frames", isEncrypted: false, hasFlowPorts: true }],
  ["wireguard", { payload: "packets", isEncrypted: true, hasFlowPorts: false }],
  ["xfrm", { payload: "packets", isEncrypted: true, hasFlowPorts: false }],
]);

export const tunnelKinds = (test: (traits: TunnelTraits) => boolean): string[] =>
  [...TUNNEL_KINDS].flatMap(([kind, traits]) => (test(traits) ? kind : []));
