/** Clusters built from the recorded manifests must have kube-proxy's rules, and answer as the real ones did. */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { createLab, type LabHandle } from "../../src/index.ts";
import type { ProxyMode } from "../../src/kube/api/settings.ts";
import { testRecording } from "../truth/kubernetes/recorded-tests.ts";
import {
  type RecordedCase,
  type RecordedChange,
  type Recording,
  readRecording,
} from "../truth/kubernetes/recording.ts";
import { Replay } from "../truth/kubernetes/replay.ts";
import { iptablesRules, ipvsLines, nftRules } from "./rule-text.ts";

function apply(lab: LabHandle, ...items: object[]): void {
  const { stderr } = lab.shell(
    "node1",
    `kubectl apply -f - <<'EOF'\n${JSON.stringify({ apiVersion: "v1", kind: "List", items })}\nEOF`,
  );
  if (stderr !== "") throw new Error(stderr);
}

const objectsOf = ({ manifests }: Recording) =>
  parseAllDocuments(manifests).map((document) => document.toJS());

/** The pods of the Service in the namespace `shop` live there. */
const namespaceOf = ({ pods }: Recording, pod: string): string =>
  pods[pod].app === "shop" ? "shop" : "default";

/** Builds the cluster. The recorded EndpointSlices are left out, because the lab derives them from the pods. */
function build(recording: Recording, proxy: ProxyMode): LabHandle {
  const { clients, clientRoutes, pods, http, udp } = recording;
  const lab = createLab({
    topology: {
      segments: { lan: { subnet: "192.168.50.0/24" } },
      kubernetes: { proxy },
      machines: {
        ...Object.fromEntries(Object.entries(clients).map(([name, lan]) => [name, { lan }])),
        node1: { lan: "192.168.50.11", kubernetes: true },
        node2: { lan: "192.168.50.12", kubernetes: true },
      },
    },
  });
  for (const client of Object.keys(clients))
    for (const [prefix, via] of Object.entries(clientRoutes))
      lab.shell(client, `ip route add ${prefix} via ${via}`);
  const ports = [
    { name: "http", containerPort: http },
    { name: "echo", containerPort: udp, protocol: "UDP" },
  ];
  apply(
    lab,
    ...objectsOf(recording).filter(({ kind }) => kind !== "EndpointSlice"),
    ...Object.entries(pods).map(([name, { node, app }]) => ({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace: namespaceOf(recording, name), labels: { app } },
      spec: {
        nodeName: node,
        containers: [{ name: "main", image: "busybox", command: ["sleep", "infinity"], ports }],
      },
    })),
  );
  // No flanneld ran in the recordings, so its rules must not return during a fault.
  for (const node of Object.keys(recording.nodes)) lab.shell(node, "systemctl stop flanneld");
  return lab;
}

/** Gives a Service the recorded endpoints in place of those of its selector. */
function change(lab: LabHandle, recording: Recording, { service, endpoints, port }: RecordedChange): void {
  const objects = objectsOf(recording);
  const own = objects.find(({ kind, metadata }) => kind === "Service" && metadata.name === service);
  const slice = objects.find(({ metadata }) => metadata.name === `${service}-1`);
  slice.ports[0].port = port ?? slice.ports[0].port;
  slice.endpoints = Object.entries(endpoints).map(([pod, state]) => ({
    addresses: [recording.pods[pod].address],
    nodeName: recording.pods[pod].node,
    conditions: {
      ready: state === "ready",
      serving: state !== "unready",
      terminating: state === "terminating",
    },
  }));
  apply(lab, { ...own, spec: { ...own.spec, selector: null } }, slice);
  lab.wait(3e9);
}

const RECORDINGS = ["../truth/kubernetes/", "policies-"].flatMap((start) =>
  (["iptables", "nftables"] as const).map((mode) => [`${start}${mode}.json.br`, mode] as const),
);

describe.each([...RECORDINGS, ["../truth/kubernetes/ipvs.json.br", "ipvs"] as const])(
  "a cluster built from %s",
  (file, mode) => {
    const recording = readRecording(join(import.meta.dirname, file));
    const lab = build(recording, mode);
    const netnsOf = (pod: string) => `pod-${pod}${namespaceOf(recording, pod) === "shop" ? ".shop" : ""}`;
    const replay = new Replay(lab, recording, netnsOf);

    const expectRules = (subdirectory: string) => {
      for (const [node, { listings }] of Object.entries(recording.nodes)) {
        const list = (command: string) => lab.shell(node, command).stdout;
        expect(iptablesRules(list("iptables-save"))).toEqual(
          iptablesRules(listings[`${subdirectory}iptables-save.txt`]),
        );
        if (mode === "ipvs") {
          expect(ipvsLines(list("ipvsadm -Sn"))).toEqual(ipvsLines(listings[`${subdirectory}ipvsadm.txt`]));
          // kube-proxy was still creating the IPv6 sets of node1.
          const sets = (text: string) =>
            ipvsLines(text).filter((line) => node !== "node1" || !line.includes("KUBE-6-"));
          expect(sets(list("ipset save"))).toEqual(sets(listings[`${subdirectory}ipset.txt`]));
        }
        if (mode === "nftables")
          expect(nftRules(list("nft list table ip kube-proxy"))).toEqual(
            nftRules(listings[`${subdirectory}nft-kube-proxy.txt`]),
          );
      }
    };

    test("has the recorded rules", () => expectRules(""));

    /** Replaces the recorded names of veth devices and the recorded MAC address of node2's tunnel. */
    const inLab = (commands: RecordedCase["setup"] = []) =>
      commands.map(([machine, command]) => {
        const pod = Object.entries(recording.pods).find(([, { veth }]) => command.includes(veth));
        const portOf = (name: string) => {
          const index = /eth0@if(\d+)/.exec(lab.shell(machine, `kubectl exec ${name} -- ip link`).stdout)![1];
          return new RegExp(`^${index}: (\\w+)`, "m").exec(lab.shell(machine, "ip link").stdout)![1];
        };
        const mac = lab.shell("node2", "cat /sys/class/net/flannel.1/address").stdout.trim();
        return [
          machine,
          (pod ? command.replace(pod[1].veth, portOf(pod[0])) : command).replace("6a:10:00:00:00:02", mac),
        ] as const;
      });
    const isHealthCheck = ({ run }: RecordedCase) => run.includes("/healthz");
    testRecording(
      {
        ...recording,
        requests: recording.requests.filter((request) => !isHealthCheck(request)),
        // The recorded eth0 is a veth device, which drops frames above its MTU. The NICs of a lab accept them.
        faults: recording.faults
          .filter(({ id }) => id !== "underlay-mtu")
          .map((fault) => ({
            ...fault,
            setup: inLab(fault.setup),
            undo: inLab(fault.undo),
          })),
      },
      replay,
    );

    test.each(recording.requests.filter(isHealthCheck))("$run: same response", (recorded) => {
      const withoutDate = (text: string) => text.replaceAll("\r", "").replace(/^Date: .*/m, "");
      expect(withoutDate(replay.outcome(recorded))).toBe(withoutDate(recorded.outcome));
    });

    test.each(recording.changes)("change $id: same rules and outcome", (recorded) => {
      const request = { ...recorded, stdout: "", frames: {} };
      const anyWebPod = (outcome: string) => outcome.replace(/^web-\w/, "web");
      expect(anyWebPod(replay.outcome(request))).toBe(anyWebPod(recorded.before));
      change(lab, recording, recorded);
      expectRules(`after-${recorded.id}/`);
      expect(replay.outcome(request)).toBe(recorded.outcome);
    });
  },
);
