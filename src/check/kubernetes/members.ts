/** Finds the members of a Kubernetes cluster that do not run. `control-check.ts` judges the quorum of one that the lab has built. */

import { fault } from "../../inspect/failure/failure.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { builtCluster } from "../../lab/kubernetes/built.ts";
import type { Lab } from "../../lab/lab.ts";
import { realListenersOf } from "../../lab/listeners.ts";
import { skipped } from "../../lab/verdict.ts";
import { absence } from "../duties/finding.ts";
import { controlOutage, dumpedMembers } from "../observed/dumped-members.ts";
import type { Members } from "../orchestrator.ts";

/** Other errors of kubectl, such as an expired client certificate, say nothing about the cluster. */
const API_OUTAGE = /refused|etcdserver|no majority|not ready|ServiceUnavailable|unable to handle the request/;

const runsApiServer = (lab: Lab, name: string): boolean =>
  realListenersOf(lab, lab.machine(name).hostNs).some(({ program }) =>
    /^(kube-apiserver|k3s-server|kubelite)/.test(program),
  );

function checkDumpedServers(lab: Lab): Pick<Members, "findings" | "doubts"> {
  const members = dumpedMembers(lab.spec, [...lab.machines.keys()]).filter(
    ({ swarmState }) => swarmState === null,
  );
  const failed = members.filter(({ error }) => error !== "");
  const hasQuorum = members.some(({ listed }) => listed.length > 0);
  const down = failed.filter(({ error }) => API_OUTAGE.test(error));
  const silent = hasQuorum
    ? []
    : members.filter(({ name, error }) => error === "" && runsApiServer(lab, name));
  return {
    findings: down.map(({ name, error }) =>
      controlOutage(
        name,
        `The API server of ${name} does not list the nodes: ${error}`,
        "start it, and connect a majority of the servers, which etcd needs for its quorum",
        hasQuorum ? objectAt(name, "node") : undefined,
      ),
    ),
    doubts: [
      ...failed
        .filter((one) => !down.includes(one))
        .map(({ name, error }) =>
          skipped(
            `kubectl could not list the nodes on ${name} (${error}), so the quorum was not checked`,
            "make `kubectl get nodes` work there",
          ),
        ),
      ...silent
        .slice(0, 1)
        .map(({ name }) =>
          skipped(
            `the dump of the server ${name} has no list of nodes, so the quorum and their states were not checked`,
            "collect it again with kubectl in the PATH, and with KUBECONFIG set",
          ),
        ),
    ],
  };
}

export function kubernetesMembers(lab: Lab): Members {
  const nodes = builtCluster(lab)?.nodes ?? [];
  const off = nodes.filter(({ machine }) => !machine.isOn);
  const absent = nodes
    .filter(({ machine, startError }) => machine.isOn && startError !== null)
    .map(({ name, startError }) =>
      absence(
        fault("no-listener", objectAt(name, "node"), `k3s cannot start on ${name}: ${startError}`),
        "remove that error; systemd then starts k3s again",
      ),
    );
  return {
    poweredOff: off.map(({ name }) => name),
    isNoticing: off.some(({ isReady }) => isReady),
    absent,
    isLagging: false,
    ...checkDumpedServers(lab),
  };
}
