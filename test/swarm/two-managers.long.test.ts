/** Two managers: when one is down there is no leader, and nodes report their changes later. */
import { expect, it } from "vitest";
import { managerLab } from "./manager-lab.ts";

it("a network can be removed after its containers left it while there was no leader", () => {
  const lab = managerLab(2, 1);
  const sh = (machine: string, command: string): string => {
    const { stdout, stderr } = lab.shell(machine, command);
    return stdout + stderr;
  };
  sh("m1", "docker network create -d overlay --attachable att");
  for (const node of ["m1", "w1"]) sh(node, "docker run -d --name box --network att alpine sleep 1d");
  sh("lab", "crash m2");
  sh("lab", "wait 30s");
  for (const node of ["m1", "w1"]) expect(sh(node, "docker rm -f box")).toBe("box\n");
  sh("lab", "boot m2");
  sh("lab", "wait 60s");
  expect(sh("m1", "docker network rm att")).toBe("att\n");
});

it("a container's address is released even if it left under a leader without quorum", () => {
  const lab = managerLab(3);
  lab.shell("m1", "docker network create -d overlay --attachable att");
  lab.shell("m1", "docker run -d --name box --network att alpine sleep 1d");
  lab.shell("lab", "partition m1 | m2,m3");
  lab.shell("m1", "docker rm -f box; sleep 40");
  for (const machine of ["m1", "m2", "m3"]) lab.shell("lab", `heal lan ${machine}`);
  expect(lab.shell("m2", "sleep 90; docker network rm att").stdout).toBe("att\n");
});

it("docker info ends with a warning about two managers", () => {
  const lab = managerLab(2);
  const lines = lab.shell("m1", "docker info 2>&1").stdout.trimEnd().split("\n");
  expect(lines.at(-4)).toMatch(/^WARNING: Running Swarm in a two-manager configuration/);
  expect(lab.shell("m1", "docker info -f '{{len .Warnings}}'").stdout).toBe("1\n");
});
