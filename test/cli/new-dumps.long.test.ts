/** `meshwire new --from` with dumps and captures of a real kernel. Each fix that is expected here also worked there. */
import { cpSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, expect, test } from "vitest";
import { meshwire, tempDirectory } from "./program.ts";

const TRUTH = fileURLToPath(new URL("../truth/", import.meta.url));
const SAME_PLACE = "In the lab, it fails at the same place.";
const directories: string[] = [];
afterAll(() => {
  for (const directory of directories) rmSync(directory, { recursive: true, force: true });
});

/** Copies recordings without the files `omitted`, and runs `new` on them. */
function labOf(paths: readonly string[], omitted: readonly string[] = []) {
  const directory = tempDirectory();
  directories.push(directory);
  for (const path of paths) cpSync(join(TRUTH, path), join(directory, "in"), { recursive: true });
  for (const name of omitted) rmSync(join(directory, "in", name));
  const run = (...args: string[]) => {
    const { status, stdout, stderr } = meshwire(directory, args);
    return { status, text: `${stdout}${stderr}`.replace(/\s+/g, " ") };
  };
  return {
    run,
    created: run("new", "lab.md", "--from", "in"),
    read: () => readFileSync(join(directory, "lab.md"), "utf8"),
  };
}

test("a router without a dump becomes a NAT gateway, and a pass through it is undecided", () => {
  const { run, created, read } = labOf(["incidents/nat-firewall"], ["r.dump"]);
  expect(created.text).toContain("c-gateway: it translates 192.168.1.10 to 203.0.113.1");
  expect(created.text).toContain(`the request ends in s. ${SAME_PLACE}`);
  expect(read()).toContain("c$ nc -z -w 5 203.0.113.9 8080");
  expect(run("explain", "lab.md", "--from", "c", "--to", "203.0.113.9:8080").text).toMatch(
    /Verified fix .* s\$ iptables -I INPUT 1 -s 203.0.113.1 /,
  );
  for (const [from, command] of [
    ["c", "ping -c 1 203.0.113.9"],
    ["s", "nc -z -w 1 203.0.113.1 22"],
  ])
    expect(run("explain", "lab.md", "--from", from, command)).toEqual({
      status: 2,
      text: expect.stringContaining("c-gateway stands in for"),
    });
  expect(run("check", "lab.md", "--from", "s", "--to", "203.0.113.9:8080").status).toBe(0);
  expect(run("stitch", "in/c.pcap.gz", "in/s.pcap.gz").text).toMatch(/ npx meshwire new lab.md --from in $/);
});

test("a path is decided if all its machines have dumps", () => {
  const { run, created } = labOf(["incidents/filtered-lan"], ["c.pcap.gz", "s.pcap.gz"]);
  expect(created.text).toContain("Imported: c, s. To check");
  for (const input of ["lab.md", "in"])
    expect(run("check", input, "--from", "c", "--to", "10.1.0.11:8080").status).toBe(0);
});

test("a router between dumps stays a guess, even without conntrack", () => {
  const { run } = labOf(["incidents/tunnel-mtu"], ["c.pcap.gz", "s.pcap.gz"]);
  for (const input of ["lab.md", "in"])
    expect(run("check", input, "--from", "c", "--to", "10.2.0.10:8080").status).toBe(2);
});

test("a loss within one subnet becomes a filter", () => {
  const { run, created } = labOf(["incidents/filtered-lan"]);
  expect(created.text).toContain("s-filter: it drops 8080/tcp from 10.1.0.10 to 10.1.0.11");
  expect(created.text).toContain(SAME_PLACE);
  expect(run("explain", "lab.md", "--from", "c", "ping -c 1 10.1.0.11").status).toBe(2);
});

test("a narrow link is repaired on the real machines, and no payload enters the lab", () => {
  const { run, created, read } = labOf(["incidents/tunnel-mtu"]);
  expect(created.text).toContain(`the reply ends after leaving s. ${SAME_PLACE}`);
  expect(read()).not.toMatch(/SECRETPAYLOAD|\/big/);
  expect(
    run("explain", "lab.md", "--from", "c", "curl -m 10 -o /dev/null 10.9.0.2:8080/data?size=20000").text,
  ).toMatch(/Verified fix .* c\$ ip link set eth0 mtu 1280 s\$ ip link set eth0 mtu 1280/);
});

test("a router that drops VXLAN gets that rule", () => {
  const { created } = labOf(["stitch/node-firewall/dumps", "stitch/site-drop"]);
  expect(created.text).toContain("gap: it drops 4789/udp from 10.1.0.10 to 10.2.0.10");
  expect(created.text).toContain(`8080 (unanswered): the request ends after leaving n1. ${SAME_PLACE}`);
});

test("captures without a dump are an error", () => {
  expect(labOf(["stitch/site-drop"]).created).toEqual({
    status: 2,
    text: expect.stringContaining("in has captures, but no dump"),
  });
});
