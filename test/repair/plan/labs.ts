/** Generates labs of two or three sites from a seed: a cluster that works, and then up to three ordinary mistakes. */

import { Prng } from "../../../src/util/prng.ts";
import { chooseUsage, tunnelLines, type Usage, usageLines } from "./usage.ts";

/** `cloud`: a security group with public addresses. `router`: one node behind port forwards. `hidden`: no inbound traffic. */
type SiteKind = "cloud" | "public" | "router" | "shared" | "hidden";

interface Site {
  readonly kind: SiteKind;
  readonly name: string;
  readonly preset: string;
  readonly number: number;
  /** The open ports, each with its nodes. */
  readonly open: Map<string, string[]>;
}

interface Node {
  readonly name: string;
  readonly site: Site;
  readonly own: string;
  readonly public: string;
  /** The address that it advertises; null if it names none. */
  advertised: string | null;
}

export interface Generated {
  readonly source: string;
  readonly isSwarm: boolean;
  readonly nodes: readonly string[];
  /** The mistakes that were made. One can be harmless, so only requests tell whether the lab works. */
  readonly mistakes: readonly string[];
  readonly usage?: Usage | undefined;
}

export interface Shape {
  readonly mistakes?: number;
  readonly isSwarm?: boolean;
  /** Adds nodes to the first site until there are this many. */
  readonly nodes?: number;
  /** A swarm that has something to lose: volumes, secrets, autolock, more managers or a tunnel. */
  readonly isInUse?: boolean;
}

const POD =
  "{ metadata: { labels: { app: web } }, spec: { containers: [{ name: web, image: traefik/whoami }] } }";
export const K3S_WORKLOAD = [
  `{ apiVersion: apps/v1, kind: DaemonSet, metadata: { name: web }, spec: { selector: { matchLabels: { app: web } }, template: ${POD} } }`,
  "{ apiVersion: v1, kind: Service, metadata: { name: web }, spec: { type: NodePort, selector: { app: web }, ports: [{ port: 80, nodePort: 30080 }] } }",
].map((manifest) => `n1$ echo '${manifest}' | kubectl apply -f -`);

const PRESETS: Readonly<Record<SiteKind, readonly string[]>> = {
  cloud: ["aws-sg", "gcp-firewall"],
  public: [""],
  router: ["home", "pfsense", "linux"],
  shared: ["home", "pfsense", "linux"],
  hidden: ["cgnat", "aws-nat", "azure-nat", "gcp-nat"],
};

class Generator {
  readonly mistakes: string[] = [];
  readonly nodes: Node[] = [];
  readonly isSwarm: boolean;
  readonly usage: Usage | undefined;
  private readonly prng: Prng;
  private readonly sites: Site[] = [];
  private readonly ports: readonly string[];
  /** The commands that run before the cluster starts, and after. */
  private readonly early: string[] = [];
  private readonly late: string[] = [];
  private wanMtu = 1500;
  private isEncrypted = false;

  constructor(seed: number, shape: Shape) {
    this.prng = new Prng(seed, "plan");
    this.isSwarm = shape.isSwarm ?? (shape.isInUse || this.below(3) > 0);
    this.ports = this.isSwarm ? ["7946/tcp", "7946/udp", "4789/udp"] : ["8472/udp"];
    this.addSite(this.pick(["cloud", "cloud", "public", "router"] as const));
    for (let i = 1 + this.below(2); i > 0; i--)
      this.addSite(this.pick(["cloud", "public", "router"] as const));
    const roomy = this.sites.find(({ kind }) => kind !== "router");
    while (this.nodes.length < (shape.nodes ?? 0)) this.addNode(roomy ?? this.addSite("cloud"));
    const names = this.nodes.map(({ name }) => name);
    this.usage = shape.isInUse ? chooseUsage(this.prng, names) : undefined;
    for (const { name, site } of this.nodes.slice(1, this.usage?.managers ?? 1))
      site.open.set("2377/tcp", [...(site.open.get("2377/tcp") ?? []), name]);
    if (this.usage?.hasTunnel) this.nodes[0].site.open.set("51820/udp", ["n1"]);
    for (let i = shape.mistakes ?? 1 + this.below(3); i > 0; i--)
      this.mistakes.push(this.pick(this.blunders())());
  }

