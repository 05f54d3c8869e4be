/**
 * One endpoint of a TLS 1.3 connection (RFC 8446), as a state machine without I/O. Between swarm nodes, the client
 * verifies the server's certificate if it knows the root, and the server requests a client certificate but does not
 * require one. `TlsConfig.web` selects the behaviour of HTTPS instead.
 */

import type { CipherSwitch } from "../../engine/xfrm/skippable-cipher.ts";
import { concat, readUint, u16 } from "../../util/bytes.ts";
import { type CodecCache, NO_CACHE } from "../../util/codec-cache.ts";
import type { Prng } from "../../util/prng.ts";
import {
  type Certificate,
  type Credentials,
  readCertificate,
  subjectOf,
  verifyChain,
} from "./certificate.ts";
import {
  applicationSecrets,
  finishedData,
  type HandshakeSecrets,
  handshakeSecrets,
  RecordCipher,
  TAG_BYTES,
  type TrafficSecrets,
} from "./key-schedule.ts";
import { newShare, randomBytes, sign, verify } from "./keys.ts";
import * as messages from "./messages.ts";
import { primitives, type Share } from "./primitives.ts";

const CHANGE_CIPHER_SPEC = 20;
const ALERT = 21;
export const HANDSHAKE = 22;
const APPLICATION = 23;
export const HEADER_BYTES = 5;
const RANDOM_BYTES = 32;
const MAX_RECORD_BYTES = 16384;
/**
 * Record payload that fits in one packet. After BOOST_BYTES have been sent, records have the maximum size.
 */
const PACKET_BYTES = 1186;
const BOOST_BYTES = 128 * 1024;
const EMPTY = new Uint8Array(0);
const CCS_BODY = Uint8Array.of(1);
const CLOSE_NOTIFY = Uint8Array.of(1, 0);
const FATAL = 2;

/** Alert descriptions (RFC 8446, section 6). */
export const ALERTS = {
  closeNotify: 0,
  handshakeFailure: 40,
  badCertificate: 42,
  certificateExpired: 45,
  unknownCa: 48,
  protocolVersion: 70,
  unrecognizedName: 112,
  certificateRequired: 116,
} as const;

/** Returns the record of a fatal alert that answers a ClientHello. */
export const alertRecord = (description: number): Uint8Array =>
  record(ALERT, Uint8Array.of(FATAL, description));

/** The messages that may follow each message of the peer. */
const SUCCESSORS: Readonly<Record<number, readonly number[]>> = {
  [messages.CLIENT_HELLO]: [messages.CERTIFICATE, messages.FINISHED],
  [messages.SERVER_HELLO]: [messages.EXTENSIONS_TYPE],
  [messages.EXTENSIONS_TYPE]: [messages.REQUEST_TYPE, messages.CERTIFICATE],
  [messages.REQUEST_TYPE]: [messages.CERTIFICATE],
  [messages.CERTIFICATE]: [messages.CERTIFICATE_VERIFY, messages.FINISHED],
  [messages.CERTIFICATE_VERIFY]: [messages.FINISHED],
};

/** Verifies handshake signatures of more schemes than the lab's own servers use. */
export interface SignatureVerifier {
  readonly schemes: readonly number[];
  verify(scheme: number, signature: Uint8Array, content: Uint8Array, certificate: Uint8Array): boolean;
}

/** An endpoint of HTTPS: only the server has a certificate, and close_notify ends only one direction. */
export interface WebEndpoint {
  readonly share: Share;
  /** The protocol to offer or accept with ALPN, or "" for none. */
  readonly protocol: string;
  /** The certificates that a server sends after its own. */
  readonly intermediates?: readonly Uint8Array[];
  readonly signatures?: SignatureVerifier | undefined;
  /** Judges the server's chain. Returns its public key (with `signatures`, its certificate), or the alert that rejects it. */
  verify?(chain: readonly Uint8Array[]): Uint8Array | number;
}

/** Receives secrets with their NSS key log labels, for decrypting captures. */
export type KeyLog = (label: string, clientRandom: Uint8Array, secret: Uint8Array) => void;

