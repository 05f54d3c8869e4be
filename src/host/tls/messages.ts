/** TLS 1.3 handshake messages of swarm nodes, as Go's crypto/tls encodes them, and of HTTPS (RFC 8446, section 4). */
import { concat, type Part, readUint, u16 } from "../../util/bytes.ts";
import { utf8Decode, utf8Encode } from "../../util/utf8.ts";
import { primitives } from "./primitives.ts";

export const CLIENT_HELLO = 1;
export const SERVER_HELLO = 2;
export const EXTENSIONS_TYPE = 8;
export const CERTIFICATE = 11;
export const REQUEST_TYPE = 13;
export const CERTIFICATE_VERIFY = 15;
export const FINISHED = 20;
const MESSAGE_HASH = 254;

const AES_128_GCM_SHA256 = 0x1301;
/** The cipher suites that a client offers. Swarm nodes always select TLS_AES_128_GCM_SHA256. */
const OFFERED = [
  ...[0xc02b, 0xc02f, 0xc02c, 0xc030, 0xcca9, 0xcca8, 0xc009, 0xc013, 0xc00a, 0xc014, 0x009c, 0x009d],
  ...[0x002f, 0x0035, 0xc012, 0x000a, AES_128_GCM_SHA256, 0x1302, 0x1303],
];
const X25519 = 0x001d;
const GROUPS = [X25519, 0x0017, 0x0018, 0x0019];
const ECDSA_P256_SHA256 = 0x0403;
const SCHEMES = [
  0x0804,
  ECDSA_P256_SHA256,
  0x0807,
  0x0805,
  0x0806,
  0x0401,
  0x0501,
  0x0601,
  0x0503,
  0x0603,
  0x0201,
  0x0203,
];
const TLS_1_2 = 0x0303;
const TLS_1_3 = 0x0304;
const EXT = {
  name: 0,
  status: 5,
  groups: 10,
  points: 11,
  schemes: 13,
  alpn: 16,
  timestamps: 18,
  padding: 21,
  versions: 43,
  authorities: 47,
  share: 51,
  renegotiation: 0xff01,
} as const;
export const ALPN = "h2";

/** Prefixes the parts with an 8-bit length. `in16` and `in24` use wider ones. */
const in8 = (...parts: Part[]): Part => ["length8", parts];
const in16 = (...parts: Part[]): Part => ["length16", parts];
const in24 = (...parts: Part[]): Part => ["length24", parts];

const handshake = (type: number, ...parts: Part[]): Uint8Array => concat([type, in24(...parts)]);
const extension = (type: number, ...parts: Part[]): Part => [u16(type), in16(...parts)];

export interface Hello {
  readonly random: Uint8Array;
  readonly sessionId: Uint8Array;
  readonly share: Uint8Array;
}

const KNOWN_SCHEMES = concat([extension(EXT.schemes, in16(...SCHEMES.map(u16)))]);
/** The constant parts of a ClientHello. */
const CIPHERS = concat([in16(...OFFERED.map(u16)), in8(0)]);
const EXTENSIONS = concat([
  extension(EXT.status, 1, in16(), in16()),
  extension(EXT.groups, in16(...GROUPS.map(u16))),
  extension(EXT.points, in8(0)),
  KNOWN_SCHEMES,
  extension(EXT.renegotiation, in8()),
]);
const alpn = (protocol: string): Part =>
  protocol === "" ? [] : extension(EXT.alpn, in16(in8(utf8Encode(protocol))));
const sni = (name: string): Part => (name === "" ? [] : extension(EXT.name, in16(0, in16(utf8Encode(name)))));
const PROTOCOL = concat([alpn(ALPN)]);
const VERSIONS = concat([
  extension(EXT.timestamps),
  extension(EXT.versions, in8(u16(TLS_1_3), u16(TLS_1_2))),
]);

/**
 * Encodes a ClientHello. An empty `serverName` omits SNI, as when dialling an address. `offersAlpn` adds ALPN
 * for HTTP/2.
 */
