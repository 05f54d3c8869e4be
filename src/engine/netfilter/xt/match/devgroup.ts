/** The devgroup match (libxt_devgroup.c, net/netfilter/xt_devgroup.c). */
import type { NetDevice } from "../../../core/net-device.ts";
import type { ParsedOption } from "../../../libxtables/options.ts";
import { namedMaskOption, namedMaskText } from "../../../libxtables/values.ts";
import { IN, OUT, POST, PRE, rejectRule } from "../checks.ts";
import { matchIf, pathOnly, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

interface Group {
  readonly group: number;
  readonly mask: number;
  readonly invert: boolean;
}

export interface DevgroupMatch {
  readonly name: "devgroup";
  readonly src: Group | null;
  readonly dst: Group | null;
}

/** Names from /etc/iproute2/group. */
const NAMES = new Map([["default", 0]]);

function parse(opt: ParsedOption): Group {
  const [group, mask] = namedMaskOption("devgroup", opt, NAMES);
  return { group, mask, invert: opt.invert };
}

function matches(wanted: Group | null, dev: NetDevice | null): boolean {
  return wanted === null || (((wanted.group ^ (dev?.group ?? 0)) & wanted.mask) === 0) !== wanted.invert;
}

function formatOptions({ src, dst }: DevgroupMatch, prefix: string, names: typeof NAMES | null): string {
  const option = (name: string, wanted: Group | null): string =>
    wanted === null
      ? ""
      : `${not(wanted.invert)} ${prefix}${name} ${namedMaskText(wanted.group, wanted.mask, names)}`;
  return option("src-group", src) + option("dst-group", dst);
}

export const DEVGROUP: XtMatch<DevgroupMatch> = {
  name: "devgroup",
  family: "both",
  options: ["src-group", "dst-group"].map((name) => ({ name, arg: true, invert: true })),
  noOptionError: "devgroup match: You must specify either '--src-group' or '--dst-group'",
  init: () => ({ name: "devgroup", src: null, dst: null }),
  parse: (opt) => (opt.name === "src-group" ? { src: parse(opt) } : { dst: parse(opt) }),
  pure: true,
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "path",
  save: (spec) => formatOptions(spec, "--", NAMES),
  print: (spec, numeric) => formatOptions(spec, "", numeric ? null : NAMES),
  check: ({ src, dst }, { hooks }) => {
    const hidden = (src === null ? 0 : OUT | POST) | (dst === null ? 0 : PRE | IN);
    if ((hooks & hidden) !== 0) rejectRule("devgroup");
  },
  run:
    ({ src, dst }) =>
    (_skb, _ns, inDev, outDev) =>
      matchIf(matches(src, inDev) && matches(dst, outDev)),
};
