/** The connections of one probe, with the redirects that kubelet follows (pkg/probe/http). */

import { SEC } from "../../engine/sim/sim.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { asciiBytes } from "../../host/ascii.ts";
import { type HttpResponse, readResponse } from "../../host/http/client.ts";
import type { Coroutine, Process } from "../../host/process.ts";
import { closeSocket, sendTcp } from "../../host/socket.ts";
import { connectStream } from "../../host/tls/client.ts";
import { TlsError } from "../../host/tls/session.ts";
import { SysError, strerror } from "../../util/errors.ts";
import type { Probe } from "../api/schema.ts";

/** The CPU time for each part of a response. */
const READ_NS = 20_000;
const REDIRECTS = [301, 302, 303, 307, 308];
const MAX_REDIRECTS = 10;

/** One request of a probe. Its address is the same for all. */
interface Hop {
  readonly port: number;
  readonly isTls: boolean;
  readonly path: string;
  /** False after a redirect to an absolute URL, for which Go drops the probe's own Host header. */
  readonly keepsHost: boolean;
}

/** Returns the request that follows a redirect, or null if kubelet stops there, as it does for another host name. */
function redirected({ status, head }: HttpResponse, hop: Hop, address: number): Hop | null {
  const location = /^location: *([^\r#]*)/im.exec(head)?.[1];
  if (!REDIRECTS.includes(status) || !location) return null;
  const url = /^(https?:)?\/\/([^/:?]+)(?::(\d+))?(.*)/i.exec(location);
  if (url === null) {
    const base = location.startsWith("?") ? /^[^?]*/ : /^[^?]*\//;
    return { ...hop, path: location.startsWith("/") ? location : base.exec(hop.path)![0] + location };
  }
  const [, scheme, host, port, path] = url;
  if (host !== formatIp4(address)) return null;
  const isTls = scheme === undefined ? hop.isTls : scheme.toLowerCase() === "https:";
  return {
    port: Number(port ?? (isTls ? 443 : 80)),
    isTls,
    path: path.replace(/^\/?/, "/"),
    keepsHost: false,
  };
}

/** Returns the response, or null if the probe only connects. Throws SysError. */
function* request(
  process: Process,
  address: number,
  { port, isTls, path, keepsHost }: Hop,
  { httpGet }: Probe,
  deadlineNs: number,
): Coroutine<HttpResponse | string | null> {
  const timeoutNs = Math.max(0, deadlineNs - process.machine.kernel.sim.now);
  const tls = isTls ? { host: "", verifies: false } : undefined;
  const sk = yield* connectStream(process, address, port, { timeoutNs, noDelay: true, usesPins: false, tls });
  try {
    if (httpGet === undefined) return null;
    const defaults = {
      Host: `${formatIp4(address)}:${port}`,
      "User-Agent": "kube-probe/1.34",
      Accept: "*/*",
      Connection: "close",
    };
    const own = (httpGet.httpHeaders ?? []).filter(({ name }) => keepsHost || !/^host$/i.test(name));
    const headers = [...Object.entries(defaults), ...own.map(({ name, value }) => [name, value])];
    const lines = new Map(headers.map(([name, value]) => [name.toLowerCase(), `${name}: ${value}\r\n`]));
    yield* sendTcp(sk, asciiBytes(`GET ${path} HTTP/1.1\r\n${[...lines.values()].join("")}\r\n`));
    return yield* readResponse(
      { sk, deadlineNs, headNs: READ_NS, readNs: READ_NS, interim: "", pending: "" },
      false,
    );
  } finally {
    closeSocket(process, sk);
  }
}

/** Returns why the probe fails, or null. Throws the SysError of its first request. */
export function* sendProbe(
  process: Process,
  address: number,
  port: number,
  probe: Probe,
): Coroutine<string | null> {
  const deadlineNs = process.machine.kernel.sim.now + (probe.timeoutSeconds || 1) * SEC;
  const { scheme, path = "" } = probe.httpGet ?? {};
  let hop: Hop | null = { port, isTls: scheme === "HTTPS", path: path.replace(/^\/?/, "/"), keepsHost: true };
  for (let count = 0; hop !== null; count++) {
    if (count === MAX_REDIRECTS) return `stopped after ${MAX_REDIRECTS} redirects`;
    const after = count === 0 ? "" : ` after a redirect to port ${hop.port}`;
    try {
      const response: HttpResponse | string | null = yield* request(process, address, hop, probe, deadlineNs);
      if (response === null) return null;
      if (typeof response === "string") return `no response${after}`;
      if (response.status < 200 || response.status >= 400) return `status ${response.status}${after}`;
      hop = redirected(response, hop, address);
    } catch (error) {
      if (count === 0 || !(error instanceof SysError)) throw error;
      return `${errorText(error)}${after}`;
    }
  }
  return null;
}

export const errorText = (error: SysError): string =>
  error instanceof TlsError ? "the TLS handshake fails" : strerror(error.code).toLowerCase();
