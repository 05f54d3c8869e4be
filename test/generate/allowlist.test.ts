/** Tests the allowlist on texts. `secrets.long.test.ts` runs the labs. */
import { expect, test } from "vitest";
import { allowedFiles } from "../../src/generate/allowlist/files.ts";
import { leaksIn, MANIFESTS, planted, STACK } from "../cli/planted.ts";

const allowed = (files: Record<string, string>): string =>
  [...allowedFiles(new Map(Object.entries(files))).values()].join("\n");
/** `%{` stands for `${`. */
const service = (keys: string): string => `services:\n  a:\n    ${keys.replaceAll("%{", "${")}\n`;

test.each([STACK, MANIFESTS])("no planted value stays in application %#", (files) => {
  expect(leaksIn(Object.values(files).join("\n")).length).toBeGreaterThan(10);
  expect(leaksIn(allowed(files))).toEqual([]);
});

test.each([
  ["a.toml", '# §\n[http.middlewares.a.basicAuth]\nusers = ["me:{SHA}§"]\n[providers.redis]\npassword = "§"'],
  ["a.yml", "providers: { http: { endpoint: 'https://me:a/§@a.test/§?b=§', headers: { Path: § } } }"],
  ["a.yml", "services: [§"],
  ["a.yml", "log: { path: § }"],
  ["a.php", '<?php\nif ($a == "§") {\nreturn "§";\n}'],
  ["a.json", '{"kind":"Secret","apiVersion":"v1","data":{"a":"§"}}'],
  ["a.sh", "cat >a <<END\n§\nEND\nsed -i s/A/§/ a\nB=$(login §)\n[ $B = § ]\nwget --password § a\ncat <<< §"],
  ["a.sh", "env | grep -q §\ngrep -qe§ -e 'ok §' --regexp=§ /a\npgrep -f 'app §'\nA=§\ngrep $A /a"],
  ["a.sh", '[ -n "$(env | grep "a §")" ]\nping $(grep § /a)\ncurl "a/`grep § /a`"'],
  ["a.sh", "curl a/§ 10.0.0.1:81/a#§ 'a?§'\nB=§\ncurl http://a/$B\nwget -O- a/§.json\napp --hook /a/§"],
  [
    "a.sh",
    "iperf3 -c a --username §\ntcpdump -M § -i a\nncat --proxy-auth a:§ b 1\ndnsmasq --txt-record=a,§",
  ],
  [
    "a.sh",
    "socat - EXEC:§\nsocat - TCP:a:1,socksuser=§\nnc -l -p 1 -e echo §\ntrap 'login §' EXIT\nhttpd -m §",
  ],
  ["a.sh", "ip xfrm state add aead 'gcm(aes)' § 128\niptables -A INPUT -m comment --comment §\nfor a in §"],
  ["a.sh", "sysctl -w net.ipv4.tcp_fastopen_key=§\nnginx -g 'env A=§;'\n[ § = $A ]\napk add -X http://a/§ b"],
  ["a.conf", "server { fastcgi_param A §; secure_link_md5 '$uri §'; content_by_lua_block { a = '§' } }"],
  ["a.cfg", "listen a\n stats auth me:§\n tcp-check send AUTH\\ §\n http-check send hdr A §"],
  ["a.pem", "§\n-----BEGIN CERTIFICATE-----\n§\n-----END CERTIFICATE-----"],
  [".env", "A=§\r\nB='§' # §\r\n§==\r\nREPORT=§\r\nTRAEFIK_WORD=§\r\n"],
])("%s loses the values in %j", (name, text) => {
  expect(leaksIn(allowed(planted({ [name]: text })))).toEqual([]);
});

