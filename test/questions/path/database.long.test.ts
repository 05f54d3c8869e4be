/** An application whose database is behind a cloud NAT gateway. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { diagnoseCommand } from "../../../src/inspect/command/observation.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { PATH_CHECK } from "../../../src/questions/path/check-path.ts";
import { answer } from "../../../src/questions/question.ts";
import { ClusterLab, pod } from "../../kube/cluster-lab.ts";
import { keepBusy } from "../../lab/busy.ts";
import { subjectOfSource } from "../../repair/plan/judge.ts";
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
  expect(remedies.map(({ persistence }) => persistence).join()).toMatch(/app\/shop .*--sysctl/);
  expect(faultsOf(source, "curl -sS srv:5432", "shop")[0].message).toContain(`so use ${SERVER}`);
});

test("a path that ends at a pooler says where to go on", () => {
  const lab = createLab({ source: sourceOf("app$ docker run -d --name pool edoburu/pgbouncer") });
  const { warnings, endsAtProxy } = lab.check({ from: "app", to: "172.17.0.2:5432" });
  expect(endsAtProxy).toBe(true);
  expect(warnings.join()).toMatch(/ends at pgbouncer.*--from app\/pool/);
});

test("endless background work leaves the idle time undecided", () => {
  const subject = subjectOfSource(sourceOf());
  keepBusy(subject.live.lab.sim, 10_000);
  const result = answer(PATH_CHECK, subject, { from: "srv2", to: `${SERVER}:80`, minIdle: "1h" });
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

const REDIS = "-v /root/db.conf:/etc/redis.conf redis redis-server /etc/redis.conf";
const MARIADB = "-v /root/db.conf:/etc/mysql/conf.d/db.cnf mariadb";

test.each([
  [REDIS, "# timeout 60", true],
  [REDIS, 'tcp-keepalive 60\nTCP-KEEPALIVE "0"', false],
  [`${REDIS} --tcp-keepalive 60`, "tcp-keepalive 0", true],
  [REDIS, "timeout 390", false],
  [REDIS, "timeout 410", true],
  ["-e REDIS_EXTRA_FLAGS='--tcp-keepalive 0' bitnami/redis", "", false],
  ["-e REDIS_EXTRA_FLAGS='--tcp-keepalive 0' redis", "", true],
  [MARIADB, "", false],
  [MARIADB, "[mysqld]\ntcp_keepalive_time = 60\n[other]\nwait_timeout=9", true],
  [`${MARIADB} --wait_timeout=390`, "[mysqld]\ntcp_keepalive_time = 60", false],
])("an idle connection to `%s` with %j survives: %s", (args, config, survives) => {
  const source = sourceOf().replace(SERVER, "$&, docker: true");
  const lab = createLab({ source, files: { "db.conf": config } });
  lab.shell("srv", `docker run -d -p 7000:${args.includes("redis") ? 6379 : 3306} ${args}; sleep 1`);
  expect(lab.shell("app", `curl -s ${SERVER}:7000`).status).toBe(0);
  expect(lab.shell("app", `${QUERY} | socat - TCP:${SERVER}:7000`).stdout.includes("200 OK")).toBe(survives);
});

test.each([
  [REDIS, "timeout 60", false],
  [REDIS, "timeout 60\ninclude /etc/more.conf", true],
  ["redis redis-server /etc/missing.conf", "", true],
  ["-v /root/db.conf:/etc/postgresql.conf postgres", "tcp_keepalives_idle = 60", true],
  [MARIADB, "[mysqld]\nskip-name-resolve", false],
])("`%s` with %j has a note on an unread file: %s", (args, config, isNoted) => {
  const source = sourceOf(`app$ docker run -d ${args}; sleep 1`);
  const { notes } = createLab({ source, files: { "db.conf": config } });
  expect(notes.join().includes("a configuration file")).toBe(isNoted);
});

test("a database that a script starts is noted", () => {
  const lab = createLab({ source: sourceOf("app$ docker run -d redis sh -c redis-server; sleep 1") });
  expect(lab.notes.join()).toContain("redis-server in a script");
});

test("a path starts at a swarm service or a Deployment by its name", () => {
  const source = sourceOf(
    "app$ docker swarm init",
    "app$ docker service create --name shop alpine sleep 99d",
  );
  expect(createLab({ source }).check({ from: "app/shop", to: `${SERVER}:1` }).from).toContain("shop");
  const cluster = new ClusterLab();
  cluster.run("kubectl create deployment shop --image app --replicas 2");
  expect(cluster.lab.check({ from: "n1/shop", to: "10.1.0.1:1" }).from).toContain("shop");
});

test.each([
  ["2000 2009", "2000\t2009"],
  ["2009 2000", "32768\t60999"],
])("a pod with the port range %s has %j", (value, range) => {
  const cluster = new ClusterLab();
  const name = "net.ipv4.ip_local_port_range";
  cluster.apply(pod("a", `securityContext: { sysctls: [{ name: ${name}, value: ${value} }] }`));
  expect(cluster.run(`kubectl exec a -- sysctl -n ${name}`)).toBe(range);
});

test.each([
  ["net.ipv4.tcp_keepalive_time=60", 1],
  ["net.core.somaxconn=1024", 0],
])("an init container that sets %s leaves %i doubts", (setting, count) => {
  const cluster = new ClusterLab();
  cluster.apply(
    pod("a", `nodeName: n1, initContainers: [{ name: i, image: alpine, command: [sysctl, -w, ${setting}] }]`),
  );
  cluster.run("whoami --port 80 &", "client");
  expect(cluster.lab.check({ from: "n1/a", to: "10.1.0.1:80" }).doubts).toHaveLength(count);
});
