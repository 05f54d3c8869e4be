/** Commands see the files and directories beside a lab. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";

const files = {
  "etc/iptables/rules.v4": "rules\n",
  "etc/app/.hidden": "hidden\n",
  "etc/app/a.conf": "a\n",
  "top.conf": "top\n",
  "marked.conf": "\ufeffkey = 1\n",
};
const newLab = () =>
  createLab({
    topology: { segments: { lan: { subnet: "10.0.0.0/24" } }, machines: { a: { lan: "10.0.0.2" } } },
    files,
  });

test.each([
  ["cp -r etc/. /etc/; cat /etc/iptables/rules.v4 /etc/app/.hidden", "rules hidden"],
  ["cp -r etc/* /etc; cat /etc/app/a.conf", "a"],
  ["cp -r . /srv/all; cat /srv/all/top.conf /srv/all/etc/app/a.conf", "top a"],
  ["cd /tmp; cp -a /root/etc copy; ls -A copy/app", ".hidden a.conf"],
  ["touch own; ls", "etc own"],
  ["touch etc/app/b.conf; ls etc/app", "a.conf b.conf"],
  ["find etc -type f | sort", "etc/app/.hidden etc/app/a.conf etc/iptables/rules.v4"],
  ["echo t*.conf etc/*/*.conf etc/*/", "top.conf etc/app/a.conf etc/app/ etc/iptables/"],
  ["cd etc; echo */r*", "iptables/rules.v4"],
  ["shopt -s globstar; echo **/*.v4", "etc/iptables/rules.v4"],
  ["tar cf /tmp/t etc/iptables; tar tf /tmp/t", "etc/iptables/ etc/iptables/rules.v4"],
  ["rm etc/app/a.conf; ls -A etc/app", ".hidden"],
  ["mv etc /srv/e; ls /srv/e; test -e etc || echo gone", "app iptables gone"],
  ["rm -r etc; mkdir etc; find etc", "etc"],
])("`%s` prints %j", (command, expected) => {
  const { stdout, stderr } = newLab().shell("a", command);
  expect([stdout.trim().split(/\s+/).join(" "), stderr]).toEqual([expected, ""]);
});

test("a file that loses its byte order mark gets a note", () => {
  const lab = newLab();
  lab.shell("a", "cat top.conf");
  expect(lab.notes).toEqual([]);
  expect(lab.shell("a", "cat marked.conf").stdout).toBe("key = 1\n");
  expect(lab.notes).toEqual([expect.stringContaining("marked.conf has a byte order mark")]);
});
