/** A lab with a client and two nodes, and shorthands for manifests. */
import { createLab, type LabHandle } from "../../src/index.ts";
import type { ProxyMode } from "../../src/kube/api/settings.ts";

/** The modes whose rules translate with DNAT. `ipvs.long.test.ts` has the third. */
export const MODES = ["iptables", "nftables"] as const;

export class ClusterLab {
  readonly lab: LabHandle;

  constructor(proxy: ProxyMode = "iptables", files: Record<string, string> = {}, settings = {}) {
    this.lab = createLab({
      files,
      topology: {
        segments: { lan: { subnet: "10.1.0.0/24" } },
        kubernetes: { proxy, ...settings },
        images: { app: { http: 8080, "udp-echo": 5353 } },
        machines: {
          client: { lan: "10.1.0.1" },
          n1: { lan: "10.1.0.11", kubernetes: true, dns: "10.1.0.1" },
          n2: { lan: "10.1.0.12", kubernetes: true, dns: "10.1.0.1" },
        },
      },
    });
  }

  /** Returns both output streams of a command. */
  run(command: string, machine = "n1"): string {
    return this.lab.shell(machine, command).text.trim();
  }

  /** Applies YAML documents, and returns kubectl's output. */
  apply(...documents: string[]): string {
    return this.run(`kubectl apply -f - <<'EOF'\n${documents.join("\n---\n")}\nEOF`);
  }

  /** Returns `POD saw ADDRESS` for an HTTP request from a machine or from the pod `cli`, or curl's status. */
  request(from: string, url: string): string {
    const curl = `curl -s -m 2 ${url}`;
    const { stdout, status } =
      from === "cli" ? this.lab.shell("n1", `kubectl exec cli -- ${curl}`) : this.lab.shell(from, curl);
    const found = /Hostname: (\S+).*RemoteAddr: ([\d.]+)/s.exec(stdout);
    return found === null ? `status ${status}` : `${found[1]} saw ${found[2]}`;
  }

  /** Returns a field of each pod. */
  pods(field: string): string {
    return this.run(`kubectl get pods -o jsonpath='{.items[*].${field}}'`);
  }
}

export const pod = (name: string, spec = "", container = "image: app"): string =>
  `{ apiVersion: v1, kind: Pod, metadata: { name: ${name}, labels: { app: ${name.split("-")[0]} } },
     spec: { containers: [{ name: main, ${container} }], ${spec} } }`;

export const CLIENT = pod("cli", "nodeName: n2", "image: nicolaka/netshoot, command: [sleep, infinity]");

export const workload = (
  kind: string,
  name: string,
  spec = "",
  podSpec = "",
  container = "image: app",
): string =>
  `{ apiVersion: apps/v1, kind: ${kind}, metadata: { name: ${name} }, spec: { selector: { matchLabels: { app: ${name} } },
     template: { metadata: { labels: { app: ${name} } }, spec: { containers: [{ name: main, ${container} }], ${podSpec} } }, ${spec} } }`;

export const service = (name: string, spec = "", ports = "{ port: 80, targetPort: 8080 }"): string =>
  `{ apiVersion: v1, kind: Service, metadata: { name: ${name} }, spec: { selector: { app: ${name} }, ports: [${ports}], ${spec} } }`;
