/** The owner match (libxt_owner.c, net/netfilter/xt_owner.c) tests the owner of the sending socket. */
import type { Skb } from "../../../core/skb.ts";
import { leadingNumber } from "../../../libxtables/names.ts";
import { badValue, type ParsedOption, withOptionBit } from "../../../libxtables/options.ts";
import { GROUPS, USERS } from "../../../libxtables/users.ts";
import type { Sock } from "../../../socket/sock.ts";
import { FWD, forbidHooks, IN, PRE } from "../checks.ts";
import { matchIf, type XtMatch } from "../extension.ts";
import { not, type Range } from "../packet.ts";

export interface OwnerMatch {
  readonly name: "owner";
  /** A bit mask of the given options: UID, GID, SOCKET and OTHER_GROUPS. */
  readonly flags: number;
  readonly invert: number;
  readonly uids: Range;
  readonly gids: Range;
}

const UID = 1;
const GID = 2;
const SOCKET = 4;
const OTHER_GROUPS = 8;
const ID_MAX = 0xfffffffe;

/** Parses a name, `ID` or `ID-ID`. */
function idRange({ name, value }: ParsedOption, names: ReadonlyMap<string, number>): Range {
  const known = names.get(value);
  if (known !== undefined) return [known, known];
  const low = leadingNumber(value);
  if (low === null || low.value > ID_MAX) return badValue("owner", name, value);
  if (low.rest === "") return [low.value, low.value];
  const high = /^[-:]/.test(low.rest) ? leadingNumber(low.rest.slice(1)) : null;
  if (high === null || high.rest !== "" || high.value > ID_MAX) return badValue("owner", name, value);
  return [low.value, high.value];
}

function matches({ flags, invert, uids, gids }: OwnerMatch, skb: Skb): boolean {
  if (skb.sk === null) return (flags ^ invert) === 0;
  if ((flags & invert & SOCKET) !== 0) return false;
  const { uid, gid, groups } = (skb.sk as Sock).user;
  if ((flags & UID) !== 0 && within(uids, uid) === ((invert & UID) !== 0)) return false;
  if ((flags & GID) === 0) return true;
  const inGroup =
    within(gids, gid) || ((flags & OTHER_GROUPS) !== 0 && groups.some((id) => within(gids, id)));
  return inGroup !== ((invert & GID) !== 0);
}

const within = ([low, high]: Range, id: number): boolean => id >= low && id <= high;

function formatOptions(spec: OwnerMatch, texts: readonly string[], numeric: boolean): string {
  const { flags, invert, uids, gids } = spec;
  const id = ([low, high]: Range, names: ReadonlyMap<string, number>): string => {
    if (low !== high) return ` ${low}-${high}`;
    const known = numeric ? undefined : [...names].find((entry) => entry[1] === low);
    return ` ${known?.[0] ?? low}`;
  };
  const item = (bit: number, text: string, value = ""): string =>
    (flags & bit) === 0 ? "" : `${not((invert & bit) !== 0)} ${text}${value}`;
  return (
    item(SOCKET, texts[0]) +
    item(UID, texts[1], id(uids, USERS)) +
    item(GID, texts[2], id(gids, GROUPS)) +
    item(OTHER_GROUPS, texts[3])
  );
}

export const OWNER: XtMatch<OwnerMatch> = {
  name: "owner",
  family: "both",
  options: [
    { name: "uid-owner", arg: true, invert: true },
    { name: "gid-owner", arg: true, invert: true },
    { name: "socket-exists", arg: false, invert: true },
    { name: "suppl-groups", arg: false },
  ],
  noOptionError: "owner: At least one of --uid-owner, --gid-owner or --socket-exists is required",
  init: () => ({ name: "owner", flags: 0, invert: 0, uids: [0, 0], gids: [0, 0] }),
  parse: (opt, spec) => {
    const given = (bit: number) => withOptionBit(spec, bit, opt.invert);
    if (opt.name === "uid-owner") return { uids: idRange(opt, USERS), ...given(UID) };
    if (opt.name === "gid-owner") return { gids: idRange(opt, GROUPS), ...given(GID) };
    if (opt.name === "socket-exists") return given(SOCKET);
    if ((spec.flags & GID) === 0) badValue("owner", "suppl-groups", "you need to use --gid-owner first");
    return given(OTHER_GROUPS);
  },
  pure: true,
  cacheable: true,
  reads: () => "path",
  save: (spec) =>
    formatOptions(spec, ["--socket-exists", "--uid-owner", "--gid-owner", "--suppl-groups"], true),
  print: (spec, numeric) =>
    formatOptions(
      spec,
      ["owner socket exists", "owner UID match", "owner GID match", "incl. suppl. groups"],
      numeric,
    ),
  check: (_, ctx) => forbidHooks(ctx, PRE | IN | FWD, "owner"),
  run: (spec) => (skb) => matchIf(matches(spec, skb)),
};
