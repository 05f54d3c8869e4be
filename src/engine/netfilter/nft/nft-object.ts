/**
 * Named nf_tables objects other than counters and sets (struct nft_object and struct nft_flowtable in
 * nf_tables_api.c).
 */

import type { NetDevice } from "../../core/net-device.ts";
import type { NetNs } from "../../core/net-ns.ts";
import { ipv6Opaque, opaqueMatches } from "../../core/opaque.ts";
import type { Skb } from "../../core/skb.ts";
import { IPS_HELPER } from "../conntrack/conn.ts";
import { ctOf } from "../conntrack/conntrack.ts";
import type { ConnHelper } from "../conntrack/expect.ts";
import type { SynproxyOffer } from "../synproxy.ts";
import type { NftTest } from "./nft-test.ts";

export const NFT_OBJECTS = [
  "quota",
  "limit",
  "ct helper",
  "ct timeout",
  "ct expectation",
  "synproxy",
  "secmark",
  "flowtable",
] as const;
export type NftObjectKind = (typeof NFT_OBJECTS)[number];

/** The behaviour of a named object. */
export interface NftObjectBehaviour {
  /** Returns the lines of the object's body in `nft list`. */
  readonly lines: (stateless: boolean) => readonly string[];
  /** The devices of a flowtable, which `lines` omits. */
  readonly devices?: readonly NetDevice[];
  readonly test: NftTest;
  /** The TCP options of a synproxy object, or null for other kinds. */
  readonly offer: SynproxyOffer | null;
}

export interface NftObject extends NftObjectBehaviour {
  readonly kind: NftObjectKind;
  readonly name: string;
  readonly handle: number;
}

const HELPER6 = ipv6Opaque("a conntrack helper");

/** Assigns a helper to a new connection (nft_ct_helper_obj_eval). */
export class NftAssignHelper implements NftTest {
  readonly reads = "path";
  private readonly helper: ConnHelper;

  constructor(helper: ConnHelper) {
    this.helper = helper;
  }

  matches(skb: Skb, ns: NetNs): boolean {
    const conn = ctOf(skb);
    if (conn === null || conn.isConfirmed || !this.helper.protos.includes(conn.proto)) return true;
    if (conn.family === 6) {
      opaqueMatches(ns, HELPER6);
      return true;
    }
    conn.extend().helper = this.helper;
    conn.status |= IPS_HELPER;
    return true;
  }
}
