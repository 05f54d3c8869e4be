/** Tests `meshwire new --from STACK --site ...`. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import { readLabFile } from "../../src/cli/io/files.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { typedLinesOf } from "../../src/repair/trial/typed-lines.ts";
import { meshwire } from "../cli/in-process.ts";
import { tempDirectory } from "../cli/program.ts";
import { deployment, type Files, manifests, service, writeProject } from "../cli/projects.ts";

const root = tempDirectory();
const SITES = "--site aws-sg:2 --site aws-sg:2";

async function create(files: Files, options: string) {
  const input = writeProject(root, files);
  const directory = dirname(input);
  const made = await meshwire(directory, [
    "new",
    "lab.md",
    "--from",
    input,
    ...(options.match(/\S+/g) ?? []),
  ]);
  return { ...made, directory, lab: join(directory, "lab.md") };
}

/** Runs a lab with other values of its parameters, and returns a function that types a command in it. */
function play(lab: string, values: Record<string, string> = {}) {
  let text = readFileSync(lab, "utf8");
  for (const [name, value] of Object.entries(values))
    text = text.replace(`  ${name}: auto`, `  ${name}: ${value}`);
  writeFileSync(lab, text);
  const run = new LabFileRun(readLabFile(lab, null), { traces: false, recordRun: false });
  run.run();
  expect(run.results.filter(({ ok }) => ok === false).map(({ result }) => result.text)).toEqual([]);
  expect(run.judgement.doubts).toEqual([]);
  // Such lines would keep the trial of a plan from rebooting the node.
  expect(run.live.lab.orchestrators.nodes().flatMap(({ name }) => typedLinesOf(run, name))).toEqual([]);
  return (machine: string, command: string): string => run.live.shell(machine, command).stdout.trim();
}

const nodesOf = (service: string): string =>
  `docker service ps app_${service} -f desired-state=running --format {{.Node}} | sort | xargs`;

const stackOf = (services: object): Files => ({ "stack.yml": stringify({ services }) });
const on = (...constraints: string[]) => ({
  image: "team/app",
  deploy: { placement: { constraints: constraints.map((one) => `node.${one}`) } },
});
const limited = (replicas: number, ...constraints: string[]) => ({
  image: "team/app",
  ports: ["80:80"],
  deploy: { replicas, placement: { ...on(...constraints).deploy.placement, max_replicas_per_node: 1 } },
});
const constrained = (needs: readonly string[]): Files =>
  stackOf(Object.fromEntries(needs.map((one, i) => [`s${i}`, on(...(one.match(/\S+/g) ?? []))])));

test.each([
  [["labels.site==b", "hostname==a2", ""], "b1, b2|a2|any"],
  [["labels.dc==west", "labels.dc==east"], "b1, b2|a1, a2"],
  [["labels.site==paris", "labels.site==berlin"], "b1, b2|a1, a2"],
  [["labels.db==true", "labels.cache==true", "labels.db!=true"], "a1|b1|a2, b1, b2"],
  [["labels.shard==3", "labels.shard==1", "labels.shard==2"], "a2|a1|b1"],
  [["labels.db==true labels.ssd==true role==worker"], "b1"],
  [["hostname==y.example.com", "hostname==x", "hostname==a1", "hostname!=x"], "a2|b1|a1|a1, a2, b2"],
  [["labels.site==b role==manager"], "none"],
  [["hostname==app", "hostname==edge role==manager"], "b1|a1"],
])("the constraints %j select %s", async (needs, nodes) => {
  const { stdout } = await create(constrained(needs), SITES);
  expect(stdout.match(/(?<=^s\d +)\S.*/gm)?.join("|")).toBe(nodes);
  expect(stdout.includes("no node has all")).toBe(nodes === "none");
  expect(/are\sa\sguess/.test(stdout)).toBe(!/^labels.site==b/.test(needs[0]));
});

