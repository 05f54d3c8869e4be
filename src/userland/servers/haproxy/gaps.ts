/** Notes the keywords that are not modelled, and decides which traffic meets them. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import { inNetwork } from "../../../host/host-text.ts";
import { headerOf } from "../../../host/http/http-message.ts";
import { bytesOf, type Condition, type Gap, headBytes, noteGap, RateWatch } from "../gaps.ts";
import { realRemedy } from "../replaceable.ts";
import { type Section, timeOf } from "./config.ts";
import { type CounterLimit, counterLimitsIn, periodOf } from "./counters.ts";
import type { ProxySettings } from "./proxy-settings.ts";
import type { Traffic } from "./samples.ts";
import { HAPROXY_SUPPORT, type Use, usesOf } from "./support.ts";

/** A connection or request in a section. It has the facts that are known at its stage. */
export interface Visit extends Pick<Traffic, "ends" | "request"> {
  /** For a new connection, the numbers of open ones, including itself. */
  readonly open?: { readonly process: number; readonly frontend: number };
  /** The number of connections of the chosen server, including this one. */
  readonly serverConnections?: number;
  /** How long ago the chosen server came back up. */
  readonly serverUpNs?: number;
  /** True if the chosen server has answered a ClientHello without TLS. */
  readonly ignoresHello?: boolean;
}

/** `rulesOf` notes these lines, because it knows their conditions. */
const RULE = /^(?:http-request|tcp-request content) /;

/** `serversOf` notes this key, because it has no effect on a server with an address. */
const RESOLVERS = "server resolvers";

const REMEDY = realRemedy("haproxy");
const OTHER_CHECKS = ["ldap-check", "mysql-check", "pgsql-check", "redis-check", "smtpchk"];
/** The default of `tune.maxrewrite`, and as much again for the buffer's own structures. */
const RESERVED_BYTES = 2048;

const header = ({ request }: Visit, name: string): string => headerOf(request?.headers ?? [], name) ?? "";

/** A limit of 0 is none, and one that is not a number counts as reached. */
const exceeds = (count: number | undefined, limit: string): boolean =>
  count !== undefined && limit !== "0" && !(count <= Number(limit));

export class Gaps {
  /** The gaps of the `global` section, and of the others that are no proxies. */
  private readonly everywhere: Gap<Visit>[];
  private readonly ns: NetNs;
  private readonly rates: RateWatch;

  constructor(sections: readonly Section[], ns: NetNs) {
    this.ns = ns;
    this.rates = new RateWatch(ns.kernel.sim);
    this.everywhere = sections
      .filter(({ kind }) => kind === "global" || kind === "other")
      .flatMap((section) => this.usesIn(section))
      .flatMap((use) => this.note(use, null));
    // Any section can feed a table, so all traffic counts.
    const limits = sections.flatMap(({ lines }) => lines).flatMap(({ tokens }) => counterLimitsIn(tokens));
    for (const limit of limits) {
      const reaches = this.counterCondition(limit, periodOf(limit.counter, sections));
      const shortfall = { instead: "the limit is never reached", effect: "any" } as const;
      this.everywhere.push(...noteGap(ns, `\`${limit.text}\` of haproxy`, shortfall, reaches, REMEDY));
    }
  }

  /** Returns the gaps of a frontend or backend, with those that it inherits. */
  of(settings: ProxySettings): Gap<Visit>[] {
    const uses = settings.sections.flatMap((section) => this.usesIn(section));
    const isOverridden = ([key, value]: Use): boolean =>
      (key === "maxconn" && value !== settings.value(key)) ||
      (key.startsWith("balance ") && !`balance ${settings.value("balance")}`.startsWith(key));
    const own = uses.filter((use) => !RULE.test(use[0]) && !isOverridden(use) && use[0] !== RESOLVERS);
    if (settings.value("mode") === "http" && settings.hasOption(...OTHER_CHECKS))
      own.push(["a check of another protocol in mode http"]);
    return [...this.everywhere, ...own.flatMap((use) => this.note(use, settings))];
  }

