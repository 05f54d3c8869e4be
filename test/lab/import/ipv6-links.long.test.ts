/** Dumps of several nodes stay connected over IPv6. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { COLLECT } from "./round-trip/collect.ts";

const A = '{ subnet: 10.1.0.0/24, subnet6: "2001:db8:1::/64" }';
const B = '{ subnet: 10.2.0.0/24, subnet6: "2001:db8:2::/64" }';
const dual = (net: number, host: number) =>
  `{ address: 10.${net}.0.${host}, address6: "2001:db8:${net}::${host}" }`;
const only = (net: number, host: number) => `"2001:db8:${net}::${host}"`;

const oneLink = (nic: typeof dual, keys = "") => `segments: { a: ${A} }
machines: { n1: { a: ${nic(1, 10)}${keys} }, n2: { a: ${nic(1, 11)}${keys} } }`;
const routed = (nic: typeof dual) => `segments: { a: ${A}, b: ${B} }
machines: { n1: { a: ${nic(1, 10)} }, n2: { b: ${nic(2, 11)} }, r: { a: ${nic(1, 1)}, b: ${nic(2, 1)}, forward: true } }`;

const labOf = (frontMatter: string) =>
  createLab({ source: `---\nprofile: docker-28\n${frontMatter}\n---\n` });

function statusOnDumps(lab: ReturnType<typeof labOf>, command: string, names = ["n1", "n2"]) {
  const files = names.map((name) => ({ name: `${name}.dump`, text: lab.shell(name, COLLECT).stdout }));
  const run = new LabFileRun(loadDumps(files, null), { traces: false, recordRun: false });
  return run.live.shell("n1", command).status;
}

test.each([
  ["one dual-stack link", oneLink(dual), 1, "true"],
  ["one IPv6-only link", oneLink(only), 1, "true"],
  [
    "one link with two IPv4 subnets",
    oneLink(dual),
    1,
    "ip -4 addr flush eth0; ip addr add 10.9.0.2/24 dev eth0",
  ],
  ["a dual-stack router", routed(dual), 2, "true"],
  ["an IPv6-only router", routed(only), 2, "true"],
])("a request crosses %s", (_, frontMatter, net, change) => {
  const lab = labOf(frontMatter);
  expect(lab.shell("n2", `whoami --port 80 &\nsleep 3; ${change}`).status).toBe(0);
  const curl = `curl -sS -m 5 'http://[2001:db8:${net}::11]/'`;
  expect(lab.shell("n1", curl).status).toBe(0);
  expect(statusOnDumps(lab, curl)).toBe(0);
  lab.shell("n2", "ip6tables -A INPUT -p tcp --dport 80 -j DROP");
  expect(statusOnDumps(lab, curl)).toBe(28);
});

test("the routing mesh crosses an IPv6 underlay", () => {
  const lab = labOf(oneLink(dual, ", docker: true"));
  lab.shell("n1", "docker swarm init --advertise-addr 2001:db8:1::10");
  const token = lab.shell("n1", "docker swarm join-token -q worker").stdout.trim();
  lab.shell("n2", `docker swarm join --token ${token} '[2001:db8:1::10]:2377'`);
  lab.shell("n1", "docker service create -p 8080:80 --constraint node.hostname==n2 traefik/whoami; sleep 10");
  const curl = "curl -sS -m 5 http://10.1.0.10:8080/";
  expect(statusOnDumps(lab, curl)).toBe(0);
  lab.shell("n2", "ip6tables -I INPUT -p udp --dport 4789 -j DROP");
  expect(statusOnDumps(lab, curl)).toBe(28);
});

test("a node without IPv6 keeps its IPv4 neighbour on a link that IPv6 joins", () => {
  const lab = labOf(`segments: { a: ${A} }
machines: { n1: { a: ${dual(1, 10)} }, n2: { a: ${dual(1, 11)} }, n3: { a: 10.1.0.12 }, n4: { a: 10.1.0.13 } }`);
  for (const host of [2, 4])
    lab.shell(`n${host}`, `ip -4 addr flush eth0; ip addr add 10.9.0.${host}/24 dev eth0`);
  const ping = "ping -c 1 10.1.0.12";
  expect(statusOnDumps(lab, ping, ["n2", "n1", "n3"])).toBe(0);
  expect(() => statusOnDumps(lab, ping, ["n1", "n2", "n3", "n4"])).toThrow("not modelled");
});

test("an encrypted overlay over IPv6 gets substitute keys", () => {
  const lab = labOf(oneLink(dual, ", docker: true"));
  lab.shell("n1", "docker swarm init --advertise-addr 2001:db8:1::10");
  const token = lab.shell("n1", "docker swarm join-token -q worker").stdout.trim();
  lab.shell("n2", `docker swarm join --token ${token} '[2001:db8:1::10]:2377'`);
  lab.shell("n1", "docker network create -d overlay --opt encrypted app");
  lab.shell("n1", "docker service create --network app --mode global traefik/whoami; sleep 10");
  const balancer = "nsenter --net=$(ls -d /var/run/docker/netns/lb_*)";
  const [peer] = /10\.0\.1\.\d+(?=\/24)/.exec(lab.shell("n2", `${balancer} ip addr`).stdout)!;
  const ping = `${balancer} ping -c 1 -W 3 ${peer}`;
  expect(statusOnDumps(lab, ping)).toBe(0);
  lab.shell("n2", "ip6tables -I INPUT -p esp -j DROP");
  expect(statusOnDumps(lab, ping)).toBe(1);
});
