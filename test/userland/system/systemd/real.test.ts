/** The offline tools of systemd judge the loader: which files it refuses, and which links it makes. */
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Units } from "../../../../src/userland/system/systemd/loader.ts";
import { tempDirectory } from "../../../cli/program.ts";
import { requires } from "../../../support/requires.ts";
import { ETC, machine } from "./lab.ts";

const root = tempDirectory();
const TRUE = "[Service]|Type=oneshot|ExecStart=/bin/true";
const FILES = Object.fromEntries(
  [
    "Type=oneshot|ExecStart=/bin/true",
    "[service]|ExecStart=/bin/true",
    "[Service] # own|ExecStart=/bin/true",
    "[Service]|Type = oneshot|ExecStart = /bin/true ; /bin/true",
    "[Service]|ExecStart=/bin/true ; /bin/true",
    "[Service]|ExecStart=/bin/echo \\; \\|# comment|more",
    "[Service]|Type=oneshot # once|ExecStart=/bin/true|ExecStart=/bin/true",
    "[Service]|ExecStart=/bin/true|ExecStart=|ExecStart=true",
    "[Service]|RemainAfterExit=yes|ExecStop=/bin/true",
    "[Service]|ExecStop=/bin/true",
    ...['ExecStart=/bin/echo "a', 'ExecStart="/bin/echo a', "ExecStart=./x", "ExecStart=-./x"].map(
      (line) => `${TRUE}|${line}`,
    ),
    ...["Restart=always", "Restart=on-failure", "WorkingDirectory=etc", "Colour=red"].map(
      (line) => `${TRUE}|${line}`,
    ),
    `${TRUE}|[Install]|WantedBy=multiuser.target basic.target`,
    `${TRUE}|[Install]|RequiredBy=u1.service|Alias=other.service`,
    `${TRUE}|WantedBy=multi-user.target`,
  ].map((text, i) => [`u${i}.service`, text]),
);

function writeFiles(): void {
  mkdirSync(join(root, ETC), { recursive: true });
  for (const [name, text] of Object.entries(FILES))
    writeFileSync(join(root, ETC, name), `${text.replaceAll("|", "\n")}\n`);
}

test("the loader refuses the same files as systemd-analyze", requires("systemd-analyze"), () => {
  writeFiles();
  const paths = Object.keys(FILES).map((name) => join(root, ETC, name));
  const { stderr } = spawnSync("systemd-analyze", ["verify", "--man=no", ...paths], { encoding: "utf8" });
  const refused = stderr.match(/(?<=^Unit )\S+(?= has a bad unit| failed to load)/gm)!;
  const units = new Units(machine(FILES).host);
  expect(
    Object.keys(FILES)
      .filter((name) => units.find(name)!.badSetting)
      .sort(),
  ).toEqual(refused.sort());
});

test("enable makes the same links as systemctl --root", requires("systemd-analyze"), () => {
  writeFiles();
  const names = Object.keys(FILES).slice(-3);
  const { stderr } = spawnSync("systemctl", ["--root", root, "enable", ...names], { encoding: "utf8" });
  const links = (text: string) =>
    text
      .replaceAll(root, "")
      .match(/^Created.*/gm)!
      .sort();
  expect(links(machine(FILES).run(`systemctl enable ${names.join(" ")} 2>&1`))).toEqual(links(stderr));
});
