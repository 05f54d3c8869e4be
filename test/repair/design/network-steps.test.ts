/** Tests the network steps of plans on labs without a cluster. */

import { expect, test } from "vitest";
import type { Flow } from "../../../src/check/deployment/deployment.ts";
import { mergedSources, sourceText } from "../../../src/engine/nat-gateway/sources.ts";
import { parseIp4 } from "../../../src/engine/wire/address.ts";
import { formatIp } from "../../../src/engine/wire/ip-address.ts";
import { forwardAdmission } from "../../../src/inspect/fix/new-nat-rule.ts";
import { ipLink, type PlanStep, sysctl } from "../../../src/inspect/fix/remedy.ts";
import { insertion } from "../../../src/inspect/fix/rule-edits.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { everyRule } from "../../../src/lab/rules/view.ts";
import { holderOf } from "../../../src/repair/design/forwards.ts";
import { onlyFrom } from "../../../src/repair/design/host-rules.ts";
import { positionsOf } from "../../../src/repair/design/sites.ts";
import { designVpn } from "../../../src/repair/design/wireguard.ts";
import { newlyAdmitted } from "../../../src/repair/gate/exposure.ts";
import { lastingChanges } from "../../../src/repair/shell/lasting.ts";
import { pingTest, vpnChange } from "../../../src/repair/shell/wg-quick.ts";
import { UNRECORDED } from "../../../src/repair/trial/settle.ts";

/** Two homes and a public server. `west` is the key `nat` of one router. */
function start(west: string, ...commands: string[]) {
  const source = `---
segments:
  west: { subnet: 10.1.0.0/24 }
  east: { subnet: 10.2.0.0/24 }
  net: { subnet: 203.0.113.0/24 }
machines:
  gw1: { west: 10.1.0.1, net: 203.0.113.2, ${west} }
  gw2: { east: 10.2.0.1, net: 203.0.113.3, nat: cgnat }
  n1: { west: 10.1.0.10 }
  nas: { west: 10.1.0.30 }
  n2: { east: 10.2.0.10 }
  vps: { net: 203.0.113.9, owner: me }
---
~~~console
${commands.join("\n")}
~~~
`;
  const run = new LabFileRun(loadLabFile("lab.md", source), UNRECORDED);
  run.run();
  const { live } = run;
  const outputs = new Map<string, string>();
  /** Returns the exit statuses. */
  const type = (steps: readonly PlanStep[]): number[] =>
    steps.map(({ machine, line, binds }) => {
      const { status, stdout } = live.shell(
        machine,
        line.replace(/<(key-\w+)>/g, (_, name) => outputs.get(name)!),
      );
      if (binds !== undefined) outputs.set(binds, stdout.trim());
      return status;
    });
  const reboot = (name: string) => ["crash", "boot"].map((verb) => live.shell("lab", `${verb} ${name}`));
  const vpn = () =>
    designVpn(live.lab, positionsOf(live.lab), [{ name: "n1" }, { name: "n2" }], new Set(), 51820)!;
  return { live, type, reboot, vpn };
}

test("sources are merged into prefixes that cover nothing else", () => {
  const addresses = [9, 4, 6, 5, 7, 7, 10].map((last) => parseIp4(`203.0.113.${last}`)!);
  expect(mergedSources(addresses).map(sourceText)).toEqual(["203.0.113.4/30", "203.0.113.9", "203.0.113.10"]);
});

test("a tunnel avoids the name, port and subnet of one that is down, and a forwarded port", () => {
  const { device, peers } = start(
    "nat: { like: home, open: { 51821/udp: nas } }",
    "n1$ printf '%s\\n' '[Interface]' 'Address = 10.99.0.7/24' 'ListenPort = 51820' > /etc/wireguard/wg-mesh.conf",
    "n2$ ip route add 10.100.0.0/16 via 10.2.0.9",
  ).vpn();
  expect([device, peers[0].port, formatIp(peers[0].address)]).toEqual(["wg-mesh2", 51822, "10.101.0.1"]);
});

test("a hub relays full-size packets, also after its reboot", () => {
  const { type, reboot, vpn } = start("nat: cgnat");
  const design = vpn();
  expect(design.hub).toBe("vps");
  expect(new Set(type(vpnChange(design, 1420).steps))).toEqual(new Set([0]));
  reboot("vps");
  expect(type(pingTest(design, 1420).steps)).toEqual([0, 0]);
  expect(type(pingTest(design, 1421).steps.slice(0, 1))).toEqual([1]);
});

test("the commands replace no file that the lab did not have", () => {
  const { live, type, vpn } = start("nat: home");
  const { steps } = vpnChange(vpn(), 1420);
  live.shell("n1", "echo mine | tee /etc/wireguard/wg-mesh.key > /etc/wireguard/wg-mesh.conf");
  expect(type(steps.filter(({ machine }) => machine === "n1")).map(Boolean)).toEqual([true, true, true]);
  expect(live.shell("n1", "cat /etc/wireguard/*").stdout).toBe("mine\nmine\n");
});

