/** Tutorials install the tools that they use, which a lab already has. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

const HEAD =
  "---\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { lan: 10.0.0.1, docker: true } }\n---\n";

test("installing a supported package succeeds, and its program runs", () => {
  const lab = createLab({ source: HEAD });
  const a = (command: string): string => lab.shell("a", command).text;
  expect(a("apt-get update && apt-get install -y --no-install-recommends curl docker.io=20.10.*")).toBe(
    `Reading package lists... Done
Reading package lists... Done
Building dependency tree... Done
Reading state information... Done
curl is already the newest version (N/A).
docker.io is already the newest version (N/A).
0 upgraded, 0 newly installed, 0 to remove and 0 not upgraded.
`,
  );
  a("docker run -d --name web nginx; docker run -d --name cc alpine sleep 1d");
  const ask = "docker exec cc sh -c 'apk add --no-cache -q curl && curl -s 172.17.0.2 | head -1'";
  expect(a(ask)).toBe(`Hostname: ${a("docker ps -qf name=web")}`);
});

test("upgrades never find a newer version", () => {
  const lab = createLab({ source: HEAD });
  expect(lab.shell("a", "apt-get upgrade docker-engine").text).toContain(
    "Calculating upgrade... Done\ndocker-engine is already the newest version (N/A).\n0 upgraded,",
  );
});

test("unsupported packages and package managers are reported", () => {
  const a = (command: string) => () => createLab({ source: HEAD }).shell("a", command);
  expect(a("apt-get install -y curl apache2")).toThrow("not modelled: the package apache2; start `whoami");
  expect(a("apt-get install firewalld")).toThrow("not modelled: the package firewalld");
  expect(a("apt-get source curl")).toThrow("not modelled: apt-get source");
  expect(a("apk add curl")).toThrow("not modelled: apk on a system that is not Alpine");
  expect(a("docker run alpine apt-get update")).toThrow("not modelled: apt-get on Alpine, which has apk");
  expect(a("docker run redis redis-cli ping")).toThrow("not modelled: the command redis-cli");
});

test("the expected output of an installation is not compared", () => {
  const source = `${HEAD}\`\`\`
root@a:~# apt-get install -y tcpdump
The following NEW packages will be installed:
  libpcap0.8 tcpdump
\`\`\`
`;
  expect(createLab({ source }).results.map(({ ok }) => ok)).toEqual([null]);
});

test.each([
  ["apt-get -o Acquire::Retries=3 install -y vim", "vim", "none"],
  ["apt install redis-server", "redis-server", "listens"],
  ["yum install -y nginx", "nginx", "none"],
])("`%s` succeeds, and records what the lab lacks", (command, name, effect) => {
  const { live } = new LabFileRun(loadLabFile("a.md", HEAD), { traces: false, recordRun: false });
  expect(live.shell("a", command).status).toBe(0);
  expect(live.lab.omissions()).toMatchObject([{ what: `the package ${name} on a`, effect }]);
});
