/** Rollouts and probes, as clients see them. */
import { describe, expect, test } from "vitest";
import { ClusterLab, pod, service, workload } from "./cluster-lab.ts";

const NODE_PORT = service("web", "type: NodePort", "{ port: 8080, nodePort: 30080 }");
const READY = "readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 1 }";
const DRAIN = "lifecycle: { preStop: { sleep: { seconds: 1 } } }";
const SLOW = `image: whoami, command: [sh, -c, 'sleep 2; exec /whoami -port 8080']`;
const rolling = (surge: number | string, unavailable: number | string, key = "strategy") =>
  `${key}: { rollingUpdate: { maxSurge: ${surge}, maxUnavailable: ${unavailable} } }`;

function deployed(kind: string, spec: string, container = "image: app") {
  const cluster = new ClusterLab();
  expect(cluster.apply(workload(kind, "web", spec, "", container), NODE_PORT)).not.toContain("error");
  return cluster;
}

describe("a rollout", () => {
  test.each([
    ["a preStop sleep", "", `image: app, ${DRAIN}`, 0, 0],
    [
      "a preStop command",
      "",
      "image: app, lifecycle: { preStop: { exec: { command: [/bin/sh, -c, sleep 1] } } }",
      0,
      0,
    ],
    ["no hook", "", `image: app, ${READY}`, 1, 6],
    ["Recreate", "strategy: { type: Recreate }", "image: app", 5, 20],
    ["a slow start without a probe", "", `${SLOW}, ${DRAIN}`, 10, 25],
    ["a slow start with a probe", "", `${SLOW}, ${DRAIN}, ${READY}`, 0, 0],
  ])("loses what is expected with %s", (_, spec, container, least, most) => {
    const cluster = deployed("Deployment", spec, container);
    cluster.run(
      "sleep 3; (for i in $(seq 60); do curl -so /dev/null -m 1 n1:30080 || echo lost; sleep 0.1; done > log) &",
      "client",
    );
    cluster.run("kubectl rollout restart deploy/web");
    const lost = Number(cluster.run("wait; wc -l < log", "client").split("\n").at(-1));
    expect(lost).toBeGreaterThanOrEqual(least);
    expect(lost).toBeLessThanOrEqual(most);
  });

  test.each([
    ["Deployment", "replicas: 10", 13, 8],
    ["Deployment", `replicas: 3, minReadySeconds: 1, ${rolling(1, 0)}`, 4, 3],
    ["Deployment", `replicas: 3, ${rolling(0, "10%")}`, 3, 2],
    ["Deployment", "replicas: 3, strategy: { type: Recreate }", 3, 0],
    ["DaemonSet", "", 2, 1],
    ["DaemonSet", rolling(1, 0, "updateStrategy"), 3, 2],
    ["StatefulSet", "replicas: 3", 3, 2],
  ])("of a %s with `%s` has up to %i pods, and at least %i ready", (kind, spec, most, least) => {
    const cluster = deployed(kind, spec);
    cluster.run(`kubectl set image ${kind}/web main=app:2 --wait=false`);
    const counts = Array.from(
      { length: 30 },
      () => JSON.parse(cluster.run(`sleep 0.3; kubectl get ${kind}/web -o json`)).status,
    );
    expect(Math.max(...counts.map(({ replicas }) => replicas))).toBe(most);
    expect(Math.min(...counts.map(({ readyReplicas }) => readyReplicas))).toBe(least);
    expect(cluster.run(`kubectl rollout status ${kind}/web --timeout=1ms`)).toContain("successfully");
    cluster.run(`kubectl set image ${kind}/web main=app:3`);
    expect(cluster.pods("spec.containers[0].image")).toMatch(/^(app:3 ?)+$/);
    expect(cluster.pods("status.conditions[0].status")).not.toContain("False");
  });

  test.each([
    ["StatefulSet", "replicas: 2, updateStrategy: { rollingUpdate: { partition: 1 } }", "app app:2"],
    ["DaemonSet", "updateStrategy: { type: OnDelete }", "app app"],
    ["ReplicaSet", "", "app"],
  ])("of a %s with `%s` keeps old pods", (kind, spec, images) => {
    const cluster = deployed(kind, spec);
    cluster.run(`kubectl set image ${kind}/web main=app:2`);
    expect(cluster.pods("spec.containers[0].image")).toBe(images);
  });

  test("that stalls keeps and replaces the old pods, and can be undone", () => {
    const cluster = deployed(
      "Deployment",
      `replicas: 2, progressDeadlineSeconds: 20, ${rolling(1, 0)}`,
      `image: app, ${READY}`,
    );
    cluster.run("kubectl set image deploy/web main=whoami; kubectl delete pods --all");
    expect(cluster.run("kubectl rollout status deploy/web")).toContain("exceeded its progress deadline");
    expect(cluster.pods("spec.containers[0].image").split(" ").sort()).toEqual(["app", "app", "whoami"]);
    expect(cluster.request("client", "n1:30080")).toMatch(/^web-/);
    cluster.run("kubectl rollout undo deploy/web");
    expect(cluster.pods("spec.containers[0].image")).toBe("app app");
  });
});

test("a pod that loses its label is released and replaced", () => {
  const cluster = deployed("Deployment", "");
  cluster.run("kubectl label pods --all app=debug --overwrite");
  expect(cluster.pods("metadata.labels.app").split(" ").sort()).toEqual(["debug", "web"]);
});

test("a paused Deployment keeps its pods until it is resumed", () => {
  const cluster = deployed("Deployment", "");
  cluster.run(
    "kubectl patch deploy web -p '{ spec: { paused: true } }'; kubectl set image deploy/web main=app:2",
  );
  expect(cluster.pods("spec.containers[0].image")).toBe("app");
  cluster.run("kubectl patch deploy web -p '{ spec: { paused: false } }'");
  expect(cluster.pods("spec.containers[0].image")).toBe("app:2");
});

