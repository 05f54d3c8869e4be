/** Tests that invalid input gives a one-line error with its position, exit status 2, and no stack trace. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { ScenarioError } from "../../src/util/errors.ts";
import { runInProcess } from "./in-process.ts";
import { unwrapped } from "./program.ts";

const FRONT = `seed: 1
segments:
  lan: { subnet: 192.168.200.0/24 }
machines:
  a: { lan: 192.168.200.1 }
  m: { lan: 192.168.200.10, docker: true }
`;

/** Runs a lab file with this front matter and these commands, and returns its error message or "". */
function errorOf(front: string, commands = "a$ true"): string {
  const source = `---\n${front}---\n# T\n\`\`\`console\n${commands}\n\`\`\`\n`;
  try {
    new LabFileRun(loadLabFile("x.md", source), { traces: false, recordRun: false }).run();
  } catch (error) {
    if (error instanceof ScenarioError) return error.message;
    throw error;
  }
  return "";
}

describe("front matter", () => {
  const changed = (from: string, to: string) => FRONT.replace(from, to);
  test.each<[string, string, string]>([
    [
      "an unknown key",
      `${FRONT}mashines: {}\n`,
      "x.md:8:1: unknown key `mashines`; did you mean `machines`?",
    ],
    [
      "an unknown key of a segment",
      changed("/24 }", "/24, latancy: 1ms }"),
      "x.md:4:36: unknown key `latancy`; did you mean `latency`?",
    ],
    [
      "a string in place of a number",
      changed("seed: 1", "seed: one"),
      "x.md:2:7: `seed`: expected a number, found `one`",
    ],
    [
      "a bad address",
      changed("200.1 }", "200.300 }"),
      "x.md:6:13: invalid address `192.168.200.300`: expected an IPv4 address such as 192.168.200.10",
    ],
    [
      "an address outside its segment",
      changed("200.1 }", "201.1 }"),
      "x.md:6:13: 192.168.201.1 is outside segment `lan` (192.168.200.0/24)",
    ],
    [
      "a duplicate address",
      changed("200.1 }", "200.10 }"),
      "x.md:7:13: 192.168.200.10 is already assigned to `a`: use a unique address for each NIC",
    ],
    [
      "overlapping subnets",
      changed(
        "machines:",
        "  two: { subnet: 192.168.200.128/25 }\nmachines:\n  both: { lan: 192.168.200.99, two: 192.168.200.199 }",
      ),
      "x.md:5:18: the subnet overlaps segment `lan` (192.168.200.0/24), and `both` is on both: use separate subnets",
    ],
    [
      "host bits in a subnet",
      changed("200.0/24", "200.5/24"),
      "x.md:4:18: subnet `192.168.200.5/24` has host bits set: use 192.168.200.0/24",
    ],
    [
      "a port out of range",
      `${FRONT}images:\n  whoami: { http: 99999 }\n`,
      "x.md:9:19: `http`: must be at most 65535, found `99999`",
    ],
    [
      "a pin on an unknown node",
      `${FRONT}pins: { tasks: { web.1: { node: nosuch } } }\n`,
      "x.md:8:33: unknown machine `nosuch`; available: a, m",
    ],
    [
      "a YAML alias",
      changed("/24 }", "/24, bandwidth: *fast }"),
      "x.md:4:47: YAML alias `*fast` is not supported: repeat the value, or quote it if it is a string",
    ],
    [
      "a bandwidth of zero",
      changed("/24 }", "/24, bandwidth: 0bit }"),
      "x.md:4:47: `bandwidth`: expected a rate such as `1Gbit`, found `0bit`",
    ],
    [
      "a map as a key",
      `${FRONT}pins: { { tasks: {} } }\n`,
      "x.md:8:9: invalid key: expected a string, found a list or mapping",
    ],
    [
      "bad YAML",
      "seed: [1\nmachines: {\n",
      "x.md:3:1: invalid YAML in the front matter: Flow sequence in block collection must be sufficiently indented and end with a ]",
    ],
  ])("%s", (_, front, message) => {
    expect(errorOf(front)).toBe(message);
  });
});

