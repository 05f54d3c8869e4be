/** Tests the calls, images, doubts and warnings that `meshwire new --from` derives from a project. */
import { readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { processTerminal } from "../../src/cli/io/terminal.ts";
import { createLabFrom } from "../../src/cli/new/from.ts";
import { tempDirectory } from "../cli/program.ts";
import {
  admitting,
  COMPOSE,
  deployment,
  type Files,
  IMPORTS,
  manifests,
  nginx,
  pass,
  podUrl,
  secret,
  service,
  stack,
  url,
  withProxy,
  writeProject,
} from "../cli/projects.ts";
import { requires } from "../support/requires.ts";

const root = tempDirectory();
const terminal = processTerminal();

/** Lists the calls, and then `proxy`, `undecided` and `warning` if the lab has them. */
function summaryOf(input: string): string {
  const lab = join(input, "../lab.md");
  let output = "";
  createLabFrom(lab, [input], {
    ...terminal,
    out: (text) => {
      output += text;
    },
  });
  const text = readFileSync(lab, "utf8");
  expect(text + output).not.toContain("hunter2");
  const { calls, undecided } = parse(text.split("---\n")[1]);
  return [
    ...calls.map(({ to, optional }: { to: string; optional?: true }) => `${to}${optional ? "?" : ""}`),
    /^ {4}from:/m.test(text) && "proxy",
    undecided && "undecided",
    output.includes("Warning:") && "warning",
  ]
    .filter(Boolean)
    .join(" ");
}

const calling = (host: string) => ({ environment: { DB_URL: url(host) } });
const BACK = { networks: ["back"] };
const SHARED = { env_file: ".env" };
const ENV = { ".env": `DB_URL=${url("db")}` };
const WORKER = { worker: { image: "team/worker", ...SHARED, ...BACK } };
const BUILT = stack({ build: "web" });
const SITE = pass("db:5432");
const STOCK = '["nginx", "-g", "daemon off;"]';
const TEMPLATED = "COPY template /etc/nginx/templates/default.conf.template\n";
const AMBIGUOUS = "http://db?password=a@hunter2";
const MOUNTED = stack({ image: "nginx", volumes: ["./web/site.conf:/etc/nginx/conf.d/default.conf"] });

test.each<[string, Files, string]>([
  ["separate networks", stack(calling("db"), BACK), "db:5432"],
  ["depends_on alone", stack({ depends_on: ["db"] }, BACK), "db? warning"],
  ["depends_on", stack({ depends_on: ["db"] }), "db:5432"],
  ["links", stack({ links: ["db:store"] }), "db:5432"],
  ["depends_on beside a setting", stack({ ...calling("db"), depends_on: ["db"] }), "db:5432"],
  ["depends_on of a job", stack({ depends_on: ["db"] }, { image: "team/migrate" }), "warning"],
  ["depends_on of a proxy", stack({ depends_on: ["db"] }, { image: "traefik" }), ""],
  ["a host in quotes", { ...stack(SHARED), ".env": 'DB_HOST="db"' }, "db:5432 undecided"],
  ["a host before a comment", { ...stack(SHARED), ".env": "DB_HOST=db # main" }, "db:5432 undecided"],
  ["a password in quotes", { ...stack(SHARED), ".env": 'DB_HOST=db\r\nDB_PASS="hunter2"' }, "db:5432"],
  ["a link to another network", stack({ environment: { SITE_URL: "http://db" } }, BACK), "db:80? warning"],
  ["a value from .env", { ...stack({ environment: { DB_URL: "$DB_URL" } }), ...ENV }, "db:5432"],
  ["an invented port", stack(calling("db:$DB_PORT")), "db:5432"],
  ["an invented host", stack(calling("$DB_HOST")), "warning"],
  ["a missing env_file", stack(SHARED), "warning"],
  ["an env_file for one service", { ...stack(SHARED, BACK), ...ENV }, "db:5432"],
  ["an env_file for two", { ...stack(SHARED, BACK, WORKER), ...ENV }, "db:5432 db:5432? warning"],
  [
    "the same with depends_on",
    { ...stack({ ...SHARED, depends_on: ["db"] }, BACK, WORKER), ...ENV },
    "db:5432 db:5432",
  ],
  ["an unknown name", stack(calling("store")), "undecided"],
  ["the same on an external network", stack({ ...calling("store"), networks: ["edge"] }), "warning"],
  ["an outside host", stack(calling("db.example.com")), "warning"],
  ["extra_hosts", stack({ ...calling("store"), extra_hosts: ["store:192.0.2.1"] }), ""],
  ["a host name", stack(calling("store"), { hostname: "store" }), "tasks.db:5432"],
  ["the stack's name", stack(calling("shop_db")), "shop_db:5432"],
  ["a stopped server", stack(calling("db"), { deploy: { replicas: 0 } }), "warning"],
  ["the published port of a database", stack(calling("db:5433"), { ports: ["5433:5432"] }), "db:5433"],
  [
    "that of an unknown image",
    stack(calling("db:5433"), { image: "team/db", ports: ["5433:5432"] }),
    "db undecided",
  ],
  [
    "a local image with the name of a proxy",
    { ...stack({ image: "nginx-demo" }, { image: "team/db" }), Dockerfile: "FROM node\nEXPOSE 80" },
    "",
  ],
  [
    "the same with another port",
    { ...stack({ image: "nginx-demo" }, { image: "team/db" }), Dockerfile: "FROM node\nEXPOSE 81" },
    "undecided",
  ],
  ["a mounted proxy", { ...MOUNTED, ...nginx(SITE) }, "db:5432"],
  ["a mounted proxy of an outside host", { ...MOUNTED, ...nginx(pass("example.com")) }, "undecided warning"],
  ["an unusual port of a server with many", stack({ image: "rabbitmq" }), "undecided"],
  ["the same in a pod", manifests({ image: "rabbitmq" }), "undecided"],
  [
    "the same beside a usual one",
    manifests({ image: "rabbitmq", ports: [{ containerPort: 80 }, { containerPort: 5672 }] }),
    "",
  ],
  [
    "a patch",
    {
      ...manifests(podUrl("db")),
      "k8s/kustomization.yaml": "{ resources: [all.yaml], patches: [path: p.yaml] }",
      "k8s/p.yaml": JSON.stringify(deployment("web", {})),
    },
    "db:5432 undecided",
  ],
  [
    "the file of a cluster tool",
    { ...manifests({}), "k8s/kind.yaml": "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4" },
    "",
  ],
  ["a proxy in a ConfigMap", withProxy(SITE), "db:5432"],
  ["the same for an outside host", withProxy(pass("example.com")), "undecided warning"],
  ["a key in a command", stack({ command: "dig -y hunter2 db" }), ""],
  ["a database on localhost", stack(calling("localhost")), "undecided"],
  ["the same in a pod", manifests({ env: [{ name: "DB_HOST", value: "127.0.0.1" }] }), "undecided"],
  [
    "other uses of localhost",
    stack({ environment: { API_URL: "http://localhost", HOST: "0.0.0.0" } }, calling("localhost")),
    "",
  ],
  ["a proxy of localhost", { ...MOUNTED, ...nginx(pass("localhost:5432")) }, "localhost:5432"],
  [
    "a computed port in a health check",
    stack({ ports: ["80:81"], healthcheck: { test: "get 'http://localhost:'+p" } }),
    "",
  ],
  ["another namespace", manifests(podUrl("db.prod")), "undecided"],
  [
    "a missing key",
    manifests(
      { env: [{ name: "A", valueFrom: { secretKeyRef: { name: "all", key: "a" } } }] },
      {},
      secret("db"),
    ),
    "undecided",
  ],
  ["a proxy of itself", { ...MOUNTED, ...nginx(pass("localhost")) }, "undecided"],
  ["a selector without pods", manifests(podUrl("db"), { selector: { name: "other" } }), "db:5432"],
  [
    "unindented lines in brackets",
    {
      "stack.yml":
        "services:\n  db: { image: redis }\n  web:\n    image: team/web\n    command: [\n    nc, 'db\n    6379'\n  ]\n",
    },
    "db:6379",
  ],
  [
    "an unindented line in quotes",
    { "k8s/all.yaml": manifests({ args: ["LINE"] })["k8s/all.yaml"].replace("LINE", "'nc db\n  5432'") },
    "db:5432",
  ],
  ["a Secret", manifests(IMPORTS, {}, secret("db")), "db:5432"],
  ["an unknown host in a Secret", manifests(IMPORTS, {}, secret("hunter2")), "undecided"],
  [
    "a shared Secret under a policy",
    manifests(IMPORTS, {}, secret("db"), deployment("job", IMPORTS), admitting("job")),
    "db:5432? db:5432?",
  ],
  ["a port that a Service lacks", manifests(podUrl("db:1")), "db:1"],
  ["a port that a headless Service lacks", manifests(podUrl("db:1"), { clusterIP: "None" }), "db undecided"],
  ["a namespace from kubectl", manifests(podUrl("db.shop.svc.cluster.local")), "db:5432 warning"],
  ["a domain that starts like a Service", manifests(podUrl("db.example.com")), "warning"],
  ["build in a Compose file", { ...stack({}), ...COMPOSE, ...nginx(pass("db:1")) }, "db:1 proxy"],
  ["the same for manifests", { ...manifests({}), ...COMPOSE, ...nginx(pass("db:1")) }, "db:1 proxy"],
  ["a guessed Dockerfile that fits", { ...manifests({}), ...nginx(SITE) }, "db:5432 proxy"],
  ["a guessed Dockerfile that does not", { ...manifests({}), ...nginx(pass("db:1")) }, "undecided"],
  [
    "a second Dockerfile",
    { ...stack({}), ...COMPOSE, ...nginx(pass("db:1")), "web/Dockerfile.prod": "" },
    "undecided",
  ],
  ["an earlier stage", { ...stack({ build: { context: "web", target: "build" } }), ...nginx(SITE) }, ""],
  ["a context outside", { ...stack({ build: "../web" }), "../web/Dockerfile": "FROM nginx" }, "undecided"],
  ["another exposed port", { ...BUILT, "web/Dockerfile": "FROM node\nARG P=3000\nEXPOSE $P" }, "undecided"],
  [
    "a base image in an argument",
    { ...BUILT, "web/Dockerfile": "ARG B=nginx\nFROM $B AS a\nFROM a" },
    "proxy",
  ],
  ["a missing Dockerfile", BUILT, "undecided"],
  ["a dockerfile in lower case", { ...BUILT, "web/dockerfile": "FROM nginx" }, "proxy"],
  ["the stock command", { ...stack({ build: "web", command: JSON.parse(STOCK) }), ...nginx("") }, "proxy"],
  [
    "the same for another entrypoint",
    { ...stack({ build: "web", command: JSON.parse(STOCK) }), ...nginx("", 'ENTRYPOINT ["/a"]') },
    "undecided",
  ],
  ["an ambiguous URL", stack({ environment: { API_URL: AMBIGUOUS } }), "warning"],
  ["the same in a command", stack({ image: "alpine", command: ["curl", AMBIGUOUS] }), "warning"],
  ["the same in a health check", stack({ healthcheck: { test: `curl ${AMBIGUOUS}` } }), "undecided"],
  ["the same in a proxy", { ...BUILT, ...nginx(`return 302 ${AMBIGUOUS};`) }, "proxy"],
  ["a proxy without a model", { ...BUILT, "web/Dockerfile": "FROM caddy" }, "undecided"],
  ["an outside upstream", { ...BUILT, ...nginx(pass("example.com")) }, "undecided"],
  ["a guessed Dockerfile with a wrong directive", { ...stack({}), ...nginx("wrong on;") }, "undecided"],
  ["a missing include", { ...BUILT, ...nginx("include other.conf;") }, "undecided"],
  [
    "a credential in a header",
    { ...BUILT, ...nginx(`proxy_set_header X-Key hunter2; ${SITE}`) },
    "db:5432 proxy",
  ],
])("a project with %s", (_, files, summary) => {
  expect(summaryOf(writeProject(root, files))).toBe(summary);
});

test.each([
  ["RUN apk add curl && \\\n chown -R nginx /etc/nginx", "db:5432 proxy"],
  ["RUN rm /etc/nginx/conf.d/*", "proxy"],
  ["RUN sed -i s/5432/1/ /etc/nginx/conf.d/default.conf", "db:5432 proxy undecided"],
  ["WORKDIR /etc/nginx/conf.d\nRUN sed -i s/5432/1/ *", "db:5432 proxy undecided"],
  ["RUN rm /etc/nginx/conf.d/[z-a]*", "db:5432 proxy"],
  ["RUN make", "db:5432 proxy undecided"],
  ["COPY --from=build site.conf /etc/nginx/conf.d/", "db:5432 proxy undecided"],
  ["COPY <<END /etc/nginx/conf.d/default.conf\nserver {}\nEND", "db:5432 proxy undecided"],
  ['COPY plain.sh /\nENTRYPOINT ["/plain.sh"]', "db:5432 proxy undecided"],
  [`ENTRYPOINT ${STOCK}`, "db:5432 proxy"],
  ["CMD nginx -g 'daemon off;'", "db:5432 proxy"],
  ["CMD nginx -g daemon off;", "db:5432 proxy undecided"],
  ['CMD ["nginx"]', "db:5432 proxy undecided"],
  ['ENTRYPOINT ["/docker-entrypoint.sh"]', "db:5432 proxy undecided"],
  [`${TEMPLATED}ENTRYPOINT ["/docker-entrypoint.sh"]\nCMD ${STOCK}`, "tasks.db:5432 proxy"],
  [`${TEMPLATED}ENTRYPOINT ${STOCK}`, "tasks.db:5432 proxy undecided"],
  [`${TEMPLATED}CMD nginx -g 'daemon off;'`, "tasks.db:5432 proxy undecided"],
  [`${TEMPLATED}ENV NGINX_ENVSUBST_FILTER=A`, "tasks.db:5432 proxy undecided"],
  [`${TEMPLATED}ENV NGINX_PORT=80 NGINX_ENTRYPOINT_QUIET_LOGS=1`, "tasks.db:5432 proxy"],
  [`${TEMPLATED}RUN rm /docker-entrypoint.d/*`, "tasks.db:5432 proxy undecided"],
  [`${TEMPLATED}ENTRYPOINT []\nCMD ${STOCK}`, "tasks.db:5432 proxy undecided"],
  [`${TEMPLATED}CMD [ "nginx", \\\n "-g", "daemon off;" ]`, "tasks.db:5432 proxy"],
  ["COPY edit.sh /docker-entrypoint.d/", "db:5432 proxy undecided"],
  [TEMPLATED, "tasks.db:5432 proxy"],
  ["COPY other /etc/nginx/templates/default.conf.template\nENV OTHER=tasks.db", "tasks.db:5432 proxy"],
  ["COPY other /etc/nginx/templates/default.conf.template", "undecided"],
  [
    `COPY template /t\nENV TO=tasks.db\nCMD ["sh", "-c", "envsubst '$TO' </t >/etc/nginx/conf.d/default.conf && nginx"]`,
    "tasks.db:5432 proxy undecided",
  ],
  [
    "COPY other /t\nARG OTHER=tasks.db\nRUN envsubst </t >/etc/nginx/conf.d/default.conf",
    "tasks.db:5432 proxy undecided",
  ],
  ['COPY template start.sh /\nCMD ["sh", "/start.sh"]', "tasks.db:5432 proxy undecided"],
  ["COPY keyed /etc/nginx/templates/default.conf.template\nENV KEY=hunter2", "tasks.db:5432 proxy undecided"],
  ["COPY other /etc/nginx/templates/default.conf.template\nENV OTHER=a:hunter2@tasks.db", "undecided"],
  ["RUN rm /etc/nginx/conf.d/*\nCMD /generate", "undecided"],
])("a Dockerfile that ends with %j", (rest, summary) => {
  const others = {
    "web/plain.sh": "exec nginx",
    "web/start.sh":
      "#!/bin/sh\ncat /template | envsubst '$TO' \\\n  >/etc/nginx/conf.d/default.conf\nexec nginx",
    "web/keyed": `server { proxy_set_header X-Key $KEY; ${pass("$TO:5432")} }`,
    "web/edit.sh": "cd /etc/nginx",
    "web/template": `server { ${pass("$TO:5432")} }`,
    "web/other": `server { ${pass("$OTHER:5432")} }`,
    ...stack({ build: "web", environment: { TO: "tasks.db" } }),
  };
  expect(summaryOf(writeProject(root, { ...nginx(SITE, rest), ...others }))).toBe(summary);
});

test("the official nginx is undecided if its command runs envsubst, which the lab lacks", () => {
  const command = "sh -c 'envsubst </t >/etc/nginx/conf.d/default.conf && nginx'";
  expect(summaryOf(writeProject(root, stack({ image: "nginx", command })))).toBe("undecided");
});

test("a sidecar gets the port that only a Service names", () => {
  const web = deployment("web", { ports: [{ containerPort: 80 }] });
  web.spec.template.spec.containers.push({ name: "metrics", image: "team/metrics" });
  const objects = [web, service("web", 80, {}), service("metrics", 4040, { selector: { name: "web" } })];
  const input = writeProject(root, {
    "k8s/all.yaml": objects.map((one) => JSON.stringify(one)).join("\n---\n"),
    ...nginx(""),
  });
  expect(summaryOf(input)).toBe("proxy");
  expect(readFileSync(join(input, "../lab.md"), "utf8")).toContain("team/metrics: { http: [ 4040 ] }");
});

test("a containerPort that no Service calls does not replace the image's proxy", () => {
  const objects = [deployment("web", { ports: [{ containerPort: 3000 }] }), service("web", 80, {})];
  const all = objects.map((one) => JSON.stringify(one)).join("\n---\n");
  expect(summaryOf(writeProject(root, { "k8s/all.yaml": all, ...nginx("") }))).toBe("proxy");
});

test("a link out of the project is not followed", requires("symlinks"), () => {
  const input = writeProject(root, {
    ...BUILT,
    ...nginx("", "COPY link.conf /etc/nginx/conf.d/"),
    "../other.conf": `server { ${SITE} }`,
  });
  symlinkSync(join(input, "../../other.conf"), join(input, "../web/link.conf"));
  expect(summaryOf(input)).toBe("undecided");
});