test("a boot repeats the plan's rules, MTUs and parameters, and a second plan keeps those of the first", () => {
  const { live, type, reboot } = start("nat: home");
  const plans = [
    onlyFrom("vps", [parseIp4("203.0.113.2")!], [{ protocol: "tcp", port: 80 }]),
    [...ipLink("vps", "eth0", "mtu 1400"), ...sysctl("vps", "net.netfilter.nf_conntrack_max", 999)],
  ];
  for (const steps of plans) expect(type(lastingChanges(live.lab, steps)[0].steps)).toEqual([0]);
  reboot("vps");
  live.shell("vps", "whoami --port 80 &");
  expect(["n1", "n2"].map((name) => live.shell(name, "curl -s -m 2 203.0.113.9").status)).toEqual([0, 28]);
  expect(
    live.shell("vps", "cat /sys/class/net/eth0/mtu; sysctl -n net.netfilter.nf_conntrack_max").stdout,
  ).toBe("1400\n999\n");
});

test.each([
  ["a preset", "nat: { like: home, open: { 81/tcp: 'nas:80', 82/tcp: nas } }", []],
  [
    "a Linux router",
    "forward: true",
    [
      "gw1$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE",
      "gw1$ iptables -t nat -A PREROUTING -p tcp --dport 81 -j DNAT --to-destination 10.1.0.30:80",
      "gw1$ iptables -t nat -A PREROUTING -p tcp --dport 82 -j DNAT --to-destination 10.1.0.30",
    ],
  ],
])("a forward of %s belongs to the host that serves it", (_, west, rules) => {
  const route = "gw1$ ip route add default via 203.0.113.9";
  const { lab } = start(west, route, ...rules, "nas$ whoami --port 80 &", "lab$ wait 1s").live;
  const [crossing] = positionsOf(lab).get("n1")!.crossings;
  const flow = (port: number): Flow => ({
    from: "n2",
    to: "n1",
    address: crossing.outside,
    protocol: "tcp",
    port,
    use: "gossip",
  });
  expect([80, 81, 82].map((port) => holderOf(lab, crossing, flow(port)))).toEqual([
    undefined,
    "nas",
    undefined,
  ]);
});

test("a host whose forward chain is nftables' gets its rule there", () => {
  const { live } = start(
    "forward: true",
    "gw1$ nft add table inet f; nft add chain inet f pass '{ type filter hook forward priority 0; policy drop; }'",
  );
  const linesOn = (name: string) =>
    forwardAdmission(live.lab, name, { kind: "translated" }).map(({ line }) => line);
  expect(linesOn("gw1")).toEqual(["nft insert rule inet f pass 'ct status dnat accept'"]);
  expect(linesOn("vps")).toEqual(["iptables -I FORWARD -m conntrack --ctstate DNAT -j ACCEPT"]);
});

test.each([
  [
    "iptables -A INPUT -s 10.1.0.66 -j DROP; iptables -A INPUT -p tcp -j DROP",
    "iptables -I INPUT -s 10.1.0.67 -j DROP",
    "iptables -S INPUT | sed 1d",
  ],
  [
    "nft 'add table ip t; add chain ip t c; add rule ip t c ip saddr 10.1.0.66 drop; add rule ip t c tcp dport 1-99 drop'",
    "nft insert rule ip t c ip saddr 10.1.0.67 drop",
    "nft list chain ip t c",
  ],
])("at boot, an exception goes right before its rule: %s", (rules, earlier, listing) => {
  const { live } = start("nat: home", `n1$ ${rules}`);
  const [{ atBoot }] = insertion(
    everyRule(live.lab.machine("n1").hostNs)[1],
    { protocol: "tcp", port: ["dport", 80] },
    "ACCEPT",
  );
  for (const line of [earlier, ...atBoot!]) live.shell("n1", line);
  expect(
    live
      .shell("n1", listing)
      .stdout.toLowerCase()
      .match(/drop|accept/g),
  ).toEqual(["drop", "drop", "accept", "drop"]);
});

test.each([
  ["10.1.0.66", "NETFILTER_DROP", "it opens 80/tcp of 10.2.0.1 from 10.1.0.66"],
  ["10.1.0.66", "IP_NOROUTE", undefined],
  ["10.1.0.99", "NETFILTER_DROP", undefined],
])("a reboot admits %s, which met %s before", (source, reason, harm) => {
  const opening = (from: string) => ({
    opens: [
      {
        protocol: "tcp",
        sources: [from],
        destinations: ["10.2.0.1"],
        ports: ["80"],
        before: [{ verdict: "dropped", reason }],
      },
    ] as never,
  });
  expect(newlyAdmitted(opening("10.1.0.99"), opening(source))).toBe(harm);
});
