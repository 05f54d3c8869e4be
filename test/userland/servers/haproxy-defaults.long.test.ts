/** The settings that HAProxy takes from `defaults`, or from its version. */
import { expect, test } from "vitest";
import { dockerLab } from "../docker/lab.ts";

function start(image: string, defaults: string, backend: string) {
  const servers = [81, 82].map((port) => `server s${port} 192.168.200.10:${port} check`).join("\n");
  const config = `defaults\nmode http\n${defaults}\nlisten web\nbind :80\n${backend}\n${servers}\n`;
  const d = dockerLab({ "haproxy.cfg": config });
  d.m("docker run -d -p 81:80 nginx; docker run -d -p 82:80 nginx");
  d.m(
    `docker run -d --network host -v /root/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg ${image}; sleep 15`,
  );
  return d;
}

test.for([
  ["option httpchk GET /", "", "200"],
  ["option httpchk GET /", "http-check expect status 200", "503"],
  ["", "option httpchk GET /\nhttp-check expect status 200", "200"],
  ["", "option httpchk GET health", "503"],
])("%j in defaults and %j in the proxy give status %s", ([defaults, backend, status]) => {
  const d = start("haproxy:2.6", defaults, backend);
  expect(d.lab.shell("pc", "curl -s -o /dev/null -w '%{http_code}' 192.168.200.10").stdout).toBe(status);
});

test.for([
  ["haproxy:3.2-alpine", "", false],
  ["haproxy:3.3.1", "", true],
  ["haproxy", "", true],
  ["haproxy", "balance roundrobin", false],
] as const)("%s with %j reports its default algorithm: %s", ([image, defaults, isNoted]) => {
  const { notes } = start(image, defaults, "").lab;
  expect(notes.join().includes("the default balance")).toBe(isNoted);
});
