/**
 * The cgroup match (libxt_cgroup.c, net/netfilter/xt_cgroup.c). Every emulated socket has net_cls class 0 and
 * is in the root cgroup.
 */

import type { NetNs } from "../../../core/net-ns.ts";
import type { Meetings } from "../../../core/notes.ts";
import { numberOption, quoteArg, truncateBytes } from "../../../libxtables/values.ts";
import { FWD, forbidHooks, PRE, rejectRule } from "../checks.ts";
import { MATCH_NO, matchIf, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface CgroupMatch {
  readonly name: "cgroup";
  /** The kernel requires exactly one of `classId` and `path`. */
  readonly classId: number | null;
  readonly path: string | null;
  readonly invert: boolean;
}

const MAX_PATH = 511;
const ROOT_PATH = /^\/*$/;

const noteCgroup = (path: string, { kernel }: NetNs): Meetings =>
  kernel.noteIfMet(`the cgroup ${path} in an iptables rule`, "every socket is in the root cgroup", "any");

export const CGROUP: XtMatch<CgroupMatch> = {
  name: "cgroup",
  family: "both",
  options: [
    { name: "path", arg: true, invert: true },
    { name: "cgroup", arg: true, invert: true },
  ],
  init: () => ({ name: "cgroup", classId: null, path: null, invert: false }),
  parse: (opt) =>
    opt.name === "path"
      ? { path: truncateBytes(opt.value, MAX_PATH), invert: opt.invert }
      : { classId: numberOption("cgroup", opt, 0, 0xffffffff), invert: opt.invert },
  pure: true,
  cacheable: true,
  reads: () => "path",
  save: ({ classId, path, invert }) =>
    (path === null ? "" : `${not(invert)} --path ${quoteArg(path)}`) +
    (classId === null ? "" : `${not(invert)} --cgroup ${classId}`),
  print: ({ classId, path, invert }) => {
    const sign = invert ? "! " : "";
    return ` cgroup${path === null ? "" : ` ${sign}${path}`}${classId === null ? "" : ` ${sign}${classId}`}`;
  },
  check: ({ classId, path }, ctx) => {
    if ((classId === null) === (path === null)) rejectRule("cgroup");
    forbidHooks(ctx, PRE | FWD, "cgroup");
  },
  start: ({ path }, ns) => {
    if (path !== null && !ROOT_PATH.test(path)) noteCgroup(path, ns);
  },
  run: ({ classId, path, invert }) => {
    const all = path === null ? classId === 0 : ROOT_PATH.test(path);
    const result = matchIf(all !== invert);
    return ({ sk }, ns) => {
      if (sk === null) return MATCH_NO;
      if (path !== null && !all) noteCgroup(path, ns).meet();
      return result;
    };
  },
};
