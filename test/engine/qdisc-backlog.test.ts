/** The backlog of a qdisc counts only the packets that still wait. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";

const SOURCE =
  "---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }\n---\n";

test.each([
  "pfifo",
  "fq_codel",
  "netem delay 1ms",
])("a deleted %s takes its packets out of the backlog above it", (child) => {
  const { stdout } = createLab({ source: SOURCE }).shell(
    "a",
    `tc qdisc add dev eth0 root handle 1: tbf rate 10kbit burst 2k limit 100k
    tc qdisc add dev eth0 parent 1:1 ${child}
    ping -q -c 9 -i 0.01 -s 1400 10.1.0.2 >/dev/null & sleep 0.5
    tc -s qdisc show dev eth0 | grep -m 1 backlog; tc qdisc del dev eth0 parent 1:1; tc -s qdisc show dev eth0`,
  );
  expect(stdout.match(/backlog \S+ \S+/g)).toEqual(["backlog 11536b 8p", "backlog 0b 0p"]);
});

test("the drops of fq_codel leave the backlog of the htb above it", () => {
  const lab = createLab({ source: SOURCE });
  const { stdout } = lab.shell(
    "a",
    `tc qdisc add dev eth0 root handle 1: htb default 1
    tc class add dev eth0 parent 1: classid 1:1 htb rate 1mbit
    tc qdisc add dev eth0 parent 1:1 fq_codel
    ping -q -c 200 -i 0.002 -s 1400 10.1.0.2 >/dev/null; sleep 5; tc -s qdisc show dev eth0`,
  );
  expect(stdout).toMatch(/dropped [1-9]/);
  expect(stdout.match(/backlog \S+ \S+/g)).toEqual(["backlog 0b 0p", "backlog 0b 0p"]);
});
