/** A path passes only if its worst row does: each kind of silence, each backend, and each range of source ports. */
import { describe, expect, test } from "vitest";
import { createLab, type PathOptions } from "../../../src/index.ts";
import { MASQUERADE, timeout } from "./labs.ts";
import { site, TCP, TUNNELLED, UDP } from "./probed.ts";

const SERVERS = ["srv$ whoami --port 80 --udp 53 >/dev/null 2>&1 &", "lab$ wait 1s"];

function check(topology: string, lines: readonly string[], options: PathOptions) {
  const source = `---${topology}\n---\n~~~console\n${[...SERVERS, ...lines].join("\n")}\n~~~\n`;
  return createLab({ source }).check({ from: "app", ...options });
}

test.each([
  [300, 120, 120],
  [20_000, 100, 100],
  [20_000, 20_000, undefined],
])("with UDP timeouts of %i and %i s, a stream has the limit %s", (single, stream, seconds) => {
  const timeouts = [timeout("udp_timeout", single), timeout("udp_timeout_stream", stream)];
  const lines = [MASQUERADE, ...timeouts].map((line) => `r$ ${line}`);
  const { path, verdict } = check(site(), lines, { to: UDP, minIdle: "4m" });
  expect([path?.idle.stream?.seconds, verdict]).toEqual([seconds, `${seconds === undefined}`]);
});

describe("a tunnel's keepalive", () => {
  const tunnel = (keepalive: number): string =>
    TUNNELLED.replace("keepalive: off", `keepalive: ${keepalive}s`);
  const inTunnel = { to: "10.99.0.2:53/udp", minIdle: "10m" };

  test.each([35, 45, 60])("of %i s leaves a NAT of 30 s closed at times", (keepalive) => {
    const { path, verdict } = check(tunnel(keepalive), [], inTunnel);
    expect(path?.idle.serverFirst).toMatchObject({ machine: "r", timeoutSeconds: 30, isOfTunnel: true });
    expect([path?.idle.serverFirst?.seconds, path?.idle.clientFirst, verdict]).toEqual([40, null, "false"]);
  });

  test("is also too slow for conntrack", () => {
    const topology = tunnel(150).replace("nat: gcp-nat", "forward: true");
    const { path } = check(topology, [`r$ ${MASQUERADE}`], inTunnel);
    expect(path?.idle.serverFirst?.seconds).toBeLessThanOrEqual(130);
  });

  test("needs no entry on a router that only tracks it", () => {
    const topology = tunnel(150).replace("nat: gcp-nat", "forward: true");
    const rule = "r$ iptables -A FORWARD -m conntrack --ctstate INVALID -j DROP";
    expect(check(topology, [rule], inTunnel)).toMatchObject({ verdict: "true", warnings: [] });
  });

  test.each(["60s", "off"])(
    "that is %s limits TCP from the moment at which a quiet tunnel closes",
    (keepalive) => {
      const topology = TUNNELLED.replace("keepalive: off", `keepalive: ${keepalive}`);
      const { path, verdict } = check(topology, [], { to: "10.99.0.2:80", minIdle: "45s" });
      expect(path?.idle.serverFirst?.seconds).toBeLessThanOrEqual(41);
      expect(verdict).toBe("false");
    },
  );

  test.each([
    [25, []],
    [45, [expect.stringMatching(/can wait for about \d\d s/)]],
  ])("of %i s lets TCP pass, with a warning if it stalls", (keepalive, warnings) => {
    const result = check(tunnel(keepalive), [], { ...inTunnel, to: "10.99.0.2:80" });
    expect(result).toMatchObject({ verdict: "true", warnings });
  });
});

const file = (path: string, text: string): string => `r$ printf '${text}\\n' >${path}`;
const haproxy = (option: string): string[] => [
  file(
    "/h.cfg",
    `defaults\\nmode http\\ntimeout connect 1s\\ntimeout client 1h\\ntimeout server 1h\\nlisten l\\nbind :81\\n${option}\\nserver a ${TCP}\\nserver b 10.2.0.81:80`,
  ),
  "r$ haproxy -D -f /h.cfg",
];
const nginx = (second: string, more: string): string[] => [
  file(
    "/n.conf",
    `events {} http { upstream u { server ${TCP}; server 10.2.0.81:80 ${second}; } server { listen 81; location / { proxy_pass http://u; } ${more} } }`,
  ),
  "r$ nginx -c /n.conf",
];

test.each([
  ["HAProxy", haproxy("retries 3")],
  ["HAProxy with redispatch", haproxy("option redispatch")],
  ["nginx", nginx("", "")],
  ["nginx without a second try", nginx("", "proxy_next_upstream off;")],
  ["nginx that never uses it", nginx("backup", "proxy_next_upstream off;")],
])("%s and a dead backend pass only if its requests do", (_, lines) => {
  const source = `---${site()}\n---\n~~~console\n${[...SERVERS, ...lines].join("\n")}\n~~~\n`;
  const requests = "for i in 1 2 3 4; do curl -sf 10.1.0.1:81 >/dev/null || echo failed; done";
  const works = createLab({ source }).shell("app", requests).stdout === "";
  const { verdict, doubts } = check(site(), lines, { to: "10.1.0.1:81" });
  expect([verdict, doubts.some(({ what }) => what.includes("10.2.0.81:80"))]).toEqual(
    works ? ["true", false] : ["undecided", true],
  );
});

test("a location whose only backend is dead is a doubt", () => {
  const lines = nginx("down", "location /api { proxy_pass http://10.2.0.81:99; }");
  expect(check(site(), lines, { to: "10.1.0.1:81" }).doubts).toMatchObject([
    { what: expect.stringContaining("10.2.0.81:99") },
  ]);
});

test.each([
  [TCP, "-p tcp --dport 60900:65535", "false"],
  [TCP, "-p tcp --dport 1024:32800", "false"],
  [TCP, "-p tcp --sport 41000:44000", "false"],
  [UDP, "-p udp --dport 50000:50300", "false"],
  [TCP, "-p tcp --dport 45678", "false"],
  [TCP, "-p tcp --dport 61000:65535", "true"],
  [TCP, "-p tcp --syn -m connlimit --connlimit-above 20", "true"],
])("for %s, a filter with %s gives the verdict %s", (to, match, verdict) => {
  const result = check(site(), [`r$ iptables -A FORWARD ${match} -j DROP`], { to });
  expect(result.verdict).toBe(verdict);
  expect(result.path?.connections?.setting).not.toBe("cause unknown");
});

test.each(["80", "53/udp", "5060/udp"])("a paused container does not answer on port %s", (port) => {
  const topology = `${site().replace("10.2.0.81 }", "10.2.0.81, docker: true }")}\nimages: { web: { http: 80, udp-echo: 53 } }`;
  const lines = [
    "srv2$ docker run -d --name web -p 80:80 -p 53:53/udp -p 5060:53/udp web",
    "lab$ wait 2s",
    "srv2$ docker pause web",
  ];
  expect(check(topology, lines, { to: `10.2.0.81:${port}` })).toMatchObject({
    verdict: "false",
    causes: [{ code: "no-backend", message: expect.stringContaining("paused") }],
  });
});
