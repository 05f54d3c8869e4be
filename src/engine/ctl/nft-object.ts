/**
 * Edits the named objects of an nf_tables table, other than counters and sets (NFT_MSG_NEWOBJ,
 * NFT_MSG_NEWFLOWTABLE).
 */
import type { NetNs } from "../core/net-ns.ts";
import type { NftObject, NftObjectBehaviour, NftObjectKind } from "../netfilter/nft/nft-object.ts";
import { anyStatement, NftError, type NftTableRef, nftTable } from "./nft.ts";

export function nftObject(ns: NetNs, ref: NftTableRef, kind: NftObjectKind, name: string): NftObject {
  const found = nftTable(ns, ref).object(kind, name);
  if (found === undefined) throw new NftError("ENOENT", "object");
  return found;
}

/** Adds an object, or further devices to a flowtable. With `create`, throws EEXIST if it exists. */
export function nftAddObject(
  ns: NetNs,
  ref: NftTableRef,
  kind: NftObjectKind,
  name: string,
  work: NftObjectBehaviour,
  create: boolean,
): void {
  const table = nftTable(ns, ref);
  const old = table.object(kind, name);
  if (old === undefined)
    table.objects = [...table.objects, { ...work, kind, name, handle: table.allocHandle() }];
  else if (create) throw new NftError("EEXIST", "object");
  else if (old.devices && work.devices) {
    const devices = [...new Set([...old.devices, ...work.devices])];
    table.objects = table.objects.map((one) => (one === old ? { ...old, devices } : one));
  }
}

/** Deletes an object. Throws EBUSY if a rule refers to it. */
export function nftDeleteObject(ns: NetNs, ref: NftTableRef, kind: NftObjectKind, name: string): void {
  const object = nftObject(ns, ref, kind, name);
  const table = nftTable(ns, ref);
  if (anyStatement(table, (one) => one.kind === "named" && one.object === kind && one.name === name))
    throw new NftError("EBUSY", "object");
  table.objects = table.objects.filter((one) => one !== object);
}
