/**
 * The interface to authenticated encryption, for ESP (RFC 4106), WireGuard and the swarm's connections.
 * aes-gcm.ts and drivers/wireguard/cipher.ts implement it.
 */

/** A cipher under one key. `nonce` has 12 bytes, and `text` is modified in place. */
export interface AeadCipher {
  /** Encrypts `text` and writes the first `tag.length` bytes of the tag. */
  seal(nonce: Uint8Array, aad: Uint8Array, text: Uint8Array, tag: Uint8Array): void;
  /** Decrypts `text` if the tag is valid. Otherwise leaves it unchanged and returns false. */
  open(nonce: Uint8Array, aad: Uint8Array, text: Uint8Array, tag: Uint8Array): boolean;
}

/** Creates a cipher from a key of 16, 24 or 32 bytes. */
export type AeadFactory = (key: Uint8Array) => AeadCipher;
