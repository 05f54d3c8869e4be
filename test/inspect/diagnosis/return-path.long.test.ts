/** The reply to a forwarded request bypasses the gateway that translated it. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const source = (route: string): string => `---
segments: { wan: { subnet: 203.0.113.0/24 }, dc: { subnet: 10.2.0.0/24 } }
machines:
  client: { wan: 203.0.113.50 }
  old: { dc: 10.2.0.1, wan: 203.0.113.1, forward: true }
  new: { dc: 10.2.0.2, wan: 203.0.113.2, forward: true }
  web: { dc: 10.2.0.10 }
---
~~~console
new$ iptables -t nat -A PREROUTING -d 203.0.113.2 -p tcp --dport 80 -j DNAT --to 10.2.0.10
web$ ip route replace ${route} via 10.2.0.1; whoami --port 80 &
~~~
`;

test.each([
  ["default", "no-route", "web", []],
  ["203.0.113.0/24", "hairpin", "new", ["hides every client's address from the server"]],
])("a route for %s through another gateway is %s on %s", (route, code, machine, disruptions) => {
  const lab = createLab({ source: source(route) });
  const { causes, fix } = lab.explain("client", "curl -s -m 2 203.0.113.2");
  expect(causes).toMatchObject([{ code, machine, message: expect.stringContaining("path is asymmetric") }]);
  expect(fix?.disruptions).toEqual(disruptions);
});
