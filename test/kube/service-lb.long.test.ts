import { expect, test } from "vitest";
import { ClusterLab, pod, service } from "./cluster-lab.ts";

const K3S = { "control-plane": "n1" };
const balancer = (spec = "", port = 5432, name = "db") =>
  service(name, `type: LoadBalancer, ${spec}`, `{ port: ${port}, targetPort: 8080 }`);
const addresses = (cluster: ClusterLab, name = "db") =>
  cluster.run(`kubectl get svc ${name} -o jsonpath='{.status.loadBalancer.ingress[*].ip}'`);

function start(settings: object, ...documents: string[]) {
  const cluster = new ClusterLab("iptables", {}, settings);
  cluster.apply(pod("db", "nodeName: n1"), ...documents);
  return cluster;
}

test.each([K3S, { ingress: "traefik" }])("%o opens the port on every address of every node", (settings) => {
  const cluster = start(settings, balancer());
  cluster.run("ip addr add 10.1.0.112/24 dev eth0", "n2");
  expect(addresses(cluster)).toBe("10.1.0.11 10.1.0.12");
  for (const host of ["10.1.0.11", "10.1.0.12", "10.1.0.112"])
    expect(cluster.request("client", `${host}:5432`)).toMatch(/^db saw/);
  cluster.run(`kubectl patch svc db -p '{"spec":{"type":"ClusterIP"}}'`);
  expect(cluster.request("client", "10.1.0.112:5432")).toBe("status 7");
  expect(cluster.run("kubectl get ds -A")).not.toContain("svclb-db");
});

test.each([
  ["a cluster that is not k3s", {}, ""],
  ["another controller's class", K3S, "loadBalancerClass: example.com/lb"],
])("%s leaves the Service pending", (_, settings, spec) => {
  const cluster = start(settings, balancer(spec));
  expect(addresses(cluster)).toBe("");
  expect(cluster.request("client", "n2:5432")).toBe("status 7");
});

test("the option disable closes the ports", () => {
  const cluster = start(K3S, balancer());
  cluster.run("echo 'disable: [servicelb]' >/etc/rancher/k3s/config.yaml; systemctl restart k3s; sleep 5");
  expect(addresses(cluster)).toBe("");
  expect(cluster.request("client", "n2:5432")).toBe("status 7");
});

test("a Service waits for a port that Traefik holds", () => {
  const cluster = start({ ingress: "traefik" }, balancer("", 80));
  expect(addresses(cluster)).toBe("");
  expect(cluster.run("kubectl get pods -n kube-system")).toMatch(/svclb-db-\S+ +0\/1 +Pending/);
  expect(cluster.run("curl -s n2", "client")).toBe("404 page not found");
  cluster.run("kubectl delete svc -n kube-system traefik; sleep 3");
  expect(cluster.request("client", "n2")).toMatch(/^db saw/);
});

test("with the policy Local, a node without an endpoint forwards through its pod", () => {
  const cluster = start(K3S, balancer("externalTrafficPolicy: Local"));
  expect(addresses(cluster)).toBe("10.1.0.11");
  expect(cluster.request("client", "n1:5432")).toBe("db saw 10.1.0.1");
  expect(cluster.request("client", "n2:5432")).toMatch(/^db saw 10\.244\.1\./);
});

test("source ranges and the label enablelb limit the opening", () => {
  const cluster = start(K3S, balancer("loadBalancerSourceRanges: [10.9.0.0/16]"));
  cluster.run("ip addr add 10.1.0.112/24 dev eth0", "n2");
  for (const host of ["n2", "10.1.0.112"])
    expect(cluster.request("client", `${host}:5432`)).toMatch(/^status/);
  cluster.run("kubectl label node n2 svccontroller.k3s.cattle.io/enablelb=true; sleep 3");
  expect(addresses(cluster)).toBe("10.1.0.12");
});

test("an address of the manifest stays, and the nodes' ports open too", () => {
  const cluster = start(K3S, balancer("loadBalancerIP: 10.1.0.200"));
  expect(addresses(cluster)).toBe("10.1.0.200");
  expect(cluster.request("client", "n2:5432")).toMatch(/^db saw/);
});

test("a Service can have a name of 63 characters", () => {
  const name = "x".repeat(63);
  expect(addresses(start(K3S, balancer("", 81, name)), name)).toBe("10.1.0.11 10.1.0.12");
});
