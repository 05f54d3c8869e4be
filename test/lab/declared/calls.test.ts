/** Tests which settings declare calls, and what is known about their ports. `?` marks an optional call, and `~` a guessed port. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { builtInImage } from "../../../src/host/images/images.ts";
import { callText } from "../../../src/host/images/start-script.ts";
import { type ContainerSettings, declaredCalls } from "../../../src/lab/declared/calls.ts";
import { listening } from "../../../src/lab/declared/listeners.ts";

const envOf = (text: string) =>
  new Map(text.split(" | ").map((pair) => [pair.split("=")[0], pair.replace(/^[^=]*=/, "")]));
const found = (settings: Partial<ContainerSettings>) =>
  declaredCalls({ env: new Map(), argv: [], ...settings })
    .map(
      (call) =>
        `${callText(call)}${call.protocol === "udp" ? "/udp" : ""}${call.isPortGuessed && call.port ? "~" : ""}${call.isOptional ? "?" : ""}`,
    )
    .join(" ");

test.each([
  ["DATABASE_URL=postgresql+asyncpg://u:p@db/shop", "db:5432"],
  ["SPRING_DATASOURCE_URL=jdbc:mysql://db:3307/shop?user=a@b", "db:3307"],
  ["MONGO=mongodb://u:p@a:1,b/?replicaSet=rs", "a:1 b:27017"],
  ["URL=http://site?password=a@b", ":80"],
  ["URL=http://site:81?password=a@b:1/c", ":80"],
  ["URL=http://site#a@b", ":80"],
  ["URL=redis://cache:6379,password=a@b", ":6379"],
  ["URL=postgres://u:p@db?password=a@b", ":5432"],
  ["URL=postgres://u:p@db/shop?password=a@b@c", "db:5432"],
  ["URL=postgres://u:p/a?s@s#1@db/shop", "db:5432"],
  ["URL=jdbc:sqlserver://db:1434;password=a@b", "db:1434"],
  ["NODES=http://a:1,http://b", "a:1 b:80"],
  ["API_URL=http://api/login?next=http://web", "api:80"],
  ["ConnectionStrings__Main=Server=db,1434;Database=shop;Password='a;host=b'", "db:1434"],
  ["DSN=host=db port=5433 dbname=shop", "db:5433"],
  ["DSN=u:p@tcp(db)/shop", "db:3306"],
  ["DB_HOST=db | DB_PORT=5433", "db:5433"],
  ["Redis__ConnectionString=cache:6379,password=a", "cache:6379"],
  ["PGHOST=db", "db"],
  ["API_HOST=http://api", "api:80~"],
  ["API_URL=http://api | API_PORT=81", "api:81~"],
  ["BROKERS=a:9092,b:9092", "a:9092 b:9092"],
  ["STATS=udp://stats:8125", "stats:8125/udp"],
  ["JAVA_OPTS=-Xmx1g -Ddb.host=db", "db"],
  ["DB_URL=mysql://$HOST/shop", ":3306"],
  ["DB_URL=mysql://db:$PORT/shop", "db"],
  ["FRONTEND_URL=http://web", "web:80?"],
  ["BROKER=redis", "redis?"],
  ["CACHE_HOST=redis | CACHE_ENABLED=false", "redis?"],
  ["BANNER=see http://docs", "docs:80?"],
  ["VITE_API_URL=http://api | NEXT_PUBLIC_API=http://api | CORS_ORIGIN=http://web | ALLOWED_HOSTS=web", ""],
  ["LISTEN_ADDR=api:80 | KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092 | RABBITMQ_VHOST=shop", ""],
  ["DB_NAME=db | POSTGRES_USER=postgres | CACHE=redis | BASE=redis:7 | DB_PASSWORD=db:5432", ""],
  ["FILES=s3://media | ROUTE=lb://orders | DB=sqlite:///db", ""],
])("the variables %s declare `%s`", (text, calls) => {
  expect(found({ env: envOf(text) })).toBe(calls);
});

test.each([
  ["./wait-for-it.sh db:5432 -- ./start", "db:5432"],
  ["app --db-host db --db-port=5433 --listen api:80", "db:5433"],
  ["sh -c curl -f http://$PEER/up", "api:80"],
  ["sh -c curl http://api || true", "api:80?"],
  ["sh -c echo http://api; start", ""],
  ["app http://api", "api:80?"],
  ["redis-server --replicaof main 6379", "main:6379"],
  ["socat TCP-LISTEN:80,fork TCP:api:81", "api:81"],
])("the command %s declares `%s`", (line, calls) => {
  expect(found({ argv: line.split(" "), env: envOf("PEER=api") })).toBe(calls);
});

const SITE = "/etc/nginx/conf.d/a.conf";
test.each([
  [
    "nginx",
    SITE,
    "upstream p { server a; server b:1 backup; server c down; } upstream q { server d; } server { proxy_pass http://p; }",
    "a:80 b:1?",
  ],
  ["nginx", SITE, "server { set $to api:81; location / { proxy_pass http://$to$request_uri; } }", "api:81"],
  ["nginx", "/etc/nginx/templates/a.conf.template", "server { fastcgi_pass $PEER:9000; }", "api:9000"],
  ["nginx", "/etc/nginx/unused.conf", "server { proxy_pass http://api; }", ""],
  [
    "haproxy",
    "/a.cfg",
    "frontend f\ndefault_backend p\nbackend p\nserver s a:1\nserver t b:1 disabled\nbackend q\nserver s c:1",
    "a:1",
  ],
  [
    "traefik",
    "/a.yml",
    "http: { routers: { r: { rule: Path(`/`), service: s } }, services: { s: { loadBalancer: { servers: [url: 'http://a:1'] } } } }",
    "a:1",
  ],
] as const)("%s with %s: %s", (proxy, path, text, calls) => {
  expect(found({ proxy, files: new Map([[path, text]]), env: envOf("PEER=api | API_URL=http://page") })).toBe(
    `${calls} page:80?`.trim(),
  );
});

test("no part of a password becomes the host", async () => {
  const password = fc
    .array(fc.constantFrom(..."a1@:/?#&=,; '$", "://", "12/", "?a="))
    .map((parts) => parts.join(""));
  await fc.assert(
    fc.property(password, (text) => {
      expect(found({ env: new Map([["URL", `postgres://user:${text}@db:5432/shop`]]) })).toMatch(
        /^(?:db)?:5432$/,
      );
    }),
    { seed: 1, numRuns: 1000 },
  );
});

test.each([
  ["own", {}, 81, "unknown"],
  ["own", { ports: [80] }, 81, "unlikely"],
  ["own", { env: envOf("PORT=80") }, 81, "unlikely"],
  ["own", { ports: [80], env: envOf("GRPC_PORT=81") }, 81, "yes"],
  ["rabbitmq", {}, 61613, "unlikely"],
  ["postgres", {}, 5433, "no"],
  ["postgres", { env: envOf("PGPORT=5433") }, 5433, "yes"],
  ["postgres", { env: envOf("PGPORT=5433") }, 5432, "unlikely"],
  ["postgres", { mounts: ["/etc/postgresql.conf"] }, 5433, "unlikely"],
  ["redis", { argv: ["--port", "7000"] }, 7000, "yes"],
])("%s with %o listens on %i: %s", (image, rest, port, answer) => {
  expect(
    listening({ image: builtInImage(image), env: new Map(), argv: [], ports: [], mounts: [], ...rest }, port),
  ).toBe(answer);
});
