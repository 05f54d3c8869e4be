/** IPVS keeps a client on a real server that was taken out of service. */

import { connList, serviceList } from "../../engine/ctl/ipvs.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { namespaceOf } from "../../lab/network/underlay.ts";
import { placeText } from "../../util/place-text.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { parameterObject } from "../failure/object.ts";
import { remedy, sysctl } from "../fix/remedy.ts";

export const EXPIRE_CONNECTIONS = "net.ipv4.vs.expire_nodest_conn";
const EXPIRE_TEMPLATES = "net.ipv4.vs.expire_quiescent_template";

/** Docker's load balancers have their own namespaces, and their own detector. */
export function removedServerFault({ reason, ns, machine }: Failure): Fault | null {
  if (reason !== "IPVS_DEST_GONE" || ns?.name !== "host" || ns.sysctl.get(EXPIRE_CONNECTIONS) !== "0")
    return null;
  const message = `IPVS on ${machine} keeps the connection on a real server that was removed (${EXPIRE_CONNECTIONS} is 0)`;
  return fault("no-backend", parameterObject(ns, EXPIRE_CONNECTIONS), message, [
    remedy(sysctl(ns, EXPIRE_CONNECTIONS, 1)),
  ]);
}

/** Finds that persistence sent a failed first packet to a server of weight 0, although another server is in service. */
export function drainedServerFault({ lab, request }: Failure): Fault | null {
  if (request.fate.kind === "arrived") return null;
  for (const hop of request.hops) {
    const ns = namespaceOf(lab, hop.machine, hop.netns);
    const isBalanced = hop.decisions.some(({ kind }) => kind === "ipvs");
    if (ns === undefined || !isBalanced || ns.sysctl.get(EXPIRE_TEMPLATES) !== "0") continue;
    const { src, sport, dst, dport } = hop.before;
    const service = serviceList(ns).find(({ key }) => formatIp(key.addr) === dst && key.port === dport);
    if (!service?.options.persistentSec || service.dests.every(({ weight }) => weight === 0)) continue;
    const conn = connList(ns).find(({ caddr, cport }) => cport === sport && formatIp(caddr) === src);
    const server = service.dests.find(({ addr, port }) => addr === conn?.daddr && port === conn.dport);
    if (server?.weight !== 0) continue;
    const message = `IPVS persistence on ${placeText(hop)} keeps the client on the real server ${formatIp(server.addr)}, which has weight 0 (${EXPIRE_TEMPLATES} is 0)`;
    return fault("no-backend", parameterObject(ns, EXPIRE_TEMPLATES), message, [
      remedy(sysctl(ns, EXPIRE_TEMPLATES, 1)),
    ]);
  }
  return null;
}