export interface TlsConfig {
  readonly prng: Prng;
  /** Null for a node that has no certificate yet. */
  readonly credentials: Credentials | null;
  /** The swarm's root certificate, or null to skip verification. */
  readonly root: Uint8Array | null;
  /** Returns the virtual time in ns, for expiry checks. */
  readonly now: () => number;
  readonly keyLog: KeyLog;
  /** The lab's cache. Without one, each endpoint computes everything itself. */
  readonly cache?: CodecCache;
  /** Lets the lab leave the records clear. Without it, they are always encrypted. */
  readonly cipherSwitch?: CipherSwitch;
  /**
   * dockerd stops sending ALPN after it renews its certificate (swarmkit ca/transport.go loadNewTLSConfig).
   */
  readonly isRenewed?: boolean;
  readonly web?: WebEndpoint;
}

/** The transport below the connection and the application above it. */
export interface TlsHost {
  /** Writes records to the transport. */
  send(bytes: Uint8Array): void;
  /** Receives decrypted application data. */
  received(text: Uint8Array): void;
  /** Called when the handshake completes. */
  secured(): void;
  /** Called when the connection closes or fails. `reason` is set if the peer's certificate was rejected. */
  failed(reason?: string): void;
}

export class TlsConnection {
  /** The peer's certificate, or null if it presented none. */
  peer: Certificate | null = null;
  isSecured = false;
  /** The protocol that ALPN has selected, or "". */
  protocol = "";
  /** The description of the alert that the peer has sent, or null. */
  alert: number | null = null;
  private peerKey: Uint8Array | null = null;
  private expected: readonly number[];
  private isCertificateRequested = false;
  private readonly config: TlsConfig;
  private readonly host: TlsHost;
  private readonly cache: CodecCache;
  private readonly isClient: boolean;
  private readonly share: Share;
  private readonly random: Uint8Array;
  private clientRandom: Uint8Array;
  private sessionId: Uint8Array;
  /** The handshake messages so far, for the transcript hash. */
  private readonly transcriptMessages: Uint8Array[] = [];
  private handshake!: HandshakeSecrets;
  /** Application secrets. The server switches to them for reading after the client's Finished. */
  private next: TrafficSecrets | null = null;
  private reading: RecordCipher | null = null;
  private writing: RecordCipher | null = null;
  private input: Uint8Array = new Uint8Array(0);
  /** Buffer for an incomplete handshake message. */
  private handshakeInput: Uint8Array = new Uint8Array(0);
  private readonly pending: Uint8Array[] = [];
  private isClosed = false;
  private recordsSent = 0;
  private bytesSent = 0;

  constructor(config: TlsConfig, host: TlsHost, isClient: boolean) {
    const { prng, cache = NO_CACHE } = config;
    this.config = config;
    this.host = host;
    this.cache = cache;
    this.isClient = isClient;
    this.expected = [isClient ? messages.SERVER_HELLO : messages.CLIENT_HELLO];
    this.share = config.web?.share ?? newShare(prng, cache);
    this.random = randomBytes(prng, RANDOM_BYTES);
    this.clientRandom = this.random;
    this.sessionId = isClient ? randomBytes(prng, RANDOM_BYTES) : new Uint8Array(0);
  }

  /** Sends the ClientHello. */
  begin(serverName: string): void {
    const { random, sessionId, share } = this;
    const { web, isRenewed } = this.config;
    const own = { random, sessionId, share: share.public };
    const hello =
      web === undefined
        ? messages.clientHello(own, serverName, !isRenewed)
        : messages.paddedClientHello(own, serverName, web.protocol, web.signatures?.schemes);
    this.transcriptMessages.push(hello);
    this.host.send(record(HANDSHAKE, hello));
  }

  /**
   * Returns the size limit of the next record. It starts at one packet and grows with each record (Go
   * crypto/tls maxPayloadSizeForWrite).
   */
  get maxPayloadSize(): number {
    if (this.bytesSent >= BOOST_BYTES) return MAX_RECORD_BYTES;
    return Math.min(MAX_RECORD_BYTES, PACKET_BYTES * (this.recordsSent + 1));
  }

