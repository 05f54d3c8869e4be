/** kubectl's output, and the errors in manifests and in the lab file's keys. */
import { describe, expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { CLIENT, ClusterLab, pod, service, workload } from "./cluster-lab.ts";

const SERVICE = "apiVersion: v1\nkind: Service\nmetadata:\n  name: web\nspec:\n  ports:\n    - port: 80\n";

describe("a wrong manifest", () => {
  const cluster = new ClusterLab();
  cluster.apply(service("taken", "type: NodePort, clusterIP: 10.96.0.20", "{ port: 80, nodePort: 30080 }"));

  test.each([
    [
      `${SERVICE}      targetport: 8080`,
      "8: spec.ports[0].targetport: unknown field; did you mean `targetPort`?",
    ],
    [SERVICE.replace("80", "eighty"), '7: spec.ports[0].port: expected a number, found "eighty"'],
    [SERVICE.replace("80", "70000"), "7: spec.ports[0].port: must be at most 65535, found 70000"],
    [SERVICE.replace("port: 80", "name: http"), "7: spec.ports[0].port is missing"],
    [
      `${SERVICE}    - port: 81`,
      "7: spec.ports[0].name is missing: each port needs a name if there are several",
    ],
    [
      `${SERVICE}      nodePort: 30080\n  type: NodePort`,
      "8: spec.ports[0].nodePort: 30080 is already allocated to the Service taken",
    ],
    [
      `${SERVICE}      nodePort: 80\n  type: NodePort`,
      "8: spec.ports[0].nodePort: expected a port from 30000 to 32767, found 80",
    ],
    [
      `${SERVICE}  clusterIP: 10.0.0.1`,
      '8: spec.clusterIP: expected None or an address in 10.96.0.0/16, found "10.0.0.1"',
    ],
    [`${SERVICE}  ipFamilies: [IPv6]`, '8: spec.ipFamilies[0]: expected IPv4, found "IPv6"'],
    [
      SERVICE.replace("Service", "Servcie"),
      '2: kind: no matches for kind "Servcie" in version "v1"; did you mean `Service`?',
    ],
    [
      SERVICE.replace("web", "web\n  namespace: shop"),
      '5: metadata.namespace: namespaces "shop" not found; apply a manifest of `kind: Namespace` first',
    ],
    [
      `# first\n---\n${workload("Deployment", "web").replace("apps/v1", "extensions/v1beta1")}`,
      '3: apiVersion: no matches for kind "Deployment" in version "extensions/v1beta1"; use apps/v1',
    ],
    [
      workload("Deployment", "web").replace("app: web", "app: other"),
      "2: spec.template.metadata.labels: must match `spec.selector`",
    ],
    [workload("Deployment", "web", "replicas: 1000000"), "2: spec.replicas: must be at most 1000 in a lab"],
    [
      "apiVersion: v1\nkind: List\nitems:\n  - { apiVersion: v1, kind: Pod, metadata: { name: a } }",
      "4: spec is missing",
    ],
    [
      `${SERVICE}  externalTrafficPolicy: Local`,
      "8: spec.externalTrafficPolicy: needs `type: NodePort`, `type: LoadBalancer` or `externalIPs`",
    ],
    [
      workload("Deployment", "web", "strategy: { rollingUpdate: { maxSurge: 0, maxUnavailable: 0% } }"),
      "2: spec.strategy.rollingUpdate.maxUnavailable: cannot be 0 while maxSurge is 0",
    ],
    ["kind: Pod\n\tspec: 1", "2: invalid YAML: Tabs are not allowed as indentation"],
    ["just text", '1: expected an object with apiVersion and kind, found "just text"'],
  ])("%#: is reported with its line", (manifest, message) =>
    expect(cluster.apply(manifest)).toBe(`error: STDIN:${message}`),
  );

  test("does not keep the other objects from being applied", () => {
    const { stdout, status } = cluster.lab.shell(
      "n1",
      `echo '${SERVICE.replace("80", "0")}---\n${SERVICE}' > a.yaml; kubectl apply -f a.yaml`,
    );
    expect([stdout, status]).toEqual(["service/web created\n", 1]);
  });
});

test("kinds that change no packet are accepted, and the others get a note", () => {
  const cluster = new ClusterLab();
  const kinds = [
    "rbac.authorization.k8s.io/v1 ClusterRole",
    "v1 ServiceAccount",
    "networking.k8s.io/v1 NetworkPolicy",
    "batch/v1 Job",
    "example.com/v1 Service",
  ];
  const output = cluster.apply(
    ...kinds.map(
      (text) => `{ apiVersion: ${text.replace(" ", ", kind: ")}, metadata: { name: a }, spec: {} }`,
    ),
    service("sig", "", "{ port: 1, protocol: SCTP }"),
    pod(
      "b",
      "affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: {} } }, securityContext: { sysctls: [{ name: a, value: b }] }",
      "image: app, env: [{ name: A, valueFrom: { fieldRef: { fieldPath: status.podIP } } }], lifecycle: { preStop: {} }, resources: {}",
    ),
  );
  expect(output.match(/ created$/gm)).toHaveLength(7);
  expect(cluster.lab.notes.map((note) => note.split(";")[0])).toEqual([
    "not modelled: the NetworkPolicy a",
    "not modelled: the Job a",
    "not modelled: the controller of the Service a",
    "not modelled: the SCTP ports of the Service sig",
    "not modelled: the lifecycle hooks of the Pod b",
    "not modelled: the variables from fields and Services of the Pod b",
    "not modelled: the affinity of the Pod b",
    "not modelled: the sysctls of the Pod b",
  ]);
});

describe("kubectl", () => {
  const balancer =
    "type: LoadBalancer, clusterIP: 10.96.0.20, loadBalancerIP: 203.0.113.10, externalTrafficPolicy: Local";
  const cluster = new ClusterLab("iptables", {
    "app/service.yaml": service("web", balancer, "{ port: 80, targetPort: 8080, nodePort: 30083 }"),
    "app/pods/web.yml": `${pod("web-a")}\n---\n${CLIENT}`,
    "app/README.md": "Not a manifest.",
  });
  const lines = (command: string) => cluster.run(`kubectl ${command}`).split("\n");

  test("applies a directory next to the lab file", () => {
    expect(lines("apply -f app")).toEqual(["service/web created"]);
    expect(lines("apply -R -f ./app/")).toEqual([
      "pod/web-a created",
      "pod/cli created",
      "service/web unchanged",
    ]);
  });

  test("prints tables", () => {
    expect(lines("get services,endpoints -A -o wide -l k8s-app!=kube-dns")).toEqual([
      "NAMESPACE   NAME                 TYPE           CLUSTER-IP   EXTERNAL-IP    PORT(S)        SELECTOR",
      "default     service/kubernetes   ClusterIP      10.96.0.1    <none>         443/TCP        <none>",
      "default     service/web          LoadBalancer   10.96.0.20   203.0.113.10   80:30083/TCP   app=web",
      "",
      "NAMESPACE   NAME                   ENDPOINTS",
      "default     endpoints/kubernetes   10.1.0.11:6443",
      "default     endpoints/web          10.244.0.2:8080",
    ]);
    expect(lines("get po -n kube-public")).toEqual(["No resources found in kube-public namespace."]);
    expect(lines("get deploy web")).toEqual([
      'Error from server (NotFound): deployments.apps "web" not found',
    ]);
  });

  test("prints JSON and JSONPath", () => {
    expect(
      lines(
        `get pods -o json | jq -r '.items[] | "\\(.metadata.name) \\(.spec.nodeName) \\(.status.podIP)"'`,
      ),
    ).toEqual(["cli n2 10.244.1.2", "web-a n1 10.244.0.2"]);
    expect(lines(`get pods -o jsonpath='{.items[0].metadata.name}{"\\n"}{.items[*].spec.nodeName}'`)).toEqual(
      ["cli", "n2 n1"],
    );
  });

  test.each([
    "logs -f cli",
    "create job shop",
    "run a --image=app --overrides={}",
    "get pods -l 'app in (web)'",
    "get pods -o jsonpath='{range .items[*]}{end}'",
    "get pod cli -o jsonpath='{.status.qosClass}'",
  ])("reports %s as not modelled", (command) =>
    expect(() => lines(command)).toThrow(/^meshwire: not modelled: /),
  );

  test("accepts its own output, and a patch that takes fields out of use", () => {
    expect(lines("get pod/web-a svc/web -o json | kubectl apply -f -")).toEqual([
      "pod/web-a configured",
      "service/web unchanged",
    ]);
    expect(
      lines(`patch svc web -p '{"spec":{"type":"ClusterIP","ports":[{"port":80,"targetPort":81}]}}'`),
    ).toEqual(["service/web patched"]);
    expect(lines("get svc web -o jsonpath='{.spec.ports}'")).toEqual([
      '[{"port":80,"protocol":"TCP","targetPort":81}]',
    ]);
  });

  test("runs a command on the pod's node, with its input and its status", () => {
    expect(cluster.run("echo in | kubectl exec -i cli -- sh -c 'cat; hostname; exit 3'; echo $?")).toBe(
      "in\ncli\ncommand terminated with exit code 3\n3",
    );
  });

  test("waits for the grace period of a pod that ignores SIGTERM", () => {
    expect(lines("delete ns default")).toEqual([
      'Error from server (Forbidden): the namespace "default" cannot be deleted',
    ]);
    const startNs = cluster.lab.nowNs;
    expect(lines("delete pod cli")).toEqual(['pod "cli" deleted from default namespace']);
    expect(Math.floor((cluster.lab.nowNs - startNs) / 1e9)).toBe(30);
  });
});

test("apply keeps the fields that no manifest has set, and removes those that the last one had", () => {
  const cluster = new ClusterLab();
  const state = () =>
    cluster.run(
      "kubectl get svc web -o jsonpath='{.spec.type} {.spec.sessionAffinity} {.spec.ports[*].port}'",
    );
  cluster.apply(service("web", "sessionAffinity: ClientIP", "{ name: a, port: 80 }"));
  cluster.run("kubectl patch svc web -p '{ spec: { type: NodePort, ports: [{ name: b, port: 90 }] } }'");
  cluster.apply(service("web", "", "{ name: a, port: 81 }"));
  expect(state()).toBe("NodePort None 81 90");
  cluster.apply(service("web", 'type: ""', "{ name: a, port: 81 }"));
  expect(state()).toBe("ClusterIP None 81 90");
  const manifest = workload("Deployment", "web", "", "hostNetwork: yes").replace(
    "name: web",
    'name: web, namespace: ""',
  );
  cluster.apply(manifest);
  cluster.run("kubectl scale deploy/web --replicas=2");
  expect(cluster.apply(manifest)).toBe("deployment.apps/web unchanged");
  expect(cluster.apply(manifest.replaceAll("app: web", "app: new"))).toContain(
    "spec.selector: cannot change",
  );
});

test("a cluster can be set up and examined without manifests", () => {
  const cluster = new ClusterLab();
  const once = "kubectl run box -it --rm --restart=Never --image=registry.k8s.io/busybox";
  const steps = [
    [
      "kubectl create deploy echo --image=registry.k8s.io/echoserver:1.4 --port 8080",
      "deployment.apps/echo created",
    ],
    ["kubectl expose deploy echo --type NodePort", "service/echo exposed"],
    ["kubectl expose deploy echo", 'Error from server (AlreadyExists): services "echo" already exists'],
    ["kubectl get svc -l app=echo -o yaml | grep targetPort", "targetPort: 8080"],
    [
      `echo 'wget -qO - echo:8080' | ${once} | grep -e client -e pod`,
      'client_address=10.244.1.2\npod "box" deleted from default namespace',
    ],
    [`${once} -q -- sh -c 'exit 3'; echo $?`, "pod default/box terminated (Error)\n3"],
    ["kubectl get pods -o go-template='{{range .items}}{{.status.podIP}} {{end}}'", "10.244.0.2"],
    [
      `kubectl get no -o jsonpath='{ $.items[*].status.addresses[?(@.type!="Hostname")].address }'`,
      "10.1.0.11 10.1.0.12",
    ],
    [
      "kubectl get endpointslices -l kubernetes.io/service-name=echo --no-headers",
      "echo-00000   IPv4   8080   10.244.0.2",
    ],
    [`${once} -- nslookup echo.default | grep Name`, "Name:\techo.default.svc.cluster.local"],
    ["curl -s localhost:10249/proxyMode", "iptables"],
    ["kubectl create ns a; kubectl label ns/a team=x", "namespace/a created\nnamespace/a labeled"],
    ["kubectl run web -n a -l x=y --image whoami --port 80 --expose", "service/web created\npod/web created"],
    ["kubectl get svc web -n a -o jsonpath={.spec.selector}", '{"x":"y"}'],
    ["kubectl logs -n a web", "Starting up on port 80"],
  ];
  expect(steps.map(([command]) => [command, cluster.run(command)])).toEqual(steps);
});

describe("the lab file", () => {
  const labOf = (top: string, key: string, segment = "lan") =>
    createLab({
      source: `---\nsegments: { ${segment}: { subnet: 10.1.0.0/24 } }\n${top}\nmachines:\n  n1: { ${segment}: 10.1.0.11, ${key} }\n---\n`,
    });

  test.each([
    [
      "kubernetes: { proxy: ebpf }",
      "kubernetes: true",
      "3:22: `proxy`: expected `iptables` or `nftables` or `ipvs`, found `ebpf`",
    ],
    ["kubernetes: { pod: 10.0.0.0/16 }", "kubernetes: true", "3:15: unknown key `pod`; did you mean `pods`?"],
    [
      "kubernetes: { pods: 10.0.0.1/16 }",
      "kubernetes: true",
      "3:21: `pods`: expected a subnet from /8 to /24",
    ],
    [
      "kubernetes: { pods: 10.0.0.0/8 }",
      "kubernetes: true",
      "3:1: `services` (10.96.0.0/16) overlaps `pods` (10.0.0.0/8)",
    ],
    [
      "",
      "kubernetes: { publicip: 1.2.3.4 }",
      "5:37: `kubernetes`: expected true, false or { public-ip: ADDRESS }",
    ],
  ])("rejects %s %s", (top, key, message) => expect(() => labOf(top, key)).toThrow(`lab.md:${message}`));

  test("can still have a segment called kubernetes", () => {
    const { stdout, stderr } = labOf("", "forward: false", "kubernetes").shell(
      "n1",
      "ip -br a show eth0; ip -br l | wc -l; kubectl get pods",
    );
    expect(stdout).toMatch(/ 10\.1\.0\.11\/24 *\n2\n$/);
    expect(stderr).toContain("was refused");
  });
});

test("a container gets the variables of ConfigMaps and Secrets, and a missing one is named", () => {
  const cluster = new ClusterLab();
  const port = "{ name: WHOAMI_PORT_NUMBER, valueFrom: { configMapKeyRef: { name: c, key: port } } }";
  const sources = ["s", "lost", "other, optional: true"].map((name) => `{ secretRef: { name: ${name} } }`);
  cluster.apply(
    "{ apiVersion: v1, kind: ConfigMap, metadata: { name: c }, data: { port: '8081' } }",
    "{ apiVersion: v1, kind: Secret, metadata: { name: s }, stringData: { WHOAMI_NAME: blue } }",
    pod("web", "", `image: traefik/whoami, env: [${port}], envFrom: [${sources}]`),
  );
  expect(cluster.run(`sleep 5`)).toBe("");
  expect(cluster.run(`curl -sS ${cluster.pods("status.podIP")}:8081`)).toContain("Name: blue");
  expect(cluster.lab.notes).toEqual([expect.stringContaining("the lab lacks the Secret lost")]);
});
