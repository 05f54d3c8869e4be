/** The addresses and routes of a dumped machine, as far as they decide its place in a lab. Addresses are int32 values. */
import { parseCidr, parseIp4 } from "../../../engine/wire/address.ts";
import { ipInPrefix, parseIp } from "../../../engine/wire/ip-address.ts";
import type { NodeDump } from "../../../lab/import/dump.ts";
import { type DumpedNic, nicsOf } from "../../../lab/import/import-machine.ts";
import { ip4Addresses, ip6Addresses, linksOf } from "../../../lab/import/link-json.ts";
import { nameNamespaces } from "../../../lab/import/names.ts";
import { hopsOf } from "../../../lab/import/node-links.ts";
import { Problems } from "../../../lab/import/problems.ts";
import { ORCHESTRATORS } from "../../../lab/registry.ts";

export interface Namespace {
  readonly name: string;
  readonly path: string;
  readonly addresses: readonly { readonly addr: number; readonly prefixLen: number }[];
}

interface Route {
  readonly addr: number;
  readonly prefixLen: number;
  readonly gateway: number | null;
}

export class DumpedHost {
  readonly dump: NodeDump;
  /** The name of the dump in the lab file. */
  readonly path: string;
  readonly nics: readonly DumpedNic[];
  /** The longest prefix is first. */
  readonly routes: readonly Route[];
  readonly forwards: boolean;
  private readonly namespaces: readonly Namespace[];

  /** Throws ScenarioError for an invalid section. */
  constructor(dump: NodeDump, path: string) {
    this.dump = dump;
    this.path = path;
    this.nics = nicsOf(dump);
    const names = nameNamespaces(
      dump,
      ORCHESTRATORS.map(({ dumps }) => dumps.nameNamespace),
    );
    this.namespaces = dump.namespaces.map((netns, i) => ({
      name: names[i].name,
      path: netns.path,
      addresses: linksOf(netns, new Problems(dump.file))
        .flatMap((link) => [...ip4Addresses(link), ...ip6Addresses(link)])
        .map(({ local, prefixlen }) => ({ addr: parseIp(local) ?? 0, prefixLen: prefixlen })),
    }));
    this.routes = hopsOf(dump)
      .flatMap(({ dst, isDefault, gateway = "" }) => {
        const next = parseIp4(gateway);
        const prefix = parseCidr(isDefault ? "0.0.0.0/0" : dst.includes("/") ? dst : `${dst}/32`);
        return prefix === null || (isDefault && next === null) ? [] : { ...prefix, gateway: next };
      })
      .sort((a, b) => b.prefixLen - a.prefixLen);
    this.forwards = /^net\.ipv4\.ip_forward = 1/m.test(dump.namespaces[0].sections.get("sysctl")?.text ?? "");
  }

  namespaceOf(address: number): Namespace | undefined {
    return this.namespaces.find(({ addresses }) => addresses.some(({ addr }) => addr === address));
  }

  /** Reports whether an address is in a subnet of any interface, such as a bridge or an overlay. */
  isOnLink(address: number): boolean {
    return this.namespaces.some(({ addresses }) =>
      addresses.some(({ addr, prefixLen }) => ipInPrefix(address, addr, prefixLen)),
    );
  }

  /** Returns null if the address is on a link or has no route. Policy rules are not applied. */
  gatewayTo(address: number): number | null {
    return this.routes.find(({ addr, prefixLen }) => ipInPrefix(address, addr, prefixLen))?.gateway ?? null;
  }
}
