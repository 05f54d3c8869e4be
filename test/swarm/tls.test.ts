/** Tests the control plane's TLS 1.3 against OpenSSL (node:tls) over an in-memory stream. */
import { X509Certificate } from "node:crypto";
import { Duplex } from "node:stream";
import { connect, createServer, type TLSSocket } from "node:tls";
import { p256 } from "@noble/curves/nist.js";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { fromPem, pem, readCertificate } from "../../src/host/tls/certificate.ts";
import { TlsConnection, type TlsHost } from "../../src/host/tls/connection.ts";
import { newKeyPair, newShare, randomBytes, sign, verify } from "../../src/host/tls/keys.ts";
import { inverse } from "../../src/host/tls/numbers.ts";
import { PORTABLE, primitives } from "../../src/host/tls/primitives.ts";
import {
  certificateRequest,
  issueCertificate,
  newRoot,
  requestedKey,
} from "../../src/swarm/rpc/certificates.ts";
import { Prng } from "../../src/util/prng.ts";
import { utf8Decode, utf8Encode } from "../../src/util/utf8.ts";

const prng = new Prng(1, "tls");
const root = newRoot(prng, 0);
const YEAR_NS = 365 * 24 * 3600e9;
// OpenSSL uses the real clock, so the certificates are backdated.
const nodeOf = (unit: string, name: string) => {
  const key = newKeyPair(prng);
  const subject = { organization: "swarm1", unit, name };
  const certificate = issueCertificate(root, subject, key.public, prng, -YEAR_NS, 15 * YEAR_NS);
  return { key, certificate };
};

/** Encodes a key as SEC 1 PEM for OpenSSL. */
function keyText({ secret, public: point }: ReturnType<typeof newKeyPair>): string {
  const head = Buffer.from("30770201010420", "hex");
  const curve = Buffer.from("a00a06082a8648ce3d030107a144034200", "hex");
  return pem("EC PRIVATE KEY", Buffer.concat([head, secret, curve, point]));
}

/** Connects our TLS endpoint to a Node stream. */
class Wire extends Duplex {
  deliver: (bytes: Uint8Array) => void = () => {};
  override _read(): void {}
  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.deliver(new Uint8Array(chunk));
    done();
  }
}

function ours(isClient: boolean, own: ReturnType<typeof nodeOf> | null, wire: Wire) {
  const heard: string[] = [];
  const log: string[] = [];
  let secured = (): void => {};
  const done = new Promise<void>((resolve) => {
    secured = resolve;
  });
  const host: TlsHost = {
    send: (bytes) => void wire.push(Buffer.from(bytes)),
    received: (text) => void heard.push(utf8Decode(text)),
    secured,
    failed: () => heard.push("failed"),
  };
  const config = {
    prng,
    credentials: own,
    root: root.certificate,
    now: () => 0,
    keyLog: (label: string) => void log.push(label),
  };
  const tls = new TlsConnection(config, host, isClient);
  wire.deliver = (bytes) => tls.receive(bytes);
  return { tls, heard, log, done };
}

const next = (socket: TLSSocket): Promise<string> =>
  new Promise((resolve) => socket.once("data", (data) => resolve(data.toString())));

describe("certificates", () => {
  it("are parsed by OpenSSL and signed by the root", () => {
    const { certificate } = nodeOf("swarm-worker", "node1");
    const read = new X509Certificate(certificate);
    expect(read.subject).toBe("O=swarm1\nOU=swarm-worker\nCN=node1");
    expect(read.subjectAltName).toBe("DNS:swarm-worker, DNS:node1");
    expect(read.verify(new X509Certificate(root.certificate).publicKey)).toBe(true);
    expect(readCertificate(certificate).subject).toEqual({
      organization: "swarm1",
      unit: "swarm-worker",
      name: "node1",
    });
  });

  it("are requested with the node's public key, and round-trip through PEM", () => {
    const key = newKeyPair(prng);
    const request = certificateRequest(key);
    expect(requestedKey(fromPem(pem("CERTIFICATE REQUEST", request)))).toEqual(key.public);
    expect(pem("CERTIFICATE", root.certificate)).toBe(new X509Certificate(root.certificate).toString());
  });
});

