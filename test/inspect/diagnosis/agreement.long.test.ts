/** Tests that `explain`, `trace`, `load`, `check --to`, sweeps, the report and the connection summary give one cause for one failure. */

import { expect, test } from "vitest";
import { createLab, sweep } from "../../../src/index.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { CommandTrace } from "../../../src/questions/command-trace.ts";
import { attemptAfter } from "../../../src/questions/explain/attempt.ts";
import { failedRequests } from "../../../src/questions/explain/replay.ts";
import { runLoad } from "../../../src/questions/load/load.ts";
import { LOAD_OPTIONS, planLoad } from "../../../src/questions/load/plan.ts";
import { checkOptions, flagOf } from "../../../src/questions/options.ts";
import { ReportBuilder } from "../../../src/report/report.ts";
import { tcpConnections } from "../../../src/report/summary.ts";
import { officesLab, swarmLab } from "../../report/labs.ts";
import { started } from "./remedies.ts";

type Layout = (commands: readonly string[]) => string;
type Brief = Readonly<Record<"code" | "machine" | "message", string>>;

const textOf = (cause?: Brief) => cause && `${cause.code} on ${cause.machine}: ${cause.message}`;

function traced(source: string, machine: string, text: string): Brief {
  const run = new LabFileRun(loadLabFile("t.md", source), { traces: true, recordRun: false });
  run.run();
  const trace = new CommandTrace(run.live.lab);
  return trace.finish({ machine, text, result: run.live.shell(machine, text) })[0];
}

function reportedRun(source: string) {
  const loaded = loadLabFile("t.md", source);
  const run = new LabFileRun(loaded, { traces: true, recordRun: true });
  const builder = new ReportBuilder(run);
  run.run(() => builder.after());
  return { loaded, run, report: builder.finish() };
}

/** Returns the first cause that each command gives for a request after `setup`. */
function causesOf(layout: Layout, setup: readonly string[], machine: string, command: string) {
  const whole = layout([...setup, `${machine}$ ${command}`, "the expected output"]);
  const { loaded, run, report } = reportedRun(whole);
  const connections = tcpConnections(run.live.lab, run.live.captures[0]);
  return {
    explain: textOf(attemptAfter(loadLabFile("t.md", layout(setup)), { machine, command }).faults[0]),
    trace: textOf(traced(layout(setup), machine, command)),
    sweep: textOf(sweep({ source: whole })[0].cause),
    report: textOf(report.commands.at(-1)!.causes[0]),
    summary: textOf(failedRequests(loaded, run.results, connections, () => {}).at(-1)?.faults[0]),
  };
}

function expectAgreement(causes: ReturnType<typeof causesOf>, start: string): void {
  const { explain } = causes;
  expect(explain?.split(":")[0]).toBe(start);
  expect(causes).toEqual({ explain, trace: explain, sweep: explain, report: explain, summary: explain });
}

const CURL = "curl -sS -m 2 10.1.0.10";
const NO_ICMP = ["r1$ iptables -A OUTPUT -p icmp -j DROP"];

test.each([
  ["a DROP policy", ["r1$ iptables -P FORWARD DROP"], CURL, "firewall on r1"],
  ["a failure behind a pipe", ["r1$ ip link set eth0 down"], `${CURL} 2>&1 | grep curl`, "link-down on r1"],
  [
    "an MTU black hole",
    ["r1$ ip link set eth1 mtu 1300", ...NO_ICMP],
    `${CURL}/data?size=20000 -o /dev/null`,
    "mtu on r1",
  ],
  [
    "a loss after more frames than a sweep traces at first",
    ["r1$ iptables -A FORWARD -p tcp --dport 81 -j DROP"],
    `${CURL}/data?size=600000 -o /dev/null && ${CURL}:81`,
    "firewall on r1",
  ],
])("all commands agree on %s", (_, setup, command, cause) => {
  expectAgreement(causesOf(officesLab, setup, "desk", command), cause);
});

const WEB = "n1$ docker service create -d --name web -p 80:80 --constraint node.hostname==n2 whoami";
const REQUEST = "curl -sS -m 2 192.168.5.1";
test.each([
  ["nsenter --net=/var/run/docker/netns/ingress_sbox ipvsadm --set 1 0 0", "nat-expired on n1"],
  ["curl -s 192.168.5.1; sysctl -w net.nf_conntrack_max=1", "conntrack-full on n1"],
])("all commands agree on %s", (setting, cause) => {
  const setup = [WEB, "lab$ wait 5s", `n1$ ${setting}`];
  expectAgreement(causesOf(swarmLab, setup, "pc", "curl -sS -m 5 192.168.5.1/wait?s=3"), cause);
});

