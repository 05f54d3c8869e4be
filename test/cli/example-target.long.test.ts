/** The example that follows a rejected `--to`, or a missing `--from`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { meshwire } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
writeFileSync(
  join(directory, "lab.md"),
  `---
segments: { lan: { subnet: 10.3.0.0/24 } }
machines: { client: { lan: 10.3.0.2 }, server: { lan: 10.3.0.3 } }
---
~~~console
server$ whoami --port 5300 & nc -u -l -k -p 5300 & sleep 1
~~~
`,
);

test.each([
  ["udp://server:5300", "server:5300/udp"],
  ["server:5300/UDP", "server:5300/udp"],
  ["http://server:5300/", "server:5300"],
])("%s keeps its protocol as %s", async (given, advised) => {
  const { stderr } = await meshwire(directory, ["bench", "lab.md", "--from", "client", "--to", given]);
  expect(/For example:.*--to (\S+)/s.exec(stderr)?.[1]).toBe(advised);
});

test("a client's failing request to a published port precedes the server's own calls", async () => {
  writeFileSync(
    join(directory, "swarm.md"),
    `---
segments: { lan: { subnet: 10.0.0.0/24 } }
machines: { vm: { lan: 10.0.0.10, docker: true }, alice: { lan: 10.0.0.20 }, bob: { lan: 10.0.0.21 } }
---
~~~console
vm$ docker swarm init; docker service create -q --name web -p 8080:80 whoami
~~~
`,
  );
  const { stderr } = await meshwire(directory, ["bench", "swarm.md"]);
  expect(stderr).toMatch(/For example:.*--from alice.*--to 10\.0\.0\.10:8080/s);
});
