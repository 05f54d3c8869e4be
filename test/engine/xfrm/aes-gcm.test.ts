/** Tests the AES-GCM implementation against that of Node.js. */
import { createCipheriv } from "node:crypto";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { aesGcm, portableAesGcm } from "../../../src/engine/xfrm/aes-gcm.ts";

const bytes = (length: number) => fc.uint8Array({ minLength: length, maxLength: length });

const sealed = fc.record({
  key: fc.constantFrom(16, 24, 32).chain(bytes),
  nonce: bytes(12),
  aad: bytes(8),
  text: fc.uint8Array({ minLength: 1, maxLength: 3000 }),
  tagBytes: fc.constantFrom(8, 12, 16),
});

function sealedByNode(key: Uint8Array, nonce: Uint8Array, aad: Uint8Array, text: Uint8Array) {
  const oracle = createCipheriv(`aes-${(key.length * 8) as 128}-gcm` as const, key, nonce).setAAD(aad);
  const secret = Buffer.concat([oracle.update(text), oracle.final()]);
  return { secret, tag: oracle.getAuthTag() };
}

describe.each([
  ["built-in cipher", portableAesGcm],
  ["hybrid cipher", aesGcm],
])("%s", (_, cipherOf) => {
  test("encrypts like Node.js for every key, text and tag length", async () => {
    await fc.assert(
      fc.property(sealed, ({ key, nonce, aad, text, tagBytes }) => {
        const expected = sealedByNode(key, nonce, aad, text);
        const tag = new Uint8Array(tagBytes);
        const got = text.slice();
        cipherOf(key).seal(nonce, aad, got, tag);
        expect(Buffer.from(got).equals(expected.secret)).toBe(true);
        expect(Buffer.from(tag).equals(expected.tag.subarray(0, tagBytes))).toBe(true);
      }),
      { numRuns: 200 },
    );
  });

  test("decrypts the output of Node.js, unless a bit of the nonce, header, text or tag has changed", async () => {
    await fc.assert(
      fc.property(sealed, fc.nat(), ({ key, nonce, aad, text, tagBytes }, where) => {
        const cipher = cipherOf(key);
        const sent = sealedByNode(key, nonce, aad, text);
        const [secret, tag] = [Uint8Array.from(sent.secret), sent.tag.subarray(0, tagBytes)];
        for (const part of [nonce, aad, secret, tag]) {
          part[where % part.length] ^= 1;
          const isAccepted = cipher.open(nonce, aad, secret, tag);
          part[where % part.length] ^= 1;
          expect(isAccepted).toBe(false);
        }
        expect(cipher.open(nonce, aad, secret, tag)).toBe(true);
        expect(secret).toEqual(text);
      }),
      { numRuns: 50 },
    );
  });
});

test("the output is unchanged when the built-in cipher takes over from the platform's", () => {
  const key = new Uint8Array(16).fill(7);
  const [shared, alone] = [aesGcm(key), portableAesGcm(key)];
  const nonce = new Uint8Array(12);
  for (let i = 0; i < 2500; i++) {
    nonce[0] = i;
    nonce[1] = i >> 8;
    const [a, b] = [new Uint8Array(40), new Uint8Array(40)];
    const [tagOfA, tagOfB] = [new Uint8Array(16), new Uint8Array(16)];
    shared.seal(nonce, key, a, tagOfA);
    alone.seal(nonce, key, b, tagOfB);
    expect([a, tagOfA]).toEqual([b, tagOfB]);
  }
});
