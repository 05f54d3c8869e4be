/**
 * Formats a certificate (RFC 5280) as OpenSSL 3.0 does (crypto/x509/t_x509.c, v3_prn.c). Supports the fields
 * of Swarm certificates.
 */
import { formatSyslog, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { EC_P256, ECDSA_SHA256, validity } from "../../../host/tls/certificate.ts";
import { context, type DerValue, derValues, implicit, objectIdText } from "../../../host/tls/der.ts";
import { ATTRIBUTES } from "../../../host/tls/trust.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { utf8Decode } from "../../../util/utf8.ts";

export const hexText = (bytes: Uint8Array, between = ":"): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(between);

/** Formats bytes as hex, `width` per line. */
function hexLines(bytes: Uint8Array, width: number, indent: string): string {
  const lines = hexText(bytes).match(new RegExp(`.{1,${3 * width}}`, "g")) ?? [];
  return lines.map((line) => `${indent}${line}\n`).join("");
}

const inside = (value: DerValue): DerValue[] => derValues(value.body);
const unknown = (what: string): never => {
  throw new NotModelledError(`openssl x509 of a certificate with ${what}`);
};

function nameAt(names: Readonly<Record<string, string>>, id: DerValue): string {
  const text = objectIdText(id.body);
  return names[text] ?? unknown(`the object ${text}`);
}

/** Escapes non-ASCII bytes as hex, and quotes values with RFC 2253 special characters. */
function valueText(bytes: Uint8Array): string {
  const text = Array.from(bytes, (byte) =>
    byte < 0x20 || byte > 0x7e
      ? `\\${hexText(Uint8Array.of(byte)).toUpperCase()}`
      : String.fromCharCode(byte).replace(/["\\]/, "\\$&"),
  ).join("");
  return /[,+<>;]|^[ #]| $/.test(text) ? `"${text}"` : text;
}

function nameText(name: DerValue): string {
  const attribute = ([id, value]: DerValue[]): string =>
    `${nameAt(ATTRIBUTES, id)} = ${valueText(value.body)}`;
  return inside(name)
    .map((set) => inside(set).map(inside).map(attribute).join(" + "))
    .join(", ");
}

export function timeText(atNs: number): string {
  const time = wallTimeAt(atNs);
  return `${formatSyslog(time).replace(/ 0(\d )/, "  $1")} ${time.year} GMT`;
}

const USAGES = [
  ...["Digital Signature", "Non Repudiation", "Key Encipherment", "Data Encipherment"],
  ...["Key Agreement", "Certificate Sign", "CRL Sign", "Encipher Only"],
];
const PURPOSES = {
  "1.3.6.1.5.5.7.3.1": "TLS Web Server Authentication",
  "1.3.6.1.5.5.7.3.2": "TLS Web Client Authentication",
};

function constraintsText(value: DerValue): string {
  const [isAuthority, depth] = inside(value);
  return `CA:${isAuthority?.body[0] ? "TRUE" : "FALSE"}${depth ? `, pathlen:${depth.body[0]}` : ""}`;
}

function authorityText(value: DerValue): string {
  const [key, ...others] = inside(value);
  if (key.tag !== implicit(0) || others.length > 0) unknown("its issuer's serial number");
  return hexText(key.body).toUpperCase();
}

function alternativeText({ tag, body }: DerValue): string {
  if (tag === implicit(2)) return `DNS:${utf8Decode(body)}`;
  return tag === implicit(7) && body.length === 4
    ? `IP Address:${body.join(".")}`
    : unknown("an alternative name other than DNS or IPv4");
}

/** An extension's name for `-ext`, its heading and its formatter. */
type Extension = readonly [name: string, title: string, text: (value: DerValue) => string];

const EXTENSIONS: Readonly<Record<string, Extension>> = {
  "2.5.29.14": ["subjectKeyIdentifier", "Subject Key Identifier", ({ body }) => hexText(body).toUpperCase()],
  "2.5.29.15": [
    "keyUsage",
    "Key Usage",
    ({ body }) => USAGES.filter((_, i) => body[1] & (0x80 >> i)).join(", "),
  ],
  "2.5.29.17": [
    "subjectAltName",
    "Subject Alternative Name",
    (all) => inside(all).map(alternativeText).join(", "),
  ],
  "2.5.29.19": ["basicConstraints", "Basic Constraints", constraintsText],
  "2.5.29.35": ["authorityKeyIdentifier", "Authority Key Identifier", authorityText],
  "2.5.29.37": [
    "extendedKeyUsage",
    "Extended Key Usage",
    (all) =>
      inside(all)
        .map((id) => nameAt(PURPOSES, id))
        .join(", "),
  ],
};

export class CertificateText {
  readonly bytes: Uint8Array;
  /** Version, serial number, algorithm, issuer, validity, subject, key, extensions. */
  private readonly fields: readonly DerValue[];
  private readonly signature: Uint8Array;

  private constructor(bytes: Uint8Array, fields: readonly DerValue[], signature: Uint8Array) {
    this.bytes = bytes;
    this.fields = fields;
    this.signature = signature;
  }

  /**
   * Parses DER bytes. Returns null if they are not a certificate, and throws NotModelledError for version 1.
   */
  static of(bytes: Uint8Array): CertificateText | null {
    const [all] = derValues(bytes);
    const [body, , signature] = all === undefined ? [] : inside(all);
    if (signature === undefined || inside(body).length < 6) return null;
    const fields = inside(body);
    if (fields[0].tag !== context(0)) unknown("version 1");
    return new CertificateText(bytes, fields, signature.body.subarray(1));
  }

  get serial(): Uint8Array {
    const { body } = this.fields[1];
    return body.length > 1 && body[0] === 0 ? body.subarray(1) : body;
  }

  get issuer(): string {
    return nameText(this.fields[3]);
  }

  get subject(): string {
    return nameText(this.fields[5]);
  }

  get notBefore(): string {
    return timeText(validity(this.bytes).fromNs);
  }

  get notAfter(): string {
    return timeText(validity(this.bytes).untilNs);
  }

  /** The DER-encoded public key. */
  get publicKey(): Uint8Array {
    return this.fields[6].whole;
  }

  /** Formats the extensions, two lines each. `names` selects a subset. */
  extensions(indent: string, names?: readonly string[]): string {
    const list = this.fields.find(({ tag }) => tag === context(3));
    const lines = (list === undefined ? [] : inside(inside(list)[0])).map(inside).map(([id, ...rest]) => {
      const known = EXTENSIONS[objectIdText(id.body)];
      const [name, title, text] = known ?? unknown(`the extension ${objectIdText(id.body)}`);
      if (names !== undefined && !names.includes(name)) return "";
      const head = `${indent}X509v3 ${title}: ${rest.length > 1 ? "critical" : ""}\n`;
      return `${head}${indent}    ${text(inside(rest.at(-1)!)[0])}\n`;
    });
    return lines.join("");
  }

  whole(): string {
    const { fields, serial } = this;
    const [kind, point] = inside(fields[6]);
    if (kind.whole.join() !== EC_P256.join() || fields[2].whole.join() !== ECDSA_SHA256.join())
      unknown("a key other than ECDSA on P-256");
    const number = BigInt(`0x${hexText(serial, "")}`);
    const extensions = this.extensions(" ".repeat(12));
    return `Certificate:
    Data:
        Version: 3 (0x2)
        Serial Number:${number < 2n ** 63n ? ` ${number} (0x${number.toString(16)})` : `\n            ${hexText(serial)}`}
        Signature Algorithm: ecdsa-with-SHA256
        Issuer: ${this.issuer}
        Validity
            Not Before: ${this.notBefore}
            Not After : ${this.notAfter}
        Subject: ${this.subject}
        Subject Public Key Info:
            Public Key Algorithm: id-ecPublicKey
                Public-Key: (256 bit)
                pub:
${hexLines(point.body.subarray(1), 15, " ".repeat(20))}\
                ASN1 OID: prime256v1
                NIST CURVE: P-256
${extensions === "" ? "" : `        X509v3 extensions:\n${extensions}`}\
    Signature Algorithm: ecdsa-with-SHA256
    Signature Value:
${hexLines(this.signature, 18, " ".repeat(8))}`;
  }
}
