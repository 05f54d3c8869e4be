import { expect, test } from "vitest";
import { ClusterLab, pod } from "./cluster-lab.ts";

function failureOf(locations: string, headers = "") {
  const cluster = new ClusterLab();
  const site = `server { listen 80; location = /ok { return 200; } location = /a/gone { return 404; } ${locations} }`;
  cluster.apply(
    `{ apiVersion: v1, kind: ConfigMap, metadata: { name: site }, data: { default.conf: ${JSON.stringify(site)} } }`,
    pod(
      "web",
      "volumes: [{ name: site, configMap: { name: site } }]",
      `image: nginx, volumeMounts: [{ name: site, mountPath: /etc/nginx/conf.d }],
       readinessProbe: { httpGet: { port: 80, path: /a/b, httpHeaders: [${headers}] }, failureThreshold: 1 }`,
    ),
  );
  const isReady = / 1\/1 /.test(cluster.run("kubectl get pod web"));
  return isReady ? null : /failed on port 80: (.*)/.exec(cluster.lab.notes.join("\n"))![1];
}

test.each([
  ["https://$host$request_uri", "connection refused after a redirect to port 443"],
  ["/ok", null],
  ["gone", "status 404 after a redirect to port 80"],
  ["/a/b", "stopped after 10 redirects"],
  ["https://example.com/", null],
])("a redirect to %s gives %s", (target, failure) => {
  expect(failureOf(`location / { return 301 ${target}; }`)).toBe(failure);
});

test("a redirect to the name in the probe's Host header is not followed", () => {
  expect(
    failureOf("location / { return 301 https://$host; }", "{ name: Host, value: shop.test }"),
  ).toBeNull();
});
