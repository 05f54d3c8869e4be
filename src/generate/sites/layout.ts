/** Parses the values of `meshwire new --site`, and gives the sites and their nodes names and addresses. */

import { MAX_SITE_NODES, MAX_SITES, siteLetter } from "../../repair/plan/fresh-start.ts";
import { UsageError } from "../../util/errors.ts";
import { distinct } from "../../util/group-by.ts";
import { suggestion } from "../../util/suggestion.ts";
import { GATEWAYS, type Gateway } from "./kinds.ts";

/** The internet is one /24. Its first address stays free, because it would become every default route. */
const INTERNET = "203.0.113";
export const INTERNET_SUBNET = `${INTERNET}.0/24`;
export const CLIENT_ADDRESS = `${INTERNET}.250`;
const FIRST_GATEWAY = 2;
const FIRST_NODE = FIRST_GATEWAY + MAX_SITES;

export interface SiteNode {
  readonly name: string;
  readonly site: Site;
  /** The address of its NIC. */
  readonly address: string;
  /** The address at which other sites can call it, if they can. */
  readonly publicAddress: string | null;
  readonly tunnelAddress: string;
}

export interface Site extends Gateway {
  readonly letter: string;
  /** The kind of gateway, as the user wrote it. */
  readonly kind: string;
  /** The first three bytes of its /24. */
  readonly prefix: string;
  /** The outside address of its gateway. */
  readonly sharedAddress: string;
  readonly nodes: SiteNode[];
}

export interface Layout {
  readonly sites: readonly Site[];
  readonly nodes: readonly SiteNode[];
  /** The first node that other sites can call, or else the first node. */
  readonly manager: SiteNode;
}

export const gatewayName = ({ letter }: Site): string => `gw-${letter}`;

/** A quorum of fewer managers survives the loss of no site. */
export const MIN_QUORUM_SITES = 3;

/** Returns the nodes that the client calls. With few sites, the loss of the manager ends the cluster anyway. */
export function entrancesOf({ sites, manager }: Layout): SiteNode[] {
  const others = sites.length < MIN_QUORUM_SITES ? [] : sites.map(({ nodes }) => nodes[0]);
  return distinct([manager, ...others.filter(({ publicAddress }) => publicAddress !== null)]);
}

/** The address at which another site tries to reach a node, and from which it sees the node's packets. */
export const outsideAddress = ({ publicAddress, site }: SiteNode): string =>
  publicAddress ?? site.sharedAddress;

/**
 * Returns the filter that turns node names into the addresses that the client can call; null if it can call none of the
 * `allowed` nodes. A parameter may move a workload, so the filter knows the others too.
 */
export function publicFilter({ nodes }: Layout, allowed: readonly string[] | undefined): string | null {
  const callable = nodes.filter(({ publicAddress }) => publicAddress !== null);
  if (!callable.some(({ name }) => allowed?.includes(name) ?? true)) return null;
  return ` | sed -n '${callable.map(({ name, publicAddress }) => `s/^${name}$/${publicAddress}/p`).join("; ")}'`;
}

function parseSite(text: string): Gateway & { kind: string; count: number } {
  const [kind, digits = "1"] = text.split(/:(.*)/s);
  const gateway = GATEWAYS.get(kind);
  if (gateway === undefined)
    throw new UsageError(
      `--site ${text}: unknown gateway \`${kind}\`${suggestion(kind, [...GATEWAYS.keys()])}`,
      2,
    );
  if (!/^[1-9]\d*$/.test(digits))
    throw new UsageError(`--site ${text}: expected a number of nodes from 1, as in --site ${kind}:2`, 2);
  return { ...gateway, kind, count: Number(digits) };
}

/** Each text is `GATEWAY[:NODES]`, or several with commas. Throws UsageError. */
export function layOut(texts: readonly string[]): Layout {
  const given = texts.flatMap((text) => text.split(",")).map(parseSite);
  if (given.length < 2 || given.length > MAX_SITES)
    throw new UsageError(
      `give --site for each of 2 to ${MAX_SITES} sites, as in --site aws-sg:2 --site home:1`,
      2,
    );
  if (given.reduce((sum, { count }) => sum + count, 0) > MAX_SITE_NODES)
    throw new UsageError(`--site: the sites can have at most ${MAX_SITE_NODES} nodes in all`, 2);
  const nodes: SiteNode[] = [];
  const sites = given.map(({ count, ...gateway }, i) => {
    const { preset, callable } = gateway;
    const site: Site = {
      ...gateway,
      letter: siteLetter(i),
      prefix: `10.${i + 1}.0`,
      sharedAddress: `${INTERNET}.${FIRST_GATEWAY + i}`,
      nodes: [],
    };
    for (let n = 0; n < count; n++) {
      const own = `${INTERNET}.${FIRST_NODE + nodes.length}`;
      const forwarded = callable === "first" && n === 0 ? site.sharedAddress : null;
      const node = {
        name: `${site.letter}${n + 1}`,
        site,
        address: preset === null ? own : `${site.prefix}.${FIRST_NODE + n}`,
        publicAddress: callable === "all" ? own : forwarded,
        tunnelAddress: `10.99.0.${nodes.length + 1}`,
      };
      nodes.push(node);
      site.nodes.push(node);
    }
    return site;
  });
  return { sites, nodes, manager: nodes.find(({ publicAddress }) => publicAddress !== null) ?? nodes[0] };
}
