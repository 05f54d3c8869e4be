/** Random policies, labels and namespaces: real packets against a direct reading of the API's definition. */
import { BlockList } from "node:net";
import { expect, test } from "vitest";
import { Prng } from "../../src/util/prng.ts";
import { ClusterLab, MODES } from "./cluster-lab.ts";

// biome-ignore lint/suspicious/noExplicitAny: the reference reads manifests without the schemas under test
type Json = any;

const ROUNDS = Number(process.env["POLICY_ROUNDS"] ?? 6);
const PORTS = [80, 81, 82];
const BLOCKS = [
  { cidr: "0.0.0.0/0", except: ["10.244.1.0/24"] },
  { cidr: "0.0.0.0/0", except: ["0.0.0.0/1"] },
  { cidr: "10.244.0.0/16", except: ["10.244.0.2/32", "10.244.1.2/31"] },
  { cidr: "10.244.1.9/24" },
  { cidr: "::/0" },
];

const policy = (spec: object, name = "p", namespace = "default") => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name, namespace },
  spec,
});

function randomSpec(pick: (list: Json) => Json) {
  const some = (make: () => object) =>
    pick([undefined, [], [make()], [make()], [make(), make()], [make(), make()]]);
  const selector = () =>
    pick([
      {},
      { matchLabels: { k: pick("xy") } },
      { matchExpressions: [{ key: "k", operator: pick(["In", "NotIn"]), values: [pick("xy")] }] },
      { matchExpressions: [{ key: "k", operator: pick(["Exists", "DoesNotExist"]) }] },
    ]);
  const peer = () =>
    pick([
      { podSelector: selector() },
      { namespaceSelector: selector() },
      { podSelector: selector(), namespaceSelector: selector() },
      { ipBlock: pick(BLOCKS) },
    ]);
  const port = () => ({
    protocol: pick([undefined, "TCP", "UDP", "SCTP"]),
    ...pick([{}, { port: pick(PORTS) }, { port: 81, endPort: 82 }, { port: "web" }]),
  });
  return {
    podSelector: selector(),
    policyTypes: pick([undefined, ["Ingress"], ["Egress"], ["Ingress", "Egress"]]),
    ingress: some(() => ({ from: some(peer), ports: some(port) })),
    egress: some(() => ({ to: some(peer), ports: some(port) })),
  };
}

function selects(selector: Json, { k }: Json) {
  if (selector?.matchLabels) return selector.matchLabels.k === k;
  const { operator, values = [] } = selector?.matchExpressions?.[0] ?? {};
  return (
    { In: values.includes(k), NotIn: !values.includes(k), Exists: !!k, DoesNotExist: !k }[
      operator as string
    ] ?? true
  );
}

function within(cidr: string, ip: string) {
  const [list, [net, length]] = [new BlockList(), cidr.split("/")];
  if (net !== "::") list.addSubnet(net, Number(length));
  return list.check(ip);
}

function isAllowed(policies: Json[], from: Json, to: Json, protocol: string, number: number) {
  const hasPort = ({ protocol: own = "TCP", port, endPort = port }: Json) =>
    own === protocol &&
    (port === "web" ? own === "TCP" && to.web === number : !port || (port <= number && number <= endPort));
  const any = (list: Json[] | undefined, holds: (item: Json) => boolean) => !list?.length || list.some(holds);
  return [
    ["Egress", from, to],
    ["Ingress", to, from],
  ].every(([type, own, other]) => {
    const hasPeer = ({ ipBlock, namespaceSelector, podSelector }: Json) =>
      ipBlock
        ? within(ipBlock.cidr, other.ip) && !ipBlock.except?.some((cidr: string) => within(cidr, other.ip))
        : selects(podSelector, other) &&
          (namespaceSelector ? selects(namespaceSelector, other.ns) : other.ns === own.ns);
    const isolating = policies
      .filter(({ metadata, spec }) => metadata.namespace === own.ns.name && selects(spec.podSelector, own))
      .filter(({ spec }) => spec.policyTypes?.includes(type) ?? (type === "Ingress" || spec.egress?.length));
    return any(isolating, ({ spec }) =>
      spec[type.toLowerCase()]?.some(
        (rule: Json) => any(rule.from ?? rule.to, hasPeer) && any(rule.ports, hasPort),
      ),
    );
  });
}

const podOf = ({ name, ns, k, node, web }: Json) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, namespace: ns.name, labels: { k } },
  spec: {
    nodeName: node,
    containers: [{ name, image: "app", ports: [{ name: "web", containerPort: web }] }],
  },
});

test.each(MODES)("random policies allow what the API defines (%s)", (mode) => {
  const prng = new Prng(1, mode);
  const pick = (list: Json) => list[prng.below(list.length)];
  const cluster = new ClusterLab(mode, {}, { "network-policy": true });
  const namespaces = ["a", "b"].map((name) => ({ name, k: undefined }));
  const pods = [0, 1, 2, 3, 4].map((i) => ({
    name: `p${i}`,
    ns: namespaces[i < 3 ? 0 : 1],
    k: undefined,
    node: `n${(i % 2) + 1}`,
    ip: `10.244.${i % 2}.${2 + (i >> 1)}`,
    web: PORTS[i % 3],
  }));
  const seen = new Set();
  for (let round = 0; round < ROUNDS; round++) {
    for (const labelled of [...namespaces, ...pods]) labelled.k = pick(["x", "y", undefined]);
    const policies = [..."aabb"].map((namespace, i) => policy(randomSpec(pick), `p${i}`, namespace));
    const spaces = namespaces.map(({ name, k }) => ({
      apiVersion: "v1",
      kind: "Namespace",
      metadata: { name, labels: { k } },
    }));
    expect(
      cluster.apply(...[...spaces, ...policies, ...pods.map(podOf)].map((one) => JSON.stringify(one))),
    ).not.toMatch(/error/i);
    for (const from of pods)
      for (const to of pods.filter((other) => other !== from)) {
        const { rows } = cluster.lab.reach({
          from: `${from.node}/pod-${from.name}.${from.ns.name}`,
          to: to.ip,
          ports: "80-82",
        });
        for (const [protocol, port] of PORTS.flatMap(
          (one) =>
            [
              ["TCP", one],
              ["UDP", one],
            ] as const,
        )) {
          const row = rows.find(
            (one) =>
              one.protocol === protocol.toLowerCase() &&
              one.ports.some((range) => Number(range.slice(0, 2)) <= port && port <= Number(range.slice(-2))),
          );
          const expected = isAllowed(policies, from, to, protocol, port) ? "closed" : "rejected";
          seen.add(expected);
          expect(row?.outcomes[0].verdict, JSON.stringify({ from, to, protocol, port, policies })).toBe(
            expected,
          );
        }
      }
  }
  expect(seen.size).toBe(2);
  for (const { name } of namespaces) cluster.run(`kubectl -n ${name} delete netpol --all`);
  expect(cluster.run("ipset list -n; iptables -S | grep NWPLCY")).toBe("");
});

test.each([
  [{ from: [{}] }, "from[0]: expected either"],
  [{ from: [{ ipBlock: { cidr: "10.0.0.1" } }] }, "expected a prefix"],
  [{ from: [{ ipBlock: { cidr: "10.0.0.0/8", except: ["11.0.0.0/24"] } }] }, "inside `cidr`"],
  [{ ports: [{ port: "web", endPort: 90 }] }, "needs a numeric"],
  [{ to: [] }, "unknown field"],
])("rejects the ingress rule %j", (rule, message) => {
  expect(new ClusterLab().apply(JSON.stringify(policy({ ingress: [rule] })))).toContain(message);
});
