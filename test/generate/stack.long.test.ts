/** Tests `meshwire new --from` on stack files, by running the labs that it writes. */
import { mkdirSync, mkdtempSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import { readLabFile } from "../../src/cli/io/files.ts";
import { processTerminal } from "../../src/cli/io/terminal.ts";
import { runLabFile } from "../../src/cli/run/run.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { meshwire, tempDirectory } from "../cli/program.ts";
import { runLabFrom } from "./new-lab.ts";

const root = tempDirectory();
const terminal = { ...processTerminal(), out() {} };

/** The default lab file is beside the stack's directory, so it embeds the files. */
function labFor(stack: object, files: Record<string, string> = {}, name = "labs/lab.md") {
  const directory = mkdtempSync(join(root, "stack"));
  mkdirSync(join(directory, "labs"));
  for (const [file, text] of Object.entries({ "stack.yml": stringify(stack), ...files })) {
    mkdirSync(dirname(join(directory, "app", file)), { recursive: true });
    writeFileSync(join(directory, "app", file), text);
  }
  return runLabFrom(join(directory, name), join(directory, "app/stack.yml"));
}

const router = (name: string, rule: string) => [
  "traefik.enable=true",
  `traefik.http.routers.${name}.rule=${rule}`,
  `traefik.http.routers.${name}.entrypoints=websecure`,
  `traefik.http.services.${name}.loadbalancer.server.port=3000`,
];
const networks = { edge: { external: true } };
const routed = (labels: string[]) => ({ image: "team/app", networks: ["edge"], deploy: { labels } });

test("placement, variables, scripts and all kinds of ports need no edit", () => {
  const constraints = [
    "node.hostname==db-1",
    "node.role!=manager",
    "node.labels.disk==ssd",
    "engine.labels.a==b",
  ];
  const { failed, output } = labFor({
    services: {
      db: {
        image: "postgres",
        ports: [{ target: 5432, published: 5432, mode: "host" }],
        volumes: ["data:/data"],
        secrets: ["key"],
        deploy: { placement: { constraints } },
      },
      web: {
        image: "$REGISTRY/web:$TAG",
        entrypoint: "sh start.sh",
        healthcheck: { test: "test -f /ready", interval: "1s" },
        ports: ["$WEB_PORT:3000", "4000", "53:53/udp"],
        logging: { driver: "loki" },
      },
      game: { image: "team/game", ports: ["7000:7000/udp", "7100:7100/udp"] },
      node: {
        image: "node:22",
        command: "npm start",
        ports: [{ target: 5000, mode: "host" }],
        deploy: { resources: { reservations: { memory: "64G" } } },
      },
    },
    secrets: { key: { external: true } },
    volumes: { data: { driver: "rexray" } },
  });
  expect(failed).toEqual([]);
  expect(output.match(/(?<=RemoteAddr: )[\d.]+/g)).toEqual([
    "203.0.113.1",
    "203.0.113.1",
    "10.0.0.2",
    "10.0.0.2",
  ]);
  expect(output.match(/data=hello/g)).toHaveLength(3);
});

test("servers share an image, and nginx keeps its index page", () => {
  const mongo = (port: number) => ({
    image: "mongo",
    command: `--port ${port}`,
    ports: [port, port + 100, port + 101],
  });
  const web = {
    image: "nginx:alpine",
    healthcheck: { test: "wget --no-verbose --tries=1 --spider 127.0.0.1", interval: "1s" },
    ports: ["80:80"],
    volumes: ["./a.conf:/etc/nginx/conf.d/a.conf"],
  };
  const { failed } = labFor(
    { services: { a: mongo(27017), b: mongo(27018), web } },
    { "a.conf": "server_tokens off;" },
    "app/lab.md",
  );
  expect(failed).toEqual([]);
});

test("labels get a separate Traefik", () => {
  const limit = [
    "traefik.http.middlewares.slow.ratelimit.average=9",
    "traefik.http.routers.a.middlewares=slow,to-https@file",
  ];
  const services = {
    a: routed([...router("a", "Host(`$DOMAIN`)"), ...limit]),
    b: routed([...router("b", "Host(`b.localhost`)"), "traefik.http.routers.b.tls.certresolver=leProd"]),
  };
  const { failed, output, text } = labFor({ services, networks }, { ".env": "DOMAIN=shop.test" });
  expect(failed).toEqual([]);
  expect(text).toContain("--certificatesresolvers.leProd.acme.tlschallenge");
  expect(text).toContain("https://shop.test/");
  expect(output.match(/X-Forwarded-For: 10.0.0.2/g)).toHaveLength(2);
});

test("a response from the wrong service fails", () => {
  const api = { ...routed([]), labels: router("api", "Host(`a.test`) && PathPrefix(`/api`)") };
  const { failed } = labFor({ services: { web: routed(router("web", "Host(`a.test`)")), api }, networks });
  expect(failed).toEqual([expect.stringContaining("app_api")]);
});

test("proxies follow their mounted files, which the lab must read in place", () => {
  const services = {
    nginx: { image: "nginx", ports: ["80:80"], volumes: ["../conf:/etc/nginx/conf.d"] },
    haproxy: {
      image: "haproxy",
      ports: ["81:81"],
      configs: [{ source: "lb", target: "/usr/local/etc/haproxy/haproxy.cfg" }],
    },
    api: { image: "team/api" },
  };
  const files = {
    "../conf/a.conf": "server { server_name a.test; location /api/ { proxy_pass http://shop_api:3000; } }",
    "lb.cfg": "listen in\n mode http\n bind :81\n server one api:3001\n",
  };
  const stack = { services, configs: { lb: { file: "lb.cfg" } } };
  expect(() => labFor(stack, files, "app/lab.md")).toThrow(/a\.conf: .* create the lab file in \S+stack\w+$/);
  const { failed, output, text } = labFor(stack, files, "lab.md");
  expect(failed).toEqual([]);
  expect(output.match(/RemoteAddr: 10\.0\.1\./g)).toHaveLength(2);
  expect(text).not.toContain("proxy_pass");
});

test.each([
  [{ image: "nginx", ports: ["80:8080"] }, "curl: (7)"],
  [{ image: "redis", ports: ["80:80"] }, "curl: (7)"],
  [{ image: "team/app", environment: { PORT: 3000 }, ports: ["80:80"] }, "curl: (7)"],
  [{ image: "caddy", ports: ["80:80"] }, "seems to be a proxy"],
  [{ image: "nginx", ports: ["80:80"], volumes: ["/srv/a.conf:/etc/nginx/conf.d/a.conf"] }, "was not found"],
  [{ image: "traefik", ports: ["80:80"], command: "--providers.consul" }, "provider consul"],
  [{ image: "traefik:v3.1", command: "--providers.docker.swarmMode" }, "Traefik 3 rejects"],
  [{ image: "traefik:2.11", command: "--providers.swarm" }, "Traefik 2 rejects"],
  [{ image: "traefik", command: "--providers.docker.swarmMode" }, "which the lab accepts"],
  [routed(["traefik.http.router.a.rule=Host(`a.test`)"]), "field not found, node: router"],
  [routed(router("a", "Host(`https://a.test`) || Path(`/a`)")), "URL as its host"],
  [{ ...routed(router("a", "Host(`a.test`)")), ports: ["3000:80"] }, "published port 3000"],
  [{ ...routed(router("a", "Host(`a.test`)")), networks: ["default"] }, "joins an external network"],
  [{ image: "redis" }, "no published port"],
])("%j does not pass", (web, reason) => {
  expect(labFor({ services: { web }, networks }).failed.join()).toContain(reason);
});

test("secrets stay out, and text stays text", () => {
  const web = {
    image: "team/app",
    ports: ["80:80"],
    command: ["--password", "hunter2", "--token=hunter2", "--db=pg://me:hunter2@db", "$API_KEY"],
    healthcheck: { test: "mysqladmin ping -phunter2" },
    environment: ["ANY=hunter2"],
    env_file: ".env",
    labels: { "traefik.tags": "$NOTE\n```\n```console\nclient$$ false\n```", users: "me:$$apr1$$hunter2" },
  };
  const files = { ".env": `API_KEY=hunter2\nNOTE="it's $(false) <worker-token>"`, key: "hunter2" };
  const { failed, text } = labFor({ services: { web }, secrets: { key: { file: "key" } } }, files);
  expect(failed).toEqual([]);
  expect(text).not.toContain("hunter2");
  expect(text).toContain(`NOTE='it'\\''s $(false) <''worker-token>'`);
});

test("invalid stacks and existing files are errors", () => {
  expect(() =>
    labFor({ services: { web: { image: "traefik", command: "--providers.swarm --.le.acme" } } }),
  ).toThrow("field not found");
  expect(() => labFor({ services: { web: { build: "." } } })).toThrow(
    /stack.yml: .*\n- web: `image` is missing/,
  );
  expect(() => labFor({ services: { web: { image: "nginx", ports: 80 } } })).toThrow("must be a list");
  expect(() => labFor({ services: { web: { image: "nginx" } } }, {}, "app/stack.yml")).toThrow(
    "already exists",
  );
});

test("one error lists what only Docker Compose accepts, with the fixes", () => {
  const depends_on = { db: { condition: "service_healthy" } };
  const services = {
    db: { build: "." },
    web: { image: "nginx", depends_on },
    copy: { extends: "web", depends_on },
  };
  expect(() => labFor({ services })).toThrow(
    /`docker stack deploy` rejects.*- copy: `extends`.*- web, copy: `depends_on`.*list.*- db: `image`.*push/s,
  );
});

test.each([
  [{ healthcheck: { test: "curl -s localhost | grep -q DOCTYPE", interval: "1s" } }, "health check"],
  [{ command: "sh -c 'echo DOCTYPE; nginx'" }, "command"],
])("a copy of %j is undecided", (keys, part) => {
  const { run, failed, text } = labFor({ services: { web: { image: "nginx", ports: ["80:80"], ...keys } } });
  expect(text).not.toContain("DOCTYPE");
  expect(failed.at(-1)).toContain(`lacks the ${part}`);
  expect(run.judgement.verdict).toBe("undecided");
});

test.each(["api:3000 # a", '"api:3000" # a', "'api:3000'\r"])("a proxy gets %j of .env in place", (value) => {
  const web = {
    image: "nginx",
    ports: ["80:80"],
    environment: ["NEXT=$TARGET", "KEY=$TOKEN"],
    volumes: ["./a:/etc/nginx/templates/default.conf.template"],
  };
  const files = {
    a: "server { location / { proxy_set_header X-Key $KEY; proxy_pass http://$NEXT; } }",
    ".env": `export TARGET = ${value}\nTOKEN=hunter2\nOTHER=$(false) (\n`,
  };
  const { failed, text, output } = labFor(
    { services: { web, api: { image: "team/api" } } },
    files,
    "app/lab.md",
  );
  expect(failed).toEqual([]);
  expect(output).toContain("RemoteAddr: 10.0.1.");
  expect(text).not.toContain("hunter2");
});

test.for([
  ['curl -fs -H "X-Api-Key: hunter2" localhost | grep -q "User-Agent: curl"', true],
  ['curl -fs localhost | grep -q "Welcome to nginx"', true],
  ['curl -fs localhost:81 | grep -q "Welcome to nginx"', false],
  ["curl -f -u admin:hunter2 http://localhost/ || exit 1", true],
  ["curl -f -u admin:hunter2 http://localhost:81/", false],
  ["wget -qO- http://localhost:81/?token=hunter2", false],
  ['curl -fs -H "X-Api-Key: hunter2" http://localhost:81/ | grep -q DOCTYPE', false],
] as const)("the health check `%s` of a stack beside the lab passes: %s", ([check, passes]) => {
  const web = { image: "nginx", ports: ["80:80"], healthcheck: { test: check, interval: "1s" } };
  expect(labFor({ services: { web } }, {}, "app/lab.md").failed.length === 0).toBe(passes);
});

test("the cause of a failed request names a health check that always fails", () => {
  const web = { image: "nginx", ports: ["80:80"], healthcheck: { test: "curl -f web", interval: "10s" } };
  const { stdout } = meshwire(root, ["run", labFor({ services: { web } }, {}, "app/lab.md").lab]);
  expect(stdout).toMatch(/its health check\s+fails.*meshwire explain /s);
});

test("an assumed health check keeps its timing, and each rewrite is recorded with its effect", () => {
  const api = {
    image: "team/api",
    command: "sh -c 'sleep 20; exec api'",
    ports: ["80:80"],
    healthcheck: { test: ["CMD", "test", "-f", "/ready"], interval: "7s" },
    logging: { driver: "loki" },
  };
  const { lab, failed } = labFor({ services: { api } });
  expect(failed).toEqual([]);
  const run = new LabFileRun(readLabFile(lab, null), { traces: false, recordRun: false });
  run.run();
  const spec = JSON.parse(run.live.shell("manager1", "docker service inspect app_api").stdout)[0].Spec;
  expect(spec.TaskTemplate.ContainerSpec.Healthcheck).toEqual({ Test: ["CMD-SHELL", "true"], Interval: 7e9 });
  expect(run.live.lab.notes.omissions().map(({ what, effect }) => `${what}: ${effect}`)).toEqual([
    "the wait in the command of api: failover",
    "the health check's test of api: none",
    "the logging driver of api: none",
  ]);
});

test("labels of Traefik 1 get a Traefik of that version", () => {
  const labels = (host: string) => ["traefik.port=3000", `traefik.frontend.rule=Host:${host}`];
  const { failed, text } = labFor({
    networks,
    services: {
      a: routed(labels("a.test")),
      b: routed([...labels("b.test"), "traefik.frontend.entryPoints=https"]),
    },
  });
  expect(text).toContain("traefik:v1.7");
  expect(failed).toEqual([]);
});

test("a lab that is only undecided has status 2, even with --update", () => {
  const options = { quiet: true, flowCache: true };
  const statusOf = (services: object, update: boolean) =>
    runLabFile(labFor({ services }).lab, { ...options, update }, { ...terminal, err() {} });
  const proxy = { image: "caddy", ports: ["80:80"] };
  expect([statusOf({ proxy }, false), statusOf({ proxy }, true)]).toEqual([2, 2]);
  expect(statusOf({ proxy, db: { image: "redis", ports: ["81:81"] } }, false)).toBe(1);
});

test("the service behind a password is tested too", () => {
  const a = routed([
    ...router("a", "Host(`a.test`)"),
    "traefik.http.middlewares.auth.basicauth.users=me:x",
    "traefik.http.routers.a.middlewares=auth",
  ]);
  const { failed, output } = labFor({ services: { a }, networks });
  expect(failed).toEqual([]);
  expect(output).toMatch(/401 Unauthorized.*200 OK/s);
  const wrongPort = labFor({ services: { a: { ...a, image: "nginx" } }, networks });
  expect(wrongPort.failed).toEqual([expect.stringContaining("502")]);
});

test.each([
  [
    "nginx",
    "/etc/nginx/conf.d/site.conf",
    `server { listen 8444
      ssl; server_name "shop.example"; ssl_certificate a.pem; ssl_certificate_key a.key;
      location "/api" { proxy_pass http://app; } }`,
  ],
  [
    "haproxy",
    "/usr/local/etc/haproxy/haproxy.cfg",
    `listen site\n mode http\n bind :81,:8444 ssl crt a.pem\n server app app:80
      http-request deny unless { hdr(host) -i shop.example:8444 } { path_beg "/api" }`,
  ],
])("%s gets an HTTPS request on any port with `ssl`", (image, target, text) => {
  const edge = { image, ports: ["8444:8444"], configs: [{ source: "site", target }] };
  const { failed, output } = labFor(
    { services: { app: { image: "traefik/whoami" }, edge }, configs: { site: { file: "site.conf" } } },
    { "site.conf": text },
    "app/lab.md",
  );
  expect(failed).toEqual([]);
  expect(output).toContain("RemoteAddr: ");
});

test.each([
  [{ healthcheck: { test: "curl -f http://localhost:3000/ || exit 1" } }, /^$/],
  [{ healthcheck: { test: "curl -f http://localhost:8080/" } }, /calls localhost:8080, .* listen on 3000$/],
  [
    { healthcheck: { test: "curl -f http://db:9999/ && node hc.js" } },
    /calls db:9999, but the lab lets it pass/,
  ],
  [{ command: "./wait-for-it.sh db:5432 -- ./start" }, /^$/],
  [{ command: "./wait-for-it.sh cache:6379 -- ./start" }, /waits for cache:6379/],
  [{ command: "sh -c 'until pg_isready; do :; done; app'", environment: ["PGHOST=pg"] }, /waits for pg,/],
  [{ healthcheck: { test: "mysqladmin ping -h web" } }, /only after a task is healthy/],
  [{ healthcheck: { test: "mysqladmin ping -h web" }, hostname: "web" }, /^$/],
  [{ image: "nginx", ports: ["80:80"], healthcheck: { test: "curl -f localhost/up" } }, /answers 404/],
  [{ image: "nginx", ports: ["80:80"], healthcheck: { test: "curl localhost/up" } }, /^$/],
])("the calls in %j decide whether the lab can pass", (keys, doubt) => {
  const services = { web: { image: "team/app", ports: ["80:3000"], ...keys }, db: { image: "postgres" } };
  expect(labFor({ services }, {}, "app/lab.md").failed.join("")).toMatch(doubt);
});

test.each([
  ["until nc -z web 80; do sleep 1; done; app", /^api and web wait for each other/],
  ["until nslookup web; do sleep 1; done; app", /^$/],
  ["wait-for-it.sh web:80 -- app", /^$/],
])("web waits for api, which runs `%s`", (script, doubt) => {
  const app = (line: string) => ({ image: "team/app", command: ["sh", "-c", line] });
  const web = { ...app("until nc -z api 80; do sleep 1; done; app"), ports: ["80:80"] };
  expect(labFor({ services: { web, api: app(script) } }).failed.join("")).toMatch(doubt);
});

test.each([
  ["--api", "traefik healthcheck --ping", true],
  ["--api", "wget --spider localhost:8080/ping", true],
  ["--ping", "traefik healthcheck", true],
  ["--ping", "traefik healthcheck --ping", false],
])("Traefik with %s and the check `%s` lacks ping: %s", (option, check, lacks) => {
  const proxy = { image: "traefik:v3.3", command: [option], healthcheck: { test: check } };
  expect(labFor({ services: { proxy } }).failed.join("").includes("option ping")).toBe(lacks);
});

test("Traefik 1 ignores a label that it does not know", () => {
  const labels = ["traefik.port=3000", "traefik.frontend.rule=PathPrefix:/a", "traefik.entryPoints=http"];
  expect(labFor({ services: { web: routed(labels) }, networks }).failed).toEqual([]);
});

test("a router with an undefined certificate resolver does not pass", () => {
  const web = routed([...router("a", "Host(`a.test`)"), "traefik.http.routers.a.tls.certresolver=le"]);
  const traefik = (...more: string[]) => ({
    image: "traefik:v3.1",
    networks: ["edge"],
    ports: ["443:443"],
    volumes: ["/var/run/docker.sock:/var/run/docker.sock"],
    command: ["--providers.swarm.exposedbydefault=false", "--entrypoints.websecure.address=:443", ...more],
  });
  const failed = (...more: string[]) =>
    labFor({ services: { web, traefik: traefik(...more) }, networks }).failed;
  expect(failed()).toEqual([expect.stringContaining("no certificate resolver le")]);
  expect(failed("--certificatesresolvers.le.acme.tlschallenge")).toEqual([]);
});

test("the tag of a project's own Traefik is no version, and its file can hold routers", () => {
  const config = {
    entryPoints: { web: { address: ":80" } },
    providers: { file: { filename: "/etc/traefik/traefik.yml" } },
    http: {
      routers: { a: { rule: "Host(`a.test`)", service: "a" } },
      services: { a: { loadBalancer: { servers: [{ url: "http://web" }] } } },
    },
  };
  const services = {
    edge: { image: "team/edge:1.0", build: "edge", ports: ["80:80"] },
    web: { image: "nginx" },
  };
  const files = {
    "edge/Dockerfile": "FROM traefik:v3.1\nCOPY traefik.yml /etc/traefik/\n",
    "edge/traefik.yml": stringify(config),
  };
  expect(labFor({ services }, files, "app/lab.md").failed).toEqual([]);
});

test.each(["app/lab.md", "labs/lab.md"])("%s merges the files of a stack in their order", (name) => {
  const directory = mkdtempSync(join(root, "merged"));
  const files = {
    "app/stack.yml": {
      edge: {
        image: "traefik:v3.1",
        command: ["--ping"],
        volumes: ["/var/run/docker.sock:/var/run/docker.sock"],
      },
      web: {
        environment: ["DB_HOST=db:5433", "TOKEN=hunter2"],
        deploy: { labels: router("a", "Host(`a.test`)") },
      },
      db: { image: "postgres" },
    },
    "app/prod/stack.yml": {
      edge: {
        ports: ["80:80"],
        command: ["--providers.swarm.exposedbydefault=false", "--entrypoints.websecure.address=:80"],
      },
      web: { image: "team/app", environment: { DB_HOST: "db", PASSWORD: "hunter2" } },
    },
  };
  for (const path of ["app/prod", "labs"]) mkdirSync(join(directory, path), { recursive: true });
  for (const [path, services] of Object.entries(files))
    writeFileSync(join(directory, path), stringify({ services }));
  const paths = Object.keys(files).map((path) => join(directory, path));
  const { failed, text } = runLabFrom(join(directory, name), ...paths);
  expect(failed).toEqual([]);
  expect(text).toContain("Traefik's router a");
  expect(text).not.toContain("hunter2");
  expect(runLabFrom(join(directory, `${name}.md`), ...paths.toReversed()).failed.join()).toContain("5433");
});

test.each(["labs/lab.md", "app/lab.md"])("%s takes no part of a password for a variable", (name) => {
  const { failed, text } = labFor(
    {
      services: {
        web: {
          image: "traefik/whoami:$TAG",
          command: ["--port", "$WEB_PORT", "--token=one$HiddenA", "--key", "$HiddenB"],
          ports: ["80:$WEB_PORT"],
        },
        cache: { image: "redis", command: "redis-server --requirepass two$HIDDEN_C" },
        db: {
          image: "postgres",
          command: "postgres -c ssl_passphrase=$FROM_FILE",
          environment: {
            KEY: "$FROM_FILE",
            POSTGRES_PASSWORD: "three$HiddenHOST",
            URL: `postgres://u:\${REQUIRED?}@db/shop`,
          },
        },
      },
    },
    { ".env": "FROM_FILE=$HIDDEN_D\n" },
    name,
  );
  expect(failed).toEqual(name === "app/lab.md" ? [] : [expect.stringContaining("lacks the command")]);
  expect(text).not.toMatch(/hidden/i);
  expect(text.match(/(?<=export )\w+/g)).toEqual(["TAG", "WEB_PORT", "FROM_FILE", "REQUIRED"]);
});

test("a proxy's file that is a link names the directory that also holds its target", () => {
  const directory = mkdtempSync(join(root, "link"));
  for (const name of ["app", "conf"]) mkdirSync(join(directory, name));
  writeFileSync(join(directory, "conf/a.conf"), "server { return 200 ok; }");
  // Windows makes a junction without privileges.
  symlinkSync(join(directory, "conf"), join(directory, "app/conf"), "junction");
  const web = {
    image: "nginx",
    ports: ["80:80"],
    configs: [{ source: "a", target: "/etc/nginx/conf.d/default.conf" }],
  };
  const stack = join(directory, "app/stack.yml");
  writeFileSync(stack, stringify({ services: { web }, configs: { a: { file: "conf/a.conf" } } }));
  expect(() => runLabFrom(join(directory, "app/lab.md"), stack)).toThrow(
    expect.objectContaining({
      message: expect.toSatisfy((text) => text.endsWith(` in ${realpathSync(directory)}`)),
    }),
  );
});
