/** Tests which objects `meshwire new --from` takes from a directory with kustomizations or variants. */

import { join } from "node:path";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import { readText } from "../../src/cli/io/files.ts";
import { Application } from "../../src/generate/manifests/application.ts";
import { tempDirectory } from "../cli/program.ts";
import { deployment, type Files, writeProject } from "../cli/projects.ts";

const root = tempDirectory();
const pod = (name: string, container: object = {}): string => stringify(deployment(name, container));
const BASE: Files = {
  "k8s/base/kustomization.yaml": "resources: [a.yaml]",
  "k8s/base/a.yaml": pod("a"),
  "k8s/base/unlisted.yaml": pod("unlisted"),
};
const overlay = (name: string, rest: string): Files => ({
  [`k8s/overlays/${name}/kustomization.yaml`]: `resources: [../../base]\n${rest}`,
});
const STAGES: Files = { ...BASE, ...overlay("dev", "namespace: dev"), ...overlay("prod", "namespace: prod") };

test.each<[string, Files, string, string]>([
  ["an unlisted file", BASE, "base", "default/team/a"],
  ["the kustomization as the input", BASE, "base/kustomization.yaml", "default/team/a"],
  ["a manifest beside the base", { ...BASE, "k8s/b.yaml": pod("b") }, "", "default/team/b default/team/a"],
  ["one overlay", STAGES, "overlays/dev", "dev/team/a"],
  ["two overlays", STAGES, "", "prod/team/a no-pass"],
  [
    "another image",
    { ...BASE, ...overlay("dev", "images: [{ name: team/a, newName: team/b, newTag: v2 }]") },
    "",
    "default/team/b:v2",
  ],
  [
    "a patch outside the overlay",
    { ...BASE, ...overlay("dev", "patches: [path: ../p.yaml]"), "k8s/overlays/p.yaml": pod("p") },
    "",
    "default/team/a no-verdict",
  ],
  [
    "a resource outside the project",
    { "k8s/kustomization.yaml": "resources: [../../far.yaml]", "../far.yaml": pod("far") },
    "",
    "no-verdict",
  ],
  ["a cycle", { "k8s/kustomization.yaml": "resources: [.]" }, "", "no-verdict"],
  [
    "variants without Kustomize",
    { "k8s/dev/a.yaml": pod("a"), "k8s/prod/a.yaml": pod("a", { image: "team/b" }) },
    "",
    "default/team/b no-verdict",
  ],
])("%s", (_, files, below, expected) => {
  const path = join(writeProject(root, files), below);
  const text = below.endsWith(".yaml") ? "" : null;
  const { templates, doubts } = new Application({
    path,
    text,
    overrides: [],
    directory: root,
    nameInLab: () => null,
    readText,
  });
  const found = [
    ...templates.map(({ owner, spec }) => `${owner.metadata.namespace}/${spec.containers[0].image}`),
    ...doubts.map(({ mayCauseFailures }) => (mayCauseFailures ? "no-verdict" : "no-pass")),
  ];
  expect(found.join(" ")).toBe(expected);
});
