/** Lab files with pasted prompts, and with various fences and line endings. */
import { describe, expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { SourceText } from "../../../src/lab/file/source-text.ts";
import { withActualOutput } from "../../../src/lab/file/update.ts";

const HEAD = `---
seed: 1
segments: { lan: { subnet: 10.1.0.0/24 } }
machines:
  node-a: { lan: 10.1.0.1, docker: true, alias: old-name }
  node-b: { lan: 10.1.0.2 }
---
`;
const ONE = HEAD.replace(/ {2}node-b.*\n/, "");
const block = (language: string, ...lines: string[]) => `\`\`\`${language}\n${lines.join("\n")}\n\`\`\`\n`;

/** Returns the machine, the text and the match result of each command. */
function ran(source: string): string[] {
  return createLab({ source }).results.map(({ command, ok }) => `${command.machine}: ${command.text} ${ok}`);
}

describe("the prompt selects the machine", () => {
  test.each([
    ["pi@node-b:~$ hostname", "node-b"],
    ["root@node-b:/home/pi# hostname", "node-b"],
    ["[root@node-b ~]# hostname", "node-b"],
    ["[pi@node-b network-scripts]$ hostname", "node-b"],
    ["(base) pi@node-b:~/lab$ hostname", "node-b"],
    ["pi@node-b ~ % hostname", "node-b"],
    ["pi@node-b:~$\u3000hostname", "node-b"],
    ["pi@node-b:~$\u00a0hostname", "node-b"],
    ["root@NODE-B:~# hostname", "node-b"],
    ["root@old-name:~# hostname", "node-a"],
    ["node-b$ hostname", "node-b"],
  ])("%s", (line, machine) => {
    expect(ran(HEAD + block("", line, machine))).toEqual([`${machine}: hostname true`]);
  });

  test("a bare prompt selects the only machine, or the previous one in the block", () => {
    expect(ran(ONE + block("bash", "# first look", "$ hostname", "node-a", "$ echo 1"))).toEqual([
      "node-a: hostname true",
      "node-a: echo 1 null",
    ]);
    expect(ran(ONE + block("Console", "# hostname", "node-a"))).toEqual(["node-a: hostname true"]);
    expect(ran(HEAD + block("sh", "root@node-b:~# echo 1", "$ hostname", "node-b"))[1]).toBe(
      "node-b: hostname true",
    );
  });

  test.each([
    ["  501  hostname", "  502* echo 1"],
    ["  501  2026-12-01 10:11:12 hostname", "  502  [2026-12-01 10:11] echo 1"],
    [": 1700000000:0;hostname", ": 1700000001:0;echo 1"],
  ])("shell history is read as commands: %s", (...lines) => {
    const source = HEAD + block("", ...lines);
    expect(ran(source)).toEqual([]);
    expect(ran(source.replace("seed: 1", "prompt: node-b"))).toEqual([
      "node-b: hostname null",
      "node-b: echo 1 null",
    ]);
    expect(ran(ONE + block("", "node-a$ true", "...", ...lines))).toHaveLength(1);
  });

  test("the error for an ambiguous prompt explains how to name the machine", () => {
    const source = HEAD + block("bash", "$ hostname");
    expect(() => createLab({ source, file: "n.md" })).toThrow(
      "n.md:9:1: the prompt `$` does not name a machine: write `node-a$` instead, or add `prompt: node-a` to the front matter",
    );
    expect(ran(source.replace("seed: 1", "prompt: node-b"))).toEqual(["node-b: hostname null"]);
    expect(() => createLab({ source: HEAD + block("", "root@nod-a:~# id"), file: "n.md" })).toThrow(
      "n.md:9:1: unknown machine `nod-a`; did you mean `node-a`? (to use this host name, add `alias: nod-a` to a machine)",
    );
  });

  test("a container prompt selects the inner shell, and a host prompt closes it", () => {
    const lines = [
      "root@node-a:~# docker run -d --name cc --hostname box alpine sleep 999 > /dev/null",
      "root@node-a:~# docker exec -it cc sh",
      "/ # hostname",
      "box",
      "/ # ",
    ];
    const source =
      HEAD + block("", ...lines) + block("", "~ # hostname", "box", "root@node-a:~# hostname", "node-a");
    expect(ran(source).slice(2)).toEqual([
      "node-a: hostname true",
      "node-a: hostname true",
      "node-a: hostname true",
    ]);
    const { results } = createLab({ source: HEAD + block("", "node-a$ id", "/ # ls") });
    expect(results[1].problem).toContain("container prompt without an open shell on node-a");
  });
});

describe("code blocks", () => {
  test("indented blocks, `> ` continuation lines and comments are parsed", () => {
    const source = `${HEAD}* item\n\n    \`\`\`bash\n    pi@node-b:~$ echo \\\n    > one \\\t-> remark\n    > two\n    one two\n\n    # the next\n    pi@node-b:~$ false  //remark\n    \`\`\`\n`;
    expect(ran(source)).toEqual(["node-b: echo \\\none \\\ntwo true", "node-b: false null"]);
  });

  test("lines that close an open construct belong to the command, with or without `> `", () => {
    const lines = [
      "$ cat <<EOF > f",
      "$x",
      "# y",
      "EOF",
      "$ for i in 1 2; do",
      "  echo $i",
      "done",
      "1",
      "2",
    ];
    const source = ONE + block("", ...lines, "$ wc -l < f", "2", "$ echo 'a", "$ hostname", "node-a");
    const { results } = createLab({ source });
    expect(results.map(({ command, ok }) => `${command.text} ${ok}`)).toEqual([
      "cat <<EOF > f\n$x\n# y\nEOF null",
      "for i in 1 2; do\n  echo $i\ndone true",
      "wc -l < f true",
      "echo 'a false",
      "hostname true",
    ]);
  });

  test("the answer to a confirmation in a transcript is typed as input", () => {
    const lines = ["root@node-a:~# docker volume create vol; docker volume prune", "vol"];
    const asked = [
      "WARNING! This will remove all local volumes not used by at least one container.",
      "Are you sure you want to continue? [y/N] ",
    ];
    const removed = ["Deleted Volumes:", "vol", "", "Total reclaimed space: 0B"];
    const answered = [...lines, asked[0], `${asked[1]}y`, ...removed];
    expect(createLab({ source: ONE + block("", ...answered) }).results[0].ok).toBe(true);
    expect(createLab({ source: ONE + block("", ...lines, ...asked) }).results[0].ok).toBe(true);
  });

  test("pace adds a delay between shell commands", () => {
    const lines = ["root@node-a:~# date +%S", "00", "root@node-a:~# date +%S", "02", "lab$ wait 1s"];
    const source = (pace: string) => ONE.replace("seed: 1", `pace: ${pace}`) + block("", ...lines);
    const { results } = createLab({ source: source("2s") });
    expect(results.map(({ ok }) => ok)).toEqual([true, true, null]);
    expect(() => createLab({ source: source("soon"), file: "n.md" })).toThrow(
      "n.md:2:7: invalid pace `soon`: expected a duration such as `2s`",
    );
  });

  test("commands without a prompt run only if the front matter sets `prompt`", () => {
    const source =
      HEAD + block("bash", "# set it up", "for i in 1 2; do", "  echo $i", "done", "", "hostname", "node-b");
    const loaded = loadLabFile("n.md", source);
    expect(loaded.skipped).toEqual([9]);
    expect(loaded.labFile.commands).toEqual([]);
    expect(ran(source.replace("seed: 1", "prompt: node-b"))).toEqual([
      "node-b: for i in 1 2; do\n  echo $i\ndone null",
      "node-b: hostname true",
    ]);
  });

  test("an invalid pasted command is reported with its location, and the run continues", () => {
    const source =
      HEAD +
      block("", "pi@node-b:~$ apt-get source", "pi@node-b:~$ ip link set <DEVICE> <STATE>") +
      block("", "pi@node-b:~$ ip route add", "pi@node-b:~$ hostname", "", "node-b");
    const { results } = createLab({ source, file: "n.md" });
    expect(results.map(({ problem }) => problem)).toEqual([
      "n.md:9:14: meshwire: not modelled: apt-get source",
      "n.md:10:26: `<DEVICE>` is a placeholder: replace it with a value",
      expect.stringMatching(/^n\.md:13:14: /),
      null,
    ]);
    expect(results.map(({ ok }) => ok)).toEqual([false, false, false, true]);
    const own = source.replaceAll("pi@node-b:~$", "node-b$");
    expect(() => createLab({ source: own, file: "n.md" })).toThrow("n.md:10:30: bash: syntax error");
  });

  test("pasted commands ignore the exit status, Docker's progress lines and the digest warning", () => {
    const bar = `[${"=".repeat(50)}>]`;
    const lines = [
      "pi@node-a:~$ cat nothing",
      "cat: nothing: No such file or directory",
      "pi@node-a:~$ docker swarm init > /dev/null",
      "pi@node-a:~$ docker service create --name web --replicas 2 nginx",
      "a9cn3p0ovg5jcz30rzz89lyfz",
      "overall progress: 2 out of 2 tasks",
      `1/2: running   ${bar}`,
      `2/2: running   ${bar}`,
      "verify: Service converged",
    ];
    const marks = (source: string) => createLab({ source }).results.map(({ ok }) => ok);
    expect(marks(HEAD + block("", ...lines))).toEqual([true, null, true]);
    const own = lines.map((line) => line.replace("pi@node-a:~$", "node-a$"));
    expect(marks(HEAD + block("", ...own))).toEqual([false, null, false]);
  });

  test("the IDs and tokens of a transcript are mapped to those of the lab", () => {
    const token = `SWMTKN-1-${"1a".repeat(25)}-${"2b".repeat(12)}c`;
    const source =
      HEAD.replace("10.1.0.2 }", "10.1.0.2, docker: true }") +
      block(
        "",
        "pi@node-a:~$ docker swarm init | grep -e --token",
        `    docker swarm join --token ${token} 10.1.0.1:2377`,
        `pi@node-b:~$ docker swarm join --token ${token} 10.1.0.1:2377`,
        "This node joined a swarm as a worker.",
        "pi@node-a:~$ docker run -d --name cc --hostname box alpine sleep 99",
        "cac4be28ced7".padEnd(64, "0"),
        "pi@node-a:~$ docker ps -q",
        "cac4be28ced7",
        "pi@node-a:~$ docker exec -it cac sh",
        "/ # hostname",
        "box",
      );
    const { results } = createLab({ source });
    expect(results.map(({ ok }) => ok)).toEqual([true, true, true, true, null, true]);
  });

  test("diagrams, text blocks and embedded files are not commands", () => {
    const source = `${HEAD + block("", "client --> node-a", "| x |")}${block("sh run.sh", "hostname")}${block("text", "$ hostname")}`;
    const { labFile: page, skipped } = loadLabFile("n.md", source);
    expect([page.commands, skipped, [...page.files.keys()]]).toEqual([[], [], ["run.sh"]]);
    expect(loadLabFile("n.md", HEAD + block("", "TCP:", "nc 10.1.0.2 80 -vz")).skipped).toEqual([9]);
  });

  test("a command after an unrecognized prompt is an error, not expected output", () => {
    const source = HEAD + block("console", "node-a$ hostname", "node-a", "➜  ~ ip route", "x");
    expect(() => createLab({ source, file: "n.md" })).toThrow(
      "n.md:11:1: unrecognized prompt before a command: write `node-a$ ip route`",
    );
  });
});

describe("file encodings and adjacent files", () => {
  const clean =
    HEAD + block("console", "node-b$ hostname; false", "old", "[1]") + block("yaml x.yml", "a: 1");

  test.each([
    ["a byte-order mark", `\ufeff${clean}`],
    ["CRLF line endings", clean.replaceAll("\n", "\r\n")],
    ["trailing whitespace", clean.replaceAll("\n", "  \n")],
  ])("%s", (_name, text) => {
    const loaded = loadLabFile("n.md", text);
    const run = new LabFileRun(loaded, { traces: false, recordRun: false });
    run.run();
    expect(
      run.results.map(({ lines, command }) => [lines, command.expected.join().trim(), command.status]),
    ).toEqual([[["node-b"], "old", 1]]);
    const updated = withActualOutput(new SourceText("n.md", text), run.results);
    const trimmed = (all: string) => all.replace(/ +(?=\r?\n)/g, "");
    expect(trimmed(updated)).toBe(trimmed(text).replace(/^old/m, "node-b"));
  });

  test("commands can read files next to the lab file but do not modify them", () => {
    const files = { "rules.txt": "\ufeff*filter \r\n-A INPUT -j DROP\r\n  \r\nCOMMIT " };
    const lab = createLab({ source: HEAD, files });
    expect(lab.shell("node-b", "iptables-restore < rules.txt; iptables -S INPUT | tail -1; ls").stdout).toBe(
      "-A INPUT -j DROP\n",
    );
    expect(lab.shell("node-b", "echo x > rules.txt; cat rules.txt; rm rules.txt; cat rules.txt").text).toBe(
      "x\ncat: rules.txt: No such file or directory\n",
    );
    expect(files["rules.txt"]).toContain("DROP");
  });
});

test("typographic dashes and spaces cause the real tool's error, or are named in ours", () => {
  const lab = createLab({ source: HEAD });
  lab.shell("node-a", "docker swarm init --advertise-addr 10.1.0.1");
  expect(lab.shell("node-a", "docker service create –name web -d nginx").text).toBe(
    'Error response from daemon: rpc error: code = InvalidArgument desc = ContainerSpec: "–name" is not a valid repository/tag\n',
  );
  expect(lab.shell("node-a", "docker run –d nginx").text).toContain("docker: invalid reference format.\n");
  expect(() =>
    createLab({ source: HEAD + block("console", "node-a$ docker\u00a0ps"), file: "n.md" }),
  ).toThrow(
    "n.md:9:9: unknown command `docker\u00a0ps`: it contains a no-break space (U+00A0); replace it with an ASCII space",
  );
});

test("stderr matches in its original position or after all of stdout", () => {
  const printed = (...lines: string[]) =>
    ran(ONE + block("console", "node-a$ echo 1; echo e >&2; echo 2", ...lines))[0].endsWith("true");
  expect(printed("1", "e", "2")).toBe(true);
  expect(printed("1", "2", "e")).toBe(true);
  expect(printed("e", "1", "2")).toBe(false);
});
