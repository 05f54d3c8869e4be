/** Tests the options that change only the output, or the use of the CPU. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const SOURCE = "```console\nhost$ iperf3 -s -D\n```\n";

test("iperf3 starts each line with the time and the title", () => {
  const lab = createLab({ source: SOURCE });
  const client = "iperf3 -c 127.0.0.1 -n 1K -Z -A 0,1 --forceflush -T run1";
  const lines = lab.shell("host", `${client} --timestamps='%Y '`).stdout.trimEnd().split("\n");
  expect(lines.filter((line) => !/^\d{4} run1: {2}/.test(line))).toEqual([]);
  expect(lines.at(-1)).toMatch(/run1: {2}iperf Done\.$/);
  expect(JSON.parse(lab.shell("host", `${client} -J`).stdout).title).toBe("run1");
  expect(lab.shell("host", "iperf3 -s -Z").stderr).toContain("client only");
});

test.each(["bridge -c link", "add-apt-repository -y universe"])("%s succeeds", (command) => {
  expect(createLab({ source: SOURCE }).shell("host", command).status).toBe(0);
});

test("the server of iperf3 survives a client of another protocol", () => {
  const lab = createLab({ source: SOURCE });
  expect(lab.shell("host", "curl -s -m 2 127.0.0.1:5201/a-long-enough-path").status).not.toBe(0);
  expect(lab.shell("host", "iperf3 -c 127.0.0.1 -n 1K").status).toBe(0);
});

test.each(["add h type bridge", "show he"])("`ip link %s` asks for help, and names no device", (words) => {
  expect(() => createLab({ source: SOURCE }).shell("host", `ip link ${words}`)).toThrow("not modelled");
});