export function clientHello(
  { random, sessionId, share }: Hello,
  serverName: string,
  offersAlpn = true,
): Uint8Array {
  return handshake(
    CLIENT_HELLO,
    u16(TLS_1_2),
    random,
    in8(sessionId),
    CIPHERS,
    in16(
      sni(serverName),
      EXTENSIONS,
      ...(offersAlpn ? [PROTOCOL] : []),
      VERSIONS,
      extension(EXT.share, in16(u16(X25519), in16(share))),
    ),
  );
}

/** OpenSSL and GnuTLS pad a ClientHello to this size (RFC 7685). */
export const PADDED_BYTES = 512;
/** Encodes the ClientHello of an HTTPS client. It has the usual size, but offers only what is implemented. */
export function paddedClientHello(
  { random, sessionId, share }: Hello,
  serverName: string,
  protocol: string,
  schemes: readonly number[] = [ECDSA_P256_SHA256],
): Uint8Array {
  const start = [u16(TLS_1_2), random, in8(sessionId), in16(u16(AES_128_GCM_SHA256)), in8(0)];
  const offers = [
    sni(serverName),
    alpn(protocol),
    extension(EXT.groups, in16(u16(X25519))),
    extension(EXT.schemes, in16(schemes.map(u16))),
    extension(EXT.versions, in8(u16(TLS_1_3))),
    extension(EXT.share, in16(u16(X25519), in16(share))),
  ];
  const padded = (count: number): Uint8Array =>
    handshake(CLIENT_HELLO, start, in16(offers, extension(EXT.padding, new Uint8Array(count))));
  return padded(Math.max(0, PADDED_BYTES - padded(0).length));
}

export function serverHello({ random, sessionId, share }: Hello): Uint8Array {
  return handshake(
    SERVER_HELLO,
    u16(TLS_1_2),
    random,
    in8(sessionId),
    u16(AES_128_GCM_SHA256),
    0,
    in16(
      extension(EXT.versions, u16(TLS_1_3)),
      extension(EXT.share, u16(X25519), share.length === 0 ? [] : in16(share)),
    ),
  );
}

/** Encodes a HelloRetryRequest, which asks for an X25519 key share (RFC 8446, section 4.1.4). */
export const helloRetryRequest = (sessionId: Uint8Array): Uint8Array =>
  serverHello({
    random: primitives.sha256(utf8Encode("HelloRetryRequest")),
    sessionId,
    share: new Uint8Array(0),
  });

/** Encodes the message that then replaces the first ClientHello in the transcript. */
export const messageHash = (hash: Uint8Array): Uint8Array => handshake(MESSAGE_HASH, hash);

/** Encodes EncryptedExtensions with the protocol that ALPN has selected, or "" for none. */
export const encryptedExtensions = (protocol: string): Uint8Array =>
  handshake(EXTENSIONS_TYPE, in16(alpn(protocol)));

const REQUEST_EXTENSIONS = concat([extension(EXT.status), extension(EXT.timestamps), KNOWN_SCHEMES]);

/** Encodes a CertificateRequest. `authorities` are the DER names of the acceptable roots. */
export const certificateRequest = (authorities: readonly Uint8Array[]): Uint8Array =>
  handshake(
    REQUEST_TYPE,
    in8(),
    in16(
      REQUEST_EXTENSIONS,
      ...(authorities.length === 0
        ? []
        : [extension(EXT.authorities, in16(...authorities.map((name) => in16(name))))]),
    ),
  );

/** Encodes a Certificate message. The list is empty for a client without a certificate. */
export const certificates = (list: readonly Uint8Array[]): Uint8Array =>
  handshake(CERTIFICATE, in8(), in24(...list.map((one): Part => [in24(one), in16()])));

export const certificateVerify = (signature: Uint8Array): Uint8Array =>
  handshake(CERTIFICATE_VERIFY, u16(ECDSA_P256_SHA256), in16(signature));

export const finished = (data: Uint8Array): Uint8Array => handshake(FINISHED, data);

const contextOf = (side: string): Uint8Array =>
  utf8Encode(`${" ".repeat(64)}TLS 1.3, ${side} CertificateVerify\0`);
const CONTEXTS = { client: contextOf("client"), server: contextOf("server") };

/** Returns the content that a CertificateVerify signs. */
export const signedContent = (side: keyof typeof CONTEXTS, transcript: Uint8Array): Uint8Array =>
  concat([CONTEXTS[side], transcript]);

