/** The CPU time of an imitated program is named where it limits a transfer, and only there. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const labOf = (bandwidth: string) =>
  createLab({
    source: `---
segments: { lan: { subnet: 10.1.0.0/24, bandwidth: ${bandwidth}, latency: 50us } }
machines: { a: { lan: 10.1.0.1, offloads: true }, b: { lan: 10.1.0.2, offloads: true } }
---
~~~console
b$ iperf3 -s >/dev/null &
b$ whoami --port 80 &
b$ echo 'events {} http { server { listen 443 ssl; ssl_certificate /c; ssl_certificate_key /k; location / { proxy_pass http://127.0.0.1; } } }' >/n; nginx -c /n
lab$ wait 1s
~~~
`,
  });

test.each([
  ["10Gbit", "iperf3 -c b -n 3M -R", /^b: .* iperf3 \(1.05 Gbit\/s\)/],
  ["10Gbit", "iperf3 -c b -n 3M -u -b 0", /^a: .* iperf3/],
  ["10Gbit", "iperf3 -c b -n 1M -b 1000M", /^$/],
  ["10Gbit", "iperf3 -c b -n 1M -b 900M -P 2", /^a: .* iperf3/],
  ["10Gbit", "iperf3 -c b -n 512K", /^a: .* iperf3/],
  ["100Mbit", "iperf3 -c b -n 128K", /^$/],
  ["10Gbit", "curl -kso /dev/null https://b/data?size=1000000", /^a: .* curl/],
  ["500Mbit", "curl -kso /dev/null https://b/data?size=1000000", /^$/],
  ["1Gbit", "iperf3 -c b -n 4M", /^$/],
  ["1Gbit", "iperf3 -c b -n 4M -u -b 0", /^$/],
  ["500Mbit", "sysctl -w net.ipv4.tcp_wmem='4096 8000000 8000000'; iperf3 -c b -n 3M", /^$/],
  ["1Gbit", "curl -so /dev/null b/data?size=3000000", /^a: .* curl \(749 Mbit\/s\)/],
  ["600Mbit", "curl -so /dev/null b/data?size=3000000", /^$/],
])("at %s, `%s` has the note %s", (bandwidth, command, note) => {
  const lab = labOf(bandwidth);
  expect(lab.shell("a", command).status).toBe(0);
  expect(lab.notes.filter((one) => !one.includes("certificate")).join()).toMatch(note);
});

test.each(["iperf3 -c b -n 16M", "curl -so /dev/null b/data?size=3000000"])(
  "explain gives the time of `%s` to the limit",
  (command) => {
    const [limit] = labOf("10Gbit").explain("a", command).time!.account;
    expect(limit).toMatchObject({ machine: "a", cause: expect.stringContaining("built-in limit") });
    expect(limit.share).toBeGreaterThan(0.7);
  },
);

test("explain separates a short time at the limit from the program's other time", () => {
  expect(labOf("10Gbit").explain("a", "iperf3 -c b -n 512K").time!.account[0].cause).toMatch(
    /with [34][.\d]* ms at the built-in/,
  );
});
