/** Tests changes of a running cluster through the configuration file of k3s. */

import { describe, expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";

const SOURCE = `---
kubernetes: { control-plane: server, ingress: traefik }
segments:
  cloud: { subnet: 10.0.0.0/24 }
  home: { subnet: 192.168.1.0/24 }
  net: { subnet: 203.0.113.0/24, latency: 10ms }
machines:
  vpc:
    cloud: 10.0.0.1
    net: 203.0.113.2
    nat: { like: aws-sg, public: { server: 203.0.113.10 }, open: { 6443/tcp: server, 51820/udp: server } }
  router: { home: 192.168.1.1, net: 203.0.113.3, nat: home }
  server: { cloud: 10.0.0.10, kubernetes: true }
  agent: { home: 192.168.1.11, kubernetes: true }
---
`;
const NODES = ["server", "agent"];

const restart = (machine: string, config: string): string =>
  `${machine}$ mkdir -p /etc/rancher/k3s; printf '${config}\\n' > /etc/rancher/k3s/config.yaml; systemctl restart ${machine === "server" ? "k3s" : "k3s-agent"}`;

/** Runs the lab with these lines, and expects their output. */
function play(...lines: string[]): LabFileRun {
  const source = `${SOURCE}~~~console\n${lines.join("\n")}\n~~~\n`;
  const run = new LabFileRun(loadLabFile("lab.md", source, null), { traces: true, recordRun: false });
  run.run();
  expect(run.results.filter(({ ok }) => ok === false).map(({ result }) => result.text)).toEqual([]);
  return run;
}

const REBOOT = ["crash", "boot"].flatMap((verb) => NODES.map((node) => `lab$ ${verb} ${node}`));

function expectHealthy(lines: readonly string[], device: string): void {
  const route = ["server$ ip route get 10.244.1.1 | grep -o 'dev flannel[^ ]*'", `dev ${device}`];
  const { findings, verdict } = checkLab(play(...lines, "lab$ wait 120s", ...route).live.lab);
  expect(findings.map(({ problem }) => problem)).toEqual([]);
  expect(verdict).toBe("true");
}

const WG_QUICK = [
  ...NODES.flatMap((node) => [
    `${node}$ mkdir -p /etc/wireguard; wg genkey | tee /etc/wireguard/key | wg pubkey`,
    `<${node}>`,
  ]),
  ...NODES.flatMap((node, i) => [
    `${node}$ printf '[Interface]\\nAddress = 10.99.0.${i + 1}/24\\nListenPort = 51820\\nPrivateKey = %s\\n' $(cat /etc/wireguard/key) > /etc/wireguard/wg0.conf`,
    `${node}$ printf '[Peer]\\nPublicKey = %s\\nAllowedIPs = 10.99.0.${2 - i}/32\\n' <${NODES[1 - i]}> | cat >> /etc/wireguard/wg0.conf`,
  ]),
  "agent$ printf 'Endpoint = 203.0.113.10:51820\\nPersistentKeepalive = 25\\n' >> /etc/wireguard/wg0.conf",
  ...NODES.map((node) => `${node}$ systemctl enable --now wg-quick@wg0`),
];

describe.each([
  ["at once", []],
  ["after a reboot", REBOOT],
])("%s", (_, later) => {
  test("a cluster has entered a tunnel of wg-quick", () => {
    const entered = NODES.map((node) => restart(node, "flannel-iface: wg0"));
    const state = ["server$ kubectl get nodes -o wide | grep -c 10.99.0", "2"];
    const mtu = ["agent$ ip link show flannel.1 | grep -o 'mtu [0-9]*'", "mtu 1370"];
    expectHealthy([...WG_QUICK, ...entered, ...state, ...mtu, ...later], "flannel.1");
  });

  test("a cluster has changed its backend, and announces a public address", () => {
    const options =
      "node-external-ip: 203.0.113.10\\nflannel-external-ip: true\\nflannel-backend: wireguard-native";
    const stale = ["server$ ip -br link | grep -c flannel", "2"];
    const removal = later.length > 0 ? later : NODES.map((node) => `${node}$ ip link del flannel.1`);
    expectHealthy([restart("server", options), restart("agent", ""), ...stale, ...removal], "flannel-wg");
  });
});

test("a note names the device of the earlier backend only on a node that keeps it", () => {
  const { live } = play(
    restart("server", "flannel-backend: wireguard-native"),
    "server$ ip link del flannel.1",
    restart("agent", ""),
    "lab$ wait 10s",
  );
  const notes = live.lab.notes.lines.filter((note) => note.includes("flannel.1"));
  expect(notes).toEqual([expect.stringMatching(/^agent keeps sending/)]);
});

test("a bad option fails the restart", () => {
  const messages = {
    "flannel-iface: wg9": "no interface `wg9`",
    "node-ip: 203.0.113.10": "use node-external-ip",
    "node-external-ip: x": "expected an IP address",
    "flannel-backend: wireguard": "`wireguard-native`",
    "[": "expected YAML",
  };
  const { results } = play(
    ...Object.keys(messages).map((config) => `${restart("server", config)} || echo failed`),
  );
  for (const [i, message] of Object.values(messages).entries()) {
    expect(results[i].result.text).toContain(message);
    expect(results[i].result.text).toMatch(/failed\n$/);
  }
});

test("an agent does not start with an option of servers", () => {
  const [{ result }] = play(`${restart("agent", "flannel-external-ip: true")} || echo failed`).results;
  expect(result.text).toMatch(/flannel-external-ip: an agent does not start.*\nfailed\n$/);
});

test("a member of etcd starts only with its node IP", () => {
  const { results } = play(
    ...WG_QUICK,
    restart("server", "cluster-init: true"),
    restart("server", "flannel-iface: wg0\\nnode-ip: 10.0.0.10"),
    `${restart("server", "flannel-iface: wg0")} || echo failed`,
  );
  expect(results.at(-1)!.result.text).toMatch(/etcd knows server at 10\.0\.0\.10.*\nfailed\n$/);
});

test("a flag beats a file, and flannel announces the last of the merged external addresses", () => {
  const unit =
    "ExecStart=/usr/local/bin/k3s \\\\\\n server --flannel-backend=vxlan --node-external-ip 203.0.113.7 --flannel-external-ip";
  play(
    `server$ mkdir -p /etc/systemd/system; printf '${unit}\\n' > /etc/systemd/system/k3s.service`,
    restart("server", "flannel-backend: wireguard-native\\nnode-external-ip: 203.0.113.10"),
    ...["server$ ip -br link | grep -c flannel-wg || true", "0"],
    ...["server$ kubectl get node server -o yaml | grep -o 'overwrite: .*'", "overwrite: 203.0.113.7"],
    ...["server$ kubectl get endpoints kubernetes | grep -o '203[0-9.]*'", "203.0.113.10"],
  );
});

test("an agent needs an answer from its `server`", () => {
  const status = (expected: string) => [
    "lab$ wait 70s",
    "server$ kubectl get node agent | grep -o '[A-Za-z]*Ready'",
    expected,
  ];
  play(
    restart("server", "node-external-ip: 203.0.113.10"),
    ...[restart("agent", "server: https://10.0.0.10:6443"), ...status("NotReady")],
    ...[restart("agent", "server: https://203.0.113.10:6443"), ...status("Ready")],
  );
});

test("flannel.1 keeps its MTU until it is deleted", () => {
  const mtu = "systemctl restart k3s; cat /sys/class/net/flannel.1/mtu";
  play(
    ...[`server$ ip link set eth0 mtu 1400; ${mtu}`, "1450"],
    ...[`server$ ip link del flannel.1; ${mtu}`, "1350"],
  );
});

test("an option that is not modelled is a doubt", () => {
  const run = play(restart("server", "token: hunter2\\nkube-proxy-arg: [proxy-mode=ipvs]"));
  const doubts = JSON.stringify(checkLab(run.live.lab).doubts);
  expect(doubts).toContain("the k3s option kube-proxy-arg");
  expect(doubts).not.toMatch(/hunter2|option token/);
});

test("a pass is undecided until a failed restart has been corrected", () => {
  const failed = `${restart("agent", "flannel-backend: vxlan")} 2> /dev/null || true\nagent$ hostname\nagent`;
  expect(play(failed).judgement.doubts[0].what).toContain("without k3s on agent");
  expect(play(failed, restart("agent", "")).judgement.verdict).toBe("true");
});

test("kubectl annotate adds, protects and removes an annotation", () => {
  const annotate = "server$ kubectl annotate node server flannel.alpha.coreos.com/public-ip-overwrite";
  const count = "server$ kubectl get node server -o yaml | grep overwrite | grep -o '203.*' | wc -l";
  play(
    ...[`${annotate}=203.0.113.9`, "node/server annotated"],
    ...[`${annotate}=203.0.113.10 2>&1 | grep -o 'overwrite is false'`, "overwrite is false"],
    ...[`${annotate}=203.0.113.10 --overwrite`, "node/server annotated", count, "1"],
    ...[`${annotate}-`, "node/server annotated", count, "0"],
  );
});