test.each([
  [constrained([..."vwxyz"].map((name) => `hostname==${name}`)), SITES, "need 5 nodes"],
  [stackOf({ web: limited(3, "labels.site==b") }), SITES, "need 3 nodes, but only b1, b2"],
  [constrained([""]), `${SITES} --rtt a-c=5ms`, "unknown site `c`; choose from a, b, client"],
  [constrained([""]), `${SITES} --rtt a-b=5`, "with its unit"],
  [constrained([""]), `${SITES} --rtt a-a=5ms`, "two different sites"],
  [constrained([""]), `${SITES} --rtt 5ms`, "as in --rtt a-b=20ms"],
  [constrained([""]), `${SITES} --rtt a-b=5ms --rtt b-a=6ms`, "a-b already has"],
  [constrained([""]), "--rtt a-b=5ms", "--rtt needs the sites"],
  [constrained([""]), `${SITES} --cluster k3s`, "cannot run a stack file"],
  [manifests({}), `${SITES} --cluster swarm`, "cannot run manifests"],
  [{ "stack.yml": "name: a\nservices: { a: { image: a } }" }, SITES, "docker network create"],
])("input %# gives an error and no lab", async (files, options, message) => {
  const { status, stderr, lab } = await create(files, options);
  expect([status, existsSync(lab)]).toEqual([2, false]);
  expect(stderr.replace(/\s+/g, " ")).toContain(message);
});

test.each([
  "--site cgnat:1 --site aws-sg:2 --connect wireguard",
  "--site aws-sg:1 --site aws-sg:2",
  "--site aws-sg:2 --site pfsense:1 --connect ipsec",
])("a stack with Traefik and all kinds of ports runs on %s", async (options) => {
  const labels = [
    "traefik.http.routers.a.rule=Host(`a.test`)",
    "traefik.http.services.a.loadbalancer.server.port=3000",
  ];
  const { directory, lab } = await create(
    stackOf({
      edge: {
        image: "traefik:v3.1",
        command: "--providers.swarm.network=app_default --entrypoints.web.address=:80",
        ports: [{ target: 80, published: 80, mode: "host" }],
        volumes: ["/var/run/docker.sock:/var/run/docker.sock"],
      },
      web: {
        image: "team/web",
        ports: ["3000", "53:53/udp"],
        environment: { DB_HOST: "db" },
        deploy: { labels },
      },
      db: { ...on("hostname==store"), image: "redis" },
      replica: { image: "redis", command: "redis-server --replicaof db 6379" },
    }),
    options,
  );
  expect(readFileSync(lab, "utf8").match(/(?<=from: )\w+(?=.*times: 0)/g)).toEqual(["app_replica"]);
  const { status, stdout } = await meshwire(directory, ["run", "lab.md"]);
  expect(status, stdout).toBe(0);
  expect(stdout).toContain("http://a.test/");
});

const THREE = "--site aws-sg:1 --site public:1 --site home:1";

test("three sites survive the first, at their distances, and parameters move services", async () => {
  const services = {
    web: { image: "team/web", ports: ["80:80"], deploy: { mode: "global" } },
    db: on("labels.site==paris"),
    token: on("hostname==old"),
  };
  const { lab } = await create(stackOf(services), `${THREE} --connect wireguard --rtt a-c=90ms,client-b=4ms`);
  expect(readFileSync(lab, "utf8").split("\n", 30).join("\n")).toMatch(/aws-sg.*90ms.*db: auto.*calls:/s);
  const type = play(lab, { db: "c", "token-at": "b1" });
  expect(["db", "token"].map((name) => type("a1", nodesOf(name)))).toEqual(["c1", "b1"]);
  expect(type("c1", "ping -c 1 10.99.0.1")).toMatch(/time=9[01]\./);
  expect(type("client", "ping -c 2 b1")).toMatch(/time=4\./);
  for (const command of ["crash a1", "wait 60s"]) type("lab", command);
  expect(type("b1", "docker node ls -q | wc -l")).toBe("3");
  expect(type("client", "curl -m 10 app.test")).toContain("Hostname: ");
});

test("a stack that needs the other sites as workers has one manager", async () => {
  const { lab, stdout } = await create(constrained(["role==worker"]), THREE);
  expect(stdout).toMatch(/^s0 +b1, c1$/m);
  expect(readFileSync(lab, "utf8")).not.toContain("join-token -q manager");
});

test.each(["", SITES])("replicas that each need a node get them with `%s`", async (options) => {
  const { lab } = await create(stackOf({ web: limited(3, "labels.web==true") }), options);
  expect(play(lab)(options ? "a1" : "manager1", "docker service ls --format {{.Replicas}}")).toContain("3/3");
});

test.each(["node.labels.dc", "engine.labels.dc"])("a spread over %s uses each site", async (spread) => {
  const web = { ...limited(2), deploy: { replicas: 4, placement: { preferences: [{ spread }] } } };
  const { lab } = await create(stackOf({ web }), "--site aws-sg:3 --site aws-sg:1");
  expect(play(lab)("a1", nodesOf("web"))).toMatch(/ b1 b1$/);
});