  get source(): string {
    const inner = this.sites.filter(({ kind }) => kind !== "public");
    return [
      "---",
      this.isSwarm ? "profile: docker-29" : `kubernetes: { control-plane: ${this.nodes[0].name} }`,
      "segments:",
      "  net: { subnet: 198.51.100.0/24 }",
      "  core: { subnet: 192.0.2.0/30, latency: 5ms, mtu: " + `${this.wanMtu} }`,
      "  wan: { subnet: 203.0.113.0/24 }",
      ...inner.map(({ name, number }) => `  ${name}: { subnet: 10.${number}.0.0/24 }`),
      "machines:",
      "  isp1: { net: 198.51.100.1, core: 192.0.2.1, forward: true, gateway: 192.0.2.2 }",
      "  isp2: { wan: 203.0.113.1, core: 192.0.2.2, forward: true, gateway: 192.0.2.1 }",
      "  client: { net: 198.51.100.250 }",
      ...inner.map((site) => this.gatewayLine(site)),
      ...this.nodes.map((node) => this.nodeLine(node)),
      ...(this.usage?.hasTunnel ? tunnelLines(this.nodes[0].public) : []),
      "---",
      "```console",
      ...this.early,
      ...(this.isSwarm ? this.swarmLines() : K3S_WORKLOAD),
      ...(this.usage === undefined ? [] : usageLines(this.usage)),
      ...this.late,
      "lab$ wait 40s",
      "```",
      "",
    ].join("\n");
  }

  private below(count: number): number {
    return this.prng.below(count);
  }

  private pick<T>(all: readonly T[]): T {
    return all[this.below(all.length)];
  }

  /** The first site is on one side of the provider's link, and the others are on the other. */
  private outsideOf({ number }: Site): { segment: string; prefix: string } {
    return number === 1 ? { segment: "net", prefix: "198.51.100" } : { segment: "wan", prefix: "203.0.113" };
  }

  private addSite(kind: SiteKind): Site {
    const number = this.sites.length + 1;
    const site: Site = {
      kind,
      number,
      name: `site${number}`,
      preset: this.pick(PRESETS[kind]),
      open: new Map(),
    };
    this.sites.push(site);
    const count = kind === "router" ? 1 : kind === "shared" ? 2 : 1 + this.below(2);
    for (let i = 0; i < count; i++) this.addNode(site);
    return site;
  }

  private addNode(site: Site): void {
    const name = `n${this.nodes.length + 1}`;
    const host = 20 + this.nodes.length;
    const isDedicated = site.kind === "cloud" || site.kind === "public";
    const address = `${this.outsideOf(site).prefix}.${isDedicated ? host : 1 + site.number}`;
    const own = site.kind === "public" ? address : `10.${site.number}.0.${host}`;
    const management = this.nodes.length === 0 ? [this.isSwarm ? "2377/tcp" : "6443/tcp"] : [];
    const isCallable =
      site.kind !== "hidden" && (isDedicated || !this.nodes.some((one) => one.site === site));
    for (const port of isCallable ? [...management, ...this.ports, "30080/tcp"] : [])
      site.open.set(port, [...(site.open.get(port) ?? []), name]);
    this.nodes.push({ name, site, own, public: address, advertised: address });
  }

