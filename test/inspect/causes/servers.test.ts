/** The packets arrive, but a name server, a listener or a proxy fails the request. */

import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { unresolvedFault } from "../../../src/inspect/causes/dns.ts";
import { noListenerFault, openPorts } from "../../../src/inspect/causes/no-listener.ts";
import { proxyProtocolFault } from "../../../src/inspect/causes/proxy-protocol.ts";
import { refusalText } from "../../../src/inspect/causes/proxy-refusal.ts";
import { tlsFault } from "../../../src/inspect/causes/tls.ts";
import type { Failure } from "../../../src/inspect/failure/failure.ts";
import { fixesOf, startLab } from "../../support/labs.ts";
import { curl, failureOf, PAIR, ping, ROUTED, ROUTED6, serve, testCauses } from "../cause-table.ts";
import { testDetector } from "./scene.ts";

const TO_B = curl("10.1.0.20");
const nginx = (config: string): string =>
  `b$ echo 'events {} http { ${config} }' >/etc/nginx/nginx.conf; nginx`;
const haproxy = (machine: string, ...lines: string[]): string =>
  `${machine}$ printf 'listen web\\n mode http\\n timeout connect 1s\\n timeout client 9s\\n timeout server 500ms\\n ${lines.join("\\n ")}\\n' >h.cfg; haproxy -f h.cfg & sleep 0.1`;
const resolver = (address: string): string => `a$ echo nameserver ${address} >/etc/resolv.conf`;

testCauses(
  PAIR,
  [],
  [
    ["other ports are open", "no-listener on b", serve("b", 81), serve("b", 82), TO_B],
    [
      "a redirect leads to a closed port",
      "no-listener on b",
      "b$ iptables -t nat -A PREROUTING -p tcp -j REDIRECT --to-ports 81",
      TO_B,
    ],
    [
      "the name server does not exist",
      "dns on a",
      resolver("10.1.0.77"),
      "b$ nc -u -l -p 53 & sleep 0.1",
      ping("b.example"),
    ],
    ["the name server does not run", "dns on a", resolver("10.1.0.20"), curl("db.example")],
    [
      "the name server is filtered",
      "firewall on b",
      resolver("10.1.0.20"),
      "b$ iptables -P INPUT DROP",
      curl("db.example"),
    ],
    [
      "a namespace has no route to its name server",
      "no-route on a",
      resolver("10.1.0.20"),
      "a$ ip netns add n",
      "a$ ip netns exec n curl -s db.example",
    ],
    [
      "nginx expects a PROXY header",
      "no-listener on b",
      nginx("server { listen 80 proxy_protocol; }"),
      haproxy("a", "bind :81", "server b 10.1.0.20:80"),
      curl("10.1.0.10:81"),
    ],
    [
      "HAProxy expects no PROXY header",
      "no-listener on b",
      haproxy("b", "bind :80"),
      haproxy("a", "bind :81", "server b 10.1.0.20:80 send-proxy"),
      curl("-f 10.1.0.10:81"),
    ],
    [
      "a proxy's server is slow",
      "no-backend on b",
      serve("a"),
      haproxy("b", "bind :80", "server a 10.1.0.10:80"),
      `${TO_B}/wait?s=2`,
    ],
    [
      "a proxy's server speaks no HTTP",
      "no-backend on b",
      "a$ echo hello | nc -l -p 80 &",
      haproxy("b", "bind :80", "server a 10.1.0.10:80"),
      TO_B,
    ],
    [
      "a proxy's server closes",
      "no-backend on b",
      "a$ sleep 0.3 | nc -N -l -p 80 &",
      haproxy("b", "bind :80", "server a 10.1.0.10:80"),
      TO_B,
    ],
    [
      "a proxy has no route to its server",
      "no-backend on b",
      "b$ ip route del default",
      nginx("server { location / { proxy_pass http://10.7.0.1; } }"),
      TO_B,
    ],
    [
      "a health check finds a closed port",
      "no-listener on a",
      haproxy("b", "bind :80", "server a 10.1.0.10:80 check"),
      "lab$ wait 0.5s",
      TO_B,
    ],
    [
      "the next health check is far off",
      "no-backend on b",
      haproxy("b", "bind :80", "server a 10.1.0.10:80 check inter 100s"),
      "lab$ wait 10s",
      TO_B,
    ],
    [
      "four servers are out of rotation",
      "no-backend on b",
      nginx(
        `upstream u { ${[1, 2, 3, 4].map((port) => `server 10.1.0.10:${port};`).join(" ")} } server { location / { proxy_pass http://u; } }`,
      ),
      TO_B,
      TO_B,
    ],
    ["a server returns an error of its own", "unknown on a", nginx("server { return 500; }"), TO_B],
  ],
);

const SELF_SIGNED = readFileSync(new URL("../../host/https/recorded/a.crt", import.meta.url), "utf8");
const tls = (more = ""): string =>
  nginx(`server { listen 443 ssl; ssl_certificate /tmp/cert; ssl_certificate_key /tmp/key; ${more} }`);

