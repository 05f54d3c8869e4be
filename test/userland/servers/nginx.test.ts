/** nginx in front of swarm services. Its messages and behaviour were compared with nginx 1.31. */
import { beforeAll, expect, test } from "vitest";
import { type DockerLab, dockerLab } from "../docker/lab.ts";

const PROXY = `upstream both { server web:80 weight=2; server api:80; }
server {
  listen 80;
  location / { proxy_pass http://both; proxy_set_header X-Real-IP $remote_addr; }
  location /api/ { proxy_pass http://api/v1/; }
  location /tasks { resolver 127.0.0.11 valid=5s; set $name tasks.web; proxy_pass http://$name; }
  location /secret { auth_basic "who"; proxy_pass http://api; }
}
`;
const STACK = `version: "3.8"
services:
  proxy:
    image: nginx:alpine
    ports: ["80:80"]
    configs: [{ source: site, target: /etc/nginx/conf.d/default.conf }]
  web: { image: traefik/whoami, hostname: "web{{.Task.Slot}}", deploy: { replicas: 2 } }
  api: { image: traefik/whoami, hostname: api1 }
configs: { site: { file: ./site.conf } }
`;
/** A configuration that responds without upstream servers. */
const OWN = `events {}
http {
  map $http_x_kind $kind { default plain; ~^b(?<rest>.*)$ "b:$rest"; }
  server { listen 8000; server_name a.test *.b.test;
    location = / { return 200 "root\\n"; }
    location / { return 200 "slash $uri $args $kind\\n"; }
    location /img/ { return 200 "img\\n"; location ~ \\.png$ { return 200 "png\\n"; } }
    location ^~ /stat/ { return 200 "stat $uri\\n"; }
    location ~ \\.(php|gif)$ { return 200 "re $1\\n"; }
    location /old/ { rewrite ^/old/a/(.*)$ /stat/$1 last; rewrite ^/old/b/(.*)$ /new/$1 permanent; return 404; }
    location /if { if ($arg_a ~* "^(x+)$") { return 200 "xs $1\\n"; } return 405; }
    location /dead { proxy_pass http://127.0.0.1:9; error_page 502 =200 /sorry; }
    location = /sorry { return 200 "sorry\\n"; }
  }
  server { listen 8000 default_server; server_tokens off; return 404; }
}
stream { server { listen 8001; proxy_pass 127.0.0.1:8000; } }
`;

let d: DockerLab;
beforeAll(() => {
  d = dockerLab({ "site.conf": PROXY, "s.yml": STACK, "own.conf": OWN }, { workers: 1 });
  d.m("docker stack deploy -c s.yml s; sleep 20");
  d.lab.shell("pc", "nginx -c own.conf");
});
const pc = (command: string): string => d.lab.shell("pc", command).stdout;

test("balances services by weight and forwards requests in nginx's format", () => {
  const asked = pc("for i in 1 2 3 4 5 6; do curl -s 192.168.200.11; done");
  expect([...asked.matchAll(/Hostname: (\w+)/g)].map(([, name]) => name.replace(/\d/, ""))).toEqual([
    "web",
    "api",
    "web",
    "web",
    "api",
    "web",
  ]);
  expect(pc("curl -s '192.168.200.10/api/x?y' | tail -6")).toBe(
    "GET /v1/x?y HTTP/1.0\r\nHost: api\r\nConnection: close\r\nUser-Agent: curl/7.88.1\r\nAccept: */*\r\n\r\n",
  );
  expect(
    new Set(pc("for i in 1 2; do curl -s 192.168.200.10/tasks; done").match(/Hostname: \w+/g)).size,
  ).toBe(2);
});

test("an unsupported directive is reported to the client and in the log", () => {
  const output = "meshwire: not modelled: auth_basic of nginx (/etc/nginx/conf.d/default.conf:7)";
  expect(pc("curl -s -w '%{http_code}' 192.168.200.10/secret")).toBe(`${output}\n501`);
  expect(d.m("docker service logs s_proxy").stderr).toContain(output);
});

test.each([
  ["a.test", "/", "root"],
  ["x.b.test", "/a/%41/../b//c?q -H X-Kind:boo", "slash /a/b/c q b:oo"],
  ["a.test", "/img/x", "img"],
  ["a.test", "/img/x.png", "png"],
  ["a.test", "/stat/x.php", "stat /stat/x.php"],
  ["a.test", "/x.php", "re php"],
  ["a.test", "/old/a/1", "stat /stat/1"],
  ["a.test", "/old/b/1 -i | grep -o 'http:[^ ]*' | tr -d '\\r'", "http://a.test:8000/new/1"],
  ["a.test", "/if?a=XX", "xs XX"],
  ["a.test", "/if -w %{http_code} -o /dev/null", "405"],
  ["a.test", "/dead", "sorry"],
  ["else.test", "/ -w %{http_code} -o /dev/null", "404"],
])("%s%s", (host, rest, wanted) => {
  expect(pc(`curl -s -H 'Host: ${host}' localhost:8000${rest}`).trimEnd()).toBe(wanted);
  expect(pc(`curl -s -H 'Host: ${host}' localhost:8001${rest}`).trimEnd().replace("8001", "8000")).toBe(
    wanted,
  );
});