const NO_GOSSIP = ["tcp", "udp"].map((proto) => `n1$ iptables -I INPUT -p ${proto} --dport 7946 -j DROP`);
const NO_MANAGEMENT = "n2$ iptables -I INPUT -p tcp --sport 2377 -j DROP";

test.each([
  ["blocked gossip", [...NO_GOSSIP, WEB, "lab$ wait 3s"], "firewall on n1"],
  ["blocked management traffic", ["lab$ wait 2s", NO_MANAGEMENT, WEB, "lab$ wait 3s"], "firewall on n2"],
])("all commands find %s, which the request's packets do not show", (_, setup, cause) => {
  expectAgreement(causesOf(swarmLab, setup, "pc", REQUEST), cause);
});

test.each([20, 24, 28, 32, 36])(
  "finds the loss of large control packets, which small probes pass, after %i s",
  (seconds) => {
    const large = "n2$ iptables -I INPUT -p tcp --sport 2377 -m length --length 1000:65535 -j DROP";
    const lab = swarmLab([large, "n2$ systemctl restart docker", WEB, `lab$ wait ${seconds}s`]);
    const { faults } = attemptAfter(loadLabFile("t.md", lab), { machine: "pc", command: REQUEST });
    expect(faults[0]).toMatchObject({ machine: "n2", message: expect.stringContaining("-m length") });
  },
);

test("the probes of a report leave the run and its capture unchanged", () => {
  const source = swarmLab([...NO_GOSSIP, WEB, "lab$ wait 3s", `pc$ ${REQUEST}`, "lab$ wait 1s"]);
  const plain = new LabFileRun(loadLabFile("t.md", source), { traces: true, recordRun: true });
  plain.run();
  const pcapngOf = ({ live }: LabFileRun) => Buffer.from(live.captures[0].pcapng());
  expect(pcapngOf(reportedRun(source).run).equals(pcapngOf(plain))).toBe(true);
});

/** Returns the first cause that each command gives for a URL that fails from the start. */
function causesOfUrl(source: string, from: string, host: string, hasPath = true) {
  const live = started(source);
  const options = checkOptions(LOAD_OPTIONS, { from, url: `http://${host}/`, duration: "3s" }, flagOf);
  const command = `curl -fsS -m 6 http://${host}/`;
  const brief = (cause?: Brief) => cause && `${cause.code} on ${cause.machine}`;
  return [
    attemptAfter(loadLabFile("t.md", source), { machine: from, command }).faults[0],
    runLoad(live, planLoad(live.lab.spec, options)).outages[0].causes[0],
    ...(hasPath ? [createLab({ source }).check({ from, to: `${host}:80` }).causes[0]] : []),
  ].map(brief);
}

const DOWN = ["lab$ wait 5s", "n2$ iptables -I OUTPUT -d 192.168.5.1 -j DROP", "lab$ wait 60s"];

test.each([
  ["no-route on desk", officesLab(["desk$ ip route del default"]), "desk", "10.1.0.10"],
  ["firewall on r1", officesLab(["r1$ iptables -P FORWARD DROP"]), "desk", "10.1.0.10"],
  ["link-down on r1", officesLab(["lab$ cut middle r1"]), "desk", "10.1.0.10"],
  ["link-down on web", officesLab(["lab$ crash web"]), "desk", "10.1.0.10"],
  ["firewall on n1", swarmLab([...NO_GOSSIP, WEB, "lab$ wait 3s"]), "pc", "192.168.5.1"],
  ["firewall on n2", swarmLab([WEB, ...DOWN]), "pc", "192.168.5.1"],
])("explain, load and check --to agree on %s", (cause, source, from, host) => {
  expect(causesOfUrl(source, from, host)).toEqual([cause, cause, cause]);
});

const PROXIED = `${officesLab([])}
\`\`\`text haproxy.cfg
defaults
  mode tcp
  timeout connect 5s
  timeout client 30s
  timeout server 30s
listen web
  bind :80
  server web 10.1.0.1:80 send-proxy
\`\`\`
\`\`\`text nginx.conf
events {}
http { server { listen 80; location / { return 200 "ok"; } } }
\`\`\`
\`\`\`console
r1$ nginx -c /root/nginx.conf
r2$ haproxy -D -f haproxy.cfg
\`\`\`
`;

test.each([
  ["no-listener on r1", PROXIED, "10.2.0.1"],
  ["dns on desk", officesLab(["desk$ echo 'nameserver 10.2.0.77' > /etc/resolv.conf"]), "shop.example"],
  ["dns on desk", officesLab(["desk$ echo 'nameserver 10.2.0.1' > /etc/resolv.conf"]), "shop.example"],
])("explain and load agree on %s", (cause, source, host) => {
  expect(causesOfUrl(source, "desk", host, false)).toEqual([cause, cause]);
});
