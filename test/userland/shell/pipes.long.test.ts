/** Pipeline stages run concurrently (pipe(7)), and programs buffer their output to a pipe (stdio). */

import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createLab } from "../../../src/index.ts";
import { INFINITE_FILE_BYTES } from "../../../src/userland/command/limits.ts";
import { Stdio } from "../../../src/userland/command/stdio.ts";

const SOURCE = `---
seed: 1
segments:
  lan: { subnet: 192.168.200.0/24, latency: 200us }
machines:
  a: { lan: 192.168.200.1 }
  b: { lan: 192.168.200.2 }
---
`;

const lab = () => createLab({ source: SOURCE, seed: 1 });
const text = (live: ReturnType<typeof lab>, command: string, machine = "a"): string =>
  live.shell(machine, command).stdout;

describe("a reader that exits terminates the writer", () => {
  test.each([
    ["yes | head -2", "y\ny\n", "141 0"],
    ["yes 'a b' | grep -m1 b", "a b\n", "141 0"],
    ["while true; do echo z; done | sed 2q", "z\nz\n", "141 0"],
    ["while :; do echo 1 2; done | awk '{ print $2; exit }'", "2\n", "141 0"],
    ["ping 192.168.200.2 | grep -m1 -o time", "time\n", "141 0"],
    ["yes 7 | awk '{ print; exit $1 - 3 } END { print NR }'", "7\n1\n", "141 4"],
    ["seq 3 | awk 'NR == 2 { exit } END { exit NR + 1 }'", "", "0 3"],
    ["yes | tee copy | head -c 3", "y\ny", "141 141 0"],
    ["seq 100000 | true", "", "141 0"],
    ["seq 3 | head -1", "1\n", "0 0"],
  ])("%s", (command, printed, statuses) => {
    expect(text(lab(), `${command}; echo \${PIPESTATUS[@]}`)).toBe(`${printed}${statuses}\n`);
  });

  test.each([
    "tr -dc a-z </dev/urandom | head -c 16",
    "cat /dev/urandom | tr -dc 0-9 | fold -w 16 | head -n 1 | tr -d '\\n'",
    "base64 /dev/urandom | head -c 16",
    "base64 -w0 < /dev/urandom | head -c 16",
  ])("an infinite file is read only as far as needed: %s", (command) => {
    const print = vi.spyOn(Stdio.prototype, "print");
    onTestFinished(() => print.mockRestore());
    expect(text(lab(), command)).toHaveLength(16);
    // All 64 MiB of such a file would give several megabytes of output. `cat` passes it on without reading it.
    const printed = print.mock.calls.reduce(
      (sum, [{ length }]) => sum + (length === INFINITE_FILE_BYTES ? 0 : length),
      0,
    );
    expect(printed).toBeGreaterThan(16);
    expect(printed).toBeLessThan(1_000_000);
  });

  test("base64 and fold print the same output for a pipe and a file", () => {
    const live = lab();
    text(live, "seq 300 | sed 's/$/é/' | tr -d '\\n' > f");
    for (const command of ["base64", "base64 -w0", "fold -w 7", "fold -sw 50", "fold -5"])
      expect(text(live, `cat f | ${command}`)).toBe(text(live, `${command} f`));
  });

  test("pipefail reports the SIGPIPE", () => {
    expect(lab().shell("a", "set -o pipefail; yes | head -1 > /dev/null").status).toBe(141);
  });
});

describe("data is readable as soon as it is written", () => {
  test("a reader sees lines as they are written", () => {
    const printed = text(
      lab(),
      "{ date +%s; sleep 3; date +%s; } | while read then; do echo $(( $(date +%s) - then )); done",
    );
    expect(printed).toBe("0\n0\n");
  });

  test("a pipeline ends when all its stages have ended", () => {
    expect(text(lab(), "S=$(date +%s); { sleep 2; } | true; echo $(( $(date +%s) - S ))")).toBe("2\n");
  });

  test("a background command keeps the pipe open", () => {
    expect(text(lab(), "{ { sleep 2; echo late; } & echo early; } | cat")).toBe("early\nlate\n");
  });

  test("nc streams its input and output", () => {
    const live = lab();
    live.shell("b", "nc -l -p 9000 | while read word; do echo $word $(date +%S); done > heard &");
    live.shell("a", "{ echo one; sleep 2; echo two; } | nc -N 192.168.200.2 9000");
    expect(text(live, "sleep 1; cat heard", "b")).toBe("one 00\ntwo 02\n");
  });
});

