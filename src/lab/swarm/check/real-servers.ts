/** Checks that each load balancer sends a service's requests to all of its tasks, and to nothing else. */

import { protoName } from "../../../engine/trace/comment.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { type Finding, skipped } from "../../check/finding.ts";
import { fault } from "../../diagnosis/failure.ts";
import { restoration, type Step, step } from "../../diagnosis/remedy.ts";
import type { Lab } from "../../lab.ts";
import type { Doubt } from "../../verdict.ts";
import { dockerRestart } from "../state.ts";
import type { Balancer, Frontend } from "./balancer.ts";
import type { IntendedNetwork, IntendedService } from "./intent.ts";
import type { Endpoint } from "./overlays.ts";

export const frontendText = (frontend: Frontend, { name }: IntendedService): string =>
  typeof frontend === "number"
    ? `the VIP ${formatIp(frontend)} of ${name}`
    : `the port ${frontend.port}/${protoName(frontend.proto)} of ${name}`;

/** `problem` follows the name of the load balancer. `steps` write what dockerd would have written. */
export function balancerFinding(lab: Lab, { endpoint }: Balancer, problem: string, steps: Step[]): Finding {
  const where = endpoint.node.name;
  const remedies = [...(steps.length > 0 ? [restoration(steps)] : []), ...dockerRestart(lab, where)];
  return {
    where,
    problem: `${endpoint.ns.name} ${problem}`,
    cause: fault("overlay-state", where, `The load balancer of ${where} ${problem}`, remedies),
    ...(remedies.length === 0 && { advice: `restart dockerd on ${where}, which restarts its containers` }),
    isStaleState: true,
  };
}

export const editServer = (
  { endpoint: { ns } }: Balancer,
  verb: "a" | "e" | "d",
  mark: number,
  ip: number,
): Step[] =>
  step(
    "ipvs",
    ns,
    `${mark}`,
    `ipvsadm -${verb} -f ${mark} -r ${formatIp(ip)}:0${verb === "d" ? "" : " -m -w 1"}`,
  );

const endpointText = ({ ip, ns, node }: Endpoint): string => `${formatIp(ip)} (${ns.name} on ${node.name})`;

/** The ingress network has VIPs too, but the rules of its tasks admit only the published ports. */
const frontendsOf = ({ isIngress }: IntendedNetwork, { vip, ports }: IntendedService): readonly Frontend[] =>
  isIngress ? ports : [vip];

/** Returns the endpoints behind some real servers that are known not to be tasks of the service. */
function strangers(
  { overlay, owners }: IntendedNetwork,
  name: string,
  servers: readonly number[],
): Endpoint[] {
  return servers.flatMap((server) => {
    const holders = overlay.endpoints.filter(({ ip }) => ip === server);
    return holders.every((one) => (owners.get(one) ?? name) !== name) ? holders : [];
  });
}

/** A frontend without an IPVS service is left to the probes, because other rules could serve it. */
function checkFrontend(
  lab: Lab,
  network: IntendedNetwork,
  balancer: Balancer,
  service: IntendedService,
  frontend: Frontend,
): Finding[] {
  const found = balancer.serviceOf(frontend);
  if (found === undefined) return [];
  const { mark, servers } = found;
  const subject = frontendText(frontend, service);
  const wrong = strangers(network, service.name, servers);
  const missing = service.tasks.filter(({ ip }) => !servers.includes(ip));
  const sharer = network.services.find(
    (other) => other !== service && frontendsOf(network, other).some((one) => balancer.markOf(one) === mark),
  );
  // Other real servers would break the service that owns the mark.
  if (sharer !== undefined && wrong.length > 0 && missing.length === service.tasks.length)
    return [balancerFinding(lab, balancer, `gives ${subject} the mark ${mark} of ${sharer.name}`, [])];
  const additions = missing.flatMap(({ ip }) => {
    const isDisabled = found.disabled.includes(ip);
    return editServer(balancer, isDisabled ? "e" : "a", mark, ip);
  });
  const removals = wrong.flatMap(({ ip }) => editServer(balancer, "d", mark, ip));
  const problems = [
    wrong.length > 0 &&
      `sends requests for ${subject} to ${wrong.map(endpointText).join(", ")}, outside that service`,
    missing.length > 0 && `sends no request for ${subject} to ${missing.map(endpointText).join(", ")}`,
  ].filter((one) => one !== false);
  return problems.length === 0
    ? []
    : [balancerFinding(lab, balancer, problems.join(", and "), [...additions, ...removals])];
}

/** Checks the load balancers of the nodes with these names. */
export function checkRealServers(lab: Lab, network: IntendedNetwork, nodes: readonly string[]): Finding[] {
  return network.balancers
    .filter(({ endpoint }) => nodes.includes(endpoint.node.name))
    .flatMap((balancer) =>
      network.services.flatMap((service) =>
        frontendsOf(network, service)
          .flatMap((frontend) => checkFrontend(lab, network, balancer, service, frontend))
          // The ports of a service share their real servers.
          .slice(0, 1),
      ),
    );
}

export const strayDoubts = ({ strayVips, overlay }: IntendedNetwork): Doubt[] =>
  strayVips.map((vip) =>
    skipped(
      `the VIP ${formatIp(vip)} in VNI ${overlay.vni} leads to tasks of a service that has another VIP, so its own service is unknown`,
      "look for that address in `docker service inspect` on a manager",
    ),
  );
