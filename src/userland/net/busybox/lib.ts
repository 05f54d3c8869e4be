/** Number parsing and name resolution shared by busybox applets (libbb/xatonum.c, xconnect.c). */

import { type FamilyHint, familyOption, getAddrInfo, withResolveError } from "../../../host/dns/resolver.ts";
import { bareHost } from "../../../host/host-text.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { UsageError } from "../../../util/errors.ts";

/** Parses an unsigned integer, or throws the applet's error. */
export function busyboxNumber(applet: string, text: string): number {
  if (!/^\d+$/.test(text)) throw new UsageError(`${applet}: invalid number '${text}'`, 1);
  return Number(text);
}

/** Resolves a host to its preferred address, as in Alpine's build. */
export function* busyboxAddress(
  applet: string,
  host: string,
  process: Process,
  family: FamilyHint = 0,
): Coroutine<number> {
  const lookup = getAddrInfo(process, bareHost(host), familyOption(process.ns, family));
  return (yield* withResolveError(lookup, () => new UsageError(`${applet}: bad address '${host}'`, 1)))[0];
}
