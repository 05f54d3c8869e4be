/** The backlog of a qdisc counts only the packets that still wait. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";

test("the drops of fq_codel leave the backlog of the htb above it", () => {
  const lab = createLab({
    source:
      "---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }\n---\n",
  });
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
