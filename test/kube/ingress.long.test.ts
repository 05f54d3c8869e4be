import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { ClusterLab, MODES, pod, service, workload } from "./cluster-lab.ts";

const backend = (name: string, port = "number: 80") => `{ service: { name: ${name}, port: { ${port} } } }`;
const rule = (host: string, ...paths: string[]) =>
  `{ host: "${host}", http: { paths: [${paths
    .map((text) => text.split(" "))
    .map(([type, path, name]) => `{ pathType: ${type}, path: ${path}, backend: ${backend(name)} }`)}] } }`;
const ingress = (spec: string, metadata = "name: site") =>
  `{ apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: { ${metadata} }, spec: { ${spec} } }`;

function start(mode: (typeof MODES)[number] = "iptables") {
  const cluster = new ClusterLab(mode, {}, { ingress: "traefik" });
  for (const name of "abc")
    cluster.apply(pod(name, "", "image: traefik/whoami"), service(name, "", "{ name: http, port: 80 }"));
  const curl = (args: string) => cluster.run(`curl -s -m 2 ${args}`, "client");
  /** Returns the name of the pod that answers, or the status. */
  const get = (url: string) => {
    const [, host, path] = /([^/]*)(.*)/.exec(url)!;
    const text = curl(`-w '%{http_code}' -H 'Host: ${host}' 'n2${path}'`);
    return /Hostname: (\S+)/.exec(text)?.[1] ?? text.slice(-3);
  };
  return { cluster, curl, get };
}

test("hosts, paths and the default backend of another class follow the API", () => {
  const { cluster, get } = start();
  const rules = [
    rule("*.shop.test", "Prefix / a", "Prefix /long a"),
    rule("www.shop.test", "Prefix / b"),
    rule("paths", "Prefix /v1 a", "Prefix /v1/users/ b", "Exact /v1 c", "Exact /dir/ c", "Exact /one c"),
  ];
  cluster.apply(ingress(`ingressClassName: nginx, rules: [${rules}]`));
  const expected =
    `x.shop.test=a WWW.shop.test:80/long=b x.y.shop.test=404 shop.test=404 paths/v1?q=c paths/v1/=a
    paths/v10=404 paths/V1=404 paths/v1/users=b paths/v1/users/7=b paths/v1/user=a paths/dir=404 paths/one/=404`.split(
      /\s+/,
    );
  expect(expected.map((pair) => pair.split("=")[0]).map((url) => `${url}=${get(url)}`)).toEqual(expected);
  cluster.apply(ingress(`defaultBackend: ${backend("c", "name: http")}`, "name: rest"));
  expect(["other", "paths/v10", "x.shop.test"].map(get)).toEqual(["c", "c", "a"]);
});

// Traefik 3.7.1 routes these paths in the same way.
test("Traefik compares characters, prefers the longer rule, and follows the router's annotations", () => {
  const { cluster, get, curl } = start();
  const paths = rule("x", "Prefix / a", "Prefix /api b", "Prefix /docs/ b", "Exact /me b");
  cluster.apply(ingress(`rules: [${paths}]`));
  expect(["x/api-docs", "x/docs", "x/me", "x/api/1"].map(get).join("")).toBe("baab");
  const prefix = "traefik.ingress.kubernetes.io/router";
  const annotations = `${prefix}.priority: "99", ${prefix}.entrypoints: websecure`;
  cluster.apply(ingress(`rules: [${rule("", "Prefix / c")}]`, `name: top, annotations: { ${annotations} }`));
  expect(get("x/api")).toBe("b");
  expect(curl("-k -H 'Host: x' https://n1/api")).toContain("Hostname: c");
});

test.each(MODES)("every node serves both ports, and hides the client (%s)", (mode) => {
  const { cluster, curl } = start(mode);
  cluster.apply(ingress(`defaultBackend: ${backend("a")}`));
  for (const url of ["n1", "n2", "-k https://n1", "-k https://n2"])
    expect(curl(url)).toMatch(/X-Forwarded-For: 10\.244\./);
  expect(cluster.request("n2", "127.0.0.1")).toMatch(/^a saw 10\.244\.\d\.25\d/);
  cluster.run(`kubectl -n kube-system patch svc traefik -p '{"spec":{"externalTrafficPolicy":"Local"}}'`);
  const seen = ["n1", "n2"].map((node) => /X-Forwarded-For: (\S+)/.exec(curl(node))?.[1]);
  // On the node without Traefik, ServiceLB forwards the request.
  expect(seen).toEqual(["10.244.0.253", "10.1.0.1"]);
});

