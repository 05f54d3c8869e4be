/** Responses of a real dnsmasq 2.90: status, flags and record. */
import { describe, expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const SOURCE = `---
seed: 1
segments:
  lan: { subnet: 10.0.0.0/24 }
machines:
  client: { lan: 10.0.0.1 }
  server: { lan: 10.0.0.2 }
---
`;

const LAB_TEST = "--address=/lab.test/192.168.200.1";

test.each([
  [
    `${LAB_TEST} --host-record=db.corp,10.1.1.1`,
    {
      "a.lab.test A": "NOERROR qr aa rd ra 0 192.168.200.1",
      "lab.test A": "NOERROR qr aa rd ra 0 192.168.200.1",
      "a.lab.test AAAA": "REFUSED qr rd ra",
      "db.corp A": "NOERROR qr aa rd ra 0 10.1.1.1",
      "x.db.corp A": "REFUSED qr rd ra",
      "nosuch.example A": "REFUSED qr rd ra",
      "-x 10.1.1.1": "NOERROR qr aa rd ra 0 db.corp.",
    },
  ],
  [
    `--local-ttl=60 ${LAB_TEST} --address=/#/`,
    {
      "a.lab.test A": "NOERROR qr aa rd ra 60 192.168.200.1",
      "a.lab.test AAAA": "NXDOMAIN qr rd ra",
      "nosuch.example A": "NXDOMAIN qr rd ra",
    },
  ],
  [
    `--local=/lab.test/ ${LAB_TEST} --local=/example/`,
    {
      "a.lab.test AAAA": "NOERROR qr rd ra",
      "nosuch.example A": "NXDOMAIN qr rd ra",
      "nosuch A": "REFUSED qr rd ra",
    },
  ],
])("dnsmasq %s", (options, answers) => {
  const lab = createLab({ source: SOURCE });
  expect(lab.shell("server", `dnsmasq --no-resolv --no-hosts ${options}`).status).toBe(0);
  for (const [question, answer] of Object.entries(answers)) {
    const { stdout } = lab.shell("client", `dig @10.0.0.2 ${question}`);
    const status = /status: (\w+)/.exec(stdout)?.[1];
    const flags = /flags: ([\w ]+);/.exec(stdout)?.[1];
    const record = /^[^;\s]\S*\s+(\d+)\s+IN\s+\w+\s+(\S+)$/m.exec(stdout);
    expect([status, flags, ...(record?.slice(1) ?? [])].join(" "), question).toBe(answer);
  }
});

test("dnsmasq forwards queries that it cannot answer", () => {
  const lab = createLab({ source: SOURCE });
  lab.shell("server", "dnsmasq --no-resolv --host-record=db.corp,10.1.1.1");
  lab.shell("client", "dnsmasq --no-hosts --server=10.0.0.2");
  expect(lab.shell("client", "dig +short @127.0.0.1 db.corp").stdout).toBe("10.1.1.1\n");
  expect(lab.shell("client", "dnsmasq --port=53 -R").stderr).toBe(
    "\ndnsmasq: failed to create listening socket for port 53: Address already in use\n",
  );
});

test("dnsmasq answers and forwards over TCP, and frees its port when it ends", () => {
  const lab = createLab({ source: SOURCE });
  const start = "dnsmasq --no-resolv --host-record=db.corp,10.1.1.1";
  lab.shell("server", start);
  lab.shell("client", "dnsmasq --no-hosts --server=10.0.0.2");
  const ask = (server: string) => lab.shell("client", `dig +tcp @${server} db.corp`).stdout;
  expect([ask("10.0.0.2"), ask("127.0.0.1")]).toEqual(Array(2).fill(expect.stringContaining("10.1.1.1")));
  expect(lab.shell("server", "pgrep -c dnsmasq").stdout).toBe("1\n");
  lab.shell("server", "pkill dnsmasq; sleep 0.1");
  expect(ask("127.0.0.1")).toContain("status: REFUSED");
  expect(lab.shell("server", start).status).toBe(0);
});

test("a query times out in a forwarding loop, and is refused without a route to the server", () => {
  const lab = createLab({ source: SOURCE });
  lab.shell(
    "server",
    "dnsmasq -R --server=10.0.0.1; dnsmasq -R -p 54 --server=192.0.2.1; ip route del default",
  );
  lab.shell("client", "dnsmasq -R --server=10.0.0.2");
  expect(lab.shell("client", "dig @10.0.0.2 db.corp").status).toBe(9);
  expect(lab.shell("client", "dig -p 54 @10.0.0.2 db.corp").stdout).toContain("status: REFUSED");
});

test("a name with several addresses gets all of them, and host records take turns", () => {
  const lab = createLab({ source: SOURCE });
  const records = [1, 2, 1, 3].map((n) => `--host-record=a.x,1.1.1.${n}`).join(" ");
  lab.shell("server", `dnsmasq -R ${records} --address=/d/2.2.2.1 --address=/d/2.2.2.2`);
  const ask = (question: string) =>
    lab.shell("client", `dig +short @10.0.0.2 ${question}`).stdout.match(/\d$/gm)!.join("");
  expect(["a.x", "+tcp a.x", "+tcp a.x", "a.x", "a.x", "w.d", "w.d"].map(ask).join(" ")).toBe(
    "123 231 231 231 312 21 21",
  );
});

test("every line of /etc/hosts counts", () => {
  const lab = createLab({ source: SOURCE });
  lab.shell("server", "printf '1.1.1.1 db\\n1.1.1.2 db\\n' >> /etc/hosts; dnsmasq -R");
  expect(lab.shell("client", "dig +short @10.0.0.2 db").stdout).toBe("1.1.1.1\n1.1.1.2\n");
});

test("two queries in one TCP segment get two answers", () => {
  const lab = createLab({ source: SOURCE });
  lab.shell("server", "dnsmasq -R --address=/a/1.1.1.1");
  const query = String.raw`\0\023\0\1\1\0\0\1\0\0\0\0\0\0\1a\0\0\1\0\1`;
  const sizeOf = (queries: string) =>
    Number(lab.shell("client", `printf '${queries}' | nc -w 1 10.0.0.2 53 | wc -c`).stdout);
  expect([sizeOf(query), sizeOf(query + query)]).toEqual([37, 74]);
});

describe("with two upstream servers", () => {
  const DROP = "iptables -A INPUT -j DROP";
  function twoServers(first = "--local=/x/ --address=/x/1.1.1.1") {
    const machines =
      "  client: { lan: 10.0.0.1, dns: 10.0.0.2 }\n  ns1: { lan: 10.0.0.11 }\n  ns2: { lan: 10.0.0.12 }\n";
    const lab = createLab({ source: SOURCE.replace(/ {2}client.*\n/, machines) });
    lab.shell("ns1", `dnsmasq -R ${first}`);
    lab.shell("ns2", "dnsmasq -R --local=/x/ --address=/x/2.2.2.2");
    lab.shell("server", "dnsmasq -R --server=10.0.0.11 --server=10.0.0.12");
    /** Returns the answer, and the seconds that it took. */
    const ask = (command: string): string => {
      const { stdout } = lab.shell("client", `SECONDS=0; ${command}; echo $SECONDS`);
      return `${/^\d\.\d\.\d\.\d/m.exec(stdout)?.[0] ?? "none"} ${stdout.trim().split("\n").at(-1)}`;
    };
    return { lab, ask };
  }
  const DIG = "dig +short +time=9 +tries=1 a.x";

  test("a first server that is silent costs time only over TCP, until the other has answered", () => {
    const { lab, ask } = twoServers();
    lab.shell("ns1", DROP);
    expect([`${DIG} +tcp`, DIG, `${DIG} +tcp`].map(ask)).toEqual(["2.2.2.2 7", "2.2.2.2 0", "2.2.2.2 0"]);
  });

  test("a refusal gives way to the other server's answer", () => {
    expect(twoServers("").ask(DIG)).toBe("2.2.2.2 0");
  });

  test.each([
    ["the retry of the C library", ["getent ahostsv4 b.x", DIG], ["2.2.2.2 5", "2.2.2.2 0"]],
    ["20 s, for dig", ["dig +short b.x", `sleep 6; ${DIG}`], ["none 15", "2.2.2.2 6"]],
  ])("a preferred server that dies is replaced after %s", (_, commands, answers) => {
    const { lab, ask } = twoServers();
    expect(ask(DIG)).toBe("1.1.1.1 0");
    lab.shell("ns1", DROP);
    expect(commands.map(ask)).toEqual(answers);
  });
});

test("an option that dnsmasq lacks here is reported as not modelled", () => {
  const lab = createLab({ source: SOURCE });
  expect(() => lab.shell("server", "dnsmasq --bind-interfaces")).toThrow(/dnsmasq --bind-interfaces/);
});
