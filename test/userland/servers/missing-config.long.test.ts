/** A proxy whose configuration the lab lacks decides nothing for the requests that reach it. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const SITE = "server { listen 80; return 200; }";

const ROUTES = `http:
  routers: { web: { rule: "PathPrefix(\`/\`)", service: web } }
  services: { web: { loadBalancer: { servers: [{ url: "http://127.0.0.1:81" }] } } }`;

function start(commands: string[], machine = "docker: true") {
  const source = `---
segments: { lan: { subnet: 10.0.0.0/24 } }
machines: { client: { lan: 10.0.0.1 }, n1: { lan: 10.0.0.2, ${machine} } }
---
~~~console
n1$ whoami --port 81 &
${commands.map((command) => `n1$ ${command}`).join("\n")}
lab$ wait 2s
~~~
`;
  return createLab({ source, files: { "site.conf": SITE, "rules/web.yml": ROUTES } });
}

function explain(commands: string[], port = 8080, machine?: string) {
  const { verdict, doubts } = start(commands, machine).explain({ from: "client", to: `10.0.0.2:${port}` });
  return `${verdict}${doubts.map(({ what }) => `: ${what}`).join("")}`;
}

const run = (mounts: string, image = "nginx") => `docker run -d --name web -p 8080:80 ${mounts} ${image}`;

test.each([
  ["/etc/nginx/nginx.conf", "nginx"],
  ["/etc/nginx/templates", "nginx"],
  ["/etc/nginx/conf.d", "nginx"],
  ["/etc/traefik/traefik.yml", "traefik:v3.1"],
  ["/rules", "traefik:v3.1 --entrypoints.web.address=:80 --providers.file.directory=/rules"],
])("an unknown source for %s of %s is a doubt", (target, image) => {
  const commands = [run(`-v /srv/gone:${target}`, image)];
  expect(explain(commands)).toMatch(/^undecided: the lab lacks the bind source \/srv\/gone, /);
  expect(explain(commands, 81)).toBe("true");
});

test.each(["/var/cache/nginx", "/etc/nginx/certs", "/etc/nginx/conf.d/notes.txt"])(
  "nginx reads no configuration at %s",
  (target) => {
    expect(explain([run(`-v /srv/gone:${target} -v /root/site.conf:/etc/nginx/conf.d/default.conf`)])).toBe(
      "true",
    );
  },
);

test("the doubt ends when the lab has written the file", () => {
  const commands = [run("-v /srv/conf:/etc/nginx/conf.d"), "cp site.conf /srv/conf/; docker restart web"];
  expect(explain(commands)).toBe("true");
});

test.each([
  ["configMap: { name: gone }", /^undecided: the lab lacks the ConfigMap gone, /],
  ["hostPath: { path: /srv/gone }", /^undecided: the lab lacks the contents of the volume conf, /],
  ["configMap: { name: gone, optional: true }", /^true$/],
])("a pod with %s at nginx's templates", (volume, expected) => {
  const pod = `{ apiVersion: v1, kind: Pod, metadata: { name: web }, spec: { volumes: [{ name: conf, ${volume} }], containers: [{ name: web, image: nginx, ports: [{ containerPort: 80, hostPort: 8080 }], volumeMounts: [{ name: conf, mountPath: /etc/nginx/templates }] }] } }`;
  expect(explain([`echo '${pod}' | kubectl apply -f -`], 8080, "kubernetes: true")).toMatch(expected);
});

test.each([
  ["errors/503.http", /^undecided: the lab lacks errors\/503.http, /],
  ["site.conf", /^true$/],
  ["/etc/haproxy/errors/503.http", /^true$/],
])("HAProxy with the error file %s", (path, expected) => {
  const config = String.raw`listen a\nmode http\nbind :8080\nerrorfile 503 ${path}\nserver s 127.0.0.1:81\n`;
  expect(explain([`printf '${config}' >h.cfg; haproxy -D -f h.cfg`])).toMatch(expected);
});

test("Traefik reads a directory beside the lab file", () => {
  const lab = start(["traefik --entrypoints.web.address=:8080 --providers.file.directory=$PWD/rules &"]);
  expect(lab.explain({ from: "client", command: "curl -fsS 10.0.0.2:8080" }).verdict).toBe("true");
});

test("a health check that asks a container's init script does not stop the task", () => {
  const check = "--health-cmd 'service nginx status' --health-interval 1s";
  const create = `docker service create -d --name web -p 8080:80 ${check} nginx`;
  expect(explain(["docker swarm init --default-addr-pool 10.200.0.0/16", create, "sleep 10"])).toBe("true");
});