test("routes follow endpoints, and what is ignored gets a note", () => {
  const { cluster, get } = start();
  const metadata = "name: site, annotations: { nginx.ingress.kubernetes.io/rewrite-target: / }";
  cluster.apply(ingress(`ingressClassName: nginx, rules: [${rule("", "Prefix / web")}]`, metadata));
  expect(get("x")).toBe("404");
  cluster.apply(service("web"));
  expect(get("x")).toBe("503");
  cluster.apply(workload("Deployment", "web", "replicas: 3"));
  expect(new Set([..."xyz"].map(get)).size).toBe(3);
  expect(cluster.lab.notes.join("\n")).toMatch(/rewrite-target.*class nginx.*has no Service web/s);
  expect(cluster.apply(ingress(`rules: [${rule("x", "Prefix api a")}]`))).toContain("starts with /");
});

test("a TLS Secret replaces the default certificate", () => {
  const { cluster, curl } = start();
  cluster.apply(
    ingress(`tls: [{ hosts: [a.test], secretName: tls }], rules: [${rule("a.test", "Prefix / a")}]`),
  );
  const request = "-S --resolve a.test:443:10.1.0.11 https://a.test";
  expect(curl(request)).toContain("(60)");
  cluster.apply("{ apiVersion: v1, kind: Secret, metadata: { name: tls } }");
  expect(curl(request)).toContain("X-Forwarded-Proto: https");
});

test("an Ingress has the addresses of the nodes in its status", () => {
  const { cluster } = start();
  cluster.apply(ingress(`defaultBackend: ${backend("a")}`));
  expect(cluster.run("kubectl get ing site -o jsonpath='{.status.loadBalancer.ingress[1].ip}'")).toBe(
    cluster.run("kubectl get node n2 -o jsonpath='{.status.addresses[0].address}'"),
  );
});

test("the usual patterns of ingress-nginx match as prefixes, with its annotation only", () => {
  const { cluster, get } = start();
  const spec = `rules: [${rule("", "Prefix /api(/|$)(.*) a", "Prefix /v/(.*) b", "Prefix /?(.*) c")}]`;
  cluster.apply(ingress(spec));
  expect(get("x/api")).toBe("404");
  cluster.apply(
    ingress(spec, "name: site, annotations: { nginx.ingress.kubernetes.io/rewrite-target: /$2 }"),
  );
  expect(["x/api", "x/api/1", "x/apis", "x/v/1", "x/v"].map(get).join("")).toBe("aacbc");
});

test.each([
  ["https://n1/other", /404, because no Ingress rule matches.* \/empty \(Prefix\)/, "suspected"],
  ["n1/gone", /404, because it skips the rule of the Ingress site: .* no Service gone/, "suspected"],
  [
    "https://n2/empty",
    /503, .* Service webb, which has no ready endpoint: its selector app=webb/,
    // The only pod belongs to another Service, so no selector is tried.
    "suspected",
  ],
  ["n1/closed", /Service default\/web has the targetPort 81/, "confirmed"],
])("explain names the cause of an error status for %s", (url, text, certainty) => {
  const documents = [
    pod("web"),
    service("webb"),
    service("web", "", "{ port: 80, targetPort: 81 }"),
    ingress(`rules: [${rule("", "Prefix /gone gone", "Prefix /empty webb", "Prefix /closed web")}]`),
  ];
  const source = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
kubernetes: { ingress: traefik }
images: { app: { http: 8080 } }
machines:
  client: { lan: 10.1.0.1 }
  n1: { lan: 10.1.0.11, kubernetes: true }
  n2: { lan: 10.1.0.12, kubernetes: true }
---
\`\`\`console
n1$ kubectl apply -f app.yaml
\`\`\`
`;
  const lab = createLab({ source, files: { "app.yaml": documents.join("\n---\n") }, run: false });
  // Only status 404 needs -f.
  expect(lab.explain("client", `curl -${/empty|closed/.test(url) ? "" : "f"}k ${url}`).causes).toMatchObject([
    { message: expect.stringMatching(text), certainty },
  ]);
});
