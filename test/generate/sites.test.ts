/** Tests the text of `meshwire new --site`. The long tests run it. */
import { expect, test } from "vitest";
import { sitesLab } from "../../src/generate/sites/lab-text.ts";
import { expectText } from "../support/expect-text.ts";

/** The lines of the commands that depend on how the sites are connected. */
const DECIDED = /^## |agents join|-addr |:2377$|mtu|^iptables| -j |^Endpoint|^PostUp|\$ ping/;

test.each([
  ["swarm", "direct", "aws-sg:2,pfsense:2,public"],
  ["swarm", "wireguard", "pfsense:2,public"],
  ["swarm", "ipsec", "aws-sg,cgnat"],
  ["k3s", "direct", "home,public"],
  ["k3s", "wireguard", "cgnat,aws-nat"],
  ["k3s", "ipsec", "home,home"],
] as const)("%s, %s across %s", (cluster, connect, sites) => {
  const [head, ...sections] = sitesLab("lab", { site: [sites], cluster, connect }).split(/^(?=## )/m);
  const lines = sections.flatMap((section) => section.split("\n")).filter((line) => DECIDED.test(line));
  for (const site of sites.split(",")) expect(head).toContain(`(${site.split(":")[0]})`);
  expectText(head + lines.join("\n"), cluster === "k3s" ? "control-plane: a1" : "profile: docker-29");
});

test.each([
  ["aws-sg,home", "wireguard", ["51820/udp: a1"]],
  ["cgnat,pfsense", "wireguard", ["51820/udp: b1"]],
  ["home,home", "wireguard", ["51820/udp: a1", "51820/udp: b1"]],
  ["aws-sg,aws-nat", "wireguard", []],
  ["aws-sg,home", "direct", []],
  ["aws-sg,home", "ipsec", []],
] as const)("%s with %s opens %j to all, besides the published port", (sites, connect, entries) => {
  const text = sitesLab("lab", { site: [sites], cluster: "swarm", connect });
  expect(text.match(/(?<= )(?!8080)\d+\/\w+: [^{].*/g) ?? []).toEqual(entries);
  expect(text.replaceAll("\n", " ").includes("WireGuard answers only its peers")).toBe(entries.length > 0);
});

test("a home calls a site whose address is fixed, in either order", () => {
  const endpointsOf = (sites: string) =>
    sitesLab("lab", { site: [sites], cluster: "swarm", connect: "wireguard" }).match(/(?<=^Endpoint = ).*/gm);
  expect(["home,pfsense", "pfsense,home"].map(endpointsOf)).toEqual([
    ["203.0.113.3:51820"],
    ["203.0.113.2:51820"],
  ]);
});

test("Docker starts after the tunnel on each node", () => {
  const text = sitesLab("lab", { site: ["aws-sg,home:2"], cluster: "swarm", connect: "wireguard" });
  expect(text.match(/After=.*wg-quick@wg-mesh\.service[^[]*Before=docker\.service/g)).toHaveLength(3);
});

test.each([
  ["public,home", "--site public has none"],
  ["cgnat,aws-nat", "needs a gateway that the others can call"],
])("%s cannot have IPsec between gateways", (sites, message) => {
  expect(() => sitesLab("lab", { site: [sites], cluster: "swarm", connect: "ipsec" })).toThrow(message);
});
