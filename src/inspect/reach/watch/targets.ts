/** Makes each target report what it reads. A target without a declaration makes its rows approximate. */

import { NF_ACCEPT, NF_DROP, NF_INET_PRE_ROUTING } from "../../../engine/core/hooks.ts";
import type { Skb } from "../../../engine/core/skb.ts";
import { ctOf } from "../../../engine/netfilter/conntrack/conntrack-net.ts";
import { manipOf } from "../../../engine/netfilter/nat/nat.ts";
import {
  NF_NAT_MANIP_SRC,
  NF_NAT_RANGE_MAP_IPS,
  NF_NAT_RANGE_PROTO_OFFSET,
  NF_NAT_RANGE_PROTO_RANDOM_ALL,
  NF_NAT_RANGE_PROTO_SPECIFIED,
} from "../../../engine/netfilter/nat/nat-range.ts";
import { type TargetFn, XT_CONTINUE } from "../../../engine/netfilter/xt/extension.ts";
import { targetOf } from "../../../engine/netfilter/xt/find.ts";
import { type CompiledTarget, compileXtTarget } from "../../../engine/netfilter/xt/run.ts";
import { type NatTarget, withNatHandles } from "../../../engine/netfilter/xt/target/nat.ts";
import type { ExtensionTarget } from "../../../engine/netfilter/xt/targets.ts";
import { distance, ipNumber, ipOfNumber, plus } from "../../../engine/wire/ip-number.ts";
import { DESTINATION, MAX_PORT, PORT, type Range, SOURCE, SOURCE_PORT } from "../../../lab/rules/ranges.ts";
import { noteBypass } from "./bypass.ts";
import { fieldOf, type Watcher } from "./watcher.ts";

/** Reports whether a probe skips a target. An element that one probe added to a set would ban the next. */
export const isSkipped = (spec: ExtensionTarget): boolean =>
  spec.name === "SET" ? spec.map === null : targetOf(spec).onlyLogs === true;

/** The largest range of addresses or ports whose members are all tried. */
const MAX_TRIED = 64;

/** Returns one member of a range that a hash or the PRNG picks from, or null to leave that to the target. */
function chooseFrom(watcher: Watcher, skb: Skb, [first, last]: Range, cause: string): number | null {
  const count = distance(first, last) + 1;
  if (count > 0 && count <= MAX_TRIED) return ipOfNumber(plus(first, watcher.choose(count)));
  watcher.approximate(skb, cause);
  return null;
}

/** Reports what a NAT target reads, and returns the target with its choices made. */
function decideNat(watcher: Watcher, skb: Skb, spec: NatTarget, side: number): NatTarget {
  const { name, flags, minAddr, maxAddr, minPort, maxPort } = spec;
  const addresses: Range = [ipNumber(minAddr), ipNumber(maxAddr)];
  let decided = spec;
  if (name === "NETMAP" && minAddr !== maxAddr)
    watcher.packets.shift(watcher.variableOf(skb, side), addresses);
  else if ((flags & NF_NAT_RANGE_MAP_IPS) !== 0) {
    // A packet that already has the new address does not count as translated.
    const isKept = watcher.split(skb, [{ field: side, set: addresses }]) && side === SOURCE;
    const isHashed = [SOURCE, DESTINATION].some((field) => watcher.variableOf(skb, field) >= 0);
    if (minAddr !== maxAddr && isHashed && !isKept) {
      const addr = chooseFrom(watcher, skb, addresses, "hash");
      if (addr !== null) decided = { ...spec, minAddr: addr, maxAddr: addr };
      watcher.hashes.add("hash");
    }
  }
  if ((flags & NF_NAT_RANGE_PROTO_OFFSET) !== 0) watcher.pin(skb, PORT);
  else if ((flags & NF_NAT_RANGE_PROTO_SPECIFIED) !== 0) {
    const isInRange = watcher.split(skb, [{ field: side + SOURCE_PORT, set: [minPort, maxPort] }]);
    if (side === SOURCE || (isInRange && (flags & NF_NAT_RANGE_PROTO_RANDOM_ALL) === 0)) return decided;
    const port = chooseFrom(watcher, skb, [minPort, maxPort], "random port");
    if (port !== null && minPort !== maxPort) decided = { ...decided, minPort: port, maxPort: port };
  }
  return decided;
}

function watchNat(watcher: Watcher, spec: NatTarget, run: TargetFn): TargetFn {
  return (skb, ns, hook, inDev, outDev) => {
    const conn = ctOf(skb);
    if (conn === null || !watcher.follows(skb)) return run(skb, ns, hook, inDev, outDev);
    if (hook === NF_INET_PRE_ROUTING) noteBypass(watcher, ns, skb, inDev);
    const isSource = manipOf(hook) === NF_NAT_MANIP_SRC;
    const decided = decideNat(watcher, skb, spec, isSource ? SOURCE : DESTINATION);
    const verdict = (decided === spec ? run : compileXtTarget(decided).run)(skb, ns, hook, inDev, outDev);
    const port = fieldOf(skb, SOURCE_PORT);
    if (isSource && conn.replDport !== port && conn.origSport === port) {
      const isSpecified = (spec.flags & NF_NAT_RANGE_PROTO_SPECIFIED) !== 0;
      // Without a range, a privileged port stays privileged.
      const isHigh = !isSpecified && watcher.split(skb, [{ field: SOURCE_PORT, set: [1024, MAX_PORT] }]);
      const range: Range = isSpecified ? [spec.minPort, spec.maxPort] : isHigh ? [1024, MAX_PORT] : [1, 1023];
      watcher.attempt.randomPorts.set(conn.replDport, range);
    }
    return verdict;
  };
}

function watchedRun(watcher: Watcher, { spec, run }: CompiledTarget): TargetFn {
  if (targetOf(spec).reads?.(spec) === "path") return run;
  if (isSkipped(spec)) return () => XT_CONTINUE;
  if ("minAddr" in spec) return watchNat(watcher, withNatHandles(spec), run);
  // A reset or an ICMP error would confirm or end conntrack entries, which later packets would meet.
  if (spec.name === "REJECT")
    return (skb) => {
      if (!watcher.isMuted && watcher.follows(skb)) watcher.attempt.rejected.add(skb.trace!);
      return NF_DROP;
    };
  return (skb, ...rest) => {
    watcher.approximate(skb, spec.name);
    return watcher.isMuted ? NF_ACCEPT : run(skb, ...rest);
  };
}

/** Returns a target that also reports what it reads. */
export const watchTarget = (watcher: Watcher, target: CompiledTarget): CompiledTarget => ({
  ...target,
  run: watchedRun(watcher, target),
});