test("reloads its configuration", () => {
  pc("sed s/sorry/pardon/g own.conf > new.conf; cat new.conf > own.conf; nginx -s reload");
  expect(pc("curl -s -H 'Host: a.test' localhost:8000/dead")).toBe("pardon\n");
  expect(pc("nginx -s stop; sleep 1; curl -s localhost:8000 || echo gone")).toBe("gone\n");
});

const server = (text: string): string => `events {}\nhttp { server { listen 80; ${text} } }`;
test.each([
  ["server { listen 80; }", '"server" directive is not allowed here in /root/c.conf:1'],
  [
    server("access_log /var/log/shop/a.log;"),
    'open() "/var/log/shop/a.log" failed (2: No such file or directory)',
  ],
  [server("error_log /srv/none/e.log;"), 'open() "/srv/none/e.log" failed (2: No such file or directory)'],
  [
    server("location / { proxy_pass http://nosuch; }"),
    'host not found in upstream "nosuch" in /root/c.conf:2',
  ],
  [server("proxy_set_header Host"), 'unexpected "}" in /root/c.conf:2'],
  [server("return 200 $foo;"), 'unknown "foo" variable'],
  [server("location ~ *.php { }"), 'pcre2_compile() failed: syntax error in "*.php" in /root/c.conf:2'],
  [server("location ~ ^/(a { }"), 'pcre2_compile() failed: syntax error in "^/(a" in /root/c.conf:2'],
  [
    server("gzip yes;"),
    'invalid value "yes" in "gzip" directive, it must be "on" or "off" in /root/c.conf:2',
  ],
])("%s is rejected", (text, output) => {
  const { stderr, status } = d.lab.shell("pc", `printf '%s' '${text}' > c.conf; nginx -t -c c.conf`);
  expect(stderr).toBe(`nginx: [emerg] ${output}\nnginx: configuration file /root/c.conf test failed\n`);
  expect(status).toBe(1);
});

test("a container that started without a configuration reads one after a restart", () => {
  d.m(
    "docker run -d --name nn -p 99:80 nginx; docker exec nn sh -c 'echo \"server { listen 80; return 200 own; }\" > /etc/nginx/conf.d/default.conf'",
  );
  expect(d.m("docker exec nn nginx -s reload").stderr).toContain("run `docker restart nn` to load it");
  expect(pc("curl -s 192.168.200.10:99 | head -c 8")).toBe("Hostname");
  d.m("docker restart nn");
  expect(pc("curl -s 192.168.200.10:99")).toBe("own");
});

test("serves files from a bind mount and from a swarm config", () => {
  d.m("mkdir /srv/www; docker run -d --name ww -p 97:80 -v /srv/www:/usr/share/nginx/html nginx; sleep 1");
  expect(d.text("echo later > /srv/www/index.html; curl -s localhost:97")).toBe("later\n");
  d.m("echo hello > index.html; docker config create page index.html");
  d.m(
    "docker service create -d --name p -p 98:80 --config source=page,target=/usr/share/nginx/html/index.html nginx; sleep 5",
  );
  expect(d.text("curl -s localhost:98")).toBe("hello\n");
});

/** Removes the headers that every response has. */
const REST = "grep -vE '^(Server|Date|Connection|Content-Type):' | tr -d '\\r'";
const FILE = 'Content-Length: 6\nLast-Modified: Sat, 21 Nov 2026 04:01:00 GMT\nETag: "6b01177c-6"\n';

test("static files support Last-Modified, ETag, conditional requests and ranges", () => {
  const lab = dockerLab({}, { swarm: false });
  lab.m(
    "mkdir web; docker run -d -p 80:80 -v $PWD/web:/usr/share/nginx/html nginx; sleep $((60 - $(date +%s) % 60))",
  );
  expect(
    lab.text("curl -s -o /dev/null -w '%{http_code}' localhost; curl -s localhost/x | grep -c '404 Not'"),
  ).toBe("4032\n");
  lab.m("echo hello > web/index.html");
  const asked = (args: string) => lab.text(`curl -si ${args} localhost | ${REST}`);
  const whole = `HTTP/1.1 200 OK\n${FILE}Accept-Ranges: bytes\n\nhello\n`;
  const again = `HTTP/1.1 304 Not Modified\n${FILE.replace(/.*\n/, "")}\n`;
  const cases: readonly (readonly [string, string])[] = [
    ["", whole],
    [`-H 'If-None-Match: "x", W/"6b01177c-6"'`, again],
    [`-H 'If-None-Match: "x"'`, whole],
    ["-H 'If-Modified-Since: Sat, 21 Nov 2026 04:01:00 GMT'", again],
    ["-H 'If-Modified-Since: Sat, 21 Nov 2026 04:00:59 GMT'", whole],
    [
      "-H 'Range: bytes=-3'",
      `HTTP/1.1 206 Partial Content\n${FILE.replace("6", "3")}Content-Range: bytes 3-5/6\n\nlo\n`,
    ],
  ];
  for (const [args, answer] of cases) expect(asked(args), args).toBe(answer);
  expect(asked("-H 'Range: bytes=9-' -o /dev/null -w '%{http_code}'")).toBe("416\n");
  expect(asked("-H 'If-Match: \"x\"' -o /dev/null -w '%{http_code}'")).toBe("412\n");
  lab.m("sleep 1; echo again > web/index.html");
  expect(asked(`-H 'If-None-Match: "6b01177c-6"'`)).toContain("again\n");
});
