/** Programs in a lab with IPv6. The clients' messages are those of Debian 12. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const [A, B] = ["2001:db8:1::2", "2001:db8:2::2"];

function routedLab(files: Record<string, string> = {}) {
  const nic = (link: number, host: number) => ({
    address: `10.${link}.0.${host}`,
    address6: `2001:db8:${link}::${host}`,
  });
  const lab = createLab({
    topology: {
      profile: "docker-28",
      segments: {
        one: { subnet: "10.1.0.0/24", subnet6: "2001:db8:1::/64" },
        two: { subnet: "10.2.0.0/24", subnet6: "2001:db8:2::/64", mtu: 1400 },
      },
      machines: {
        a: { one: nic(1, 2) },
        r: { one: nic(1, 1), two: nic(2, 1), forward: true },
        b: { two: nic(2, 2), docker: true },
      },
    },
  });
  lab.shell(
    "b",
    `whoami 80 & socat TCP4-LISTEN:81,fork TCP4:localhost:80 & socat UDP6-LISTEN:82 PIPE & iperf3 -sD`,
  );
  lab.shell("b", `dnsmasq --host-record=web.test,10.2.0.2,${B}; sleep 3`);
  for (const [path, text] of Object.entries(files))
    lab.shell("b", `mkdir -p $(dirname ${path}); printf %s '${text}' >${path}`);
  return lab;
}

test.each([
  ["ping -c1 b", `PING b(b (${B})) 56 data bytes\n64 bytes from b (${B}): icmp_seq=1 ttl=63`],
  ["ping -4c1 b", "PING b (10.2.0.2)"],
  ["ping -4 ::1", "ping: ::1: Address family for hostname not supported"],
  ["ping6 -c1 -t1 b", "From 2001:db8:1::1 icmp_seq=1 Time exceeded: Hop limit"],
  ["ping -c1 -s1400 b", "Packet too big: mtu=1400"],
  ["ping -c1 2001:db8:1::9", "Destination unreachable: Address unreachable"],
  ["ping -c2 ff02::1%eth0", /from fe80::\S+%eth0: .*DUP/],
  ["busybox ping -c1 b", `64 bytes from ${B}: seq=0 ttl=63`],
  ["curl -s b", `RemoteAddr: [${A}]:`],
  ["curl -4s b", "RemoteAddr: 10.1.0.2:"],
  [`curl -s [${B}]`, `Host: [${B}]\r`],
  ["curl -sv b:81", "failed: Connection refused\n*   Trying 10.2.0.2:81"],
  [
    "curl -so /dev/null -w '%{remote_ip} %{time_connect}' --resolve x:80:[2001:db8:1::9],10.2.0.2 x",
    "10.2.0.2 0.20",
  ],
  ["wget -O- b:81", "Connection refused.\nConnecting to b (b)|10.2.0.2|:81... connected."],
  ["busybox wget -qO- b:81", "wget: can't connect to remote host: Connection refused"],
  ["nc -vz b 81", `(${B}) port 81 (tcp) failed: Connection refused\nConnection to b (10.2.0.2)`],
  ["echo hello | socat - UDP6:b:82", "hello"],
  ["iperf3 -c b -n 1", `local ${A} port`],
  ["ssh b ss -6tnH", `[${B}]:22`],
  ["nc -6dl 90 & sleep 1; nc -d 127.0.0.1 90 & sleep 1; ss -6tn", "[::ffff:127.0.0.1]:90"],
  [`dig +short @${B} web.test AAAA`, `${B}\n`],
  [`echo nameserver ${B} >/etc/resolv.conf; curl -s web.test`, `RemoteAddr: [${A}]:`],
  ["getent ahosts b", /^2001.*^10\./ms],
  // The source is global, so a unique local destination loses to IPv4.
  ["printf 'fd00::1 x\\n10.2.0.2 x\\n' >/etc/hosts; getent ahosts x", /^10\..*^fd00/ms],
  ...["traceroute -6n", "traceroute -6In", "traceroute -6Tn", "busybox traceroute -n"].map((name) => [
    `${name} b`,
    / 1 {2}2001:db8:1::1 .*\n 2 {2}2001:db8:2::2 .*ms\n$/,
  ]),
  ["tracepath -n b", "Resume: pmtu 1400 hops 2 back 2"],
] as [string, string | RegExp][])("%s", (command, expected) => {
  expect(routedLab().shell("a", command).text).toMatch(expected);
});

test("a program without IPv6 refuses an address, and notes a name", () => {
  const lab = routedLab();
  expect(() => lab.shell("a", `telnet ${B} 1`)).toThrow("not modelled: the IPv6 address");
  expect(lab.shell("a", "telnet b 1").text).toContain("Trying 10.2.0.2");
  expect(lab.notes).toEqual([expect.stringContaining("the IPv6 address of b")]);
});

test.each(["send-proxy", "send-proxy-v2"])("HAProxy passes an IPv6 client to nginx with %s", (option) => {
  const lab = routedLab({
    "/h.cfg": `listen web\n mode http\n bind :::90 v4v6\n bind ${B}:91\n option forwardfor
      http-request deny if { path /no } { src 2001:db8:1::/64 }\n server s [::1]:92 ${option}\n`,
    "/n.conf": `events {} http { server { listen [::1]:92 proxy_protocol; listen [::]:93;
      set_real_ip_from ::1; real_ip_header proxy_protocol;
      location / { return 200 "$remote_addr $http_x_forwarded_for"; }
      location /six { deny 0.0.0.0/0; proxy_pass http://[::1]:80; } } }`,
  });
  expect(lab.shell("b", "nginx -c /n.conf && haproxy -D -f /h.cfg").status).toBe(0);
  const curl = (args: string) => lab.shell("a", `curl -sS ${args}`).text;
  expect(curl("b:91")).toBe(`${A} ${A}`);
  expect(curl("-4 b:90")).toContain(" ::ffff:10.1.0.2");
  expect(curl("b:90/no")).toContain("403");
  expect(curl("-4 b:90/no")).not.toContain("403");
  expect(curl("b:90/six")).toContain("RemoteAddr: [::1]:");
  expect(curl("-4 b:90/six")).toContain("403");
  expect(curl("-4 b:93")).toContain("(7)");
  expect(lab.notes).toEqual([]);
});

test("Traefik matches an IPv6 client over TLS, and falls back to its server's IPv4 address", () => {
  const lab = routedLab({
    "/d.yml": `http:
  routers: { r: { rule: "ClientIP(\`2001:db8:1::/64\`)", service: s, tls: {} } }
  services: { s: { loadBalancer: { servers: [{ url: "http://localhost:81" }] } } }`,
  });
  lab.shell(
    "b",
    "docker run -d --network host -v /d.yml:/d.yml traefik --entrypoints.w.address=:443 --providers.file.filename=/d.yml; sleep 3",
  );
  expect(lab.shell("a", `curl -sSk https://[${B}]`).text).toContain(`X-Forwarded-For: ${A}`);
  expect(lab.shell("a", "curl -4sk https://b").text).toContain("404");
});

test("the nginx image listens on IPv6 only with its own default.conf", () => {
  const lab = routedLab({ "/site/index.html": "hello", "/own.conf": "server { listen 80; }" });
  const check = (mount: string) =>
    lab.shell("b", `c=$(docker run -d -v ${mount} nginx:alpine); sleep 1; docker exec $c wget -qO- localhost`)
      .text;
  expect(check("/site:/usr/share/nginx/html")).toBe("hello");
  expect(check("/own.conf:/etc/nginx/conf.d/default.conf")).toContain("Connection refused");
});

test("explain names the routing mesh when localhost hangs", () => {
  const source = readFileSync("captures/problems/localhost-hangs.md", "utf8");
  const { causes } = createLab({ source, run: false }).explain("n1", "curl -m 3 localhost:8080");
  expect(causes[0].message).toContain("The routing mesh does not serve IPv6");
});