/** Reads fields sequentially. Truncated input yields invalid numbers, which fail the handshake. */
class Reader {
  private readonly bytes: Uint8Array;
  private at = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  get isAtEnd(): boolean {
    return Number.isNaN(this.at) || this.at >= this.bytes.length;
  }

  number(size: number): number {
    this.at += size;
    return readUint(this.bytes, this.at - size, size);
  }

  take(count: number): Uint8Array {
    this.at += count;
    return this.bytes.subarray(this.at - count, this.at);
  }

  /** Reads a vector with a length prefix of `size` bytes. */
  vector(size: number): Reader {
    return new Reader(this.take(this.number(size)));
  }

  rest(): Uint8Array {
    return this.take(this.bytes.length - this.at);
  }
}

function extensions(reader: Reader): Map<number, Reader> {
  const found = new Map<number, Reader>();
  const list = reader.vector(2);
  while (!list.isAtEnd) found.set(list.number(2), list.vector(2));
  return found;
}

/** A parsed ClientHello. */
export interface ClientHello extends Hello {
  readonly serverName: string;
  /** The protocols offered with ALPN. */
  readonly protocols: readonly string[];
  readonly offersTls13: boolean;
  /** True if the client offers the implemented version, cipher suite, group and signature scheme. */
  readonly isSupported: boolean;
}

function offers(list: Reader | undefined, code: number): boolean {
  while (list?.isAtEnd === false) if (list.number(2) === code) return true;
  return false;
}

function protocolsIn(found: ReadonlyMap<number, Reader>): string[] {
  const list = found.get(EXT.alpn)?.vector(2);
  const protocols: string[] = [];
  while (list?.isAtEnd === false) protocols.push(utf8Decode(list.vector(1).rest()));
  return protocols;
}

/** Returns the protocol that EncryptedExtensions selects, or "". */
export const readProtocol = (body: Uint8Array): string => protocolsIn(extensions(new Reader(body)))[0] ?? "";

export function readClientHello(body: Uint8Array): ClientHello {
  const reader = new Reader(body);
  reader.number(2);
  const random = reader.take(32);
  const sessionId = reader.vector(1).rest();
  const suites = reader.vector(2);
  reader.vector(1);
  const found = extensions(reader);
  const names = found.get(EXT.name)?.vector(2);
  names?.number(1);
  const share = x25519Share(found.get(EXT.share)?.vector(2));
  const offersTls13 = offers(found.get(EXT.versions)?.vector(1), TLS_1_3);
  return {
    random,
    sessionId,
    share,
    serverName: names === undefined ? "" : utf8Decode(names.vector(2).rest()),
    protocols: protocolsIn(found),
    offersTls13,
    isSupported:
      offersTls13 &&
      offers(found.get(EXT.groups)?.vector(2), X25519) &&
      offers(suites, AES_128_GCM_SHA256) &&
      offers(found.get(EXT.schemes)?.vector(2), ECDSA_P256_SHA256),
  };
}

/** Returns the client's X25519 key share, or an empty array. */
function x25519Share(shares: Reader | undefined): Uint8Array {
  while (shares?.isAtEnd === false) {
    const group = shares.number(2);
    const share = shares.vector(2).rest();
    if (group === X25519) return share;
  }
  return new Uint8Array(0);
}

export function readServerHello(body: Uint8Array): Hello {
  const reader = new Reader(body);
  reader.number(2);
  const random = reader.take(32);
  const sessionId = reader.vector(1).rest();
  reader.number(3);
  const share = extensions(reader).get(EXT.share);
  share?.number(2);
  return { random, sessionId, share: share?.vector(2).rest() ?? new Uint8Array(0) };
}

/** Returns the certificate chain, leaf first. It is empty if the peer has no certificate. */
export function readCertificates(body: Uint8Array): Uint8Array[] {
  const reader = new Reader(body);
  reader.vector(1);
  const list = reader.vector(3);
  const found: Uint8Array[] = [];
  while (!list.isAtEnd) {
    found.push(list.vector(3).rest());
    list.vector(2);
  }
  return found;
}

export function readSignature(body: Uint8Array): Uint8Array {
  const reader = new Reader(body);
  reader.number(2);
  return reader.vector(2).rest();
}