  /** Sends application data, or buffers it until the handshake completes. */
  write(text: Uint8Array): void {
    if (!this.isSecured) {
      this.pending.push(text);
      return;
    }
    const records: Uint8Array[] = [];
    for (let at = 0; at < text.length;) {
      const end = at + this.maxPayloadSize;
      this.recordsSent++;
      const record = this.seal(APPLICATION, text.subarray(at, end));
      this.bytesSent += record.length;
      records.push(record);
      at = end;
    }
    this.host.send(records.length === 1 ? records[0] : concat(records));
  }

  /** Sends close_notify. */
  end(): void {
    if (this.writing !== null && !this.isClosed) this.host.send(this.seal(ALERT, CLOSE_NOTIFY));
    if (this.config.web === undefined) this.isClosed = true;
  }

  /** Processes bytes from the transport, which need not end on a record boundary. */
  receive(bytes: Uint8Array): void {
    this.input = this.input.length === 0 ? bytes : concat([this.input, bytes]);
    while (!this.isClosed && this.input.length >= HEADER_BYTES) {
      if (this.config.web !== undefined && this.input[1] !== 3) {
        this.fail();
        return;
      }
      const end = HEADER_BYTES + readUint(this.input, 3, 2);
      if (this.input.length < end) return;
      const header = this.input.subarray(0, HEADER_BYTES);
      const body = this.input.slice(HEADER_BYTES, end);
      this.input = this.input.subarray(end);
      this.handleRecord(header, body);
    }
  }

  private handleRecord(header: Uint8Array, body: Uint8Array): void {
    if (header[0] === CHANGE_CIPHER_SPEC) return;
    if (header[0] === ALERT) this.alert = body[1] ?? null;
    if (this.reading === null) {
      if (header[0] === HANDSHAKE) this.readHandshake(body);
      else this.fail();
      return;
    }
    const text = this.reading.open(header, body);
    if (text === null) {
      this.fail();
      return;
    }
    let end = text.length - 1;
    while (text[end] === 0) end--;
    if (text[end] === APPLICATION && this.isSecured) this.host.received(text.subarray(0, end));
    else if (text[end] === HANDSHAKE) this.readHandshake(text.subarray(0, end));
    else {
      if (text[end] === ALERT) this.alert = text[1];
      // A swarm node replies to an alert with close_notify.
      if (text[end] === ALERT && this.isSecured && this.config.web === undefined) this.end();
      this.fail();
    }
  }

  private fail(reason?: string): void {
    this.isClosed = true;
    this.host.failed(reason);
  }

  /** Verifies the peer's certificate chain, if it presented one. */
  private handleCertificate(certificates: readonly Uint8Array[]): void {
    const [certificate, ...others] = certificates;
    const { root, now, web } = this.config;
    if (web !== undefined) {
      const result = web.verify?.(certificates) ?? ALERTS.badCertificate;
      if (typeof result === "number") this.reject(result);
      else this.peerKey = result;
      return;
    }
    if (certificate === undefined) return;
    this.peer = readCertificate(certificate, this.cache);
    this.peerKey = this.peer.publicKey;
    const reason = root === null ? null : verifyChain(this.peer, others, root, now(), this.cache);
    if (reason !== null) this.reject(ALERTS.badCertificate, reason);
  }

  private reject(alert: number, reason?: string): void {
    this.host.send(this.seal(ALERT, Uint8Array.of(FATAL, alert)));
    this.fail(reason);
  }

  /** Reassembles handshake messages, which can span or share records. */
  private readHandshake(part: Uint8Array): void {
    this.handshakeInput = this.handshakeInput.length === 0 ? part : concat([this.handshakeInput, part]);
    while (!this.isClosed && this.handshakeInput.length >= 4) {
      const end = 4 + readUint(this.handshakeInput, 1, 3);
      if (this.handshakeInput.length < end) return;
      const message = this.handshakeInput.subarray(0, end);
      this.handshakeInput = this.handshakeInput.subarray(end);
      this.handleHandshake(message);
    }
  }