  /** `settings` is null outside a frontend or backend. */
  note(use: Use, settings: ProxySettings | null): Gap<Visit>[] {
    const shortfall = HAPROXY_SUPPORT.shortfall(use[0]);
    if (shortfall === null) return [];
    return noteGap(this.ns, `\`${use[0]}\` of haproxy`, shortfall, this.conditionOf(use, settings), REMEDY);
  }

  private counterCondition({ counter, allowed }: CounterLimit, periodNs: number): Condition<Visit> {
    if (counter === "conn_cur") return ({ open }) => open !== undefined && open.process > allowed;
    const rates = new RateWatch(this.ns.kernel.sim);
    const counted = new WeakSet<object>();
    return ({ open, request }) => {
      const event = counter.startsWith("http_") ? request : open;
      if (event == null || counted.has(event)) return false;
      counted.add(event);
      return rates.exceedsCount(counter, allowed, periodNs);
    };
  }

  private usesIn({ kind, lines }: Section): Use[] {
    return lines.flatMap(({ tokens }): Use[] => {
      if (kind !== "other") {
        const uses = usesOf(tokens, this.ns.kernel.hasIpv6);
        return /\bsource \S*:\d+-\d+/.test(tokens.join(" ")) ? [...uses, ["a range of source ports"]] : uses;
      }
      // The rest of these sections takes effect only through a keyword of a frontend or backend.
      if (tokens[0] === "command") return [["command"]];
      return /^(?:bind|dgram-bind|peer)$/.test(tokens[0])
        ? [["a port of a peers or log-forward section"]]
        : [];
    });
  }

  private conditionOf([key, value = ""]: Use, settings: ProxySettings | null): Condition<Visit> | undefined {
    const asksFor =
      (uri: string | undefined): Condition<Visit> =>
      ({ request }) =>
        uri !== undefined && request?.startLine[1].startsWith(uri) === true;
    switch (key) {
      case "maxconn":
      case "maxsslconn":
      case "bind maxconn":
        return ({ open }) => exceeds(settings === null ? open?.process : open?.frontend, value);
      case "server maxconn":
      case "server minconn":
        return ({ serverConnections }) => exceeds(serverConnections, value);
      case "server slowstart":
        return ({ serverUpNs = Infinity }) => serverUpNs < timeOf(value);
      case "option ssl-hello-chk":
        return ({ ignoresHello }) => ignoresHello === true;
      case "maxconnrate":
      case "maxsessrate":
      case "maxsslrate":
      case "rate-limit": {
        const limit = Number(value);
        const bucket = `${key} ${settings?.section.name}`;
        return ({ open }) => open !== undefined && limit !== 0 && this.rates.exceedsCount(bucket, limit, SEC);
      }
      case "tune.bufsize":
        return ({ request }) => request != null && !(headBytes(request) + RESERVED_BYTES <= bytesOf(value));
      case "tune.http.maxhdr":
        return ({ request }) => exceeds(request?.headers.length, value);
      case "balance hash":
      case "balance hdr":
      case "balance rdp-cookie":
      case "balance uri":
      case "balance url_param":
      case "stick":
        return () => settings?.lines("server").length !== 1 || settings.lines("server-template").length > 0;
      case "stats auth":
      case "stats http-request":
        return asksFor(settings?.statsUri);
      case "monitor":
      case "monitor-uri":
        return asksFor(settings?.value("monitor-uri"));
      case "cookie":
        return (visit) => header(visit, "cookie").includes(`${value}=`);
      case "option forwardfor except":
        return ({ ends }) => inNetwork(value, ends.daddr);
      case "option forwardfor header":
        return () => value.toLowerCase() !== "x-forwarded-for";
      case "option forwardfor if-none":
        return (visit) => header(visit, "x-forwarded-for") !== "";
      default:
        return undefined;
    }
  }
}
