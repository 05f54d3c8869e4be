/** Tests `meshwire new --from STACK --site ...`. */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import { meshwire } from "../cli/in-process.ts";
import { tempDirectory } from "../cli/program.ts";
import { type Files, manifests, writeProject } from "../cli/projects.ts";

const root = tempDirectory();
const SITES = "--site aws-sg:2 --site aws-sg:2";

async function create(files: Files, options: string) {
  const input = writeProject(root, files);
  const directory = dirname(input);
  const made = await meshwire(directory, ["new", "lab.md", "--from", input, ...options.split(" ")]);
  return { ...made, directory, lab: join(directory, "lab.md") };
}

const stackOf = (services: object): Files => ({ "stack.yml": stringify({ services }) });
const on = (...constraints: string[]) => ({
  image: "team/app",
  deploy: { placement: { constraints: constraints.map((one) => `node.${one}`) } },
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
])("the constraints %j select %s", async (needs, nodes) => {
  const { stdout } = await create(constrained(needs), SITES);
  expect(stdout.match(/(?<=^s\d +)\S.*/gm)?.join("|")).toBe(nodes);
  expect(stdout.includes("no node has all")).toBe(nodes === "none");
});

test.each([
  [constrained([..."vwxyz"].map((name) => `hostname==${name}`)), SITES, "need 5 nodes"],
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
