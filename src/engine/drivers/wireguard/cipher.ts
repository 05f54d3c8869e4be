/** ChaCha20-Poly1305 (RFC 8439) for WireGuard's data messages. */
import { chacha20poly1305 } from "@noble/ciphers/chacha.js";
import { concat } from "../../../util/bytes.ts";
import type { AeadFactory } from "../../xfrm/aead.ts";

/** Creates the cipher that needs no platform support. */
export const portableChaCha: AeadFactory = (key) => ({
  seal: (nonce, aad, text, tag) => {
    const sealed = chacha20poly1305(key, nonce, aad).encrypt(text);
    text.set(sealed.subarray(0, text.length));
    tag.set(sealed.subarray(text.length));
  },
  open: (nonce, aad, text, tag) => {
    try {
      text.set(chacha20poly1305(key, nonce, aad).decrypt(concat([text, tag])));
      return true;
    } catch {
      return false;
    }
  },
});

/** Creates a cipher from a key of 32 bytes. */
export let chaCha: AeadFactory = portableChaCha;

/** Registers the platform's cipher for sessions that start from now on. The output does not change. */
export function usePlatformChaCha(factory: AeadFactory): void {
  chaCha = factory;
}