testCauses(
  PAIR,
  [`b$ echo '${SELF_SIGNED}' >/tmp/cert; touch /tmp/key`],
  [
    ["a certificate is self-signed", "tls on b", tls(), curl("https://b")],
    ["a certificate has another name", "tls on b", tls(), curl("--cacert /tmp/cert https://10.1.0.20", "b")],
    ["a client sends plain text to TLS", "tls on b", tls(), curl("-f b:443")],
    [
      "a server rejects the handshake",
      "tls on b",
      tls("ssl_reject_handshake on;"),
      curl("https://10.1.0.20"),
    ],
  ],
);

testCauses(
  ROUTED6,
  ["lab$ wait 3s"],
  [
    [
      "a server listens only over IPv4",
      "no-listener on b",
      nginx("server { listen 80; }"),
      curl("[fd02::20]"),
    ],
    [
      "a client sends plain text to TLS over IPv6",
      "tls on b",
      tls("listen [::]:443 ssl;"),
      curl("-f [fd02::20]:443"),
    ],
  ],
);

const sockets = (...ends: string[]) => ({
  dumps: { b: `@section sockets\n${ends.map((end) => `tcp LISTEN 0 128 ${end} 0.0.0.0:*\n`).join("")}` },
});

testDetector(
  noListenerFault,
  PAIR,
  [TO_B],
  [
    ["the real node has a server", "no-listener on b", sockets("0.0.0.0:22", "10.1.0.20:80")],
    [
      "the real node has other servers",
      "no-listener on b",
      sockets("0.0.0.0:22", "127.0.0.1:80", "[::1]:80"),
    ],
  ],
);

test("open ports have the packet's protocol and address, and are not the cluster's", () => {
  const live = startLab(
    PAIR,
    nginx("server { listen 81; listen 10.1.0.20:82; listen 127.0.0.1:83; listen 7946; }"),
    "b$ nc -u -l -p 84 &",
  );
  expect(openPorts(failureOf(live, TO_B)).sort()).toEqual([81, 82]);
});

const WITH_HEADER =
  "a$ printf 'PROXY TCP4 10.7.0.1 10.7.0.2 1 2\\r\\nnonsense\\r\\n\\r\\n' | nc -w 1 10.1.0.20 80";

testDetector(
  proxyProtocolFault,
  PAIR,
  [],
  [
    ["both ends use the PROXY protocol", "none", nginx("server { listen 80 proxy_protocol; }"), WITH_HEADER],
    ["a server answers despite the header", "none", "b$ echo hello | nc -l -p 80 &", WITH_HEADER],
  ],
);
testDetector(
  tlsFault,
  PAIR,
  [`b$ echo '${SELF_SIGNED}' >/tmp/cert; touch /tmp/key`],
  [
    [
      "a server requires a client certificate",
      "tls on b",
      haproxy("b", "bind :443 ssl crt /tmp/cert ca-file /tmp/cert verify required"),
      curl("-k https://10.1.0.20"),
    ],
  ],
);

test.each([
  ["unrouted", "a/x", "Traefik answers a/x with status 404, because it has no router"],
  ["handshake", "", "Traefik ends the TLS handshake for a client without SNI, because it has no router"],
  ["certificate", "a", "Traefik has no certificate for a, because it has no router"],
] as const)("words the refusal %s", (kind, target, text) => {
  expect(refusalText({ program: "Traefik", kind, target, reason: "it has no router" })).toBe(text);
});

describe("a name that no server knows", () => {
  const context = failureOf(startLab(ROUTED.replace(/r: \{.*?\}, /, ""), "a$ ip netns add n"), TO_B);

  test.each([
    ["", "host", "A name does not resolve on a: no name server knows it"],
    ["b", "host", "The name b does not resolve on a: no name server knows it"],
    ["db", "n", "The name db does not resolve on a/n: no name server knows it"],
    ["db", "gone", "The name db does not resolve on a: no service or container has that name"],
    ["db.example", "gone", "The name db.example does not resolve on a: no name server knows it"],
  ])("%j in %s", (name, netns, message) => {
    expect(unresolvedFault(context, { name, machine: "a", netns, silentServer: null })).toMatchObject({
      message,
      remedies: [],
    });
  });
});

test("nginx is told to expect the PROXY header", () => {
  const failure = failureOf(startLab(PAIR, nginx("server { listen 10.1.0.20:80; }")), WITH_HEADER);
  expect(fixesOf(proxyProtocolFault(failure)!)).toEqual([
    [
      "b$ sed -i -E 's/listen +([0-9.*]+:)?80\\b[^;]*/& proxy_protocol/' /etc/nginx/nginx.conf",
      "b$ nginx -s reload",
      "lab$ wait 1s",
    ],
  ]);
});

describe("a packet without a socket", () => {
  const failure = failureOf(startLab(PAIR), TO_B);
  const reply = { ...failure.packet, isReply: true };

  test.each<[string, Partial<Failure>, boolean]>([
    ["a request", {}, true],
    ["a reply", { packet: reply }, false],
    ["a reply in a tunnel", { packet: reply, wire: { ...failure.wire, isTunnel: true } }, true],
    ["part of a stalled connection", { outcome: "stalled" }, false],
  ])("is %s", (_, fields, lacksListener) => {
    expect(noListenerFault({ ...failure, ...fields })?.message).toBe(
      lacksListener ? "Nothing listens on 80/tcp of b" : undefined,
    );
  });
});