  /** Each function makes one mistake, and describes it. */
  private blunders(): (() => string)[] {
    const node = this.pick(this.nodes);
    const hidden = this.nodes.filter(({ site }) => site.kind !== "public");
    const port = this.pick(
      node === this.nodes[0] ? [...this.ports, this.isSwarm ? "2377/tcp" : "6443/tcp"] : this.ports,
    );
    const [number, protocol] = port.split("/");
    const made = (what: string, action: () => unknown) => () => {
      action();
      return what;
    };
    const lines = this.pick([this.early, this.late]);
    const ufw = ["ufw default allow routed", "ufw allow 30080/tcp", "ufw --force enable"];
    const blunders = [
      made(`${node.name} drops ${port}`, () =>
        lines.push(`${node.name}$ iptables -I INPUT ! -i lo -p ${protocol} --dport ${number} -j DROP`),
      ),
      made(`${node.name} runs ufw`, () => lines.push(...ufw.map((line) => `${node.name}$ ${line}`))),
      made("the provider's link has a smaller MTU", () => (this.wanMtu = this.pick([1400, 1450, 1492]))),
      made("two nodes share an address", () => this.addSite("shared")),
      made("a site admits nothing", () => this.addSite("hidden")),
    ];
    if (hidden.length === 0) return blunders;
    const inside = this.pick(hidden);
    const closed = this.pick([...inside.site.open.keys()].filter((one) => one !== "30080/tcp").concat(port));
    const closing = made(`${inside.site.name} lacks ${closed}`, () => inside.site.open.delete(closed));
    const forgetting = made(`${inside.name} names no address`, () => (inside.advertised = null));
    const encrypting = made("an encrypted network crosses NAT", () => (this.isEncrypted = true));
    return [...blunders, closing, closing, forgetting, forgetting, ...(this.isSwarm ? [encrypting] : [])];
  }

  private gatewayLine(site: Site): string {
    const { segment, prefix } = this.outsideOf(site);
    const nodes = site.kind === "cloud" ? this.nodes.filter((node) => node.site === site) : [];
    const pairs = nodes.map((node) => `${node.name}: ${node.public}`);
    const open = [...site.open].map(
      ([port, names]) => `${port}: ${names.length === 1 ? names[0] : `[${names.join(", ")}]`}`,
    );
    // The pods of a k3s server call the API at its public address.
    const needsHairpin = !this.isSwarm && site === this.nodes[0].site && site.kind === "router";
    const keys = [
      `like: ${site.preset}`,
      ...(needsHairpin ? ["hairpin: true"] : []),
      ...(pairs.length > 0 ? [`public: { ${pairs.join(", ")} }`] : []),
      ...(open.length > 0 ? [`open: { ${open.join(", ")} }`] : []),
    ];
    return `  gw${site.number}: { ${site.name}: 10.${site.number}.0.1, ${segment}: ${prefix}.${1 + site.number}, nat: { ${keys.join(", ")} } }`;
  }

  private nodeLine({ name, site, own, advertised }: Node): string {
    const segment = site.kind === "public" ? this.outsideOf(site).segment : site.name;
    const k3s = advertised === null || advertised === own ? "true" : `{ public-ip: ${advertised} }`;
    return `  ${name}: { ${segment}: ${own}, ${this.isSwarm ? "docker: true" : `kubernetes: ${k3s}`} }`;
  }

  private swarmLines(): string[] {
    const [manager, ...workers] = this.nodes;
    const { managers = 1, hasAutolock = false } = this.usage ?? {};
    const flag = ({ advertised }: Node) => (advertised === null ? "" : ` --advertise-addr ${advertised}`);
    return [
      `n1$ docker swarm init${flag(manager)}${hasAutolock ? " --autolock" : ""} >/dev/null`,
      "n1$ docker swarm join-token -q worker",
      "<token>",
      ...(managers > 1 ? ["n1$ docker swarm join-token -q manager", "<manager>"] : []),
      ...workers.map(
        (node, i) =>
          `${node.name}$ docker swarm join --token <${i + 1 < managers ? "manager" : "token"}>${flag(node)} ${manager.public}:2377`,
      ),
      `n1$ docker network create -d overlay${this.isEncrypted ? " --opt encrypted" : ""} app`,
      "n1$ docker service create -d --name web --network app -p 30080:80 --mode global --hostname '{{.Node.Hostname}}' whoami",
    ];
  }
}

export function generateLab(seed: number, shape: Shape = {}): Generated {
  const { source, isSwarm, nodes, mistakes, usage } = new Generator(seed, shape);
  return { source, isSwarm, nodes: nodes.map(({ name }) => name), mistakes, usage };
}
