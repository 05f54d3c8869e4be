/** `meshwire new --from` with dumps and captures of a real kernel. */
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { gunzipSync, gzipSync } from "node:zlib";
import { afterAll, expect, test } from "vitest";
import { meshwire } from "../cli/in-process.ts";
import { tempDirectory } from "../cli/program.ts";

const TRUTH = fileURLToPath(new URL("../truth/", import.meta.url));
const SAME_PLACE = "In the lab, it fails at the same place.";
const directories: string[] = [];
afterAll(() => {
  for (const directory of directories) rmSync(directory, { recursive: true, force: true });
});

/** Copies recordings without the files `omitted`, and runs `new` on them. `edit` changes them, and returns more options. */
async function labOf(
  paths: readonly string[],
  omitted: readonly string[] = [],
  edit = (_in: string): string[] => [],
) {
  const directory = tempDirectory();
  directories.push(directory);
  for (const path of paths) cpSync(join(TRUTH, path), join(directory, "in"), { recursive: true });
  for (const name of omitted) rmSync(join(directory, "in", name));
  const run = async (...args: string[]) => {
    const { status, stdout, stderr } = await meshwire(directory, args);
    return { status, text: `${stdout}${stderr}`.replace(/\s+/g, " ") };
  };
  const created = await run("new", "lab.md", "--from", "in", ...edit(join(directory, "in")));
  return {
    run,
    created,
    /** Runs the `explain` command that `new` suggests. */
    explain: () => run("explain", "lab.md", "--from", "cli", /--from cli '([^']*)'/.exec(created.text)![1]),
    read: () => readFileSync(join(directory, "lab.md"), "utf8"),
  };
}

test("a router without a dump becomes a NAT gateway, and a pass through it is undecided", async () => {
  const { run, created, read } = await labOf(["incidents/nat-firewall"], ["r.dump"]);
  expect(created.text).toContain("c-gateway: it translates 192.168.1.10 to 203.0.113.1");
  expect(created.text).toContain(`the request ends in s. ${SAME_PLACE}`);
  expect(read()).toContain('--data-binary @- "http://203.0.113.9:8080/data?size=20000"');
  expect((await run("explain", "lab.md", "--from", "c", "--to", "203.0.113.9:8080")).text).toMatch(
    /Cause: firewall on s .* No fix without a cost: .* also admits 203.0.113.1,/,
  );
  const diagnosis = async (name: string) =>
    /Cause.*No fix.* it opens/.exec(
      (await run(name, "lab.md", "--from", "c", "--to", "203.0.113.9:8080")).text,
    )![0];
  expect(await diagnosis("check")).toBe(await diagnosis("explain"));
  for (const [from, command] of [
    ["c", "ping -c 1 203.0.113.9"],
    ["s", "nc -z -w 1 203.0.113.1 22"],
  ])
    expect(await run("explain", "lab.md", "--from", from, command)).toEqual({
      status: 2,
      text: expect.stringContaining("c-gateway stands in for"),
    });
  expect((await run("check", "lab.md", "--from", "s", "--to", "203.0.113.9:8080")).status).toBe(0);
  expect((await run("stitch", "in/c.pcap.gz", "in/s.pcap.gz")).text).toMatch(
    / npx meshwire new lab.md --from in $/,
  );
});

test("a path is decided if all its machines have dumps", async () => {
  const { run, created } = await labOf(["incidents/filtered-lan"], ["c.pcap.gz", "s.pcap.gz"]);
  expect(created.text).toContain("Imported: c, s. To check");
  for (const input of ["lab.md", "in"])
    expect((await run("check", input, "--from", "c", "--to", "10.1.0.11:8080")).status).toBe(0);
});

test("a router between dumps stays a guess, even without conntrack", async () => {
  const { run } = await labOf(["incidents/tunnel-mtu"], ["c.pcap.gz", "s.pcap.gz"]);
  for (const input of ["lab.md", "in"])
    expect((await run("check", input, "--from", "c", "--to", "10.2.0.10:8080")).status).toBe(2);
});

test("a loss within one subnet becomes a filter", async () => {
  const { run, created } = await labOf(["incidents/filtered-lan"]);
  expect(created.text).toContain("s-filter: it drops 8080/tcp from 10.1.0.10 to 10.1.0.11");
  expect(created.text).toContain(SAME_PLACE);
  expect((await run("explain", "lab.md", "--from", "c", "ping -c 1 10.1.0.11")).status).toBe(2);
});

