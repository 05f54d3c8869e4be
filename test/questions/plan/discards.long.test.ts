/** A plan that deletes volumes, from its answer to the end of its script. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { meshwire } from "../../cli/in-process.ts";
import { tempDirectory } from "../../cli/program.ts";
import { expectRepaired, starter } from "../../repair/plan/scripts.ts";
import { requires } from "../../support/requires.ts";

const labOf = (more = ""): string => `---
segments:
  east: { subnet: 10.1.0.0/24 }
  west: { subnet: 10.2.0.0/24 }
  wan: { subnet: 10.3.0.0/24, mtu: 1400 }
machines:
  re: { east: 10.1.0.1, wan: 10.3.0.1, forward: true, gateway: 10.3.0.2, owner: provider }
  rw: { west: 10.2.0.1, wan: 10.3.0.2, forward: true, gateway: 10.3.0.1, owner: provider }
  a1: { east: 10.1.0.11, docker: true }
  b1: { west: 10.2.0.11, docker: true }
---
~~~console
${more}a1$ docker swarm init >/dev/null; docker swarm join-token -q worker
<token>
b1$ docker swarm join --token <token> 10.1.0.11:2377
a1$ docker network create -d overlay back
a1$ docker service create -d --name web --mode global --network back -p 80:80 --mount dst=/uploads whoami
a1$ docker service create -d --name cache --network back redis:7; sleep 10
~~~
`;

test("the answer starts with the loss, and blames no interface that has the MTU of its path", async () => {
  const directory = tempDirectory();
  writeFileSync(
    join(directory, "a.md"),
    labOf("a1$ ip link set eth0 mtu 1400\nb1$ ip link set eth0 mtu 1400\n"),
  );
  const { stdout } = await meshwire(directory, ["check", "a.md"]);
  expect(stdout).toMatch(
    /deletes the data of web and cache.*redis-cli --rdb.*MESHWIRE_DISCARD=web,cache\n\nWhy/s,
  );
  expect(stdout).not.toMatch(/but\s+1400\s+suits/);
});

test("the script logs in only once each service is named", requires("coreutils"), async () => {
  const started = starter(labOf())();
  const { operator, script } = started;
  let calls = 0;
  operator.afterCall = () => {
    calls++;
    return false;
  };
  const run = (names: string) => {
    operator.script = `MESHWIRE_DISCARD='${names}'\n${script}`;
    return operator.run(0);
  };
  for (const names of ["", "web", "web,cach"])
    expect(await run(names)).toEqual({
      status: 1,
      text: expect.stringContaining("MESHWIRE_DISCARD=web,cache"),
    });
  expect(calls).toBe(0);
  expect(await run("cache web")).toMatchObject({ status: 0 });
  await expectRepaired(started);
});