describe("a probe", () => {
  const ready = (cluster: ClusterLab) => cluster.pods("status.conditions[0].status");

  test("is a connection from the node, with thresholds", () => {
    const cluster = deployed("Deployment", "", `image: app, ${READY}`);
    const states = [
      "iptables -A OUTPUT -o cni0 -j DROP; sleep 2",
      "sleep 3",
      "iptables -D OUTPUT -o cni0 -j DROP; sleep 2",
    ].map((command) => {
      cluster.run(command);
      return cluster.request("client", "n1:30080").startsWith("web-");
    });
    expect(states).toEqual([true, false, true]);
  });

  const execProbe = (image: string, line: string): string =>
    `${image}, readinessProbe: { periodSeconds: 1, exec: { command: [sh, -c, "${line}"] } }`;

  test.each([
    ["app, startupProbe: { tcpSocket: { port: 8080 }, initialDelaySeconds: 30 }", "True", /^$/],
    ["app, readinessProbe: { tcpSocket: { port: 81 } }", "False", /port 81: connection refused/],
    ["app, readinessProbe: { httpGet: { port: http } }", "False", /no such port/],
    ["app, readinessProbe: { httpGet: { port: 8080, path: '/wait?s=2' } }", "False", /no response/],
    ["app, livenessProbe: { tcpSocket: { port: 81 }, failureThreshold: 1 }", "False", /livenessProbe/],
    ["app, readinessProbe: { periodSeconds: 1, exec: { command: [x] } }", "True", /not modelled: the exec/],
    ["app, readinessProbe: { exec: { command: ['wget -q localhost'] } }", "True", /a space in the name/],
    [execProbe("nginx", "curl -sf localhost"), "True", /^$/],
    [execProbe("nginx", "curl -sf localhost:8080"), "False", /with status 7/],
    [execProbe("nginx", "curl -sf localhost/up"), "True", /a path that the real server may lack/],
    [execProbe("nginx", "curl -s localhost | grep -q Welcome"), "True", /the exec probes/],
    [execProbe("nginx", "cat /tmp/ready"), "False", /with status 1/],
    [execProbe("nginx", "cat /usr/share/nginx/html/index.html"), "True", /^$|the exec probes/],
    [execProbe("nginx", "test -f /var/run/nginx.pid"), "True", /^$|the exec probes/],
    [execProbe("nginx", "nginx -t"), "True", /^$|the exec probes/],
    [execProbe("nginx", "sleep 2"), "False", /with a timeout/],
    [execProbe("app", "wget -qO- localhost:8080"), "True", /^$/],
    [execProbe("app", "nc -z localhost 81"), "False", /with status 1/],
    [execProbe("app", "nc -z db 81"), "False", /with (status|a timeout)/],
    [execProbe("app", "exit 1"), "False", /with status 1/],
    [execProbe("app", "cat /tmp/ready"), "True", /the exec probes/],
    [execProbe("app", "pg_isready -h db"), "True", /missing program that calls db/],
    [execProbe("redis", "redis-cli ping"), "True", /the exec probes/],
    [execProbe("redis", "nc -z localhost 81"), "True", /not known to have/],
    ["nginx, readinessProbe: { httpGet: { port: 80, scheme: HTTPS } }", "False", /TLS handshake/],
    ["app, readinessProbe: { httpGet: { port: 8080, scheme: HTTPS } }", "True", /^$/],
    ["redis, readinessProbe: { tcpSocket: { port: 81 } }", "True", /not modelled: .*\(81\)/],
    ["nginx, readinessProbe: { httpGet: { port: 80, path: /up } }", "True", /not modelled: .*\(\/up\)/],
  ])("of %s", (container, status, note) => {
    const cluster = new ClusterLab();
    cluster.apply(pod("web", "", `image: ${container}`));
    expect(ready(cluster)).toBe(status);
    expect(cluster.lab.notes.join()).toMatch(note);
  });

  test("has substitutes for its credentials", () => {
    const cluster = new ClusterLab();
    const capture = cluster.lab.startCapture();
    const headers = "[{ name: Host, value: shop }, { name: X-Key, value: hunter2 }]";
    const probe = `{ httpGet: { port: 8080, path: '/up?t=hunter3', httpHeaders: ${headers} } }`;
    cluster.apply(pod("web", "", `image: app, readinessProbe: ${probe}`));
    expect(ready(cluster)).toBe("True");
    const frames = Buffer.from(capture.pcapng()).toString("latin1");
    expect(frames).toMatch(/GET \/up\?\*{8}0 HTTP\/1.1\r\nHost: shop\r\n.*X-Key: \*{6}0\r\n/s);
    expect(frames).not.toContain("hunter");
  });

  test.each([
    "curl -s -H X-Key:$KEY localhost:8080/up?t=$KEY",
    "curl -s -u admin:$KEY -d key=$KEY localhost:8080",
    "wget -qO- --header X-Key:$KEY localhost:8080/up?t=$KEY",
  ])("`%s` sends no credential from a file beside the lab", (line) => {
    const container = `image: ${execProbe("app", line)}, env: [{ name: KEY, value: hunter2 }]`;
    const cluster = new ClusterLab("iptables", { "web.yaml": pod("web", "", container) });
    const capture = cluster.lab.startCapture();
    cluster.run("kubectl apply -f web.yaml");
    expect(ready(cluster)).toBe("True");
    const frames = Buffer.from(capture.pcapng()).toString("latin1");
    expect(frames).toMatch(/\*{4}/);
    expect(frames).not.toMatch(/hunter|YWRtaW46aHVudGVy/);
  });
});
