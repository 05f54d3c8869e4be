/** ps, pgrep, pkill and jobs show processes and their command lines as procps 4.0.2 does. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const SOURCE = "---\nsegments:\n  lan: { subnet: 10.0.0.0/24 }\nmachines:\n  m: { lan: 10.0.0.1 }\n---\n";

test("ps selects processes and prints the requested columns", () => {
  const lab = createLab({ source: SOURCE });
  const out = (line: string): string => lab.shell("m", line).stdout;
  expect(out("ps")).toBe(
    "    PID TTY          TIME CMD\n   1500 pts/0    00:00:00 bash\n   1501 pts/0    00:00:00 ps\n",
  );
  out("nc -l -p 99 & sleep 500 & sudo -u nobody sleep 600 & sleep 1");
  expect(out("ps aux")).toMatch(
    /^USER {9}PID %CPU %MEM {4}VSZ {3}RSS TTY {6}STAT START {3}TIME COMMAND\nroot {11}1 {2}0\.0 .*\? {8}Ss .* \/sbin\/init\n/,
  );
  expect(out("ps -ef | grep '[n]c -l'")).toMatch(
    /^root {8}15\d\d {4}1500 {2}0 \d\d:\d\d pts\/0 {4}00:00:00 nc -l -p 99\n$/,
  );
  expect(out("ps -C sleep -o user,stat,etime,args=WORDS")).toBe(
    "USER     STAT     ELAPSED WORDS\nroot     S          00:01 sleep 500\nnobody   S          00:01 sleep 600\n",
  );
  expect(out("ps -p 1 -o comm=; ps -u nobody -o args --no-headers; ps ax | wc -l")).toBe(
    "systemd\nsleep 600\n8\n",
  );
  expect(lab.shell("m", "ps -eo foo")).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/^error: unknown user-defined format specifier "foo"\n\nUsage:/),
  });
});

test("pgrep, pkill and jobs match program names and command lines", () => {
  const lab = createLab({ source: SOURCE });
  const out = (line: string): string => lab.shell("m", line).stdout;
  expect(out("sleep 500 & sleep 600 & jobs")).toBe(
    "[1]-  Running                 sleep 500 &\n[2]+  Running                 sleep 600 &\n",
  );
  expect(out("pgrep -a sleep | cut -d' ' -f2-; pgrep -c sleep; pgrep -l -f 'sleep 6' | cut -d' ' -f2")).toBe(
    "sleep 500\nsleep 600\n2\nsleep\n",
  );
  expect(
    out('[ "$(pgrep -n sleep)" = $! ] && echo same; pkill -f "sleep 5"; sleep .1; jobs; pidof sleep | wc -w'),
  ).toBe("same\n[2]+  Running                 sleep 600 &\n1\n");
});
