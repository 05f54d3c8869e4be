/** The checks of each orchestrator. No other file imports their directories. */

import { dockerReferences } from "../inspect/swarm/reference-rules.ts";
import { builtCluster } from "../lab/kubernetes/built.ts";
import { KUBERNETES } from "../lab/kubernetes/kind.ts";
import type { Orchestrator, OrchestratorKind } from "../lab/orchestrator.ts";
import { SWARM } from "../lab/swarm/kind.ts";
import { kubernetesApplications } from "./kubernetes/applications.ts";
import { checkCluster } from "./kubernetes/check.ts";
import { k3sDeployment, OVERLAY_ENDS } from "./kubernetes/deployment.ts";
import { kubernetesMembers } from "./kubernetes/members.ts";
import { SplitWatch } from "./kubernetes/split-watch.ts";
import type { OrchestratorChecks } from "./orchestrator.ts";
import { swarmApplications } from "./swarm/applications.ts";
import { checkSwarm } from "./swarm/check-swarm.ts";
import { swarmMembers } from "./swarm/members.ts";
import { overlayEnds, swarmDeployment } from "./swarm/plan/deployment.ts";

export const CHECKS = new Map<OrchestratorKind, OrchestratorChecks>([
  [
    KUBERNETES,
    {
      members: kubernetesMembers,
      check: checkCluster,
      applications: kubernetesApplications,
      deployment: (lab) => k3sDeployment(lab, builtCluster(lab)),
      overlayEnds: () => OVERLAY_ENDS,
      watchLoad(lab) {
        const cluster = builtCluster(lab);
        return cluster?.members.length === 0 ? new SplitWatch(lab, cluster) : null;
      },
    },
  ],
  [
    SWARM,
    {
      members: swarmMembers,
      check: checkSwarm,
      applications: swarmApplications,
      deployment: swarmDeployment,
      overlayEnds,
      hostRules: dockerReferences,
    },
  ],
]);

export const checksOf = ({ kind }: Orchestrator): OrchestratorChecks => CHECKS.get(kind)!;
