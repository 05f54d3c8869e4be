/** A growing index of set elements with concatenated ranges, for overlap checks while a set loads. */

import { addToGroup } from "../../../util/group-by.ts";
import { prefixMask } from "../rule-index.ts";
import { isRange6 } from "./nft-interval.ts";
import type { NftElement, NftKeyPart } from "./nft-set.ts";

function bucketOf(key: readonly NftKeyPart[], masks: readonly number[]): string {
  return key
    .map((part, i) =>
      typeof part === "string" ? part : isRange6(part) ? part[0] >> BigInt(masks[i]) : part[0] & masks[i],
    )
    .join();
}

/** Returns a mask or, for IPv6, the number of low bits that vary within the range. */
function maskOf(part: NftKeyPart): number {
  if (isRange6(part)) return (part[0] ^ part[1]).toString(2).length;
  return typeof part === "string" ? 0 : prefixMask(part[0], part[1]);
}

/** Groups elements by the prefixes that enclose their ranges, with one table per combination of lengths. */
export class NftRangeBuckets {
  private readonly tables = new Map<string, { masks: number[]; buckets: Map<string, NftElement[]> }>();

  constructor(elements: readonly NftElement[]) {
    for (const element of elements) this.add(element);
  }

  add(element: NftElement): void {
    const masks = element.key.map(maskOf);
    const table = this.tables.get(String(masks)) ?? { masks, buckets: new Map<string, NftElement[]>() };
    this.tables.set(String(masks), table);
    const name = bucketOf(element.key, masks);
    addToGroup(table.buckets, name, element);
  }

  /** Returns the elements that may contain `point`, a key without ranges. */
  near(point: readonly NftKeyPart[]): NftElement[] {
    return [...this.tables.values()].flatMap(
      ({ masks, buckets }) => buckets.get(bucketOf(point, masks)) ?? [],
    );
  }
}
