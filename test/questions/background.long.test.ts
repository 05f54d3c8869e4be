/** Traces, captures, summaries and reports hide only the traffic that a daemon has started by itself. */

import { expect, test } from "vitest";
import { NetworkCapture } from "../../src/engine/network-capture.ts";
import { readCapture } from "../../src/engine/pcap/read-capture.ts";
import { Diagnoser, isControlTraffic } from "../../src/inspect/diagnosis/diagnoser.ts";
import type { LiveLab } from "../../src/lab/live/live-lab.ts";
import { answer } from "../../src/questions/question.ts";
import { TRACE } from "../../src/questions/trace.ts";
import { reportCapture } from "../../src/report/capture.ts";
import { tcpConnections } from "../../src/report/summary.ts";
import { startCluster } from "../support/cluster.ts";
import { startLab } from "../support/labs.ts";
import { printed } from "./printed.ts";

function viewsOf(live: LiveLab, client: string, command: string) {
  const { lab } = live;
  lab.wait(1e9);
  const capture = new NetworkCapture(lab, "c", { promiscuous: false, traces: true });
  const { trace } = answer(TRACE, { live, client }, { command });
  capture.stop();
  const { connections } = reportCapture(lab, capture, [], null);
  return {
    trace: printed((output) => trace.print({}, [], output)),
    path: readCapture(capture.pathPcapng(), "c").frames.map(({ comment }) => comment.split("\n")[0]),
    summary: tcpConnections(lab, capture).map(({ connection }) => connection.target),
    report: connections.filter(({ isBackground }) => !isBackground).map(({ target }) => target),
  };
}

const ONLY_DAEMONS = {
  trace: expect.stringContaining("sent no packets. Use -v"),
  path: [],
  summary: [],
  report: [],
};
const HOSTS =
  "segments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { lan: 10.0.0.1 }, b: { lan: 10.0.0.2 } }";

test("a swarm hides its own traffic, but no command on the same ports", () => {
  const live = startCluster({
    machines: { client: { docker: true } },
    commands: [
      "n1$ docker run -d --network app --health-cmd 'wget -qO- web | cat' --health-interval 2s alpine sleep 999",
    ],
  });
  for (const port of [2377, 7946]) {
    const target = `192.168.1.11:${port}`;
    const views = viewsOf(live, "n2", `nc -z 192.168.1.11 ${port}; sleep 2`);
    expect(views).toMatchObject({
      trace: expect.stringContaining("SYN ACK"),
      summary: [target],
      report: [target],
    });
    expect(views.path.slice(0, 2)).toEqual(["Delivered via n1/host/eth0", "Delivered via n2/host/eth0"]);
  }
  expect(viewsOf(live, "n2", "echo x | nc -u -w 2 n1 7946").path).toEqual(["Delivered via n1/host/eth0"]);
  const token = live.shell("n1", "docker swarm join-token -q manager").text.trim();
  const join = viewsOf(live, "client", `docker swarm join --token ${token} 192.168.1.11:2377`);
  expect(join.trace).toContain("192.168.1.11:2377  SYN");
  expect(new Set([...join.summary, ...join.report])).toEqual(new Set(["192.168.1.11:2377"]));
  expect(viewsOf(live, "client", "sleep 6")).toEqual(ONLY_DAEMONS);
});

test("Kubernetes hides its probes and its control plane, but not kubectl", () => {
  const pod = "{ name: c, image: whoami, readinessProbe: { httpGet: { port: 80 }, periodSeconds: 2 } }";
  const live = startCluster({
    orchestrator: "kubernetes",
    settings: { kubernetes: { "control-plane": ["n1", "n2"] } },
    commands: [
      `n1$ echo '{ apiVersion: v1, kind: Pod, metadata: { name: p }, spec: { containers: [${pod}] } }' | kubectl apply -f -`,
    ],
  });
  expect(viewsOf(live, "n2", "sleep 11")).toEqual(ONLY_DAEMONS);
  expect(viewsOf(live, "n2", "kubectl get pods").summary).toEqual([expect.stringMatching(/:6443$/)]);
});

test("a request from the source port of a probe is no probe", () => {
  const pod = "{ name: c, image: whoami, readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 2 } }";
  const live = startCluster({
    orchestrator: "kubernetes",
    commands: [
      `n1$ echo '{ apiVersion: v1, kind: Pod, metadata: { name: p }, spec: { nodeName: n2, containers: [${pod}] } }' | kubectl apply -f -`,
    ],
  });
  const connectionsDuring = (machine: string, line: string) => {
    const capture = new NetworkCapture(live.lab, "c", { promiscuous: false, traces: true });
    live.shell(machine, line);
    capture.stop();
    return new Diagnoser(live.lab, capture.recorder).observed
      .map(({ connection }) => connection)
      .filter(({ dport }) => dport === 80);
  };
  const [probe] = connectionsDuring("n1", "sleep 5");
  const request = connectionsDuring("n1", `nc -z -p ${probe.sport} ${probe.target.replace(":", " ")}`).find(
    ({ at }) => at.machine === "n1",
  )!;
  expect([request.sport, request.target]).toEqual([probe.sport, probe.target]);
  expect([probe, request].map((one) => isControlTraffic(live.lab, one))).toEqual([true, false]);
});

test("a proxy's health check appears only in the path, and only if it is lost", () => {
  const live = startLab(
    HOSTS,
    "b$ whoami --port 80 >/dev/null &",
    "a$ printf 'listen l\\n bind :81\\n server b 10.0.0.2:80 check\\n' >h.cfg; haproxy -D -f h.cfg",
  );
  expect(viewsOf(live, "a", "curl 10.0.0.1:81; sleep 3").summary).toEqual(["10.0.0.1:81", "10.0.0.2:80"]);
  expect(viewsOf(live, "b", "iptables -A INPUT -j REJECT; sleep 2")).toEqual({
    ...ONLY_DAEMONS,
    path: [expect.stringMatching(/^Dropped at b.* INPUT #1 REJECT.*; background traffic of haproxy$/)],
  });
});

test("the ARP of a command is no background traffic", () => {
  const { trace, path, report } = viewsOf(startLab(HOSTS), "a", "arping -c 2 -I eth0 10.0.0.2");
  expect(trace).toMatch(/a 10.0.0.1 -> 10.0.0.2 {2}ARP.*reply {2}ARP/s);
  expect([path.length, report]).toEqual([4, ["10.0.0.2"]]);
});