describe("programs that run until they are signalled", () => {
  test("ping prints its statistics on SIGINT but not on SIGTERM", () => {
    const last = (signal: string) => text(lab(), `timeout -s ${signal} 3 ping 192.168.200.2 | tail -1`);
    expect(last("INT")).toMatch(/^rtt min\/avg\/max\/mdev = /);
    expect(last("TERM")).toMatch(/^64 bytes from .* icmp_seq=3 /);
  });

  test("tcpdump flushes its output when it is terminated", () => {
    const live = lab();
    live.shell(
      "a",
      "ping -i 0.1 192.168.200.2 > /dev/null & tcpdump -ni eth0 icmp 2> told | grep -c reply > count &",
    );
    live.shell("a", "sleep 1; pkill tcpdump; sleep 0.1");
    expect(Number(text(live, "cat count"))).toBeGreaterThan(8);
    expect(text(live, "tail -n 3 told | cut -d' ' -f2-")).toMatch(
      /^packets captured\npackets received by filter\npackets dropped by kernel\n$/,
    );
  });
});

describe("stdio buffers 4096 bytes", () => {
  const PING = "ping -i 0.1 192.168.200.2 > /dev/null & ";

  test("tcpdump is line buffered with -l and block buffered without", () => {
    const at = (options: string, before = ""): number =>
      Number(
        text(
          lab(),
          `${PING} S=$(date +%s); ${before} tcpdump ${options} -n 2>/dev/null | head -1 > /dev/null; echo $(( $(date +%s) - S ))`,
        ),
      );
    expect(at("-l")).toBe(0);
    expect(at("", "stdbuf -oL")).toBe(0);
    expect(at("", "stdbuf -i0 --output=0")).toBe(0);
    expect(at("", "stdbuf -e 0")).toBeGreaterThan(2);
    expect(at("")).toBeGreaterThan(2);
  });

  test.each([
    ["grep time", false],
    ["grep --line-buffered time", true],
    ["stdbuf -oL grep time", true],
    ["sed -u p", true],
    ["cut -c 1-3", false],
    ["cat", true],
  ])("%s forwards each line immediately: %s", (middle, atOnce) => {
    const printed = text(
      lab(),
      `ping -c 9 192.168.200.2 | ${middle} | { read line; date +%S; cat > /dev/null; }`,
    );
    expect(printed).toBe(atOnce ? "00\n" : "08\n");
  });
});

describe("process substitution", () => {
  test.each([
    ["echo foo > >(sed 's/^/to /')", "to foo\n"],
    ["seq 3 | tee >(head -1) > /dev/null", "1\n"],
    ["ls none 2> >(cut -c1-3)", "ls:\n"],
    ["yes > >(head -2); echo $?", "y\ny\n141\n"],
    ["f() { cat $1; echo $1; }; f <(echo a); f <(echo b)", "a\n/dev/fd/63\nb\n/dev/fd/63\n"],
    ["echo a | tee /dev/fd/7 2>&1 > /dev/null", "tee: /dev/fd/7: No such file or directory\n"],
    ["echo >(true) <(true)", "/dev/fd/63 /dev/fd/62\n"],
    ["seq 2 | { tee >(cat) >(cat); }", "1\n2\n1\n2\n1\n2\n"],
    ["while read n; do echo $n; break; done < <(yes 7)", "7\n"],
    ["bash -c 'exec > >(tr a b); echo ab'; echo c", "bb\nc\n"],
  ])("%s", (command, printed) => {
    expect(text(lab(), command)).toBe(printed);
  });

  test("a redirection from <(…) is streamed", () => {
    const command =
      "while read then; do echo $(( $(date +%s) - then )); done < <(date +%s; sleep 3; date +%s)";
    expect(text(lab(), command)).toBe("0\n0\n");
  });

  test("the shell does not wait for a slow reader", () => {
    const live = lab();
    expect(text(live, "S=$(date +%s); echo x > >(sleep 5; cat); echo $(( $(date +%s) - S ))")).toBe("0\n");
    expect(text(live, "sleep 6")).toBe("x\n");
  });

  test("commands that are not modelled are reported", () => {
    expect(() => lab().shell("a", "cat < <(perl)")).toThrow("not modelled: the command perl");
    expect(() => lab().shell("a", "echo > >(perl)")).toThrow("not modelled: the command perl");
  });
});

describe("exec with only redirections", () => {
  test("redirections in a script end with the script", () => {
    const live = lab();
    expect(text(live, "bash -c 'exec > log; echo in'; echo out; cat log")).toBe("out\nin\n");
  });

  test("redirections at a prompt last until exit", () => {
    const live = lab();
    live.shell("a", "exec > log");
    expect(text(live, "echo x")).toBe("");
    live.shell("a", "exit");
    expect(text(live, "cat log")).toBe("x\n");
  });
});