test.each([
  ["a socket proxy", "hostname==edge", SITES],
  ["a socket proxy", "role==worker", ""],
  ["the socket", "hostname==edge", ""],
  ["the socket", "labels.edge==true", SITES],
])("Traefik with %s and %s runs on a manager with `%s`", async (source, constraint, options) => {
  const isDirect = source === "the socket";
  const proxy = {
    ...on(constraint),
    image: "traefik:v3.3",
    command: `--providers.swarm.endpoint=${isDirect ? "unix:///var/run/docker.sock" : "tcp://sockets:2375"} --entrypoints.web.address=:80`,
    ports: ["80:80"],
    volumes: isDirect ? ["/var/run/docker.sock:/var/run/docker.sock"] : [],
  };
  const labels = [
    "traefik.http.routers.a.rule=Host(`a.test`)",
    "traefik.http.services.a.loadbalancer.server.port=80",
  ];
  const blog = { image: "traefik/whoami", deploy: { ...on("hostname==apps", "labels.a==1").deploy, labels } };
  const sockets = { image: "tecnativa/docker-socket-proxy" };
  const { lab } = await create(stackOf({ blog, proxy, ...(!isDirect && { sockets }) }), options);
  expect(play(lab)("client", "curl a.test")).toContain("Hostname: ");
});

test("a declared tunnel has the endpoints and rules of the real commands, also after a reboot", async () => {
  const options = "--site home:2 --site aws-sg:1 --site cgnat:2 --connect wireguard";
  const { lab, directory } = await create(stackOf({ web: limited(1) }), options);
  await meshwire(directory, ["new", "real.md", ...options.split(" ")]);
  const nodes = ["a1", "a2", "b1", "c1", "c2"];
  const state =
    "wg show wg-mesh dump | sed 1d | cut -f3,8 | sort; wg show wg-mesh listen-port; iptables -t mangle -S INPUT; iptables -S | grep 'i wg-mesh'";
  const [declared, real] = [lab, join(directory, "real.md")].map((file) => {
    const type = play(file);
    for (const node of nodes) type("lab", `crash ${node}`);
    // Each node boots alone, so that it knows only the endpoints of its configuration.
    return nodes.map((node) => {
      type("lab", `boot ${node}`);
      const text = type(node, state);
      type("lab", `crash ${node}`);
      return text;
    });
  });
  expect(declared).toEqual(real);
  expect(declared[4]).toMatch(/10\.3\.0\.11:51820.*--dport 4789 -j DROP/s);
});

test("manifests run on sites, with zones, a local volume that moves, and two load balancers", async () => {
  const claim = {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "data" },
    spec: { storageClassName: "local-path" },
  };
  const db = deployment("db", { image: "postgres" }, [
    { name: "data", persistentVolumeClaim: { claimName: "data" } },
  ]);
  const web = (name: string, nodeSelector: object) => {
    const one = deployment(name, { image: "traefik/whoami" });
    Object.assign(one.spec.template.spec, { nodeSelector });
    return [one, service(name, 80, { type: "LoadBalancer" })];
  };
  const objects = [
    ...[claim, db, service("db", 5432, {})],
    ...web("shop", { "topology.kubernetes.io/zone": "b", "kubernetes.io/os": "linux" }),
    { ...deployment("agent", { image: "traefik/whoami" }), kind: "DaemonSet" },
    ...web("blog", { "kubernetes.io/hostname": "old" }),
  ];
  const files = { "k8s/all.yaml": objects.map((one) => stringify(one)).join("---\n") };
  const type = play((await create(files, `${THREE} --connect wireguard`)).lab, {
    db: "c",
    blog: "b1",
    agent: "a",
  });
  const placed = type("a1", "kubectl get pods -o wide").match(/^(?:agent|blog|db|shop)-.*/gm)!;
  expect(placed.map((line) => line.slice(-2))).toEqual(["a1", "b1", "c1", "b1"]);
  for (const command of ["crash a1", "wait 90s"]) type("lab", command);
  expect(type("c1", "kubectl get nodes")).toMatch(/a1 +NotReady/);
  expect(
    type("client", "curl -m 9 app.test; curl -m 9 app.test:30000")
      .match(/(?<=Hostname: )\w+/g)!
      .sort(),
  ).toEqual(["blog", "shop"]);
});