describe("a connection", () => {
  it("to an OpenSSL server presents our client certificate", async () => {
    const server = nodeOf("swarm-manager", "node1");
    const wire = new Wire();
    const end = ours(true, nodeOf("swarm-worker", "node2"), wire);
    const listener = createServer({
      cert: pem("CERTIFICATE", server.certificate),
      key: keyText(server.key),
      ca: pem("CERTIFICATE", root.certificate),
      requestCert: true,
      ALPNProtocols: ["h2"],
      minVersion: "TLSv1.3",
      ciphers: "TLS_AES_128_GCM_SHA256",
      // Managers select the first group that the client offers.
      ecdhCurve: "X25519",
    });
    const accepted = new Promise<TLSSocket>((resolve, reject) => {
      listener.once("secureConnection", resolve);
      listener.once("tlsClientError", reject);
    });
    listener.emit("connection", wire);
    end.tls.begin("swarm-manager");
    const socket = await accepted;
    await end.done;
    expect([socket.alpnProtocol, socket.authorized, socket.getPeerCertificate().subject.CN]).toEqual([
      "h2",
      true,
      "node2",
    ]);
    end.tls.write(utf8Encode("hello"));
    expect(await next(socket)).toBe("hello");
    expect(end.log).toHaveLength(4);
  });

  it("from an OpenSSL client verifies our server certificate", async () => {
    const wire = new Wire();
    const end = ours(false, nodeOf("swarm-manager", "node1"), wire);
    const socket = connect({
      socket: wire,
      servername: "swarm-manager",
      ecdhCurve: "X25519",
      ca: pem("CERTIFICATE", root.certificate),
      ALPNProtocols: ["h2"],
    });
    await new Promise((resolve) => socket.once("secureConnect", resolve));
    await end.done;
    expect([socket.authorized, socket.alpnProtocol, end.tls.peer]).toEqual([true, "h2", null]);
    await new Promise<void>((resolve) => void socket.write("hello", () => resolve()));
    end.tls.write(utf8Encode("answer"));
    expect(await next(socket)).toBe("answer");
    expect(end.heard).toEqual(["hello"]);
  });
});

it("the Node and portable curve implementations agree", () => {
  const own = newKeyPair(prng);
  expect(own.public).toEqual(PORTABLE.p256Public(own.secret));
  const message = utf8Encode("hello");
  const signature = sign(message, own);
  for (const text of ["hello", "hullo"]) {
    const isRight = text === "hello";
    expect(verify(signature, utf8Encode(text), own.public)).toBe(isRight);
    expect(PORTABLE.p256Verify(signature, utf8Encode(text), own.public)).toBe(isRight);
  }
  expect(signature).toEqual(p256.sign(message, own.secret, { format: "der", lowS: false }));
  const secret = randomBytes(prng, 32);
  const [ours, other] = [newShare(prng), PORTABLE.x25519(secret)];
  expect(other.secretWith(ours.public)).toEqual(ours.secretWith(other.public));
  expect(primitives.sha256(message)).toEqual(PORTABLE.sha256(message));
  expect(primitives.hmac(secret, message)).toEqual(PORTABLE.hmac(secret, message));
});

it("the stack trace limit is restored after a key is rejected", () => {
  const { stackTraceLimit } = Error;
  const share = primitives.x25519(randomBytes(prng, 32));
  expect(() => share.secretWith(new Uint8Array(5))).toThrow();
  expect(Error.stackTraceLimit).toBe(stackTraceLimit);
});

it("modular inverses of all lengths match @noble/curves", async () => {
  const { Fn } = p256.Point;
  await fc.assert(
    fc.property(fc.bigInt(1n, Fn.ORDER - 1n), fc.bigInt(0n, 255n), (long, shift) => {
      const number = long >> shift || 1n;
      for (const one of [number, Fn.ORDER - number]) expect(inverse(one, Fn.ORDER)).toBe(Fn.inv(one));
    }),
    { seed: 1, numRuns: 2000 },
  );
});
