/** The variables and format of curl's -w (tool_writeout.c). */

import { pem } from "../../../host/tls/certificate.ts";
import type { WebCertificate } from "../../../host/tls/trust.ts";
import type { Progress } from "./progress.ts";

/**
 * The output and statistics of one transfer. Times are in ns from its start, and 0 if the phase was not
 * reached.
 */
export class Transfer {
  status: number = 0;
  /** The -v and progress output that precedes the body. */
  before: string = "";
  stdout: string = "";
  stderr: string = "";
  httpCode: number = 0;
  size: number = 0;
  startNs: number;
  lookupNs: number = 0;
  connectNs: number = 0;
  handshakeNs: number = 0;
  /** The result of the certificate's verification, as OpenSSL numbers it. */
  verifyResult: number = 0;
  certificates: readonly WebCertificate[] = [];
  requestNs: number = 0;
  firstNs: number = 0;
  endNs: number = 0;
  remoteIp: string = "";
  remotePort: number = 0;
  localIp: string = "";
  localPort: number = 0;
  url: string;
  /** The URL with scheme and path filled in. */
  fullUrl: string;
  error: string = "";
  method: string = "GET";
  requestBytes: number = 0;
  uploadBytes: number = 0;
  /** Status line and headers of the last response (`head`) and of all responses (`heads`). */
  head: string = "";
  heads: string = "";
  redirects: number = 0;
  /** The redirect target that was not followed. */
  redirectUrl: string = "";
  connects: number = 0;
  /** Releases the transfer's connection. */
  end: () => void = () => {};
  output: string;
  readonly progress: Progress;
  /** The -v lines for body data that does not go to a terminal. */
  pieces: string = "";
  /** Index among the command's URLs, from 0. */
  index: number;

  constructor(url: string, startNs: number, output: string, index: number, progress: Progress) {
    this.url = url;
    this.fullUrl = url;
    this.startNs = startNs;
    this.output = output;
    this.index = index;
    this.progress = progress;
  }
}

/** A time that keeps all six decimals, also in JSON. */
class Seconds {
  readonly text: string;
  constructor(ns: number) {
    this.text = (ns / 1e9).toFixed(6);
  }
}

type Value = string | number | null | Seconds;

const headerOf = (head: string, name: string): string | null =>
  new RegExp(`^${name}:[ \\t]*(.*?)\\r$`, "im").exec(head)?.[1] ?? null;

/** Returns the variables in the order of %{json}. */
function valuesOf(t: Transfer): ReadonlyMap<string, Value> {
  const isConnected = t.remoteIp !== "";
  const speed = (bytes: number) => (t.endNs === 0 ? 0 : Math.floor((bytes * 1e9) / t.endNs));
  return new Map<string, Value>([
    ["certs", t.certificates.map(({ bytes }) => pem("CERTIFICATE", bytes)).join("")],
    ["content_type", headerOf(t.head, "content-type")],
    ["errormsg", t.error || null],
    ["exitcode", t.status],
    ["filename_effective", t.output || null],
    ["ftp_entry_path", null],
    ["http_code", t.httpCode],
    ["http_connect", 0],
    ["http_version", /^HTTP\/([\d.]+)/.exec(t.head)?.[1].replace(/\.0$/, "") ?? "0"],
    ["local_ip", t.localIp],
    ["local_port", t.localPort],
    ["method", t.method],
    ["num_certs", t.certificates.length],
    ["num_connects", t.connects],
    ["num_headers", Math.max(0, t.head.split("\r\n").length - 3)],
    ["num_redirects", t.redirects],
    ["proxy_ssl_verify_result", 0],
    ["redirect_url", t.redirectUrl || null],
    ["referer", null],
    ["remote_ip", t.remoteIp],
    ["remote_port", t.remotePort],
    ["response_code", t.httpCode],
    ["scheme", isConnected ? t.fullUrl.split(":")[0].toUpperCase() : null],
    ["size_download", t.size],
    ["size_header", t.heads.length],
    ["size_request", t.requestBytes],
    ["size_upload", t.uploadBytes],
    ["speed_download", speed(t.size)],
    ["speed_upload", speed(t.uploadBytes)],
    ["ssl_verify_result", t.verifyResult],
    ["time_appconnect", new Seconds(t.handshakeNs)],
    ["time_connect", new Seconds(t.connectNs)],
    ["time_namelookup", new Seconds(t.lookupNs)],
    ["time_pretransfer", new Seconds(t.requestNs)],
    ["time_redirect", new Seconds(0)],
    ["time_starttransfer", new Seconds(t.firstNs)],
    ["time_total", new Seconds(t.endNs)],
    ["url", t.url],
    ["url_effective", t.fullUrl],
    ["urlnum", t.index],
  ]);
}

function plain(name: string, value: Value): string {
  if (value instanceof Seconds) return value.text;
  if (/^(?:http_code|response_code|http_connect)$/.test(name)) return String(value).padStart(3, "0");
  return value === null ? "" : String(value);
}

function json(values: ReadonlyMap<string, Value>, version: string): string {
  const members = [...values].map(
    ([name, value]) => `"${name}":${value instanceof Seconds ? value.text : JSON.stringify(value)}`,
  );
  return `{${members.join(",")},"curl_version":"libcurl/${version}"}`;
}

/** Formats %{header_json}: lowercase header names, each with a list of values. */
function headerJson(head: string): string {
  const found = new Map<string, string[]>();
  for (const [, name, value] of head.matchAll(/^([^:\r\n]+):[ \t]*(.*?)\r$/gm))
    found.getOrInsert(name.toLowerCase(), []).push(value);
  return `{${[...found].map(([name, all]) => `"${name}":${JSON.stringify(all)}`).join(",\n")}\n}`;
}

const ESCAPES: Readonly<Record<string, string>> = { n: "\n", t: "\t", r: "\r" };

/** Expands `format` for a transfer into stdout and stderr text. */
export function writeOut(format: string, t: Transfer, version: string): { stdout: string; stderr: string } {
  const values = valuesOf(t);
  const texts = { stdout: "", stderr: "" };
  let to: keyof typeof texts = "stdout";
  const token = /%%|%\{([^}]*)\}|%header\{([^}]*)\}|\\([ntr])|./gs;
  for (const [whole, name, header, letter] of format.matchAll(token)) {
    if (letter !== undefined) texts[to] += ESCAPES[letter];
    else if (header !== undefined) texts[to] += headerOf(t.head, header) ?? "";
    else if (whole === "%%") texts[to] += "%";
    else if (name === undefined) texts[to] += whole;
    else if (name === "stdout" || name === "stderr") to = name;
    else if (name === "onerror") {
      if (t.status === 0) break;
    } else if (name === "json") texts[to] += json(values, version);
    else if (name === "header_json") texts[to] += headerJson(t.head);
    else if (values.has(name)) texts[to] += plain(name, values.get(name)!);
    else texts.stderr += `curl: unknown --write-out variable: '${name}'\n`;
  }
  return texts;
}
