/** Docker and WireGuard make objects of their own, which the diagnosis must tell from the user's. */

import { expect, test } from "vitest";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { hostOf, load, startLab } from "../../support/labs.ts";

const HOSTS = `
segments: { wan: { subnet: 203.0.113.0/24 } }
machines: { app: { wan: 203.0.113.10, docker: true }, db: { wan: 203.0.113.80 } }`;
const network = (bridge: string, subnet: string): string =>
  `app$ docker network create --subnet ${subnet} -o com.docker.network.bridge.name=${bridge} ${bridge}`;

test("Docker owns the bridges that it has created, whatever their names", () => {
  const { lab } = startLab(
    HOSTS,
    "app$ ip link add lan type bridge; ip link add spare type bridge",
    network("shop", "172.30.0.0/24"),
    network("lan", "172.31.0.0/24"),
  );
  const own = hostOf(lab, "app")
    .devices()
    .filter((dev) => lab.orchestrators.isContainerBridge(dev));
  expect(own.map(({ name }) => name)).toEqual(["docker0", "shop"]);
});

test.each(["-o eth0", "! -o shop"])("an SNAT rule with %s is found behind Docker's MASQUERADE", (output) => {
  const loaded = load(
    HOSTS,
    "db$ whoami --port 80 >/dev/null &",
    "db$ iptables -A INPUT -p tcp -s 203.0.113.11 -j ACCEPT; iptables -A INPUT -p tcp -j DROP",
    network("shop", "172.30.0.0/24"),
    "app$ ip addr add 203.0.113.11/24 dev eth0; docker run -d --name job --network shop alpine sleep 9999",
    `app$ iptables -t nat -A POSTROUTING -s 172.30.0.0/24 ${output} -j SNAT --to-source 203.0.113.11`,
  );
  const { causes } = explainRequest(loaded, {
    machine: "app",
    netns: "job",
    command: "nc -z -w 2 203.0.113.80 80",
  });
  expect(causes[0]).toMatchObject({
    machine: "app",
    correction: { present: expect.stringContaining("-j SNAT") },
  });
});

test("the mark of a WireGuard device needs no rule that sets it", () => {
  const loaded = load(
    HOSTS.replace(", docker: true", ""),
    "db$ whoami --port 80 >/dev/null &",
    "app$ ip link add wg0 type wireguard; wg set wg0 fwmark 0xca6c; ip link set wg0 up",
    "app$ iptables -A OUTPUT ! -o wg0 -m mark ! --mark 0xca6c -j DROP",
  );
  const { causes, fix } = explainRequest(loaded, { machine: "app", command: "nc -z -w 2 203.0.113.80 80" });
  expect(causes[0]).toMatchObject({ code: "firewall", machine: "app" });
  expect(JSON.stringify([causes, fix])).not.toMatch(/set-x?mark/);
});
