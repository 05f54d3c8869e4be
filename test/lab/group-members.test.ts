/** A security group that filters between its members. */
import { expect, test } from "vitest";
import { createLab, ip, udp } from "../../src/index.ts";

function group(members: "open" | "filtered" | undefined) {
  const open = { "80/tcp": ["b@10.0.0.10", "far@10.0.0.10"], "53/udp": "b" };
  const lab = createLab({
    topology: {
      segments: {
        vpc: { subnet: "10.0.0.0/24" },
        other: { subnet: "10.0.1.0/24" },
        net: { subnet: "203.0.113.0/24" },
      },
      machines: {
        sg: {
          vpc: "10.0.0.1",
          other: "10.0.1.1",
          net: "203.0.113.1",
          nat: { like: "aws-sg", tcp: "350s", members, open },
        },
        a: { vpc: "10.0.0.10" },
        b: { vpc: "10.0.0.11" },
        c: { vpc: "10.0.0.12" },
        far: { other: "10.0.1.13" },
      },
    },
  });
  for (const name of ["b", "far"]) lab.shell(name, "whoami --port 80 & whoami --port 81 &");
  const status = (from: string, target: string) => lab.shell(from, `curl -s -m 2 ${target}`).status;
  return { lab, status };
}

test("admits only replies and open ports, from their sources, in and between inside segments", () => {
  const requests = ["a b", "a far", "c b", "c far", "a b:81"].map((one) => one.split(" "));
  const statuses = ({ status }: ReturnType<typeof group>) => requests.map(([from, to]) => status(from, to));
  expect(statuses(group("filtered"))).toEqual([0, 0, 28, 28, 28]);
  expect(statuses(group(undefined))).toEqual([0, 0, 0, 0, 0]);
});

test("set changes the filter, which drops before the receiver's NIC", () => {
  const { lab, status } = group("open");
  lab.shell("lab", "set sg members=filtered");
  lab.shell("b", "tcpdump -ni eth0 tcp >seen 2>/dev/null &");
  expect(status("c", "b")).toBe(28);
  expect(lab.shell("b", "kill %3; wait %3; grep -c Flags seen").stdout).toBe("0\n");
  lab.shell("lab", "set sg open=80/tcp:b@10.0.0.12");
  expect([status("c", "b"), status("a", "b")]).toEqual([0, 28]);
  lab.shell("lab", "set sg members=open");
  expect(status("a", "b:81")).toBe(0);
});

test("a datagram that is dropped still opens its sender for the opposite direction", () => {
  const { lab } = group("filtered");
  const send = (from: string, dst: string) =>
    lab.at(from).send(ip({ dst }, udp({ sport: 7946, dport: 7946 }))).fate;
  expect(send("a", "10.0.0.12")).toMatchObject({ machine: "sg", reason: "NAT_NO_MAPPING" });
  expect(send("c", "10.0.0.10")).toMatchObject({ machine: "a" });
});

test("passes the ICMP errors of a member's own packets", () => {
  const { lab } = group("filtered");
  expect(lab.shell("c", "dig +tries=1 @10.0.0.11 name").stdout).toContain("connection refused");
  expect(lab.shell("c", "ping -c 1 -W 1 b").status).toBe(1);
});

test("forgets an idle connection", () => {
  const { lab } = group("filtered");
  const after = (seconds: number) =>
    lab.shell("a", `(sleep ${seconds}; printf 'GET / HTTP/1.0\\r\\n\\r\\n'; sleep 2) | timeout 355 nc b 80`)
      .stdout;
  expect([after(349), after(351)].map((text) => text.includes("Hostname"))).toEqual([true, false]);
});
