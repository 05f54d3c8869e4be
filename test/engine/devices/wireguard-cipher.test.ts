import { expect, test } from "vitest";
import { useNativeCrypto } from "../../../src/cli/native-crypto.ts";
import { chaCha, portableChaCha } from "../../../src/engine/drivers/wireguard/cipher.ts";

test.each([0, 16, 1419])("the portable cipher and that of Node.js open each other's %i bytes", (length) => {
  useNativeCrypto();
  const [key, nonce, aad, clear] = [32, 12, 0, length].map((size) =>
    new Uint8Array(size).map((_, i) => i * 7),
  );
  const ciphers = [portableChaCha(key), chaCha(key)];
  for (const [i, sender] of ciphers.entries()) {
    const [text, tag] = [clear.slice(), new Uint8Array(16)];
    sender.seal(nonce, aad, text, tag);
    expect(ciphers[1 - i].open(nonce, aad, text, new Uint8Array(16))).toBe(false);
    expect(ciphers[1 - i].open(nonce, aad, text, tag)).toBe(true);
    expect(text).toEqual(clear);
  }
});
