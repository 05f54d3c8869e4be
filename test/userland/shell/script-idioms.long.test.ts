/** Idioms of test scripts. The expected output is that of bash 5.2, coreutils 9.1 and socat 1.7.4. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the strings are shell scripts
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const source = "---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1 } }\n---\n";
const run = (script: string) => createLab({ source }).shell("a", script).text;

test.each([
  ["(f() { true; exit; }; trap f EXIT; exit 3); echo $?", "3\n"],
  ["(trap 'false; exit' EXIT; true); echo $?", "0\n"],
  ["(trap 'exit 4' EXIT; false); echo $?", "4\n"],
  ["(trap 'true; exit' ERR; false); echo $?", "0\n"],
  ["exec 3>&1; x=$(echo a >&3); cat <(echo b >&3); cat < <(echo c >&3)", "a\nb\nc\n"],
  ["rm -f ''; echo $?; rm --force none; echo $?; rm -r '' 2>/dev/null; echo $?", "0\n0\n1\n"],
  ["for i in 1 2 3; do echo $(mktemp -u); done | sort -u | wc -l", "3\n"],
  [
    "echo [web-api] [fd::9-fd::1]; x=w-bz; echo ${x//[wb-a]/.} ${x//[!z-a]/.}",
    "[web-api] [fd::9-fd::1]\n.-bz ....\n",
  ],
  [
    "x='a]-^1'; echo ${x//[]^]/.} ${x//[a-]/.} ${x//[[:digit:]-]/.} ${x//[z-a]/.}",
    "a.-.1 .].^1 a].^. a]-^1\n",
  ],
  ["pgrep '[web-api]' 2>/dev/null; echo $?", "2\n"],
  ["(sleep 0.2; touch f) & until [ -e f ]; do :; done; echo ready", "ready\n"],
  ["(sleep 0.2; touch g) & for ((;;n++)); do [ -f g ] && break; done; echo ready", "ready\n"],
  ["while ((SECONDS < 1)); do ((n++)); done; echo $SECONDS", "1\n"],
  ["timeout 0.1 bash -c 'while :; do :; done'; echo $?", "124\n"],
  ["printf '\\na\\n\\nb' > h; head -n -1 h; tail -n 2 h; tail -n 4 h; tail -n +4 h", "\na\n\n\nb\na\n\nbb"],
])("%s", (script, output) => {
  expect(run(script)).toBe(output);
});

test.each(["while ((i++ < 1500)); do :; done", "while read x; do :; done < f"])(
  "%s takes no time",
  (loop) => {
    const [before, after] = run(
      `yes | head -1500 > f; echo $EPOCHREALTIME; ${loop}; echo $EPOCHREALTIME`,
    ).split("\n");
    expect(after).toBe(before);
  },
);

test("socat gives up after connect-timeout", () => {
  expect(
    run("iptables -P INPUT DROP; socat PIPE TCP:127.0.0.1:9,connect-timeout=2.5; echo $? $SECONDS"),
  ).toMatch(/E connecting to AF=2 127.0.0.1:9: Connection timed out\n1 2\n$/);
});
