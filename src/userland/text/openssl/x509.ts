/**
 * `openssl x509` of OpenSSL 3.0, for reading certificates (apps/x509.c). Prints the requested fields in
 * option order.
 */
import { sha1 } from "@noble/hashes/legacy.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { EPOCH_SECONDS } from "../../../engine/sim/wall-clock.ts";
import { allFromPem, pem, validity } from "../../../host/tls/certificate.ts";
import { NotModelledError, SysError, UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { output, type Utility, type UtilityContext } from "../utility.ts";
import { CertificateText, hexText } from "./certificate-text.ts";

const SHOWN: ReadonlyMap<string, (certificate: CertificateText) => string> = new Map([
  ["text", (one) => one.whole()],
  ["subject", (one) => `subject=${one.subject}\n`],
  ["issuer", (one) => `issuer=${one.issuer}\n`],
  ["startdate", (one) => `notBefore=${one.notBefore}\n`],
  ["enddate", (one) => `notAfter=${one.notAfter}\n`],
  ["serial", (one) => `serial=${hexText(one.serial, "").toUpperCase()}\n`],
  ["pubkey", (one) => pem("PUBLIC KEY", one.publicKey)],
]);
const VALUED: ReadonlySet<string> = new Set(["in", "ext", "checkend"]);
const PLAIN: ReadonlySet<string> = new Set(["noout", "fingerprint", "sha1", "sha256"]);

const usageError = (what: string): UsageError =>
  new UsageError(`x509: ${what}\nx509: Use -help for summary.`, 1);

/** Parses the options. A repeated option moves to its last position. */
function optionsOf(argv: readonly string[]): Map<string, string> {
  const options = new Map<string, string>();
  const keep = (name: string, value = ""): void => {
    options.delete(name);
    options.set(name, value);
  };
  for (let i = 0; i < argv.length; i++) {
    const name = /^--?(.+)/.exec(argv[i])?.[1];
    if (name === undefined) throw new UsageError("x509: Use -help for summary.", 1);
    if (name === "dates") for (const end of ["startdate", "enddate"]) keep(end);
    else if (SHOWN.has(name) || PLAIN.has(name)) keep(name);
    else if (!VALUED.has(name)) throw new NotModelledError(`openssl x509 ${argv[i]}`);
    else if (++i < argv.length) keep(name, argv[i]);
    else throw usageError(`Option -${name} needs a value`);
  }
  const seconds = options.get("checkend") ?? "0";
  if (!/^-?\d+$/.test(seconds)) throw usageError(`Can't parse "${seconds}" as a number`);
  return options;
}

const unable = (what: string, file = "<stdin>"): UsageError =>
  new UsageError(`Could not ${what} certificate from ${file}\nUnable to load certificate`, 1);

/** Loads the first certificate of a file or of standard input. */
function load(file: string | undefined, context: UtilityContext): CertificateText {
  const text = context.read(file ?? "-");
  const [bytes] = allFromPem(text.slice(text.indexOf("-----BEGIN CERTIFICATE-----")));
  const certificate = bytes === undefined ? null : CertificateText.of(bytes);
  if (certificate === null) throw unable("read", file);
  return certificate;
}

function fingerprint(bytes: Uint8Array, options: ReadonlyMap<string, string>): string {
  const name = [...options.keys()].findLast((one) => one.startsWith("sha")) ?? "SHA1";
  return `${name} Fingerprint=${hexText((name === "sha256" ? sha256 : sha1)(bytes)).toUpperCase()}\n`;
}

export const x509: Utility = (argv, context) => {
  const options = optionsOf(argv);
  const file = options.get("in");
  try {
    return shown(load(file, context), options, context);
  } catch (error) {
    if (error instanceof SysError) throw unable("open file or uri for loading", file);
    // A TypeError means that a mandatory field is missing.
    throw error instanceof TypeError ? unable("read", file) : error;
  }
};

function shown(
  certificate: CertificateText,
  options: ReadonlyMap<string, string>,
  context: UtilityContext,
): ToolOutput {
  const { bytes } = certificate;
  let text = "";
  let errors = "";
  for (const [name, value] of options)
    if (name === "fingerprint") text += fingerprint(bytes, options);
    else if (name === "ext") {
      const found = certificate.extensions("", value.split(","));
      text += found;
      if (found === "") errors += "No extensions in certificate\n";
    } else text += SHOWN.get(name)?.(certificate) ?? "";
  const seconds = options.get("checkend");
  if (seconds === undefined)
    return output(options.has("noout") ? text : text + pem("CERTIFICATE", bytes), 0, errors);
  const expires = EPOCH_SECONDS + validity(bytes).untilNs / 1e9 <= context.epochSeconds + Number(seconds);
  return output(`${text}Certificate will ${expires ? "" : "not "}expire\n`, Number(expires), errors);
}
