/** IPVS keeps a client on a real server that was taken out of service. */
import { expect, it } from "vitest";
import { createLab } from "../../../src/index.ts";

const labWith = (commands: string) =>
  createLab({
    source: `---
segments:
  lan: { subnet: 10.0.0.0/24 }
  net: { subnet: 10.9.0.0/24 }
machines:
  gw: { lan: 10.0.0.1, net: 10.9.0.1, forward: true }
  pc: { lan: 10.0.0.10 }
  a: { net: 10.9.0.8 }
  b: { net: 10.9.0.9 }
---
\`\`\`console
${commands}
\`\`\`
`,
  });

it("names the balancer that keeps a flow on a removed server", () => {
  const send = "echo hi | nc -u -w 1 -p 5555 10.0.0.1 53";
  const { causes } = labWith(`a$ nc -ulp 53 &
gw$ ipvsadm -A -u 10.0.0.1:53; ipvsadm -a -u 10.0.0.1:53 -r 10.9.0.8 -m
pc$ ${send}
gw$ ipvsadm -a -u 10.0.0.1:53 -r 10.9.0.9 -m; ipvsadm -d -u 10.0.0.1:53 -r 10.9.0.8`).explain("pc", send);
  expect(causes[0]).toMatchObject({ machine: "gw", message: expect.stringContaining("expire_nodest_conn") });
});

it("ends the persistence of a drained server", () => {
  const { causes, fix } = labWith(`b$ whoami --port 80 &
gw$ ipvsadm -A -t 10.0.0.1:80 -p 600; ipvsadm -a -t 10.0.0.1:80 -r 10.9.0.8 -m
pc$ curl 10.0.0.1 || true
gw$ ipvsadm -a -t 10.0.0.1:80 -r 10.9.0.9 -m; ipvsadm -e -t 10.0.0.1:80 -r 10.9.0.8 -m -w 0
lab$ crash a`).explain("pc", "curl -m 3 10.0.0.1");
  expect(causes).toMatchObject([{ code: "no-backend", machine: "gw" }]);
  expect(fix).toMatchObject({
    verified: true,
    commands: [{ machine: "gw", command: "sysctl -w net.ipv4.vs.expire_quiescent_template=1" }],
  });
});
