/** AES-GCM for the messages of a program, or its stand-in in a run that skips ciphers. */

import type { SkbPool } from "../core/skb-pool.ts";
import { isStandInTag, standInWord, writeStandInTag } from "../core/stand-in-cipher.ts";
import type { AeadCipher } from "./aead.ts";
import { aesGcm } from "./aes-gcm.ts";

export type CipherSwitch = Pick<SkbPool, "skipsCiphers">;

/** `key` has 16, 24 or 32 bytes. `create` is called only for the real cipher. */
export function skippableCipher(
  key: Uint8Array,
  { skipsCiphers }: CipherSwitch,
  create = aesGcm,
): AeadCipher {
  if (!skipsCiphers) return create(key);
  const wordOf = (nonce: Uint8Array): number => standInWord(key, nonce, 0, nonce.length);
  return {
    seal: (nonce, _aad, _text, tag) => writeStandInTag(wordOf(nonce), tag, 0, tag.length),
    open: (nonce, _aad, _text, tag) => isStandInTag(wordOf(nonce), tag, 0, tag.length),
  };
}
