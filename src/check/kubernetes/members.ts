/** Finds the members of a Kubernetes cluster that do not run. `control-check.ts` judges the quorum of one that the lab has built. */

import { builtCluster } from "../../lab/kubernetes/built.ts";
import { LIST_SOUGHT } from "../../lab/kubernetes/collect-cluster.ts";
import type { Lab } from "../../lab/lab.ts";
import { realListenersOf } from "../../lab/listeners.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { skipped } from "../../lab/verdict.ts";
import { stoppedDaemon } from "../duties/finding.ts";
import { controlOutage, type DumpedMember, dumpedMembers } from "../observed/dumped-members.ts";
import type { Members } from "../orchestrator.ts";

/** Other errors of kubectl, such as an expired client certificate, say nothing about the cluster. */
const API_OUTAGE = /refused|etcdserver|no majority|not ready|ServiceUnavailable|unable to handle the request/;

const runsApiServer = (lab: Lab, name: string): boolean =>
  realListenersOf(lab, lab.machine(name).hostNs).some(({ program }) =>
    /^(kube-apiserver|k3s-server|kubelite)/.test(program),
  );

/** Says what is not known without a list of nodes. An older script could not get one from an external control plane. */
function withoutList(lab: Lab, nodes: readonly DumpedMember[]): Pick<Members, "doubts" | "warnings"> {
  const server = nodes.find(({ name }) => runsApiServer(lab, name));
  const what = `${server ? `the dump of the server ${server.name} has no` : "no dump has a"} list of nodes, so the quorum and their states were not checked`;
  const remedy = `collect ${server ? "it" : "a server, or one node"} again with kubectl in the PATH, and with KUBECONFIG set`;
  return server || nodes.some(({ dump }) => dump.runtime.has(LIST_SOUGHT))
    ? { doubts: [skipped(what, remedy)] }
    : { doubts: [], warnings: [`${what}; ${remedy}`] };
}

function checkDumpedServers(
  lab: Lab,
  running: readonly ClusterNode[],
): Pick<Members, "findings" | "doubts" | "warnings"> {
  const members = dumpedMembers(lab.spec).filter(({ swarmState }) => swarmState === null);
  const failed = members.filter(({ error }) => error !== "");
  const hasQuorum = members.some(({ listed }) => listed.length > 0);
  const down = failed.filter(({ error }) => API_OUTAGE.test(error));
  const nodes = members.filter(
    ({ name }) => running.some((one) => one.name === name) || runsApiServer(lab, name),
  );
  if (nodes.length > 0 && failed.length === 0 && !hasQuorum)
    return { findings: [], ...withoutList(lab, nodes) };
  return {
    findings: down.map(({ name, error }) =>
      controlOutage(
        name,
        `The API server of ${name} does not list the nodes: ${error}`,
        "start it, and connect a majority of the servers, which etcd needs for its quorum",
        hasQuorum,
      ),
    ),
    doubts: failed
      .filter((one) => !down.includes(one))
      .map(({ name, error }) =>
        skipped(
          `kubectl could not list the nodes on ${name} (${error}), so the quorum was not checked`,
          "make `kubectl get nodes` work there",
        ),
      ),
  };
}

export function kubernetesMembers(lab: Lab, running: readonly ClusterNode[]): Members {
  const nodes = builtCluster(lab)?.nodes ?? [];
  const off = nodes.filter(({ machine }) => !machine.isOn);
  const absent = nodes
    .filter(({ machine, startError }) => machine.isOn && startError !== null)
    .map(({ name, startError }) =>
      stoppedDaemon(
        name,
        `k3s cannot start on ${name}: ${startError}`,
        "remove that error; systemd then starts k3s again",
      ),
    );
  return {
    poweredOff: off.map(({ name }) => name),
    isNoticing: off.some(({ isReady }) => isReady),
    absent,
    isLagging: false,
    ...checkDumpedServers(lab, running),
  };
}
