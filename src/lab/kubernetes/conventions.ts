/** The names and numbers that identify the traffic, devices and commands of Kubernetes with flannel. */

import { FLANNEL_PORT } from "../../kube/node/flannel.ts";
import type { MachineSpec } from "../lab.ts";
import type { Conventions } from "../orchestrator.ts";

export const MACHINE_KEY = "kubernetes";

export const runsKubernetes = ({ orchestrator }: MachineSpec): boolean => orchestrator === MACHINE_KEY;

export const CONVENTIONS: Conventions = {
  controlPorts: [],
  dataPort: FLANNEL_PORT,
  managedRules: /^(KUBE-|FLANNEL-|kube-proxy$|flannel-ipv4$)/,
  bridges: /^cni0$/,
  internalDevices: /^(flannel\.\d+|kube-ipvs0)$/,
  programs: /^kube-proxy$/,
  chains: ["KUBE-SERVICES", "KUBE-NODEPORTS", "KUBE-FORWARD", "KUBE-POSTROUTING"],
  commands: {
    management: /^(?:sudo )?kubectl (?!(?:.* )?(?:exec |run .*(?:-i|-it|-ti|--stdin) ))/,
    query: /^(?:sudo )?kubectl (?:(?:-n|--namespace)[ =]\S+ )?(?:get|logs)\b/,
    exec: /\bkubectl (?:.* )?(?:exec|run)\b/,
    isExecRemote: true,
    shell: "kubectl exec -it POD -- sh",
  },
};