describe("commands", () => {
  const HINT = " (if this error is expected, add it below the command as expected output)";
  test.each<[string, string]>([
    ["z$ true", "x.md:11:1: unknown machine `z`; available: a, m, lab"],
    ["a$ grpe x", "x.md:11:4: unknown command `grpe`; did you mean `grep`?"],
    ["a$ echo 'x", "x.md:11:9: bash: unexpected EOF while looking for matching `''"],
    ["lab$ wiat 3s", "x.md:11:6: unknown console command `wiat`; did you mean `wait`?"],
    ["lab$ capture stop", "x.md:11:6: no capture is running: start one with `capture start NAME`"],
    [
      "m$ iptables -A INPUT -m nosuch -j DROP",
      "x.md:11:4: Couldn't load match `nosuch':No such file or directory",
    ],
    [
      "m$ iptables -A INPUT -p tcp --dport 99999 -j DROP",
      "x.md:11:4: invalid port/service `99999' specified",
    ],
    ["m$ ip mroute show", "x.md:11:4: meshwire: not modelled: ip mroute"],
    ["m$ ip mroute | cat &\na$ sleep 1", "x.md:11:4: meshwire: not modelled: ip mroute"],
    ["m$ docker service create --nmae x whoami", "x.md:11:4: unknown flag: --nmae"],
    [
      "m$ docker service create -p 99999:80 whoami",
      'x.md:11:4: invalid argument "99999:80" for "-p, --publish" flag: Invalid hostPort: 99999',
    ],
    [
      "m$ docker service create --replicas two whoami",
      'x.md:11:4: invalid argument "two" for "--replicas" flag: strconv.ParseUint: parsing "two": invalid syntax',
    ],
    [
      "m$ docker service create --update-delay 5 whoami",
      'x.md:11:4: invalid argument "5" for "--update-delay" flag: time: missing unit in duration "5"',
    ],
    ["m$ docker serivce ls", "x.md:11:4: docker: 'serivce' is not a docker command."],
    ["a$ ip adr", 'x.md:11:4: Object "adr" is unknown, try "ip help".'],
    [
      "a$ ip addr add 10.0.0.999/24 dev eth0",
      'x.md:11:4: Error: any valid prefix is expected rather than "10.0.0.999/24".',
    ],
    ["a$ curl --nosuch x", "x.md:11:4: curl: option --nosuch: is unknown"],
    [
      "a$ sleep infinity",
      "x.md:11:4: the command does not end: prefix it with `timeout 10`, append `&`, or add a `^C` line below it (the limit is 2 hours of virtual time)",
    ],
  ])("%s", (command, message) => {
    const text = errorOf(FRONT, command);
    expect(text.endsWith(HINT) ? text.slice(0, -HINT.length) : text).toBe(message);
  });

  test("a usage error is accepted if the lab file expects it or the command line handles it", () => {
    expect(errorOf(FRONT, "a$ ip adr\nanything\n...")).toBe("");
    expect(errorOf(FRONT, "a$ ip adr\n[1]")).toBe("");
    expect(errorOf(FRONT, "a$ ip adr || true")).toBe("");
    expect(errorOf(FRONT, "a$ if ip adr; then echo x; fi")).toBe("");
  });

  test("a command that fails at run time is not invalid input", () => {
    expect(errorOf(FRONT, "a$ ip route add 10.0.0.0/8 via 1.1.1.1")).toBe("");
    expect(errorOf(FRONT, "m$ docker service ls")).toBe("");
    expect(errorOf(FRONT, "a$ curl -sS 192.168.200.10")).toBe("");
  });
});

describe("the command line", () => {
  const cwd = mkdtempSync(join(tmpdir(), "meshwire-wrong-"));
  afterAll(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, "ok.md"), `---\n${FRONT}---\n# T\n\`\`\`console\na$ true\n\`\`\`\n`);
  const header = [0xa1b23c4d, 0x00040002, 0, 0, 262144, 1].flatMap((n) => [
    n & 255,
    (n >> 8) & 255,
    (n >> 16) & 255,
    n >>> 24,
  ]);
  writeFileSync(join(cwd, "cut.pcap"), Uint8Array.from([...header, 1, 2, 3]));
  writeFileSync(join(cwd, "empty.pcap"), "");
  mkdirSync(join(cwd, "directory"));

  test.each<[string, string]>([
    ["run", "meshwire: missing required argument 'lab' (see meshwire run --help)"],
    ["run nosuch.md", "meshwire: nosuch.md: No such file or directory"],
    ["run .", "meshwire: .: Is a directory"],
    ["run ok.md --nosuch", "meshwire: unknown option '--nosuch' (see meshwire run --help)"],
    ["run ok.md --json nosuch/x.json", "meshwire: nosuch/x.json: No such file or directory"],
    ["run ok.md --json directory", "meshwire: directory: Is a directory"],
    ["run ok.md --report directory", "meshwire: directory: Is a directory"],
    ["run ok.md --captures ok.md/out", "meshwire: ok.md: Not a directory"],
    ["rnu --help", "meshwire: unknown command 'rnu' (Did you mean run?) (see meshwire --help)"],
    ["rnu ok.md", "meshwire: unknown command 'rnu' (Did you mean run?) (see meshwire --help)"],
    [
      "trace ok.md --from z true",
      "meshwire: unknown machine z; available: a, m\nFor example:\n  meshwire trace ok.md --from a true",
    ],
    [
      "trace ok.md --from a/box true",
      "meshwire: a has no namespace box; available: host\nFor example:\n  meshwire trace ok.md --from a true",
    ],
    ["trace ok.md --from a curl m", "meshwire: trace: put the command in quotes: ok.md 'curl m'"],
    ...["bench", "load", "sweep"].map((name): [string, string] => [
      `${name} ok.md --seed 1 --set seed=2`,
      `meshwire: --seed contradicts --set seed; give only one of them (see meshwire ${name} --help)`,
    ]),
    [
      "wireshark cut.pcap --set a=1",
      "meshwire: --set needs a lab file; a capture has no parameters (see meshwire wireshark --help)",
    ],
    ["pcap nosuch.pcap", "meshwire: nosuch.pcap: No such file or directory"],
    ["pcap cut.pcap", "cut.pcap: byte 24: truncated: the file ends inside the header of frame 1"],
    ["pcap empty.pcap", "empty.pcap: byte 0: the file is empty"],
  ])("meshwire %s", async (line, message) => {
    const { status, stdout, stderr } = await runInProcess(cwd, line.split(" "));
    expect(unwrapped(stderr)).toBe(`${message}\n`);
    expect(stderr).not.toMatch(/.{81}/);
    expect(stdout).toBe("");
    expect(status).toBe(2);
  });
});
