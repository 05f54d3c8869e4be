/** The installed proxies on machines, in containers and in pods. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { requires } from "../../support/requires.ts";
import { runsAll } from "../../support/sample.ts";
import { meshwire, tempDirectory } from "../program.ts";
import { HAPROXY, type ProxyLab, runLab, writeLab } from "./lab.ts";

const directory = tempDirectory();
const CURL = "curl -s -o /dev/null -w '%{http_code} %{exitcode}'";
const STATUS = `client$ ${CURL}`;
/** Repeats a command until it prints that text, and shows its last output. No fixed wait suits a busy computer. */
const eventually = (command: string, text: string): string =>
  `client$ for i in $(seq 90); do out=$(${command}); [ "$out" = "${text}" ] && break; sleep 1; done; echo "$out"`;
const answering = (text: string): string =>
  `${HAPROXY}\n  http-request return status 200 content-type text/plain lf-string "${text}"`;

function expectOutputs(lab: ProxyLab, programs: string[], expected: unknown[]) {
  const run = runLab(directory, lab, ...programs);
  expect(run.outputs, run.transcript).toEqual(expected);
  return run.lab;
}

describe("real proxies", requires("tap", "sandbox", "haproxy", "nginx"), () => {
  test("a daemon drops privileges, reloads, and dies with its machine", () => {
    const global = "global\n  chroot /var/lib/haproxy\n  uid 99\n  group web\n  maxconn 600000\n";
    const commands = `lb$ haproxy -D -p pid -f one
      client$ curl -s lb
      lb$ haproxy -D -f two -sf $(cat pid)
      lb$ for i in $(seq 90); do kill -0 $(cat pid) || break; sleep 1; done
      client$ curl -s lb; curl -s lb; curl -s lb
      lb$ iptables -A INPUT -j REJECT
      ${STATUS} lb
      lab$ crash lb
      ${STATUS} -m 2 lb`;
    const files = { one: global + answering("%[src]"), two: answering("2") };
    const lab = expectOutputs({ commands, files }, ["haproxy"], ["10.8.0.99", "222", "000 7", "000 28"]);
    expect(lab.notes.lines.join()).toMatch(/real haproxy \d.* not repeatable/);
  });

  test("two programs reach each other and an emulated server over loopback, and nginx reloads", () => {
    const files = {
      h: `${HAPROXY}\n  server s 127.0.0.1:81`,
      n: "events {} stream { server { listen 81; proxy_pass 10.8.0.13:82; } }",
    };
    const commands = `lb$ whoami --port 82 &
      lb$ nginx -c n; haproxy -D -f h
      client$ curl -s lb | grep Hostname
      lb$ sed -i s/13:82/11:80/ n; nginx -c n -s reload
      ${eventually("curl -s lb | grep Hostname", "Hostname: a")}
      client$ curl -s 'lb/data?size=300000' | wc -c`;
    expectOutputs({ commands, files }, ["haproxy", "nginx"], ["Hostname: lb", "Hostname: a", "300000"]);
  });

  test("load shows why the program rejects a file", () => {
    const lab = writeLab(directory, {
      commands: "lb$ haproxy -D -f h",
      files: { h: `${HAPROXY}\n  retrys 1` },
    });
    const result = meshwire(directory, ["load", lab, "http://lb/", "--from", "client", "--real", "haproxy"]);
    expect(result).toMatchObject({ status: 2, stderr: expect.stringContaining("'retrys'") });
  });

  if (runsAll())
    test("load does not claim that the program removed no backend", () => {
      const files = { h: `${HAPROXY}\n  retries 0\n  server a 10.8.0.11:80` };
      const lab = writeLab(directory, { commands: "lb$ haproxy -D -f h", files });
      const options = "http://lb/ --from client --duration 12s --rate 5 --real haproxy".split(" ");
      const { stdout } = meshwire(directory, ["load", lab, ...options, "--at", "1s a$ pkill whoami"]);
      expect(stdout).toContain("Outage without recovery");
      expect(stdout).not.toContain("no backend was removed");
    });

  test("another program is rejected", () => {
    expect(() => runLab(directory, { commands: "" }, "haproxy=/bin/true")).toThrow("true is not haproxy");
  });

  test("a program reads the files next to the lab file, and those that they include", () => {
    mkdirSync(join(directory, "sites"));
    writeFileSync(join(directory, "main.conf"), "events {} http { include sites/*.conf; }");
    writeFileSync(join(directory, "sites/a.conf"), "server { listen 81; return 200; }");
    writeFileSync(join(directory, "lb.cfg"), `${HAPROXY}\n  server s 127.0.0.1:81\n`);
    const commands = "lb$ nginx -c /root/main.conf; haproxy -D -f lb.cfg\nclient$ curl -fsS lb\n[0]";
    const lab = writeLab(directory, { commands, files: {} });
    const result = meshwire(directory, ["run", lab, "--real", "haproxy", "--real", "nginx"]);
    expect(result.status, result.stdout + result.stderr).toBe(0);
  });

  test("nginx serves HTTPS without ssl_protocols", () => {
    const n =
      "events {} http { server { listen 443 ssl; ssl_certificate /c; ssl_certificate_key /k; return 204; } }";
    expectOutputs({ commands: `lb$ nginx -c n\n${STATUS} https://lb`, files: { n } }, ["nginx"], ["204 0"]);
  });

  test("an ICMP error reaches the program", () => {
    const files = { n: "events {} http { server { location / { proxy_pass http://10.8.0.11; } } }" };
    const commands = `a$ iptables -A INPUT -j REJECT\nlb$ nginx -c n\n${STATUS} lb`;
    expectOutputs({ commands, files }, ["nginx"], ["502 0"]);
  });

  test("a container resolves names, logs, pauses and stops", () => {
    const files = { n: "server { listen 80; location / { proxy_pass http://app; } }" };
    const commands = `lb$ docker network create inner; docker run -d --name app --network inner whoami
      lb$ docker run -d --name edge --network inner -p 80:80 -v /root/n:/etc/nginx/conf.d/default.conf nginx
      ${eventually(`${CURL} lb/first`, "200 0")}
      lb$ docker pause edge
      ${eventually(`${CURL} -m 2 lb`, "000 28")}
      lb$ docker unpause edge
      ${STATUS} lb
      lb$ docker stop -t 90 edge; docker logs edge; docker ps -a
      ${STATUS} lb`;
    const { outputs, transcript } = runLab(directory, { commands, files, orchestrator: "docker" }, "nginx");
    expect(outputs, transcript).toEqual(["200 0", "000 28", "200 0", "000 7"]);
    expect(transcript).toMatch(/GET \/first.*Exited \(0\)/s);
  });

  test("a pod reads a ConfigMap and its variables", () => {
    const pod = `{ apiVersion: v1, kind: Pod, metadata: { name: p }, spec: {
      volumes: [{ name: c, configMap: { name: c } }],
      containers: [{ name: p, image: haproxy, env: [{ name: WORD, value: "it's" }],
        ports: [{ containerPort: 80, hostPort: 80 }], volumeMounts: [{ name: c, mountPath: /usr/local/etc/haproxy }] }] } }`;
    const commands = `lb$ kubectl apply -f map.json; kubectl apply -f pod.yml
      ${eventually("curl -s lb", "it's")}`;
    const data = { "haproxy.cfg": `${answering("%[env(WORD)]")}\n` };
    const map = JSON.stringify({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "c" }, data });
    const files = { "pod.yml": pod, "map.json": map };
    expectOutputs({ commands, files, orchestrator: "kubernetes" }, ["haproxy"], ["it's"]);
  });

  test("like the model, HAProxy follows the health check node port", () => {
    const service = `{ apiVersion: v1, kind: Service, metadata: { name: web }, spec: { type: LoadBalancer,
      externalTrafficPolicy: Local, healthCheckNodePort: 32000, selector: { run: web }, ports: [{ port: 81, targetPort: 80, nodePort: 30080 }] } }`;
    const h = `${HAPROXY}80
      option httpchk GET /healthz
      server node 10.8.0.13:30080 check port 32000 inter 1s rise 1
      server spare 10.8.0.12:80 backup`;
    const commands = `lb$ kubectl apply -f service.yml; sleep 2
      a$ haproxy -D -f h
      ${eventually("curl -s -m 2 a:8080 | grep Hostname", "Hostname: b")}
      lb$ kubectl run web --image traefik/whoami
      ${eventually("curl -s -m 2 a:8080 | grep Hostname", "Hostname: web")}`;
    const lab: ProxyLab = { commands, files: { h, "service.yml": service }, orchestrator: "kubernetes" };
    for (const programs of [[], ["haproxy"]]) expectOutputs(lab, programs, ["Hostname: b", "Hostname: web"]);
  });

  test("HTTPS works with RSA and with a stand-in, and TLS 1.2 is undecided", requires("openssl"), () => {
    const args = "req -x509 -newkey rsa:2048 -nodes -keyout - -subj /CN=lb -days 9999".split(" ");
    const files = {
      "rsa.pem": execFileSync("openssl", args, { encoding: "utf8", stdio: "pipe" }),
      h: `${answering("ok")}
        bind :443 ssl crt /root/rsa.pem
        bind :444 ssl crt /etc/missing.pem
        bind :445 ssl crt /root/rsa.pem ssl-max-ver TLSv1.2`,
    };
    const commands = `lb$ haproxy -D -f h
      ${STATUS} --cacert rsa.pem https://lb
      ${STATUS} https://lb
      ${STATUS} https://lb:444
      ${STATUS} -k https://lb:445`;
    const lab = expectOutputs({ commands, files }, ["haproxy"], ["200 0", "000 60", "200 0", "000 35"]);
    expect(lab.doubts("failed")).toMatchObject([{ what: expect.stringContaining("version 1.3") }]);
    expect(lab.machines.get("client")!.pki.secrets.tlsBetween(0, Infinity)).toContain("SERVER_TRAFFIC");
  });

  test("Traefik applies a middleware that the model lacks", requires("traefik"), () => {
    const config = `http:
  routers: { r: { rule: 'Path("/")', service: s, middlewares: [m] } }
  middlewares: { m: { rateLimit: { average: 1, period: 1h } } }
  services: { s: { loadBalancer: { servers: [{ url: "http://a" }] } } }`;
    const commands = `lb$ traefik --providers.file.filename=c.yml &\n${eventually(`${CURL} lb`, "200 0")}\n${STATUS} lb`;
    expectOutputs({ commands, files: { "c.yml": config } }, ["traefik"], ["200 0", "429 0"]);
  });
});
