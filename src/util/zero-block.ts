/** Buffers that are known to hold only zeros, like Linux's zero page. Their readers need not store or sum them. */

const blocks = new WeakSet<Uint8Array>();

/** Returns `lenBytes` zeros, which must never be modified. */
export function zeroBlock(lenBytes: number): Uint8Array {
  const block = new Uint8Array(lenBytes);
  blocks.add(block);
  return block;
}

/** Reports whether `data` came from {@link zeroBlock}. */
export function isZeroBlock(data: Uint8Array): boolean {
  return data[0] === 0 && blocks.has(data);
}
