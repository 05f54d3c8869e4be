/** The assertions of a load, and its forecast. */
import { expect, test } from "vitest";
import { createLab, type LoadOptions, type LoadResult } from "../../../src/index.ts";

function load(options: Partial<LoadOptions>, command = "gw$ true"): LoadResult {
  const source = `---
segments: { lan: { subnet: 10.5.0.0/24 }, home: { subnet: 192.168.1.0/24 } }
machines:
  web: { lan: 10.5.0.11 }
  gw: { home: 192.168.1.1, lan: 10.5.0.2, nat: linux }
  pc: { home: 192.168.1.9 }
---
\`\`\`console
web$ whoami --port 80 &
${command}
\`\`\`
`;
  return createLab({ source }).load({ url: "http://10.5.0.11/", from: "pc", rate: 2, ...options });
}

/** The requests at 1 s, 1.5 s, 2 s and 2.5 s fail. */
const REJECT = "0.9s web$ iptables -A INPUT -p tcp -j REJECT";
const OUTAGE = { duration: "10s", at: [REJECT, "2.9s web$ iptables -F"] };

test.each([
  [{ maxFailed: 4 }, []],
  [{ maxFailed: 3 }, ["4 requests failed, and the limit is 3"]],
  [{ maxOutage: "2s" }, []],
  [{ maxOutage: "1.9s" }, [expect.stringMatching(/lasted 2.*the limit is 1\.9/)]],
  [{ maxOutage: "1m", at: [REJECT] }, [expect.stringContaining("did not recover")]],
])("an outage with %j has the violations %j", (limits, violations) => {
  const ok = violations.length === 0;
  expect(load({ ...OUTAGE, ...limits })).toMatchObject({ violations, ok, verdict: String(ok) });
});

const conntrackMax = (entries: number): string => `gw$ sysctl -w net.netfilter.nf_conntrack_max=${entries}`;

test("the forecast gives the time at which a table fills", () => {
  // Each request leaves an entry in TIME_WAIT for 120 s, so 2 requests per second need 240.
  const { exhaustions } = load({ duration: "20s" }, conntrackMax(100));
  expect(exhaustions).toMatchObject([{ kind: "conntrack", place: "gw", limit: 100 }]);
  expect(Math.abs(exhaustions[0].atMs - 50_000)).toBeLessThanOrEqual(2000);
  expect(load({ duration: "20s" }, conntrackMax(280)).exhaustions).toEqual([]);
});

test("a table that would fill later leaves an assertion undecided, unless the duration is given", () => {
  expect(load({ maxFailed: 0 }, conntrackMax(200))).toMatchObject({ failed: 0, verdict: "undecided" });
  expect(load({ maxFailed: 0, duration: "20s" }, conntrackMax(200)).verdict).toBe("true");
});

test("a load that ends between two health checks finds out why they fail", () => {
  const config =
    "listen web\\n mode http\\n bind :80\\n server web 10.5.0.11:80 check port 81 inter 10s fall 1\\n";
  const { sent, outages } = load(
    {
      url: "http://192.168.1.1/",
      duration: "12s",
      at: ["0.1s web$ iptables -A INPUT -p tcp --dport 81 -j REJECT"],
    },
    `web$ whoami --port 81 &\ngw$ printf '${config}' > /h.cfg; haproxy -D -f /h.cfg; sleep 1`,
  );
  expect(sent).toBe(24);
  expect(outages).toMatchObject([{ recovered: false, causes: [{ code: "firewall", machine: "web" }] }]);
});
