/** Finds a request that works by sending it. This changes the lab, so the caller must discard it. */
import type { NetNs } from "../../engine/core/net-ns.ts";
import { formatIp, formatIpPort } from "../../engine/wire/ip-address.ts";
import { requestsOf } from "../../host/spans.ts";
import { isMade } from "../../lab/calls.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { PRIVATE_PORTS } from "../../lab/network/wire-packet.ts";
import { quotedWord } from "../../userland/shell/runtime/tracing.ts";
import { distinct } from "../../util/group-by.ts";
import { type OwnRequest, SYSTEM_PORTS } from "./candidates.ts";
import type { ExamplePath } from "./paths.ts";

/** The requests of the lab file that are tried on one port. */
const MAX_OWN_PAGES = 4;
/** Those that are tried for their calls. */
const MAX_CALLING_PAGES = 16;
const CURL_TIMEOUT = 28;

export interface Page {
  readonly url: string;
  /** The value of the Host header, if it differs from the URL's. */
  readonly host?: string | undefined;
}

export const isHttps = ({ url }: Page): boolean => url.startsWith("https:");

export function curlCommand(page: Page): string {
  const header = page.host === undefined ? [] : ["-H", `Host:${page.host}`];
  return ["curl", isHttps(page) ? "-fsSk" : "-fsS", "-m", "2", ...header, page.url].map(quotedWord).join(" ");
}

/** Returns a page that the server of a path delivers without an error. `host` overrides the Host header. */
export function workingPage(
  live: LiveLab,
  requests: readonly OwnRequest[],
  { from, target: { addr, port, protocol }, connects }: ExamplePath,
  host?: string,
): Page | undefined {
  if (!connects || protocol === "udp" || SYSTEM_PORTS.includes(port)) return undefined;
  const server = formatIpPort(addr, port);
  const own = requests.flatMap(({ url, host: header }): Page[] => {
    if (url?.port !== port) return [];
    const name = /^[a-z]/i.test(url.host) ? url.host : undefined;
    return [{ url: `${url.scheme}://${server}${url.path}`, host: host ?? header ?? name }];
  });
  const pages = [
    ...["http", "https"].map((scheme) => ({ url: `${scheme}://${server}/`, host })),
    ...distinct(own, curlCommand).slice(0, MAX_OWN_PAGES),
  ];
  return pages.find((page) => statusAt(live, from, curlCommand(page)) === 0);
}

/** Returns the first request of the lab file that leads to the most of its `calls`, unless none leads to any. */
export function callingRequest(
  live: LiveLab,
  requests: readonly OwnRequest[],
): { from: NetNs; page: Page } | undefined {
  const { sim, spec } = live.lab;
  if (!spec.calls?.some(isMade)) return undefined;
  const own = requests.toReversed().flatMap(({ from, url, host }) => {
    if (url === null || from?.name !== "host" || PRIVATE_PORTS.includes(url.port)) return [];
    return { from, page: { url: `${url.scheme}://${url.host}:${url.port}${url.path}`, host } };
  });
  const tried = distinct(own, ({ page }) => curlCommand(page))
    .slice(0, MAX_CALLING_PAGES)
    .map((request) => {
      const sinceNs = sim.now;
      const status = statusAt(live, request.from, curlCommand(request.page));
      const exchanges = requestsOf(sim, request.from.kernel.name, sinceNs).at(-1)?.exchanges ?? 0;
      // Many calls across a WAN outlast the trial.
      return { request, exchanges: status === 0 || status === CURL_TIMEOUT ? exchanges : 0 };
    });
  return tried.filter(({ exchanges }) => exchanges > 0).sort((a, b) => b.exchanges - a.exchanges)[0]?.request;
}

export const statusAt = (live: LiveLab, from: NetNs, command: string): number =>
  live.shell(from.kernel.name, command, from.name).status;

/** Returns a command line that calls the server of a path in its protocol. */
export function clientCommand(live: LiveLab, requests: readonly OwnRequest[], path: ExamplePath): string {
  const page = workingPage(live, requests, path);
  if (page !== undefined) return curlCommand(page);
  const { addr, port, protocol } = path.target;
  const client = protocol === "udp" ? "echo hello | nc -u" : "nc -zv";
  return `${client} -w 2 ${formatIp(addr)} ${port}`;
}
