/** The scheduler, StatefulSets and their names while a node is lost. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { service, workload } from "./cluster-lab.ts";
import { sitesLab, sitesSource, tolerating } from "./sites-lab.ts";

test.each([
  ["key: dedicated", "true"],
  ["", "undecided"],
])("a replacement that tolerates NoSchedule with '%s' gives the verdict %s", (key, verdict) => {
  const podSpec = tolerating(5).replace("[", `[{ operator: Exists, effect: NoSchedule, ${key} }, `);
  const result = sitesLab({ pods: "n3", podSpec }).load({
    url: "http://n1:30080/",
    from: "near",
    rate: 4,
    duration: "80s",
    maxOutage: "70s",
    at: ["5s lab$ crash n3"],
  });
  expect(result.verdict).toBe(verdict);
});

/** db-0 is on n3, which is lost. */
const withLostMember = (policy: string): string => `${sitesSource({ pods: "n2" })}
~~~yaml db.yaml
${workload("StatefulSet", "db", `serviceName: db, podManagementPolicy: ${policy}`, "nodeSelector: { topology.kubernetes.io/zone: east }")}
---
${service("db", "clusterIP: None")}
~~~
~~~console
n1$ kubectl apply -f db.yaml
lab$ crash n3
lab$ wait 60s
n1$ kubectl scale statefulset db --replicas 2
~~~
`;

test.each([
  ["OrderedReady", "pod/db-0\n"],
  ["Parallel", "pod/db-0\npod/db-1\n"],
])("the policy %s decides whether a StatefulSet grows past a lost pod", (policy, expected) => {
  const lab = createLab({ source: withLostMember(policy) });
  const pods = (): string => lab.shell("n1", "kubectl get pods -l app=db -o name").stdout;
  expect(pods()).toBe(expected);
  lab.shell("lab", "boot n3");
  lab.shell("lab", "wait 30s");
  expect(pods()).toBe("pod/db-0\npod/db-1\n");
});

test.each(["db-0.db", "db-0.db.default.svc.cluster.local"])(
  "explain names the lost node behind %s",
  (name) => {
    const lab = createLab({ source: withLostMember("OrderedReady"), run: false });
    const [cause] = lab.explain("n1", `kubectl exec deployment/web -- curl -sS ${name}:8080`).causes;
    expect(cause.message).toContain("The pod db-0 is on n3, and n3 is not running");
  },
);