test.each([
  service("labels: ['traefik.http.routers.%{A?not set}.rule=Host(`%{B:-a.test}`)']"),
  service("labels: ['traefik.http.middlewares.a.basicauth.users=%{A}:%{B}']"),
  service(
    "command: --entrypoints.web.address=:80 --providers.swarm.constraints=Label(`a`,`b`)\n    labels: [a=b]",
  ),
  service(
    "command: sh -c 'while true; do wget -qO- $$URL 2>&1 || exit 1; sleep 5; done'\n    environment: [URL=http://a/b]",
  ),
  service("command: redis-server --port %{A:-7000} --tcp-keepalive 60 --bind 127.0.0.1"),
  service("healthcheck: { test: wget -q --proxy=off localhost:81 }"),
  service("healthcheck: { test: curl -si localhost | grep -qm1 'HTTP/1.1 200 OK' && pgrep redis-server }"),
  service("command: sh -c 'ss -ltn | grep -E :8080; grep -c 10.0.0.1 /etc/hosts app.log'"),
  service(
    "command: sh -c 'dig +short -p 54 @dns tasks.web; nc -z -w 1 $$HOST %{PORT:-80} >/dev/null; ping -c1 db'",
  ),
  service("command: socat -d TCP-LISTEN:81,fork,reuseaddr TCP:db:5432,connect-timeout=2"),
  service("command: sh -c 'ip route add 10.0.0.0/8 dev eth0; iptables -t nat -A OUTPUT -p tcp -j ACCEPT'"),
  service("command: python3 -m http.server 8000"),
  service(
    "entrypoint: [sh, -c]\n    command: [\"echo 'server { listen 81; }' >/a; nginx -g 'daemon off;'\"]",
  ),
])("packets need all of %j", (text) => {
  expect(allowed({ "a.yml": text })).toBe(text);
});

test.each([
  service("environment: { A: $$K7Q2, B: '$%{K7Q2}' }\n    labels: [a=$$K7Q2]"),
  service("command: app --key $$K7Q2 -p $$K7Q2 --token=$$K7Q2"),
  service(`command: [sh, -c, "app --key='$$K7Q2'; app -p '$$K7Q2'"]`),
  service("healthcheck: { test: [CMD, redis-cli, -a, $$K7Q2, ping] }"),
  "apiVersion: v1\nkind: Pod\nspec: { containers: [{ args: [--key, $K7Q2], env: [{ name: A, value: $K7Q2 }] }] }",
])("a name that no program expands is a password in %j", (text) => {
  expect(allowed({ "a.yml": text })).not.toContain("K7Q2");
});

test.each([
  [service("command: app --key $KEY"), "$KEY"],
  [service(`command: sh -c 'app --key "$$KEY"'`), "$$KEY"],
  [service("command: app --port $port --key swordfish"), "--port $port"],
  [service("image: traefik/whoami\n    command: --port=$port --name swordfish"), "--port=$port"],
  [service("environment: { A: 'server { listen 81; return 200 swordfish; }' }"), "listen 81;"],
])("the copy of %j keeps %s", (text, part) => {
  const copy = allowed({ "a.yml": text });
  expect(copy).toContain(part);
  expect(copy).not.toContain("swordfish");
});

test("the variables of nginx keep the values that route requests", () => {
  const text = `map $http_upgrade $mode { default upgrade; '' close; }
server { set $next api:81; location / { proxy_set_header Connection $mode; proxy_pass http://$next; } }`;
  expect(allowed({ "a.conf": text })).toBe(text);
});

test("a request keeps only the parts of its path that a route names", () => {
  const files = {
    "a.sh": "curl web/orders/swordfish",
    "a.conf": "server { location /orders/ { return 204; } }",
  };
  expect(allowed(files)).toContain("curl web/orders/redacted1");
});

test("a tool keeps no word that its model does not read, however plain", () => {
  expect(
    allowed({
      "a.sh":
        "dig -y swordfish a\nnc -P swordfish a 1\nip sr hmac set 1 swordfish\n[ swordfish = $A ]\napk add -X http://a/swordfish b",
    }),
  ).not.toContain("swordfish");
});

test("a response keeps its variables", () => {
  expect(allowed({ "a.conf": 'server { return 200 "from $remote_addr to me\\n"; }' })).toContain(
    '"redacted1 $remote_addr redacted2\\n"',
  );
});

test("a site keeps only the known lines of a wg-quick file", () => {
  const known = "[Interface]\nAddress = 10.9.0.1/24\n";
  const text = `${known}PostUp = curl \\\n  -u me:Zq7first http://a/\nPostUP: curl -u me:Zq7second\n`;
  const [copy] = allowedFiles(new Map([["wg0.conf", text]]), undefined, () => true).values();
  expect(copy).toContain(known);
  expect(copy).not.toContain("Zq7");
});
