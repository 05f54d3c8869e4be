/** The cipher of a cluster's own connections, which does no work in a lab that never shows their bytes. */

import type { KeyRing } from "../engine/sim/key-ring.ts";
import type { AeadCipher, AeadFactory } from "../engine/xfrm/aead.ts";
import { aesGcm } from "../engine/xfrm/aes-gcm.ts";

export type CipherSwitch = Pick<KeyRing, "skipsControlCipher">;

/**
 * AES-GCM, or a stand-in while `ring.skipsControlCipher` is set. The stand-in leaves the text clear, and its tag
 * depends on the key and the nonce. So all sizes stay, and a wrong key or a missing record still fails.
 */
export class ControlCipher implements AeadCipher {
  private readonly key: Uint8Array;
  private readonly ring: CipherSwitch;
  private readonly create: AeadFactory;
  private real: AeadCipher | null = null;

  /** `key` has 16, 24 or 32 bytes. `create` is called when AES-GCM is first needed. */
  constructor(key: Uint8Array, ring: CipherSwitch, create = aesGcm) {
    this.create = create;
    this.key = key;
    this.ring = ring;
  }

  seal(nonce: Uint8Array, aad: Uint8Array, text: Uint8Array, tag: Uint8Array): void {
    if (this.ring.skipsControlCipher) for (let i = 0; i < tag.length; i++) tag[i] = this.mark(nonce, i);
    else this.aes().seal(nonce, aad, text, tag);
  }

  open(nonce: Uint8Array, aad: Uint8Array, text: Uint8Array, tag: Uint8Array): boolean {
    // A message of the stand-in can arrive after encryption has resumed.
    let matched = 0;
    while (matched < tag.length && tag[matched] === this.mark(nonce, matched)) matched++;
    return (
      matched === tag.length || (!this.ring.skipsControlCipher && this.aes().open(nonce, aad, text, tag))
    );
  }

  /** Returns one byte of the stand-in's tag. */
  private mark(nonce: Uint8Array, at: number): number {
    const { key } = this;
    return key[at] ^ (at + 16 < key.length ? key[at + 16] : 0) ^ (at < nonce.length ? nonce[at] : 0);
  }

  private aes(): AeadCipher {
    this.real ??= this.create(this.key);
    return this.real;
  }
}