  private handleHandshake(message: Uint8Array): void {
    // Session tickets are not used.
    if (this.isSecured) return;
    if (!this.expected.includes(message[0])) {
      this.fail();
      return;
    }
    this.expected = SUCCESSORS[message[0]] ?? [];
    const body = message.subarray(4);
    const isProof = message[0] === messages.CERTIFICATE_VERIFY || message[0] === messages.FINISHED;
    // These messages authenticate the transcript that precedes them.
    const before = isProof ? this.transcript() : EMPTY;
    this.transcriptMessages.push(message);
    switch (message[0]) {
      case messages.CLIENT_HELLO:
        this.handleClientHello(body);
        return;
      case messages.SERVER_HELLO:
        this.deriveHandshakeKeys(messages.readServerHello(body).share);
        return;
      case messages.EXTENSIONS_TYPE:
        this.protocol = messages.readProtocol(body);
        return;
      case messages.REQUEST_TYPE:
        this.isCertificateRequested = true;
        return;
      case messages.CERTIFICATE:
        this.handleCertificate(messages.readCertificates(body));
        return;
      case messages.CERTIFICATE_VERIFY: {
        const content = messages.signedContent(this.isClient ? "server" : "client", before);
        if (!this.isSignedByPeer(body, content)) this.fail();
        return;
      }
      case messages.FINISHED:
        this.handleFinished(body, before);
    }
  }

  private isSignedByPeer(body: Uint8Array, content: Uint8Array): boolean {
    if (this.peerKey === null) return false;
    const signature = messages.readSignature(body);
    const verifier = this.config.web?.signatures;
    if (verifier === undefined) return verify(signature, content, this.peerKey, this.cache);
    return verifier.verify(readUint(body, 0, 2), signature, content, this.peerKey);
  }

  /** Handles the ClientHello and sends the server's flight. */
  private handleClientHello(body: Uint8Array): void {
    const hello = messages.readClientHello(body);
    if (hello.share.length === 0) {
      if (hello.isSupported && this.transcriptMessages.length === 1) this.requestRetry(hello.sessionId);
      else this.fail();
      return;
    }
    this.clientRandom = hello.random;
    this.sessionId = hello.sessionId;
    const { random, sessionId, share } = this;
    const own = messages.serverHello({ random, sessionId, share: share.public });
    this.transcriptMessages.push(own);
    const { root, web, isRenewed } = this.config;
    const protocol = web?.protocol ?? (isRenewed ? "" : messages.ALPN);
    if (hello.protocols.includes(protocol)) this.protocol = protocol;
    const clear = concat([record(HANDSHAKE, own), record(CHANGE_CIPHER_SPEC, CCS_BODY)]);
    this.deriveHandshakeKeys(hello.share);
    if (this.isClosed) return;
    const flight = [
      this.handshakeRecord(messages.encryptedExtensions(this.protocol)),
      web === undefined
        ? this.handshakeRecord(messages.certificateRequest(root === null ? [] : [subjectOf(root).name]))
        : EMPTY,
      ...this.authenticate("server"),
      this.handshakeRecord(
        messages.finished(finishedData(this.handshake.serverFinished, this.transcript(), this.cache)),
      ),
    ];
    this.host.send(concat([clear, ...flight]));
    const secrets = this.deriveApplicationSecrets();
    this.writing = new RecordCipher(secrets.server, this.config.cipherSwitch);
    this.next = secrets;
  }

  private requestRetry(sessionId: Uint8Array): void {
    const request = messages.helloRetryRequest(sessionId);
    this.transcriptMessages.splice(0, 1, messages.messageHash(this.transcript()), request);
    this.expected = [messages.CLIENT_HELLO];
    this.host.send(record(HANDSHAKE, request));
  }

