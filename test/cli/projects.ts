/** Writes small projects for `meshwire new --from`. */
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { stringify } from "yaml";

export type Files = Record<string, string>;

/** Returns the input of a new project below `root`: its stack, or else its directory `k8s`. */
export function writeProject(root: string, files: Files): string {
  const directory = join(mkdtempSync(join(root, "p")), "shop");
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
  return join(directory, "stack.yml" in files ? "stack.yml" : "k8s");
}

/** The services `web` and `db`, with further keys. */
export const stack = (web: object, db: object = {}, others: object = {}): Files => ({
  "stack.yml": stringify({
    services: {
      web: { image: "team/web", ports: ["80:80"], ...web },
      db: { image: "postgres", ...db },
      ...others,
    },
    networks: { back: {}, edge: { external: true } },
  }),
});

export const deployment = (name: string, container: object, volumes?: object[]) => ({
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name },
  spec: {
    selector: { matchLabels: { name } },
    template: {
      metadata: { labels: { name } },
      spec: { containers: [{ name, image: `team/${name}`, ...container }], volumes },
    },
  },
});

export const service = (name: string, port: number, spec: object) => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name },
  spec: { selector: { name }, ports: [{ port }], ...spec },
});

/** The same for Kubernetes: keys of the container `web`, keys of the Service `db`, and further objects. */
export const manifests = (web: object, db: object = {}, ...others: object[]): Files => ({
  "k8s/all.yaml": [
    deployment("web", { ports: [{ containerPort: 80 }], ...web }),
    service("web", 80, { type: "NodePort" }),
    deployment("db", { image: "postgres" }),
    service("db", 5432, db),
    ...others,
  ]
    .map((one) => stringify(one))
    .join("---\n"),
});

export const url = (host: string) => `postgres://shop:hunter2@${host}/shop`;
export const podUrl = (host: string) => ({ env: [{ name: "DB_URL", value: url(host) }] });
export const secret = (host: string) => ({
  apiVersion: "v1",
  kind: "Secret",
  metadata: { name: "all" },
  stringData: { DB_URL: url(host) },
});
export const IMPORTS = { envFrom: [{ secretRef: { name: "all" } }] };
export const admitting = (name: string) => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "db" },
  spec: {
    podSelector: { matchLabels: { name: "db" } },
    ingress: [{ from: [{ podSelector: { matchLabels: { name } } }] }],
  },
});

/** The sources of `web`: nginx with one site, and further instructions. */
export const nginx = (site: string, rest = ""): Files => ({
  "web/Dockerfile": `FROM node AS build\nRUN npm ci\nFROM nginx:alpine\nCOPY site.conf /etc/nginx/conf.d/default.conf\n${rest}`,
  "web/site.conf": `server {\n  listen 80;\n  ${site}\n}\n`,
});
export const pass = (to: string) => `location / { proxy_pass http://${to}; }`;
export const COMPOSE: Files = { "compose.yml": "services: { web: { build: ./web } }" };

/** Manifests with a further nginx, whose site is in a ConfigMap. */
export const withProxy = (site: string): Files =>
  manifests(
    {},
    {},
    deployment("edge", { image: "nginx", volumeMounts: [{ name: "site", mountPath: "/etc/nginx/conf.d" }] }, [
      { name: "site", configMap: { name: "site" } },
    ]),
    {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { name: "site" },
      data: { "a.conf": `server { ${site} }` },
    },
  );
