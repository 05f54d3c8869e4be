/**
 * Separates the keys that a lab generates, which anyone may see, from those that a user gives it. A given key has a
 * substitute, which takes its place in the lab's text (`lab/file/secrets.ts`) and on the wire.
 */
import { blake2s } from "@noble/hashes/blake2.js";
import { fromBase64 } from "../../util/base64.ts";
import { concat } from "../../util/bytes.ts";
import { utf8Encode } from "../../util/utf8.ts";

/** A substitute starts with this word, in base64 or as text. It needs no substitute itself. */
const MARK = "meshwire";
const BINARY_MARK = fromBase64(MARK)!;
const TEXT_MARK = utf8Encode(MARK);
const LETTER_A = 0x61;
const HASH_BYTES = 32;
const SALT_BYTES = 4;
/** No algorithm has a shorter key, and a shorter word could be any other part of a lab. */
const MIN_KEY_BYTES = 12;

const idOf = (key: Uint8Array): string => key.join();

/** Returns a key of the same length that does not reveal `key`. A key of printable characters gets letters. */
export function substituteFor(key: Uint8Array): Uint8Array {
  const isText = key.every((byte) => byte >= 0x20 && byte < 0x7f);
  const mark = isText ? TEXT_MARK : BINARY_MARK;
  if (mark.every((byte, i) => key[i] === byte)) return key;
  const blocks = Array.from({ length: Math.ceil(key.length / HASH_BYTES) }, (_, i) =>
    blake2s(concat([i, key])),
  );
  const hash = concat(blocks).map((byte) => (isText ? LETTER_A + (byte % 26) : byte));
  return concat([mark, hash]).slice(0, key.length);
}

/** The keys that substitutes have replaced in the text of one lab. */
export class Substitutes {
  /** Whether wg-quick omits the arguments of a hook that may have credentials. */
  hidesHooks = false;
  /** The text of the lab file, whose words need no substitutes. Null while the lab has read no other file, so that none does. */
  publicText: string | null = null;
  /** Reports whether the lab's expected output depends on the characters of a key. Without a lab file, any may. */
  mustStay: (key: Uint8Array) => boolean = () => true;
  private readonly byOriginal = new Map<string, Uint8Array>();
  private readonly bySubstitute = new Map<string, Uint8Array>();

  /** Decides how the lab's text shows a key from now on. */
  set(original: Uint8Array, shown: Uint8Array): void {
    this.byOriginal.set(idOf(original), shown);
    if (idOf(shown) !== idOf(original)) this.bySubstitute.set(idOf(shown), original);
  }

  has(original: Uint8Array): boolean {
    return this.byOriginal.has(idOf(original));
  }

  /** Returns a key as a command must print it. A key that was printed unchanged stays unchanged. */
  shown(original: Uint8Array): Uint8Array {
    if (!this.has(original)) this.set(original, original);
    return this.byOriginal.get(idOf(original))!;
  }

  /** Gives a key a substitute, unless it must stay or the lab has shown it. */
  cover(key: Uint8Array): void {
    if (!this.has(key) && !this.mustStay(key)) this.set(key, substituteFor(key));
  }

  /** Returns the key that an argument or a file stands for. */
  original(shown: Uint8Array): Uint8Array {
    // A script can append the salt to a key for AES-GCM.
    const unsalted = this.bySubstitute.get(idOf(shown.subarray(0, -SALT_BYTES)));
    return (
      this.bySubstitute.get(idOf(shown)) ??
      (unsalted ? concat([unsalted, shown.subarray(-SALT_BYTES)]) : shown)
    );
  }
}

const LAST_DIGITS = 36;
const UPPER_A = 0x41;

/** Only the last digit is no capital, so no number starts with another, and the reader of a stream knows its end. */
function numberText(count: number): string {
  let text = (count % LAST_DIGITS).toString(LAST_DIGITS);
  for (let rest = Math.floor(count / LAST_DIGITS); rest > 0; rest = Math.floor(rest / 26))
    text = String.fromCharCode(UPPER_A + (rest % 26)) + text;
  return text;
}

/** The texts that substitutes have replaced in the control traffic and the HTTP heads of one lab. */
export class TextSubstitutes {
  /** The words of HTTP heads that are known to need none. */
  readonly clear = new Set<string>();
  /** Whether a program has sent a substitute in a stream, whose reads can divide it. */
  isInStreams = false;
  private readonly byOriginal = new Map([["", ""]]);
  private readonly bySubstitute = new Map([["", ""]]);
  /** The next number for each length in bytes. */
  private readonly counts = new Map<number, number>();

  /** Returns a number after asterisks, as long as `original`. A hash would let a reader test guesses of a password. */
  onWire(original: string): string {
    let substitute = this.byOriginal.get(original);
    if (substitute !== undefined) return substitute;
    const { length } = utf8Encode(original);
    let count = this.counts.get(length) ?? 0;
    // A number that outgrows a text of one or two bytes may equal the substitute of a longer one.
    do substitute = numberText(count++).padStart(length, "*");
    while (this.bySubstitute.has(substitute));
    this.counts.set(length, count);
    this.byOriginal.set(original, substitute);
    this.bySubstitute.set(substitute, original);
    return substitute;
  }

  original(substitute: string): string {
    return this.bySubstitute.get(substitute) ?? substitute;
  }
}

export class KeyRing {
  /** Encoded messages are cached, so they outlive the return to a snapshot. */
  static readonly unsaved = ["texts"];
  readonly texts = new TextSubstitutes();
  substitutes = new Substitutes();
  /** Whether real programs can be peers. They need the given keys on the wire, so captures then lack those keys. */
  hasRealPeers = false;
  /** Whether a command of the lab file is running. A program or a person who passes a key expects to read it back. */
  isInLabFile = false;
  /** The secret keys that commands have received from the user, however the lab's text spelled them. */
  readonly given: Uint8Array[] = [];
  private readonly generated = new Set<string>();

  /** Records a secret key that a command of the lab file receives, so that no listing prints it. Returns the key that it stands for. */
  receive(shown: Uint8Array): Uint8Array {
    const key = this.substitutes.original(shown);
    if (!this.isInLabFile || key.length < MIN_KEY_BYTES) return key;
    if (this.isGenerated(key) || substituteFor(key) === key) return key;
    if (!this.hasReceived(key)) this.given.push(key);
    this.substitutes.cover(key);
    return key;
  }

  hasReceived(key: Uint8Array): boolean {
    return this.given.some((other) => idOf(other) === idOf(key));
  }

  addGenerated(key: Uint8Array): void {
    this.generated.add(idOf(key));
  }

  /** All zeros stand for no key, which is no secret either. */
  isGenerated(key: Uint8Array): boolean {
    return this.generated.has(idOf(key)) || key.every((byte) => byte === 0);
  }

  /** Reports whether a key encrypts packets itself, and not through a substitute. */
  isUsedOnWire(key: Uint8Array): boolean {
    return this.hasRealPeers || this.isGenerated(key);
  }

  /** Returns the symmetric key that encrypts packets in the place of `key`. */
  onWire(key: Uint8Array): Uint8Array {
    return this.isUsedOnWire(key) ? key : substituteFor(key);
  }
}
