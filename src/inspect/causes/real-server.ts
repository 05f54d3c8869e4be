/** IPVS keeps a client on a real server that was taken out of service. */

import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { parameterObject } from "../failure/object.ts";
import { remedy, sysctl } from "../fix/remedy.ts";

export const EXPIRE_CONNECTIONS = "net.ipv4.vs.expire_nodest_conn";

/** Docker's load balancers have their own namespaces, and their own detector. */
export function removedServerFault({ reason, ns, machine }: Failure): Fault | null {
  if (reason !== "IPVS_DEST_GONE" || ns?.name !== "host" || ns.sysctl.get(EXPIRE_CONNECTIONS) !== "0")
    return null;
  const message = `IPVS on ${machine} keeps the connection on a real server that was removed (${EXPIRE_CONNECTIONS} is 0)`;
  return fault("no-backend", parameterObject(ns, EXPIRE_CONNECTIONS), message, [
    remedy(sysctl(ns, EXPIRE_CONNECTIONS, 1)),
  ]);
}
