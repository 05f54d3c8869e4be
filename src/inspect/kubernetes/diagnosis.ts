/** The causes of failure that belong to Kubernetes, and its remedies for the general ones. */

import { isIp6 } from "../../engine/wire/ip-address.ts";
import { builtCluster } from "../../lab/kubernetes/built.ts";
import { CONVENTIONS, MACHINE_KEY } from "../../lab/kubernetes/conventions.ts";
import { KUBERNETES } from "../../lab/kubernetes/kind.ts";
import type { Lab } from "../../lab/lab.ts";
import { containerLinkDetector, containerRouteFault } from "../causes/container-link.ts";
import { lostRuleDetector } from "../causes/lost-rules.ts";
import { type Detector, type Failure, type Fault, perDiagnosis } from "../failure/failure.ts";
import type { OrchestratorDiagnosis } from "../failure/orchestrator.ts";
import { bridgeFault, lostBridgeFault } from "./causes/bridge.ts";
import { ClusterState } from "./causes/cluster-state.ts";
import { controlPlaneFault } from "./causes/control-plane.ts";
import { fitFlannel, flannelFault, forwardPolicyFault, podOverlapFault } from "./causes/flannel.ts";
import { ingressFault, ingressTargetFault } from "./causes/ingress.ts";
import { inputPolicyFault } from "./causes/ipvs-input.ts";
import { serviceNameFault } from "./causes/names.ts";
import { networkPolicyFault } from "./causes/network-policy.ts";
import { oddNodeFault } from "./causes/odd-node.ts";
import { managedRuleFault, serviceFault, unroutedServiceFault } from "./causes/services.ts";
import { sharedEndpointFault } from "./causes/shared-endpoint.ts";
import { takenAddressFault } from "./causes/taken-address.ts";
import { controlPaths } from "./control-paths.ts";
import { strangerFault } from "./intent.ts";
import { kubernetesModuleNeeds } from "./module-needs.ts";
import { kubernetesReferences } from "./reference-rules.ts";
import { kubernetesRestarts } from "./restarts.ts";

type ClusterDetector = (cluster: ClusterState, failure: Failure) => Fault | null;

const isGateway = (bridge: string): boolean => CONVENTIONS.bridges.test(bridge);
const linkFault: ClusterDetector = (_, failure) => containerLinkDetector(isGateway)(failure);
const metStrangerFault: ClusterDetector = (cluster, failure) => strangerFault(cluster, failure, true);

export function kubernetesDiagnosis(lab: Lab): OrchestratorDiagnosis {
  const stateNow = () => new ClusterState(lab, lab.orchestrators.byKey(MACHINE_KEY)!.nodes());
  const stateIn = perDiagnosis(stateNow);
  const detector =
    (detect: ClusterDetector): Detector =>
    (failure) => {
      const cluster = stateIn(failure);
      const found =
        cluster.nodes.length === 0 || isIp6(failure.connection.address) ? null : detect(cluster, failure);
      return found && { ...found, isFromCluster: true };
    };
  const lostRules = lostRuleDetector((context, name) => kubernetesReferences(stateIn(context), name));
  const lostRuleFault: ClusterDetector = (_, failure) => lostRules(failure);
  return {
    kind: KUBERNETES,
    detectors: {
      cluster: [
        takenAddressFault,
        podOverlapFault,
        controlPlaneFault,
        lostBridgeFault,
        lostRuleFault,
        linkFault,
        metStrangerFault,
        serviceFault,
        networkPolicyFault,
        unroutedServiceFault,
        sharedEndpointFault,
        oddNodeFault,
        flannelFault,
        bridgeFault,
      ].map(detector),
      listeners: [detector(ingressTargetFault)],
      answered: [detector(strangerFault)],
      delivered: [detector(ingressFault)],
      rules: [managedRuleFault, forwardPolicyFault, inputPolicyFault].map(detector),
    },
    missingRouteFault: (ns, address) => containerRouteFault(lab, ns, address, isGateway),
    lookupFault: serviceNameFault,
    moduleNeeds: (node, nodes) => kubernetesModuleNeeds(lab, node, nodes),
    controlPaths: () => controlPaths(builtCluster(lab)),
    restarts: (ns) => kubernetesRestarts(stateNow(), ns),
    fitOverlay: (vni, pathMtu) => fitFlannel(stateNow(), vni, pathMtu),
  };
}
