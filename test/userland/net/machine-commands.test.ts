/** Tests the hostname and date commands. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const lab = createLab({
  source:
    "---\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { lan: 10.0.0.1, docker: true } }\n---\n",
});
const a = (command: string): string => lab.shell("a", command).text;

test("hostname shows and sets the name and lists addresses", () => {
  expect(a("hostname; hostname -f; hostname -I")).toBe("a\na\n10.0.0.1 172.17.0.1 \n");
  a("docker run -d --name cc busybox sleep 1000");
  expect(a("docker exec cc hostname -i")).toBe("172.17.0.2\n");
  expect(a("hostname b.c.d; hostname; hostname -s; hostname -d; uname -n; hostname a")).toBe(
    "b.c.d\nb\nc.d\nb.c.d\n",
  );
  expect(a("hostname a_b; docker exec cc hostname x; hostname")).toBe(
    "hostname: the specified hostname is invalid\nhostname: sethostname: Operation not permitted\na\n",
  );
  expect(() => a("hostnamectl")).toThrow("not modelled: hostnamectl");
});

test.each([
  ["-d @1795233600", "Sat Nov 21 04:00:00 UTC 2026"],
  ["-u -d '2026-11-21 10:00 2 hours ago' +%F_%T", "2026-11-21_08:00:00"],
  ["-d '2026-12-31 +2 days' '+%j %a %-d %R %D %I %p'", "002 Sat 2 00:00 01/02/27 12 AM"],
  ["-d 2026-11-21T04:00:10Z -Iseconds", "2026-11-21T04:00:10+00:00"],
  ["-d 'first monday' +%F", "2026-11-23"],
  ["-d 'third saturday' +%F", "2026-12-12"],
  ["-d 'last month' +%F", "2026-10-21"],
  ["-d @1795233600 -R", "Sat, 21 Nov 2026 04:00:00 +0000"],
])("date %s", (args, text) => {
  expect(a(`date ${args}`)).toBe(`${text}\n`);
});

test("date uses the lab's clock", () => {
  expect(a("echo $(($(date +%s) - $(date -d '1 hour ago' +%s)))")).toBe("3600\n");
  expect(() => a("date -d '10:00 CEST'")).toThrow("not modelled: date -d");
});
