/** A fix loses no data if another one works. */

import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const fixOf = (from: string, to: string, lines: string[]) =>
  createLab({
    source: `---
profile: docker-29
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { pc: { lan: 10.1.0.9 }, n1: { lan: 10.1.0.11, docker: true } }
---
\`\`\`console
${lines.map((line) => `n1$ ${line}`).join("\n")}
\`\`\`
`,
  }).explain({ from, to }).fix!;

test.each([
  ["whoami", "postgres:16", "5432", "--network-add back app", "lets app reach all of the network back: "],
  [
    "--mount type=volume,dst=/data whoami",
    "whoami",
    "80",
    "--network-add front db",
    "on front then reaches db",
  ],
])("with `%s` calling `%s`, the service without data joins the other", (app, db, port, option, warning) => {
  const { commands, warnings } = fixOf("n1/app", `db:${port}`, [
    "docker swarm init",
    "docker network create -d overlay front; docker network create -d overlay back",
    `docker service create --name app --network front ${app}`,
    "docker service create --name cache --network back whoami",
    `docker service create --name db --network back ${db}`,
  ]);
  expect(commands[0].command).toContain(option);
  expect(warnings.join()).toContain(warning);
  expect(warnings.join()).not.toContain("loses");
});

test.each([
  ["", /^systemctl restart docker,.*docker start shop/],
  ["--rm", /^iptables /],
])("the fix for all of Docker's rules, with `docker run %s`", (option, expected) => {
  const { commands } = fixOf("pc", "n1:8080", [
    `docker run -d ${option} --name shop -p 8080:80 whoami`,
    "iptables -F; iptables -X; iptables -t nat -F; iptables -t nat -X; iptables -P INPUT DROP",
  ]);
  expect(commands.map(({ command }) => command).join()).toMatch(expected);
});

test("the fix for `nft flush ruleset` restarts Docker", () => {
  const { commands } = fixOf("pc", "n1:8080", [
    "update-alternatives --set iptables /usr/sbin/iptables-nft",
    "docker run -d --name shop -p 8080:80 whoami",
    "nft flush ruleset; iptables -P INPUT DROP",
  ]);
  expect(commands[0].command).toBe("systemctl restart docker");
});
