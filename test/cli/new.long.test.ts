/** Tests `meshwire new` and its template. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readCapture } from "../../src/engine/pcap/read-capture.ts";
import { meshwire } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();

test("the new lab file runs and passes", async () => {
  const made = await meshwire(directory, ["new", "my lab.md"]);
  expect(made).toMatchObject({ status: 0, stderr: "" });
  expect(made.stdout).toContain("npx meshwire run 'my lab.md'");
  const lines = readFileSync(join(directory, "my lab.md"), "utf8").split("\n");
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  const { status, stdout } = await meshwire(directory, ["run", "my lab.md"]);
  expect(stdout).toMatch(/8 commands, 6 checked, all as expected/);
  expect(status).toBe(0);
});

test.each(["swarm", "sites"])("the capture of the template %s starts with the request", async (template) => {
  await meshwire(directory, ["new", `first-${template}.md`, "--template", template]);
  await meshwire(directory, ["run", `first-${template}.md`, "--captures", template]);
  const { frames, interfaces } = readCapture(readFileSync(join(directory, template, "run/path.pcapng")));
  expect(interfaces[frames[0].interfaceId].name).toBe("client/host/eth0");
});

test("the template of two sites runs and passes", async () => {
  await meshwire(directory, ["new", "sites.md", "--template", "sites"]);
  expect(readFileSync(join(directory, "sites.md"), "utf8")).not.toMatch(/.{81}/);
  const result = await meshwire(directory, ["run", "sites.md", "--quiet"]);
  expect(result).toMatchObject({ status: 0, stderr: "" });
});

test("an existing file is not overwritten", async () => {
  await meshwire(directory, ["new", "twice.md"]);
  const before = readFileSync(join(directory, "twice.md"), "utf8");
  expect(before).toContain("# twice\n");
  expect(await meshwire(directory, ["new", "twice.md"])).toEqual({
    status: 2,
    stdout: "",
    stderr: "meshwire: twice.md already exists; choose another name\n",
  });
  expect(readFileSync(join(directory, "twice.md"), "utf8")).toBe(before);
  expect((await meshwire(directory, ["new", "nosuch/lab.md"])).stderr).toBe(
    "meshwire: nosuch/lab.md: No such file or directory\n",
  );
});
