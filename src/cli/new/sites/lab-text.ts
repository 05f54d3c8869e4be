/** Writes the lab file of `meshwire new --site`. It has the usual set-up for its sites, whether or not that can work. */

import { wrap } from "../../../util/wrap.ts";
import {
  CLUSTERS,
  type ClusterKind,
  type ClusterName,
  consoleBlock,
  type Design,
  outsideAddress,
} from "./clusters.ts";
import { CLIENT_ADDRESS, INTERNET_SUBNET, layOut, type Site, type SiteNode } from "./layout.ts";

export interface SitesOptions {
  /** The values of `--site`. */
  readonly site: readonly string[];
  readonly cluster: ClusterName;
  readonly connect: "direct" | "wireguard";
}

const WIREGUARD_PORT = 51820;
const NAMES_PER_LINE = 10;

/** Formats the hosts of a port, whose key has six spaces before it. */
function hostList(nodes: readonly SiteNode[]): string {
  const names = nodes.map(({ name }) => name);
  if (names.length === 1) return names[0];
  const items = names.map(
    (name, i) => (i === 0 ? "" : i % NAMES_PER_LINE === 0 ? ",\n          " : ", ") + name,
  );
  return `[${items.join("")}]`;
}

function gatewayLines(site: Site, design: Design, cluster: ClusterKind): string[] {
  const { letter, prefix, preset, callable } = site;
  if (preset === null) return [];
  const head = [`  gw-${letter}:`, `    site-${letter}: ${prefix}.1`, `    net: ${site.sharedAddress}`];
  if (callable === "none") return [...head, `    nat: ${preset}`];
  const hosts = site.nodes.filter(({ publicAddress }) => publicAddress !== null);
  const ports = [
    ...(design.hasTunnel ? [`${WIREGUARD_PORT}/udp`] : cluster.nodePorts),
    `${cluster.entrance}/tcp`,
  ];
  const hasManager = !design.hasTunnel && hosts.includes(design.manager);
  return [
    ...head,
    "    nat:",
    `      like: ${preset}`,
    ...(site.kind === "azure-vm" ? ["      filtering: port # a network security group"] : []),
    ...(site.lacksHairpin
      ? [`      hairpin: true # the other nodes call ${hosts[0].name} at its public address`]
      : []),
    ...(callable === "all"
      ? ["      public:", ...hosts.map(({ name, publicAddress }) => `        ${name}: ${publicAddress}`)]
      : []),
    "      open:",
    ...(hasManager ? [`        ${cluster.managerPort}: ${design.manager.name}`] : []),
    ...ports.map((port) => `        ${port}: ${hostList(hosts)}`),
  ];
}

function siteLines(site: Site, design: Design, cluster: ClusterKind): string[] {
  const segment = site.preset === null ? "net" : `site-${site.letter}`;
  const remarks = {
    all: "each node has a public address",
    first: `one public address, whose ports lead to ${site.nodes[0].name}`,
    none: "outbound connections only",
  };
  return [
    `  # Site ${site.letter} (${site.kind}): ${remarks[site.callable]}.`,
    ...gatewayLines(site, design, cluster),
    ...site.nodes.map(
      (node) => `  ${node.name}: { ${segment}: ${node.address}, ${cluster.machineKey(node, design)} }`,
    ),
    "",
  ];
}

function tunnelLines({ nodes, manager }: Design): string[] {
  const listeners = nodes.filter((node) => node.publicAddress !== null || node === manager);
  return [
    "",
    "# Each peer gets a device wg0, and calls the peers that have an endpoint. Those",
    `# without one reach each other through ${manager.name}.`,
    "tunnels:",
    "  wg0:",
    "    type: wireguard",
    "    peers:",
    ...nodes.map(({ name, tunnelAddress }) => `      ${name}: ${tunnelAddress}/24`),
    "    endpoints:",
    ...listeners.map((node) => `      ${node.name}: "${outsideAddress(node)}:${WIREGUARD_PORT}"`),
  ];
}

function summary({ sites, nodes, manager, hasTunnel }: Design, { nouns }: ClusterKind): string {
  const link = hasTunnel ? "through WireGuard" : "directly over the internet";
  const caveat = manager.publicAddress === null ? " No gateway admits inbound connections." : "";
  return `${nouns[0]} of ${nodes.length} nodes in ${sites.length} sites, connected ${link}. The ${nouns[1]} is ${manager.name}.${caveat} \`meshwire check\` tests whether it works, and prints what to change.`;
}

/** Returns the text of the lab file. Throws UsageError. */
export function sitesLab(title: string, options: SitesOptions): string {
  const design = { ...layOut(options.site), hasTunnel: options.connect === "wireguard" };
  const cluster: ClusterKind = CLUSTERS[options.cluster];
  const { sites, manager } = design;
  return [
    "---",
    "seed: 1",
    cluster.keys(design),
    "",
    "# net is the internet. Other keys of a segment: mtu, loss, jitter, bandwidth.",
    "segments:",
    ...sites.flatMap(({ preset, letter, prefix }) =>
      preset === null ? [] : `  site-${letter}: { subnet: ${prefix}.0/24 }`,
    ),
    `  net: { subnet: ${INTERNET_SUBNET}, latency: 10ms }`,
    "",
    "machines:",
    ...sites.flatMap((site) => siteLines(site, design, cluster)),
    `  client: { net: ${CLIENT_ADDRESS} }`,
    ...(design.hasTunnel ? tunnelLines(design) : []),
    "---",
    `# ${title}`,
    "",
    wrap(summary(design, cluster), ""),
    "",
    cluster.body(design),
    "",
    "## Call it from outside",
    "",
    consoleBlock(`client$ curl -sS -m 5 ${outsideAddress(manager)}:${cluster.entrance} | head -1`),
    "",
  ].join("\n");
}