  private deriveHandshakeKeys(share: Uint8Array): void {
    let shared: Uint8Array;
    try {
      shared = this.share.secretWith(share);
    } catch {
      // The libraries have no error class for an invalid public key.
      this.fail();
      return;
    }
    this.handshake = handshakeSecrets(shared, this.transcript(), this.cache);
    const { client, server } = this.handshake;
    this.reading = new RecordCipher(this.isClient ? server : client, this.config.cipherSwitch);
    this.writing = new RecordCipher(this.isClient ? client : server, this.config.cipherSwitch);
    this.log("HANDSHAKE_TRAFFIC_SECRET", this.handshake);
  }

  private deriveApplicationSecrets(): TrafficSecrets {
    const secrets = applicationSecrets(this.handshake.master, this.transcript(), this.cache);
    this.log("TRAFFIC_SECRET_0", secrets);
    return secrets;
  }

  /** Writes secrets to the key log. The server has them before it sends the first record that they protect. */
  private log(label: string, { client, server }: TrafficSecrets): void {
    this.config.keyLog(`CLIENT_${label}`, this.clientRandom, client.secret);
    this.config.keyLog(`SERVER_${label}`, this.clientRandom, server.secret);
  }

  private handleFinished(body: Uint8Array, before: Uint8Array): void {
    const { clientFinished, serverFinished } = this.handshake;
    const expected = finishedData(this.isClient ? serverFinished : clientFinished, before, this.cache);
    if (!expected.every((byte, i) => byte === body[i])) {
      this.fail();
      return;
    }
    if (this.isClient) {
      const secrets = this.deriveApplicationSecrets();
      const flight = [record(CHANGE_CIPHER_SPEC, CCS_BODY)];
      if (this.isCertificateRequested) flight.push(...this.authenticate("client"));
      flight.push(
        this.handshakeRecord(messages.finished(finishedData(clientFinished, this.transcript(), this.cache))),
      );
      this.host.send(concat(flight));
      this.reading = new RecordCipher(secrets.server, this.config.cipherSwitch);
      this.writing = new RecordCipher(secrets.client, this.config.cipherSwitch);
    } else this.reading = new RecordCipher(this.next!.client, this.config.cipherSwitch);
    this.isSecured = true;
    this.transcriptMessages.length = 0;
    this.host.secured();
    for (const text of this.pending.splice(0)) this.write(text);
  }

  /** Returns the Certificate and CertificateVerify records. */
  private authenticate(side: "client" | "server"): Uint8Array[] {
    const { credentials } = this.config;
    if (credentials === null) return [this.handshakeRecord(messages.certificates([]))];
    const { certificate, crossSigned } = credentials;
    const issuers = crossSigned === undefined ? (this.config.web?.intermediates ?? []) : [crossSigned];
    const certificateRecord = this.handshakeRecord(messages.certificates([certificate, ...issuers]));
    const content = messages.signedContent(side, this.transcript());
    return [
      certificateRecord,
      this.handshakeRecord(messages.certificateVerify(sign(content, credentials.key, this.cache))),
    ];
  }

  private handshakeRecord(message: Uint8Array): Uint8Array {
    this.transcriptMessages.push(message);
    return this.seal(HANDSHAKE, message);
  }

  private transcript(): Uint8Array {
    return primitives.sha256(concat(this.transcriptMessages));
  }

  private seal(type: number, text: Uint8Array): Uint8Array {
    const length = text.length + 1 + TAG_BYTES;
    const bytes = new Uint8Array(HEADER_BYTES + length);
    bytes[0] = APPLICATION;
    bytes[1] = bytes[2] = 3;
    bytes[3] = length >> 8;
    bytes[4] = length;
    bytes.set(text, HEADER_BYTES);
    bytes[HEADER_BYTES + text.length] = type;
    this.writing!.seal(bytes.subarray(0, HEADER_BYTES), bytes.subarray(HEADER_BYTES));
    return bytes;
  }
}

function record(type: number, body: Uint8Array): Uint8Array {
  const minor = type === HANDSHAKE && body[0] === messages.CLIENT_HELLO ? 1 : 3;
  return concat([type, 3, minor, u16(body.length), body]);
}
