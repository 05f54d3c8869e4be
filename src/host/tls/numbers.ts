/** The modular inverse, for ECDSA signatures. */

/** Number of leading bits for which Euclid's steps stay exact in a double. */
const LEADING_BITS = 48;

/**
 * Returns the inverse of `number` modulo a prime. It uses Lehmer's variant of Euclid's algorithm, which
 * derives about a dozen steps at a time from the leading bits (Knuth, The Art of Computer Programming 4.5.2,
 * algorithm L).
 */
export function inverse(number: bigint, prime: bigint): bigint {
  // Invariant, modulo the prime: large = ofLarge * number and small = ofSmall * number.
  let large = prime;
  let small = number;
  let ofLarge = 0n;
  let ofSmall = 1n;
  while (small !== 0n) {
    const { a, b, c, d } = stepsOf(large, small);
    const rest = c * large + d * small;
    const ofRest = c * ofLarge + d * ofSmall;
    large = a * large + b * small;
    ofLarge = a * ofLarge + b * ofSmall;
    small = rest;
    ofSmall = ofRest;
  }
  return ofLarge < 0n ? ofLarge + prime : ofLarge;
}

/**
 * Returns one or more steps of Euclid's algorithm as a matrix: the pair becomes `a large + b small` and `c
 * large + d small`.
 */
function stepsOf(large: bigint, small: bigint): Record<"a" | "b" | "c" | "d", bigint> {
  const shift = BigInt(Math.max(0, Math.ceil(Math.log2(Number(large))) - LEADING_BITS));
  let x = Number(large >> shift);
  let y = Number(small >> shift);
  let a = 1;
  let b = 0;
  let c = 0;
  let d = 1;
  while (y + c !== 0 && y + d !== 0) {
    const times = Math.floor((x + a) / (y + c));
    if (times !== Math.floor((x + b) / (y + d))) break;
    const nextC = a - times * c;
    const nextD = b - times * d;
    const nextY = x - times * y;
    a = c;
    b = d;
    x = y;
    c = nextC;
    d = nextD;
    y = nextY;
  }
  if (b === 0) return { a: 0n, b: 1n, c: 1n, d: -(large / small) };
  return { a: BigInt(a), b: BigInt(b), c: BigInt(c), d: BigInt(d) };
}
