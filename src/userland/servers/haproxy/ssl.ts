/** The TLS parameters of `bind` and `server` lines (src/ssl_sock.c). */
import type { Kernel } from "../../../engine/core/kernel.ts";
import { filesBelow } from "../../../host/fs/wildcards.ts";
import type { TlsOptions } from "../../../host/tls/client.ts";
import type { ALERTS } from "../../../host/tls/connection.ts";
import {
  certificateFor,
  loadCertificate,
  type ServerCertificate,
} from "../../../host/tls/server-certificate.ts";
import { certificatesIn } from "../../../host/tls/trust.ts";
import { NotModelledError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { realRemedy } from "../replaceable.ts";
import { parametersOf } from "./config.ts";
import type { ProxySettings } from "./proxy-settings.ts";
import { type Sample, sampleOf, type Traffic } from "./samples.ts";

/** Returns the certificate for a server name, or the alert that refuses it. */
export type BindTls = (serverName: string) => ServerCertificate | keyof typeof ALERTS;
/** `traffic` is null for a health check. */
export type ServerTls = (traffic: Traffic | null) => TlsOptions;

const under = (base: string | undefined, path: string): string =>
  base === undefined || path.startsWith("/") ? path : `${base}/${path}`;

/** `words` are the parameters of the line. Each `crt` names a file or a directory, and the first certificate is the default. */
export function bindTlsOf(
  words: readonly string[],
  settings: ProxySettings,
  { files, machine }: ToolContext,
): BindTls {
  const given = parametersOf(words);
  const paths = words
    .filter((_, i) => words[i - 1] === "crt")
    .map((path) => under(settings.global("crt-base"), path));
  const certificates = (paths.length > 0 ? paths : [given.get("crt-list") ?? `of ${settings.section.name}`])
    .flatMap((path) => {
      const inside = filesBelow(files, path).filter((name) => !/\.(?:key|ocsp|issuer)$/.test(name));
      return inside.length > 0 ? inside.sort() : path;
    })
    .map((source) => {
      const chain = files.get(source);
      return loadCertificate(machine, { source, chain, key: files.get(`${source}.key`) ?? chain, names: [] });
    });
  const fallback =
    certificates.find(({ names }) => names.length === 0) ??
    (given.has("strict-sni") ? "unrecognizedName" : certificates[0]);
  return (serverName) =>
    given.get("verify") === "required"
      ? "certificateRequired"
      : (certificateFor(certificates, serverName) ?? fallback);
}

/** A sample that is not modelled leaves the connections to its server undecided. */
function sniOf(text: string, kernel: Kernel): Sample {
  try {
    return sampleOf(text);
  } catch (error) {
    if (!(error instanceof NotModelledError)) throw error;
    const meetings = kernel.noteIfMet(error.what, "no server name is sent", "any", realRemedy("haproxy"));
    return () => void meetings.meet();
  }
}

/** Returns null if the server must be verified but has no `ca-file`. */
export function serverTlsOf(
  given: ReadonlyMap<string, string>,
  settings: ProxySettings,
  { files, machine }: ToolContext,
): ServerTls | null {
  const verifies = (given.get("verify") ?? settings.global("ssl-server-verify")) !== "none";
  const file = given.get("ca-file");
  if (verifies && file === undefined) return null;
  const roots = certificatesIn(file && files.get(under(settings.global("ca-base"), file)));
  const sni = sniOf(given.get("sni") ?? "str()", machine.kernel);
  return (traffic) => {
    const serverName = (traffic === null ? given.get("check-sni") : sni(traffic)) ?? "";
    return { host: serverName || (given.get("verifyhost") ?? ""), serverName, verifies, roots };
  };
}
