import { x25519 } from "@noble/curves/ed25519.js";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { useNativeCrypto } from "../../../src/cli/native-crypto.ts";
import { chaCha, portableChaCha } from "../../../src/engine/drivers/wireguard/cipher.ts";
import { publicKeyOf, sharedSecret } from "../../../src/engine/drivers/wireguard/noise.ts";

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

test("the X25519 of Node.js gives the bytes of the portable one, also for unclamped and unreduced keys", async () => {
  useNativeCrypto();
  const key = fc.uint8Array({ minLength: 32, maxLength: 32 });
  const agrees = fc.property(key, key, (own, other) => {
    expect(publicKeyOf(own)).toStrictEqual(x25519.getPublicKey(own));
    expect(sharedSecret(own, other)).toStrictEqual(x25519.getSharedSecret(own, other));
  });
  await fc.assert(agrees, {
    seed: 1,
    numRuns: 8,
    examples: [[new Uint8Array(32), new Uint8Array(32).fill(255)]],
  });
});

test.each(["00".repeat(32), `01${"00".repeat(31)}`, `ec${"ff".repeat(30)}7f`])(
  "neither X25519 accepts the low-order point %s",
  (hex) => {
    useNativeCrypto();
    const [own, other] = [new Uint8Array(32).fill(7), Buffer.from(hex, "hex")];
    expect(() => x25519.getSharedSecret(own, other)).toThrow();
    expect(sharedSecret(own, other)).toBeNull();
  },
);

test("both ends get the same secret, even if one has overwritten its copy", () => {
  useNativeCrypto();
  const [a, b] = [3, 9].map((byte) => new Uint8Array(32).fill(byte));
  sharedSecret(a, publicKeyOf(b))!.fill(0);
  expect(sharedSecret(b, publicKeyOf(a))).toStrictEqual(x25519.getSharedSecret(b, x25519.getPublicKey(a)));
});
