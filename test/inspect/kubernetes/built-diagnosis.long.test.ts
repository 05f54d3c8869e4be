/** `check`, `explain`, `trace` and completion in clusters built from manifests. */
import { describe, expect, test } from "vitest";
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { NetworkCapture } from "../../../src/engine/network-capture.ts";
import { hopText } from "../../../src/engine/trace/hop-text.ts";
import { hopsOf } from "../../../src/engine/trace/hops.ts";
import { packetPaths } from "../../../src/engine/trace/packet-paths.ts";
import { createLab } from "../../../src/index.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { complete } from "../../../src/prompt/complete.ts";
import { runsAll, sampleSize } from "../../support/sample.ts";

const pod = (name: string, node: string, container: string) =>
  `{ apiVersion: v1, kind: Pod, metadata: { name: ${name}, labels: { app: ${name} } }, spec: { nodeName: ${node}, containers: [{ name: main, ${container} }] } }`;
const service = (name: string, spec: string) =>
  `{ apiVersion: v1, kind: Service, metadata: { name: ${name} }, spec: { ${spec} } }`;
const apply = (manifest: string) => `n1$ echo '${manifest}' | kubectl apply -f -`;
const WEB = pod("frontend", "n2", "image: whoami, ports: [{ name: http, containerPort: 80 }]");
const NEW_SERVICE = apply(service("web", "selector: { app: frontend }, ports: [{ port: 80 }]"));

const sourceOf = (proxy: string, ...commands: string[]) => `---
segments: { lan: { subnet: 192.168.50.0/24 } }
kubernetes: { proxy: ${proxy} }
machines:
  client: { lan: 192.168.50.1 }
  n1: { lan: 192.168.50.11, kubernetes: true }
  n2: { lan: 192.168.50.12, kubernetes: true }
  n3: { lan: 192.168.50.13, kubernetes: true }
---
\`\`\`console
${[apply(WEB), apply(pod("shell", "n1", "image: nicolaka/netshoot, args: [sleep, 1d]")), ...commands].join("\n")}
\`\`\`
`;

function liveOf(source: string) {
  const run = new LabFileRun(loadLabFile("lab.md", source), { traces: true, recordRun: false });
  run.run();
  return run.live;
}

/** The request runs on n3, whose prompt is on another node than the pod. */
const explain = (source: string, target = "web") =>
  createLab({ source, run: false }).explain("n3", `kubectl exec shell -- curl -sS -m 2 ${target}`);

const web = (spec: string) => [apply(service("web", spec))];

/** The mode, the commands, a part of the cause's message and of the fix, and whether `check` calls it a fault. */
const FAULTS: readonly (readonly [string, readonly string[], string, string, boolean])[] = [
  [
    "ipvs",
    web("selector: { app: fronted }, ports: [{ port: 80 }]"),
    "frontend has the labels app=frontend",
    '"app":"frontend"',
    true,
  ],
  [
    "ipvs",
    web("selector: { app: frontend }, ports: [{ port: 80 }], externalIPs: [192.168.50.12]"),
    "192.168.50.12, which belongs to n2",
    '"externalIPs":[]',
    true,
  ],
  [
    "iptables",
    web("selector: { app: fronted }, ports: [{ port: 80 }]"),
    "frontend has the labels app=frontend",
    '"app":"frontend"',
    true,
  ],
  [
    "nftables",
    web("selector: { app: frontend }, ports: [{ port: 80, targetPort: htp }]"),
    "declare only http",
    '"targetPort":"http"',
    true,
  ],
  [
    "iptables",
    web("selector: { app: frontend }, ports: [{ port: 80, targetPort: 8080 }]"),
    "listens on 80/tcp",
    '"targetPort":80',
    true,
  ],
  [
    "nftables",
    web("selector: { app: frontend }, internalTrafficPolicy: Local, ports: [{ port: 80 }]"),
    "no local endpoints on n1",
    '"Cluster"',
    false,
  ],
  [
    "nftables",
    ["n1$ systemctl stop kube-proxy", NEW_SERVICE],
    "n1 lacks the rules",
    "restart kube-proxy",
    true,
  ],
  ["iptables", [NEW_SERVICE, "n2$ ip link del flannel.1"], "no VXLAN device", "restart flanneld", true],
  [
    "iptables",
    [NEW_SERVICE, "n1$ kubectl -n kube-system scale deploy/coredns --replicas=0"],
    "scaled to 0",
    "--replicas=1",
    false,
  ],
];

describe.each(FAULTS)("in %s mode, after %j", (proxy, commands, message, command, isFault) => {
  const source = sourceOf(proxy, ...commands);

  test("explain confirms the cause", () => {
    const { causes, fix } = explain(source);
    expect(causes).toMatchObject([{ message: expect.stringContaining(message), certainty: "confirmed" }]);
    expect(fix).toMatchObject({ verified: true, commands: [{ command: expect.stringContaining(command) }] });
  });

  test(`check reports ${isFault ? "a fault" : "only a warning"}`, () => {
    const { findings, warnings } = checkLab(liveOf(source).lab);
    const faults = [...new Set(findings.map(({ cause }) => cause.message))];
    expect(faults).toEqual(isFault ? [expect.stringContaining(message)] : []);
    expect(warnings!.join().includes(message)).toBe(!isFault);
  });
});