/** Returns an edit that keeps some frames of the server's capture. They have Linux cooked headers of version 2. */
const keeping =
  (isKept: (frame: Buffer, index: number) => boolean, ...options: string[]) =>
  (directory: string): string[] => {
    const path = join(directory, "s.pcap.gz");
    const bytes = gunzipSync(readFileSync(path));
    const records: Buffer[] = [];
    for (let at = 24; at < bytes.length; at += records.at(-1)!.length)
      records.push(bytes.subarray(at, at + 16 + bytes.readUInt32LE(at + 8)));
    const kept = records.filter((record, i) => isKept(record.subarray(16), i));
    writeFileSync(path, gzipSync(Buffer.concat([bytes.subarray(0, 24), ...kept])));
    return options;
  };
const isArp = (frame: Buffer): boolean => frame.readUInt16BE(0) === 0x806;
const isIcmp = (frame: Buffer): boolean => !isArp(frame) && frame[29] === 1;

test.each([
  ["empty", keeping(() => false)],
  ["stopped early", keeping((_, i) => i < 6)],
  ["started late", keeping((frame, i) => i >= 34 && isIcmp(frame))],
  ["filtered", keeping(isIcmp)],
  ["filtered with ARP", keeping((frame) => isArp(frame) || isIcmp(frame))],
])("a capture that was %s invents no firewall", async (_, edit) => {
  const { created, read } = await labOf(["incidents/nat-firewall"], [], edit);
  expect(created.text).toContain("The capture of s is no evidence");
  expect(created.text).toContain(SAME_PLACE);
  expect(read()).not.toContain("-j DROP");
});

test("--unfiltered makes a capture evidence", async () => {
  const textOf = async (...options: string[]) =>
    (await labOf(["incidents/filtered-lan"], [], keeping(isIcmp, ...options))).created.text;
  expect(await textOf()).toContain("add --unfiltered. The lab does not reproduce this");
  expect(await textOf("--unfiltered")).toContain("s-filter: it drops 8080/tcp");
});

test("a narrow link is repaired on the real machines, and no payload enters the lab", async () => {
  const { run, created, read } = await labOf(["incidents/tunnel-mtu"]);
  expect(created.text).toContain(`the reply ends after leaving s. ${SAME_PLACE}`);
  expect(read()).not.toMatch(/SECRETPAYLOAD|\/big/);
  expect(
    (await run("explain", "lab.md", "--from", "c", "curl -m 10 -o /dev/null 10.9.0.2:8080/data?size=20000"))
      .text,
  ).toMatch(/Fix:.* c\$ ip link set eth0 mtu 1280 s\$ ip link set eth0 mtu 1280/);
});

test("a router that drops VXLAN gets that rule", async () => {
  const { created } = await labOf(["stitch/node-firewall/dumps", "stitch/site-drop"]);
  expect(created.text).toContain("gap: it drops 4789/udp from 10.1.0.10 to 10.2.0.10");
  expect(created.text).toContain(`8080 (unanswered): the request ends after leaving n1. ${SAME_PLACE}`);
});

test("two sites with one subnet stay apart", async () => {
  const { created, explain } = await labOf(["incidents/same-subnet"]);
  expect(created.text).toContain("separates: cli, r1; r2, srv.");
  expect((await explain()).text).toMatch(/Cause: firewall on srv .* No fix: .* source NAT of r1/);
  const { run } = await labOf(
    ["incidents/same-subnet"],
    ["r1.dump", "r2.dump", "cli.pcap.gz", "srv.pcap.gz"],
  );
  for (const input of ["lab.md", "in"])
    expect((await run("check", input, "--from", "cli", "--to", "10.1.0.3:80")).status).toBe(2);
});

test("a repair of the handshake must also carry data", async () => {
  const { explain } = await labOf(["incidents/two-faults"]);
  expect((await explain()).text).toMatch(/Cause 1: firewall on r1 .* Cause 2: mtu on r2/);
});

test("a captured silence decides an idle timeout", async () => {
  const { created, explain } = await labOf(["incidents/idle-timeout"]);
  expect(created.text).toContain("--to 10.2.0.2:80 --min-idle 3s");
  expect((await explain()).text).toMatch(/Fix:.* r1\$ sysctl -w \S+timeout_established/);
});

test("a wrong static ARP entry is a cause if the neighbour has a dump", async () => {
  const { created, explain } = await labOf(["incidents/static-arp"]);
  expect(created.text).toContain(SAME_PLACE);
  expect((await explain()).text).toMatch(/Fix:.* r2\$ ip neigh del 10.2.0.2 /);
});

test("ARP that is lost in a tunnel stands for the packet that waits for it", async () => {
  const { text } = (await labOf(["incidents/vxlan-port"])).created;
  expect(text).toContain(`:80 (unanswered): the request ends in r2. ${SAME_PLACE}`);
  expect(text).not.toContain("differently");
});

test("captures without a dump are an error", async () => {
  expect((await labOf(["stitch/site-drop"])).created).toEqual({
    status: 2,
    text: expect.stringContaining("in has captures, but no dump"),
  });
});
