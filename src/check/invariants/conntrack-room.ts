/** Finds conntrack tables that ordinary use fills. The few exchanges of a check can fit into one. */

import { conntrackOf } from "../../engine/netfilter/conntrack/conntrack-net.ts";
import { fault } from "../../inspect/failure/failure.ts";
import { localFinding } from "../../inspect/failure/mismatch.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { remedy, sysctl } from "../../inspect/fix/remedy.ts";
import type { Lab } from "../../lab/lab.ts";
import type { Finding } from "../duties/finding.ts";

const LIMIT = "net.netfilter.nf_conntrack_max";
const TIME_WAIT = "net.netfilter.nf_conntrack_tcp_timeout_time_wait";
/** The default of Linux with more than 4 GB of memory. */
const USUAL_LIMIT = 262_144;

/** Returns the nodes whose table overflows at one connection per second, unless `known` has them. */
export const checkConntrackRoom = (lab: Lab, known: readonly Finding[]): Finding[] =>
  lab.orchestrators.nodes().flatMap(({ name, machine: { hostNs } }) => {
    const { max } = conntrackOf(hostNs).limits;
    const keptSec = Number(hostNs.sysctl.get(TIME_WAIT));
    const isKnown = known.some(({ cause }) => cause.code === "conntrack-full" && cause.machine === name);
    if (max === 0 || max >= keptSec || isKnown) return [];
    const message = `${name} has ${LIMIT} = ${max}. A closed connection keeps its entry for ${keptSec} s, so one connection per second fills the table`;
    const remedies = [remedy(sysctl(name, LIMIT, USUAL_LIMIT))];
    const cause = fault("conntrack-full", objectAt(name, "parameter", LIMIT), message, remedies);
    return localFinding("the kernel drops new connections once its conntrack table is full", cause);
  });
