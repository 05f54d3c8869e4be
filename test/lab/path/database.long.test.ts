/** An application whose database is behind a cloud NAT gateway. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { diagnoseCommand } from "../../../src/lab/diagnosis/observation.ts";
import { LabFileRun, loadLabFile } from "../../../src/lab/file/run.ts";
import { ClusterLab, pod } from "../../kube/cluster-lab.ts";
import { chain, SERVER } from "./labs.ts";

const sourceOf = (...commands: string[]): string =>
  chain(["srv$ whoami --port 5432 &", ...commands], "nat: aws-nat").replace("10.1.0.10", "$&, docker: true");
const QUERY = String.raw`(sleep 400; printf 'GET / HTTP/1.0\r\n\r\n'; sleep 5)`;

function faultsOf(source: string, text: string, netns = "host") {
  const run = new LabFileRun(loadLabFile("lab.md", source), { traces: false, recordRun: false });
  run.run();
  const { live } = run;
  return diagnoseCommand(live.lab, () => ({
    machine: "app",
    netns,
    text,
    result: live.shell("app", text, netns),
  })).faults;
}

test.each([
  ["2h", `${QUERY} | socat - TCP:r1:5432`, ["nat-expired"]],
  ["2h", `${QUERY} | nc -N r1 5432`, ["nat-expired"]],
  ["300s", `${QUERY} | socat - TCP:r1:5432`, []],
  ["2h", "(printf one-way; sleep 5) | socat - TCP:r1:5432", []],
])("through a TCP proxy with keepalives after %s: %s", (idle, text, codes) => {
  const lines = [
    "listen db",
    "bind :5432",
    "option srvtcpka",
    `srvtcpka-idle ${idle}`,
    `server db ${SERVER}:5432`,
  ];
  const source = sourceOf(
    `r1$ printf '${lines.join("\\n")}\\n' > db.cfg`,
    "r1$ haproxy -f db.cfg &",
    "lab$ wait 1s",
  );
  expect(faultsOf(source, text).map(({ code }) => code)).toEqual(codes);
});

test("the advice for a container names it, and the address of a machine", () => {
  const source = sourceOf("app$ docker run -d --name shop nicolaka/netshoot sleep 1d");
  const [{ remedies }] = faultsOf(source, `${QUERY} | socat - TCP:${SERVER}:5432`, "shop");
  expect(remedies.map(({ persistence }) => persistence).join()).toMatch(/shop on app .*--sysctl/);
  expect(faultsOf(source, "curl -sS srv:5432", "shop")[0].message).toContain(`so use ${SERVER}`);
});

test("a path that ends at a pooler says where to go on", () => {
  const lab = createLab({ source: sourceOf("app$ docker run -d --name pool edoburu/pgbouncer") });
  const { warnings, endsAtProxy } = lab.check({ from: "app", to: "172.17.0.2:5432" });
  expect(endsAtProxy).toBe(true);
  expect(warnings.join()).toMatch(/ends at pgbouncer.*--from app\/pool/);
});

test("endless downloads leave the idle time undecided", () => {
  const loop = `app$ while sleep 5; do curl -so /dev/null ${SERVER}:5432/data?size=5000000; done &`;
  const result = createLab({ source: sourceOf(loop) }).check({
    from: "srv2",
    to: `${SERVER}:80`,
    minIdle: "1h",
  });
  expect(result.assertions).toMatchObject([{ holds: null }]);
  expect(result.doubts).toMatchObject([{ what: expect.stringContaining("too much other traffic") }]);
});

test.each([
  ['"120"', "", "120", 0],
  ["soon", "", "7200", 1],
  ['"120"', "hostNetwork: true,", "7200", 1],
])("a pod's keepalive time %s %s is applied or noted", (value, more, seconds, notes) => {
  const cluster = new ClusterLab();
  const name = "net.ipv4.tcp_keepalive_time";
  cluster.apply(pod("a", `${more} securityContext: { sysctls: [{ name: ${name}, value: ${value} }] }`));
  expect(cluster.run(`kubectl exec a -- sysctl -n ${name}`).trim()).toBe(seconds);
  expect(cluster.lab.notes).toHaveLength(notes);
});
