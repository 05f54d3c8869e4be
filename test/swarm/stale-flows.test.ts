/** The conntrack entries that each Docker release deletes when a container starts or ends. */
import { expect, test } from "vitest";
import { createLab, type LabHandle } from "../../src/index.ts";

const PROXY = "172.17.0.1";
const CLIENT = "10.1.0.1";

function labOf(profile: string): LabHandle {
  const source = `---
profile: ${profile}
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { client: { lan: ${CLIENT} }, n1: { lan: 10.1.0.2, docker: true } }
images: { collector: { udp-echo: 9555 } }
---
`;
  return createLab({ source });
}

test.each([
  ["docker-20.10", 9555, PROXY],
  ["docker-28", 9555, CLIENT],
  ["docker-28", 514, CLIENT],
  ["docker-29", 9555, CLIENT],
  ["docker-29", 514, PROXY],
])("with %s, a UDP flow that is older than port %d arrives from %s", (profile, port, sender) => {
  const lab = labOf(profile);
  const send = (from: number): string =>
    lab.shell("client", `echo x | nc -u -w 1 -p ${from} 10.1.0.2 ${port}`).stdout;
  const flows = (): string => lab.shell("n1", "conntrack -L").stdout;
  send(10000);
  lab.shell("n1", `docker run -d --name cc -p ${port}:9555/udp collector; sleep 1`);
  expect(send(10000)).toContain(`from=${sender}:`);
  send(10001);
  expect(flows()).toContain("src=172.17.0.2");
  lab.shell("n1", "docker rm -f cc");
  expect(flows()).not.toContain("172.17.0.2");
});

test("the client of a container that stops gets its FIN, and no reset", () => {
  const lab = labOf("docker-28");
  lab.shell("n1", "docker run -d --name cc -p 80:80 whoami");
  lab.shell("client", "(sleep 99 | nc 10.1.0.2 80) & sleep 1");
  expect(lab.shell("n1", "docker stop cc; sleep 1; conntrack -L").stdout).not.toContain("dport=80");
  expect(lab.shell("client", "ss -tan").stdout).toContain("CLOSE-WAIT");
});
