/** A custom resource leaves a verdict undecided unless it cannot concern requests. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import type { KubeObject } from "../../src/kube/api/schema.ts";
import { isPassive } from "../../src/kube/control/custom-resources.ts";

const objectOf = (type: string, spec?: object, name = "nightly") => {
  const [apiVersion, kind] = type.split(" ");
  return { apiVersion, kind, metadata: { name, namespace: "shop" }, ...(spec && { spec }) } as KubeObject;
};
const RECIPE = "builds.example.org/v1 Recipe";
const WEB = objectOf("v1 Service", {}, "web");

test.each([
  [objectOf(RECIPE, { revision: "main", keep: 5, report: ["daily"] }), true],
  [objectOf("monitoring.coreos.com/v1 ServiceMonitor", { selector: {} }), true],
  [objectOf(RECIPE, { podSelector: { app: "other" } }), false],
  [objectOf(RECIPE, { steps: [{ extraIPs: 2 }] }), false],
  [objectOf(RECIPE, { for: "web" }), false],
  [objectOf(RECIPE, { in: "shop" }), false],
  [objectOf(RECIPE, { to: "10.0.0.0/8" }), false],
  [objectOf(RECIPE, { action: "deny" }), false],
  [objectOf(RECIPE, { from: [] }), false],
  [objectOf(RECIPE, { keep: 5 }, "web"), false],
  [objectOf(RECIPE), false],
  [objectOf("example.org/v1 EgressLock", { enabled: true }), false],
  [objectOf("operator.tigera.io/v1 Installation", { variant: "x" }), false],
  [objectOf("batch/v1 Job", { parallelism: 1 }), false],
])("%j is passive: %s", (object, expected) => {
  expect(isPassive(object, [WEB, object])).toBe(expected);
});

test.each([
  [{ keep: 5 }, "true"],
  [{ for: "web" }, "undecided"],
])("with a custom resource of %j, check is %s, and notes it", (spec, verdict) => {
  const lab = createLab({
    source:
      "---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { n1: { lan: 10.1.0.11, kubernetes: true } }\n---\n",
  });
  lab.shell("n1", "kubectl create namespace shop; kubectl run web --image whoami");
  lab.shell("n1", `echo '${JSON.stringify(objectOf(RECIPE, spec))}' | kubectl apply -f -`);
  expect(lab.check().verdict).toBe(verdict);
  expect(lab.notes.join()).toContain("Recipe nightly");
});
