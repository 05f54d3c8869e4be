/** A NetworkPolicy rejects a connection, or the DNS query before it. */

import type { Pod } from "../../../kube/api/pod.ts";
import {
  type Direction,
  isSelectable,
  NAMESPACE_LABEL,
  policiesOn,
  resolvePolicies,
} from "../../../kube/control/network-policy.ts";
import { nameHash, podChain } from "../../../kube/node/policy-rules.ts";
import { DNS_PORT } from "../../causes/dns.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { dropObject } from "../../failure/object.ts";
import { type Remedy, step } from "../../fix/remedy.ts";
import { command, pipeline } from "../../fix/shell-line.ts";
import type { ClusterState } from "./cluster-state.ts";
import { labelsOf, labelText } from "./manifests.ts";

/** An end of a connection, as the policy sees it. */
interface End {
  readonly address: string;
  readonly pod: Pod | undefined;
}

const endText = ({ address, pod }: End): string =>
  pod === undefined ? address : `the pod ${pod.labName} (${labelText(labelsOf(pod)) || "no labels"})`;

const KEEP_CLIENT =
  "let the policy see the client's address: give the Service `externalTrafficPolicy: Local`, and call a node that runs one of its pods. A policy for the node's address would admit every client";

/** The name that `allowCommand` gives a policy, after its namespace. */
const ADVISED_NAME = /\/allow-(in|e)gress-[0-9a-f]{5}$/;

/** Returns the command that allows one more peer. Policies only add to each other, so the existing ones can stay. */
function allowCommand(pod: Pod, direction: Direction, other: End, ports: readonly object[]): string {
  const peers = [
    other.pod === undefined
      ? { ipBlock: { cidr: `${other.address}/32` } }
      : {
          namespaceSelector: { matchLabels: { [NAMESPACE_LABEL]: other.pod.namespace } },
          podSelector: { matchLabels: labelsOf(other.pod) },
        },
  ];
  const spec = {
    podSelector: { matchLabels: labelsOf(pod) },
    ...(direction === "ingress"
      ? { policyTypes: ["Ingress"], ingress: [{ from: peers, ports }] }
      : { policyTypes: ["Egress"], egress: [{ to: peers, ports }] }),
  };
  const name = `allow-${direction}-${nameHash(JSON.stringify(spec)).slice(0, 5).toLowerCase()}`;
  const metadata = { name, namespace: pod.namespace };
  const json = JSON.stringify({ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec });
  return pipeline(command("echo", json), "kubectl apply -f -");
}

/** Each remedy adds one more of the commands. */
function remediesOf(commands: readonly string[], machine: string, direction: Direction): Remedy[] {
  return commands.map(
    (_, i): Remedy => ({
      steps: step("workload", machine, `${direction} policy`, ...commands.slice(0, i + 1)),
      persistence: "If this connection is intended, add the policy to your manifests.",
    }),
  );
}

export function networkPolicyFault({ built: cluster }: ClusterState, failure: Failure): Fault | null {
  const { journey, machine, connection, packet, rule } = failure;
  // The chain of a pod also drops invalid packets, whatever the policies are.
  if (!cluster?.settings.networkPolicy || rule?.action !== "REJECT") return null;
  const { src, dst, saddr, daddr, dport } = journey.hops.at(-1)!.after;
  // `kubectl run --rm` has already deleted its pod.
  const last = cluster.lastExec?.pod;
  const pods = cluster.pods.filter(isSelectable).concat(last && !last.spec.hostNetwork ? last : []);
  const from: End = { address: src, pod: pods.find(({ address }) => address === saddr) };
  const to: End = { address: dst, pod: pods.find(({ address }) => address === daddr) };
  const own = [from, to].find(({ pod }) => pod !== undefined && podChain(pod) === rule.chain);
  if (own?.pod === undefined) return null;
  const [direction, other] = own === from ? (["egress", to] as const) : (["ingress", from] as const);
  const all = resolvePolicies(
    cluster.store,
    [from, to].flatMap(({ pod }) => pod ?? []),
  );
  const policies = policiesOn(all, own.pod, direction);
  if (policies.length === 0) return null;
  const { protocol } = connection;
  const hasPorts = protocol === "tcp" || protocol === "udp";
  const isDns = hasPorts && dport === DNS_PORT;
  const traffic = isDns ? `DNS queries (${dport}/${protocol})` : hasPorts ? `${dport}/${protocol}` : protocol;
  const sent = journey.hops[0].before;
  const isMasqueraded = direction === "ingress" && sent.src !== src;
  // A plan diagnoses again after each trial, so the cluster can hold a policy that the user has never seen.
  const written = policies.filter(({ name }) => !ADVISED_NAME.test(name));
  const names = (written.length > 0 ? written : policies).map(({ name }) => name);
  const subject =
    names.length === 1 ? `NetworkPolicy ${names[0]} isolates` : `NetworkPolicies ${names.join(", ")} isolate`;
  const message = [
    `The ${subject} the pod ${own.pod.labName}, and no ${direction} rule allows ${traffic} ${own === from ? "to" : "from"} ${endText(other)}`,
    isMasqueraded && `NAT replaced the client's address ${sent.src} before the policy saw it`,
    hasPorts &&
      sent.dport !== dport &&
      `Policies see the target port ${dport}, not the port ${sent.dport} that was called`,
  ];
  const ports = (isDns ? ["UDP", "TCP"] : [protocol.toUpperCase()]).map((one) => ({
    protocol: one,
    port: dport,
  }));
  const commands = [allowCommand(own.pod, direction, other, ports)];
  // The destination's policies have not seen the packet yet, and may reject it too.
  if (own === from && to.pod !== undefined && policiesOn(all, to.pod, "ingress").length > 0)
    commands.push(allowCommand(to.pod, "ingress", from, ports));
  const found = fault("firewall", dropObject(failure), message.filter(Boolean).join(". "));
  if (isMasqueraded) return { ...found, advice: KEEP_CLIENT };
  return { ...found, remedies: hasPorts && !packet.isReply ? remediesOf(commands, machine, direction) : [] };
}
