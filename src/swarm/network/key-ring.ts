/**
 * Handles the cluster's network keys (libnetwork agent.go getKeys, handleKeyChange). The second oldest key is
 * the primary one, so that every node has a key before any node sends with it.
 */
import type { EncryptionKey } from "../api/objects.ts";
import type { OverlayEncryption } from "./encryption.ts";

export class KeyRing {
  private keys: readonly EncryptionKey[] = [];

  /** Applies the manager's current keys for one subsystem. */
  update(keys: readonly EncryptionKey[], encryption: OverlayEncryption): void {
    const old = this.keys;
    this.keys = oldestFirst(keys);
    const added = this.keys.find((key) => !has(old, key));
    const pruned = old.find((key) => !has(this.keys, key));
    if (old.length === 0) encryption.setKeys(primaryFirst(keys));
    else if (added !== undefined || pruned !== undefined) encryption.updateKeys(added, this.keys[1], pruned);
  }
}

const oldestFirst = (keys: readonly EncryptionKey[]): EncryptionKey[] =>
  keys.toSorted((a, b) => a.lamportTime - b.lamportTime);

/** Returns the keys with the primary one, the second oldest, first. */
export function primaryFirst(keys: readonly EncryptionKey[]): EncryptionKey[] {
  const [oldest, primary, ...others] = oldestFirst(keys);
  return [primary, oldest, ...others];
}

function has(keys: readonly EncryptionKey[], { lamportTime }: EncryptionKey): boolean {
  return keys.some((key) => key.lamportTime === lamportTime);
}
