/** The network of a lab without sites. */
import type { Network } from "./plan.ts";
import { yamlText } from "./render.ts";

/** The addresses are not private, so an allowlist of private ranges treats the client as it treats the internet. */
const SUBNET = "203.0.113.0/24";
const CLIENT_ADDRESS = "203.0.113.1";
export const nodeAddress = (index: number): string => `203.0.113.${11 + index}`;

export function lanNetwork(orchestrator: "docker" | "kubernetes", nodes: readonly string[]): Network {
  const machines = nodes.map((name, i) => [name, { lan: nodeAddress(i), [orchestrator]: true }]);
  return {
    segments: yamlText({ segments: { lan: { subnet: SUBNET } } }),
    machines: yamlText({ machines: { client: { lan: CLIENT_ADDRESS }, ...Object.fromEntries(machines) } }),
    summary: "The lab assumes that the client and the nodes share one segment, without a firewall.",
    clientAddress: CLIENT_ADDRESS,
    addresses: new Map(nodes.map((name, i) => [name, nodeAddress(i)])),
    entrances: [nodeAddress(0)],
    parts: [],
  };
}
