/** TLS towards clients and towards upstream servers (ngx_http_ssl_module.c, ngx_stream_ssl_module.c). */
import type { Machine } from "../../../host/machine.ts";
import type { TlsOptions } from "../../../host/tls/client.ts";
import { isOtherKey, loadCertificate, type ServerCertificate } from "../../../host/tls/server-certificate.ts";
import { certificatesIn } from "../../../host/tls/trust.ts";
import { nearest, own, type Scope, settingOf } from "./scope.ts";
import { type ConfigFiles, emerg } from "./syntax.ts";

const isOn = (scope: Scope, name: string): boolean => settingOf(scope, name, "off") === "on";
const read = (files: ConfigFiles, path: string): string | undefined =>
  files.read(path.startsWith("/") ? path : files.baseDir + path) ?? undefined;

/** Throws nginx's error if the default server of a TLS port has no certificate. */
export function checkCertificate(server: Scope): void {
  if (nearest(server, "ssl_certificate").length === 0 && !isOn(server, "ssl_reject_handshake"))
    throw emerg(
      'no "ssl_certificate" is defined for the "listen ... ssl" directive',
      own(server, "listen")[0].at,
    );
}

/**
 * Throws nginx's error if it could not load a certificate of a server with its key. A missing certificate is no error,
 * because it gets a stand-in.
 */
export function checkKeys(server: Scope, files: ConfigFiles): void {
  const keys = nearest(server, "ssl_certificate_key");
  for (const [i, { args, at }] of nearest(server, "ssl_certificate").entries()) {
    const [path, keyPath] = [args[0], keys.at(i)?.args[0]];
    if (keyPath === undefined)
      throw emerg(`no "ssl_certificate_key" is defined for certificate "${path}"`, at);
    // These are loaded for each handshake, or not from a file.
    if (/\$|^(?:data|engine|store):/.test(keyPath)) continue;
    const [chain = "", key] = [read(files, path), read(files, keyPath)];
    const [leaf] = certificatesIn(chain);
    if (chain.includes("PRIVATE KEY-----") && !chain.includes("CERTIFICATE-----"))
      throw emerg(`cannot load certificate "${path}": the file holds only a key`, at);
    if (leaf === undefined) continue;
    if (key === undefined || (key.includes("CERTIFICATE-----") && !key.includes("PRIVATE KEY-----")))
      throw emerg(
        `cannot load certificate key "${keyPath}": ${key === undefined ? "No such file or directory" : "the file holds only a certificate"}`,
        keys[i].at,
      );
    if (isOtherKey(leaf, key))
      throw emerg(`SSL_CTX_use_PrivateKey("${keyPath}") failed: key values mismatch`, keys[i].at);
  }
}

/** No client in a lab has a certificate. */
export const requiresClientCertificate = (server: Scope): boolean => isOn(server, "ssl_verify_client");

/**
 * Returns how a server answers a handshake, or undefined if it leaves that to the default server. A stand-in has the names
 * of all `servers` that use the same file.
 */
export function certificateOf(
  server: Scope,
  servers: readonly Scope[],
  files: ConfigFiles,
  machine: Machine,
): ServerCertificate | "unrecognizedName" | undefined {
  if (isOn(server, "ssl_reject_handshake")) return "unrecognizedName";
  const source = settingOf(server, "ssl_certificate", "");
  if (source === "") return undefined;
  const names = servers
    .filter((one) => settingOf(one, "ssl_certificate", "") === source)
    .flatMap((one) => own(one, "server_name").flatMap(({ args }) => args))
    .flatMap((name) => (name.startsWith(".") ? [name.slice(1), `*${name}`] : name));
  return loadCertificate(machine, {
    source,
    chain: read(files, source),
    key: read(files, settingOf(server, "ssl_certificate_key", "")),
    names: names.every((name) => /^(?:\*\.)?[a-z\d.-]+$/i.test(name)) ? [...new Set(names)] : [],
  });
}

/** Returns the settings for an upstream server. `name` is the value of `proxy_ssl_name`. */
export function upstreamTls(scope: Scope, name: string, files: ConfigFiles): TlsOptions {
  const host = name.replace(/:\d+$/, "");
  return {
    host,
    serverName: isOn(scope, "proxy_ssl_server_name") ? host : "",
    verifies: isOn(scope, "proxy_ssl_verify"),
    roots: nearest(scope, "proxy_ssl_trusted_certificate").flatMap(({ args }) =>
      certificatesIn(read(files, args[0])),
    ),
  };
}
