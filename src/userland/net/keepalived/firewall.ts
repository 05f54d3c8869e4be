/** The nftables table with which a master outside accept mode drops the packets of its virtual addresses (vrrp_nftables.c). */

import { NF_INET_LOCAL_IN, NF_INET_LOCAL_OUT } from "../../../engine/core/hooks.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  type NftTableRef,
  nftAddChain,
  nftAddRule,
  nftAddTable,
  nftDeleteTable,
  nftTransaction,
} from "../../../engine/ctl/nft.ts";
import { nftAddElements, nftAddSet, nftDeleteElements } from "../../../engine/ctl/nft-set.ts";
import type { NftElement } from "../../../engine/netfilter/nft/nft-set.ts";
import type { NftTable } from "../../../engine/netfilter/nft/nft-table.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { unlessSysError } from "../../../util/errors.ts";
import { parseElement, parseRule, parseSet } from "../nft/fragments.ts";
import type { ConfigFile } from "./blocks.ts";
import type { InstanceConfig } from "./config.ts";
import { globalsOf, integerOf } from "./values.ts";

const SET = "vips";
const SET_TYPE = "type ipv4_addr";
const CHAINS = [
  ["out", NF_INET_LOCAL_OUT, `ip saddr @${SET} drop`],
  ["in", NF_INET_LOCAL_IN, `ip daddr @${SET} drop`],
] as const;

/** Recognizes the table by its parts, because the user can choose its name, and a dump has no daemon. */
export const isKeepalivedTable = (table: NftTable): boolean =>
  table.set(SET) !== undefined && CHAINS.every(([name]) => table.chain(name) !== undefined);

/** keepalived creates the table once, so its changes fail after another program has deleted it. */
export class Firewall {
  private readonly ns: NetNs;
  private readonly ref: NftTableRef;
  private readonly priority: number;
  private isCreated = false;

  constructor(ns: NetNs, file: ConfigFile) {
    this.ns = ns;
    this.ref = { family: "ip", table: globalsOf(file, "nftables").at(0)?.args[0] ?? "keepalived" };
    this.priority = integerOf(globalsOf(file, "nftables_priority").at(-1), -(2 ** 31), 2 ** 31 - 1, -1);
  }

  block(config: InstanceConfig): void {
    if (config.blockedBy === null) return;
    const { ns, ref } = this;
    if (!this.isCreated) this.create();
    this.change(() => nftAddElements(ns, ref, SET, this.elementsOf(config)));
    ns.kernel.notes.add(
      `with \`${config.blockedBy}\`, keepalived on ${ns.kernel.name} drops the packets that the machine itself receives at the addresses of ${config.name}`,
    );
  }

  unblock(config: InstanceConfig): void {
    if (this.isCreated && config.blockedBy !== null)
      this.change(() => nftDeleteElements(this.ns, this.ref, SET, this.elementsOf(config)));
  }

  stop(): void {
    if (this.isCreated) this.deleteTable();
  }

  private change(edit: () => void): void {
    unlessSysError(() => nftTransaction(this.ns, edit));
  }

  private deleteTable(): void {
    this.change(() => nftDeleteTable(this.ns, this.ref));
  }

  private create(): void {
    const { ns, ref, priority } = this;
    this.isCreated = true;
    // A daemon that was killed leaves its table behind.
    this.deleteTable();
    this.change(() => {
      nftAddTable(ns, ref);
      nftAddSet(ns, ref, SET, parseSet(SET_TYPE, ns), []);
      for (const [name, hook, text] of CHAINS) {
        nftAddChain(ns, ref, name, { type: "filter", hook, priority, devices: [] }, false);
        const rule = parseRule(text, ns);
        nftAddRule(
          ns,
          ref,
          name,
          { before: false, handle: null, index: null, replaces: false },
          rule,
          rule.sets,
        );
      }
    });
  }

  private elementsOf({ addresses }: InstanceConfig): NftElement[] {
    const set = { ns: this.ns, spec: parseSet(SET_TYPE, this.ns) };
    return addresses.map(({ local }) => parseElement(formatIp4(local), set));
  }
}
