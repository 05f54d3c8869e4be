/** `check`, `explain` and `reach` in a cluster with an Ingress and a policy that denies everything. */
import { expect, test } from "vitest";
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { createLab } from "../../../src/index.ts";
import { decisionText } from "../../../src/inspect/reach/text.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

const apply = (kind: string, name: string, spec: string) =>
  `n1$ echo '{ apiVersion: networking.k8s.io/v1, kind: ${kind}, metadata: { name: ${name} }, spec: { ${spec} } }' | kubectl apply -f -`;

const sourceOf = (proxy = "iptables", ...commands: string[]) => `---
segments: { lan: { subnet: 192.168.50.0/24 } }
kubernetes: { proxy: ${proxy}, ingress: traefik, network-policy: true }
machines:
  client: { lan: 192.168.50.1 }
  n1: { lan: 192.168.50.11, kubernetes: true }
  n2: { lan: 192.168.50.12, kubernetes: true }
---
\`\`\`console
n1$ kubectl run web --image=traefik/whoami --expose --port 80
n1$ kubectl run cli --image=nicolaka/netshoot -- sleep 1d
${apply("Ingress", "web", "defaultBackend: { service: { name: web, port: { number: 80 } } }")}
${apply("NetworkPolicy", "deny", "policyTypes: [Ingress, Egress]")}
${commands.join("\n")}
\`\`\`
`;

test.each(["iptables", "nftables"])("check finds only the path that the Ingress needs (%s)", (proxy) => {
  const run = new LabFileRun(loadLabFile("lab.md", sourceOf(proxy)), { traces: true, recordRun: false });
  run.run();
  expect(checkLab(run.live.lab)).toMatchObject({
    findings: [
      {
        problem: expect.stringMatching(/^Ingress web /),
        cause: { message: expect.stringContaining("default/deny") },
      },
    ],
    doubts: [],
  });
});

test.each([
  ["n1", "kubectl exec cli -- curl -sS -m 8 web", /default\/deny .* egress rule allows DNS queries/],
  ["client", "curl -fsS n1", /default\/deny .* ingress rule allows 80\/tcp from the pod traefik/],
])("explain names the policy for %s$ %s", (machine, command, message) => {
  const { causes } = createLab({ source: sourceOf(), run: false }).explain(machine, command);
  expect(causes[0]).toMatchObject({ certainty: "confirmed", message: expect.stringMatching(message) });
});

test("a masqueraded client gets advice, and no policy for its node", () => {
  const lab = createLab({
    source: sourceOf(
      "iptables",
      `n1$ kubectl patch svc web -p '{"spec":{"type":"NodePort","ports":[{"port":80,"nodePort":30080}]}}'`,
    ),
  });
  const { fix, causes } = lab.explain("client", "curl -m 2 n2:30080");
  expect([fix, causes[0].advice]).toEqual([null, expect.stringContaining("externalTrafficPolicy: Local")]);
});

test("the rules return after a flush, and admit the pod's node and what an ipBlock names", () => {
  const lab = createLab({
    source: sourceOf(
      "iptables",
      `n1$ kubectl patch svc web -p '{"spec":{"type":"NodePort","ports":[{"port":80,"nodePort":30080}]}}'`,
      "n1$ iptables -F",
      apply("NetworkPolicy", "lan", "ingress: [{ from: [{ ipBlock: { cidr: 192.168.50.0/24 } }] }]"),
      "n1$ systemctl restart kube-proxy",
    ),
  });
  const status = (from: string, to: string) => lab.shell(from, `curl -m 2 ${to}`).status;
  expect(lab.shell("n1", "iptables -S FORWARD 1").stdout).toContain("KUBE-ROUTER-FORWARD");
  expect([status("n1", "10.244.0.2"), status("n2", "10.244.0.2")]).toEqual([0, 7]);
  // The other node masquerades the client.
  expect([status("client", "n1:30080"), status("client", "n2:30080")]).toEqual([0, 7]);
});

test("reach names the policy that allows or denies a port", () => {
  const http = apply("NetworkPolicy", "http", "ingress: [{ ports: [{ port: 80 }] }]");
  const lab = createLab({ source: sourceOf("iptables", http) });
  const { rows } = lab.reach({ from: "n2", to: "10.244.0.2", ports: "80-81", protocol: "tcp" });
  expect(rows.map(({ outcomes }) => decisionText(outcomes[0]))).toEqual([
    "NetworkPolicy default/http (ingress)",
    "NetworkPolicy default/deny, default/http (ingress)",
  ]);
});

test("explain does not claim to have measured from a pod that is gone", () => {
  const command = "kubectl run once --rm -i --restart=Never --image=nicolaka/netshoot -- curl -sS -m 8 web";
  const { fix } = createLab({ source: sourceOf(), run: false }).explain("n1", command);
  expect(fix!.notes.join()).toMatch(/not examined from the client's container/);
});
