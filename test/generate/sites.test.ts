/** Tests the text of `meshwire new --site`. The long tests run it. */
import { expect, test } from "vitest";
import { sitesLab } from "../../src/generate/sites/lab-text.ts";
import { expectText } from "../support/expect-text.ts";

/** The lines of the commands that depend on how the sites are connected. */
const DECIDED = /^## |agents join|-addr |:2377$|mtu|^\w+\$ iptables|^> .*--dport/;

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
