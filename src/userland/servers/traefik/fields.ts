/** The field names of Traefik 2 and 3, for the sections in which it is known which others it rejects. */
import { entriesAt, type Tree } from "./tree.ts";

/** The fields of each section, by a pattern for its path. */
type Fields = readonly (readonly [section: RegExp, names: string])[];

export const FLAG_FIELDS: Fields = [
  [
    /^$/,
    `accesslog api certificatesresolvers configfile core entrypoints experimental global hostresolver hub log metrics ocsp
    pilot ping providers serverstransport spiffe tcpserverstransport tracing`,
  ],
];

/** Nested static options. Releases add to these sections, so an unknown name is not certain to be an error. */
export const OPTION_FIELDS: Fields = [
  [
    /^\.entrypoints\.[^.]+$/,
    `address allowacmebypass asdefault forwardedheaders http http2 http3 observability proxyprotocol reuseport transport udp`,
  ],
  [
    /^\.entrypoints\.[^.]+\.http$/,
    "encodedcharacters encodequerysemicolons maxheaderbytes middlewares redirections sanitizepath tls",
  ],
  [/^\.entrypoints\.[^.]+\.http\.tls$/, "certresolver domains options"],
  [/^\.entrypoints\.[^.]+\.http\.redirections$/, "entrypoint"],
  [/^\.entrypoints\.[^.]+\.http\.redirections\.entrypoint$/, "permanent priority scheme to"],
  [/^\.entrypoints\.[^.]+\.forwardedheaders$/, "connection insecure notappendxforwardedfor trustedips"],
  [/^\.entrypoints\.[^.]+\.proxyprotocol$/, "insecure trustedips"],
  [/^\.certificatesresolvers\.[^.]+$/, "acme tailscale"],
  [
    /^\.certificatesresolvers\.[^.]+\.acme$/,
    `cacertificates caserver caservername casystemcertpool certificatesduration certificatetimeout
    clientresponseheadertimeout clienttimeout disablecommonname dnschallenge eab email emailaddresses httpchallenge keytype
    preferredchain profile storage tlschallenge`,
  ],
  [/^\.certificatesresolvers\.[^.]+\.acme\.httpchallenge$/, "delay entrypoint"],
  [
    /^\.providers\.(?:docker|swarm)$/,
    `allowemptyservices constraints defaultrule endpoint exposedbydefault httpclienttimeout network password refreshseconds
    swarmmode swarmmoderefreshseconds tls usebindportip username watch`,
  ],
  [/^\.providers\.file$/, "debugloggeneratedtemplate directory filename watch"],
  [/^\.api$/, "basepath dashboard dashboardname debug disabledashboardad insecure"],
  [/^\.log$/, "compress filepath format level maxage maxbackups maxsize nocolor otlp"],
];

export const LABEL_FIELDS: Fields = [
  [/^\.(?:http|tcp|udp)$/, "middlewares routers serverstransports services"],
  [
    /^\.(?:http|tcp|udp)\.routers\.[^.]+$/,
    "entrypoints middlewares observability parentrefs priority rule rulesyntax service tls",
  ],
  [
    /^\.(?:http|tcp|udp)\.services\.[^.]+$/,
    "failover highestrandomweight loadbalancer middlewares mirroring weighted",
  ],
];

const INTEGER_LABEL =
  /\.(?:routers\.[^.]+\.priority|middlewares\.[^.]+\.(?:headers\.(?:stsseconds|accesscontrolmaxage)|ratelimit\.(?:average|burst)|retry\.attempts|inflightreq\.amount|buffering\.\w+bytes))$/;
const BOOLEAN_LABEL =
  /\.(?:loadbalancer\.passhostheader|tls\.passthrough|middlewares\.[^.]+\.(?:redirect\w+\.permanent|headers\.(?:stspreload|stsincludesubdomains|forcestsheader|framedeny|contenttypenosniff|browserxssfilter)))$/;

/** Returns Traefik's error for each label whose value does not have the type of its field. */
export function valueErrors(tree: Tree, path = ""): string[] {
  if (typeof tree !== "string")
    return entriesAt(tree).flatMap(([name, child]) => valueErrors(child, `${path}.${name}`));
  if (INTEGER_LABEL.test(path) && !/^[+-]?(?:\d+|0x[\da-f]+)$/i.test(tree))
    return [`strconv.ParseInt: parsing "${tree}": invalid syntax`];
  if (BOOLEAN_LABEL.test(path) && !/^(?:[01tTfF]|[tT]rue|TRUE|[fF]alse|FALSE)$/.test(tree))
    return [`strconv.ParseBool: parsing "${tree}": invalid syntax`];
  return [];
}

/** Returns Traefik's error for each unknown field. */
export function fieldErrors(tree: Tree, fields: Fields, path = ""): string[] {
  const known = fields.find(([section]) => section.test(path))?.[1].split(/\s+/);
  return entriesAt(tree).flatMap(([name, child]) =>
    known?.includes(name) === false
      ? `field not found, node: ${name || `.${entriesAt(child)[0]?.[0] ?? ""}`}`
      : fieldErrors(child, fields, `${path}.${name}`),
  );
}
