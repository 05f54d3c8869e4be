/** The named TLS options that routers refer to (pkg/tls/tlsmanager.go). */
import { type Dynamic, qualified } from "./dynamic.ts";
import { at, listAt, type Tree, textAt } from "./tree.ts";

/** The cipher suites of Go's crypto/tls. */
const CIPHER_SUITE =
  /^TLS_(?:AES_128_GCM_SHA256|AES_256_GCM_SHA384|CHACHA20_POLY1305_SHA256|FALLBACK_SCSV|(?:ECDHE_)?RSA_WITH_3DES_EDE_CBC_SHA|ECDHE_(?:RSA|ECDSA)_WITH_CHACHA20_POLY1305(?:_SHA256)?|(?:RSA|ECDHE_RSA|ECDHE_ECDSA)_WITH_(?:RC4_128_SHA|AES_128_(?:CBC_SHA|CBC_SHA256|GCM_SHA256)|AES_256_(?:CBC_SHA|GCM_SHA384)))$/;
const CURVE = /^(?:secp(?:256|384|521)r1|CurveP(?:256|384|521)|[xX]25519|\w+(?:MLKEM|mlkem)\d+)$/;
const CLIENT_AUTH =
  /^(?:|NoClientCert|RequestClientCert|RequireAnyClientCert|VerifyClientCertIfGiven|RequireAndVerifyClientCert)$/;

export const DEFAULT_OPTIONS = "default";

/** Returns the name of the options in the `tls` section that applies to a router. Only the default has no provider. */
export function optionsName(tls: Tree | undefined, router: string): string {
  const name = textAt(tls, "options") || DEFAULT_OPTIONS;
  return name === DEFAULT_OPTIONS ? name : qualified(name, router.split("@")[1]);
}

/** Of the modelled providers, only `file` can define options. */
export function tlsOptions({ tlsSections }: Dynamic, name: string): Tree | undefined {
  const key = name === DEFAULT_OPTIONS ? name : /^(?!default@)(.*)@file$/.exec(name)?.[1];
  if (key === undefined) return undefined;
  return tlsSections.map((section) => at(section, "options", key)).find((one) => one !== undefined);
}

/** A CA without a type requires a certificate too. */
export function requiresClientCertificate(options: Tree | undefined): boolean {
  const type = textAt(options, "clientauth", "clientauthtype");
  return type === "" ? listAt(options, "clientauth", "cafiles").length > 0 : type.startsWith("Require");
}

/** Returns Traefik's error if the options are unknown or invalid. */
export function optionsProblem(dynamic: Dynamic, name: string): string | undefined {
  const options = tlsOptions(dynamic, name);
  if (options === undefined) return name === DEFAULT_OPTIONS ? undefined : `unknown TLS options: ${name}`;
  const suite = listAt(options, "ciphersuites").find((one) => !CIPHER_SUITE.test(one));
  if (suite !== undefined) return `invalid CipherSuite: ${suite}`;
  const curve = listAt(options, "curvepreferences").find((one) => !CURVE.test(one));
  if (curve !== undefined) return `invalid CurveID in curvePreferences: ${curve}`;
  const type = textAt(options, "clientauth", "clientauthtype");
  if (!CLIENT_AUTH.test(type)) return `unknown client auth type "${type}"`;
  return type.includes("Verify") && listAt(options, "clientauth", "cafiles").length === 0
    ? `invalid clientAuthType: ${type}, CAFiles is required`
    : undefined;
}