test("explain names the namespace of a Service whose short name does not resolve", () => {
  const { causes } = explain(sourceOf("iptables", NEW_SERVICE), "kube-dns");
  expect(causes).toMatchObject([
    { code: "dns", message: expect.stringContaining("call it kube-dns.kube-system") },
  ]);
});

if (runsAll())
  test("the probes of check do not overflow the queue of an unresolved neighbour", () => {
    const ports = Array.from(
      { length: sampleSize(120, 400) },
      (_, i) => `{ name: p${i}, port: ${i + 1}, targetPort: 80 }`,
    );
    const { lab } = liveOf(
      sourceOf("iptables", ...web(`type: NodePort, selector: { app: frontend }, ports: [${ports}]`)),
    );
    expect(checkLab(lab).findings).toEqual([]);
  });

test("check finds a virtual server that all nodes have lost", () => {
  const deletions = ["n1", "n2", "n3"].map((node) => `${node}$ ipvsadm -D -u 10.96.0.10:53`);
  const { findings } = checkLab(liveOf(sourceOf("ipvs", ...deletions)).lab);
  expect(findings.map(({ cause }) => `${cause.code} ${cause.machine}`)).toEqual([
    "no-backend n1",
    "no-backend n2",
    "no-backend n3",
  ]);
});

test.each([
  ["", "true", []],
  ["loadBalancerSourceRanges: [10.9.0.0/24]", "true", []],
  ["", "iptables -A INPUT -d 192.168.50.200 -j DROP", ["firewall"]],
  ["", "iptables -A INPUT -d 192.168.50.200 ! -s 10.96.0.0/16 -j DROP", ["firewall"]],
  ["", "iptables -A INPUT -d 192.168.50.200 ! -s 192.168.50.1 -j DROP", []],
  ["loadBalancerSourceRanges: [10.9.0.0/24]", "iptables -A INPUT -d 192.168.50.200 -j DROP", ["firewall"]],
  ["externalIPs: [192.168.50.1]", "true", ["subnet-overlap"]],
])("check calls a load balancer in IPVS mode (%s, %s)", (more, command, codes) => {
  const spec = `type: LoadBalancer, loadBalancerIP: 192.168.50.200, selector: { app: frontend }, ports: [{ port: 80 }], ${more}`;
  const { lab } = liveOf(sourceOf("ipvs", ...web(spec), `n3$ ${command}`));
  expect([...new Set(checkLab(lab).findings.map(({ cause }) => cause.code))]).toEqual(codes);
});

test("check examines a node without pods", () => {
  const { lab } = liveOf(sourceOf("iptables", "n3$ sysctl -w net.ipv4.ip_forward=0"));
  expect(checkLab(lab).findings[0].cause).toMatchObject({ code: "forwarding-off", machine: "n3" });
});

test("check finds a UDP flow that conntrack sends to a former endpoint", () => {
  const entry = "-p udp -s 10.244.0.2 -d 10.96.0.10 --sport 4000 --dport 53 --dst-nat 10.244.1.77:53 -t 100";
  const { findings } = checkLab(liveOf(sourceOf("nftables", `n1$ conntrack -I ${entry}`)).lab);
  expect(findings.map(({ cause }) => cause.message)).toEqual([
    expect.stringContaining("stale conntrack entry on n1"),
  ]);
});

test.each(["iptables", "nftables"])("a trace names the Service in %s mode", (proxy) => {
  const live = liveOf(sourceOf(proxy, NEW_SERVICE));
  const capture = new NetworkCapture(live.lab, "trace", { promiscuous: false, traces: true });
  live.shell("n1", "kubectl exec shell -- curl web");
  const lines = packetPaths(capture.recorder)
    .flatMap(hopsOf)
    .flatMap((hop) => hopText(hop, 200));
  expect(lines).toContainEqual(expect.stringMatching(/Service default\/web, DNAT \S+ -> 10\.244\.1\.2/));
});

test("the prompt completes kubectl's commands, kinds and names", () => {
  const live = liveOf(sourceOf("iptables", NEW_SERVICE));
  const lines = [
    "kubectl sc",
    "kubectl get serv",
    "kubectl get svc w",
    "kubectl exec sh",
    "kubectl -n kube-system get svc ",
  ];
  expect(lines.map((line) => complete(live, "n2", line)[0])).toEqual([
    ["scale "],
    ["services "],
    ["web "],
    ["shell "],
    ["kube-dns "],
  ]);
});

test("a failing probe is the cause for its Service, and is no request of a command on its node", () => {
  const probed = pod(
    "sick",
    "n3",
    "image: whoami, readinessProbe: { tcpSocket: { port: 81 }, periodSeconds: 1 }",
  );
  const source = sourceOf(
    "iptables",
    apply(probed),
    ...web("selector: { app: sick }, ports: [{ port: 80 }]"),
  );
  expect(JSON.stringify(explain(source))).toContain("its readinessProbe fails on port 81");
  const other = JSON.stringify(createLab({ source, run: false }).explain("n3", "sleep 2; curl -sS n1:82"));
  expect(other).toContain("192.168.50.11:82");
  expect(other).not.toContain("10.244.2.2:81");
});
