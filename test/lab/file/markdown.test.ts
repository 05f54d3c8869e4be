/** The forms in which pages hold code. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { withActualOutput } from "../../../src/lab/file/update.ts";

const START = "```bash\nip netns add red\n```\n\n";
const DROP = "sudo iptables -A INPUT -j DROP";
const HEAD = "---\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { lan: 10.0.0.1 } }\n---\n";

const fenced = (info: string, indent = "", body = DROP): string =>
  `\`\`\`${info}\n${body}\n\`\`\``.replace(/^/gm, indent);

function read(text: string): { commands: string[]; lost: string[] } {
  const { labFile, undecided } = loadLabFile("a.md", text);
  return {
    commands: labFile.commands.map((command) => command.text),
    lost: undecided.map(({ what }) => what.split(": ")[0]),
  };
}

test.each([
  ...["shell copy", "bash showLineNumbers", "{.bash}", "{ .bash .copy }", "bash{1}", "bash:terminal"].map(
    (info) => fenced(info),
  ),
  ...["shellscript", "bash-session", 'Bash title="a.sh"'].map((info) => fenced(info)),
  fenced("bash", "> "),
  `> 1. Step\n${fenced("bash", ">    ")}`,
  `- Step\n${fenced("bash", "\t")}`,
  `1. Step\n${fenced("bash", " ".repeat(8))}`,
  `- \`\`\`bash\n  ${DROP}\n  \`\`\``,
  `- Step\n  \`\`\`bash\n${DROP}\n  \`\`\``,
  `!!! warning\n\n    This blocks everything.\n\n${fenced("bash", "    ")}`,
  `=== "Debian"\n${fenced("bash", "    ")}`,
  `<details><summary>More</summary>\n${fenced("bash")}\n</details>`,
  `<!-- A remark. -->\n${fenced("bash")}`,
  `    ${DROP}`,
  `1. Step\n\n    ${DROP}\n\n2. Step\n\n    curl is next.`,
  `* \`${DROP}\``,
])("%j runs", (form) => {
  const expected = { commands: ["ip netns add red", DROP], lost: [] };
  expect(read(`${START}${form}\n`)).toEqual(expected);
  expect(read(`${START}${form}`.replaceAll("\n", "\r\n"))).toEqual(expected);
});

test.each([
  [`<pre><code>$ ${DROP}</code></pre>`, 5],
  [`{% highlight bash %}\n${DROP}\n${DROP}\n{% endhighlight %}`, 6],
  ["{{< highlight bash >}}nft add rule inet t input drop{{< /highlight >}}", 5],
  [fenced("bash", "", `➜ ~ ${DROP}`), 6],
  [fenced("bash", "", `$ ip netns\nred\n# ${DROP}`), 8],
  [fenced("powershell copy"), 6],
  [`Then run:\n\`${DROP}\`.`, 6],
  [`\`\`\`${DROP}\n\`\`\``, 5],
  ["1. ufw deny 80", 5],
  ...["doas", "doas -u root", "(host) sudo", "12", "\uff04", "\u200b"].map((start): [string, number] => [
    fenced("bash", "", `${start} iptables -A INPUT -j DROP`.replace("\u200b ", "\u200b")),
    6,
  ]),
  ...[
    "sudo iptables \\\n  -A INPUT -j DROP",
    "iptables-restore < rules",
    "$IPT -A INPUT -j DROP",
    "ifconfig eth0 10.0.0.1",
  ].map((body): [string, number] => [fenced("fish", "", body), 6]),
  ["echo 0 > /proc/sys/net/ipv4/ip_forward", 5],
  ["iptables -A INPUT -m comment --comment 'a long \\", 5],
])("%j leaves the run and its questions undecided", (form, line) => {
  const lab = createLab({ source: `${START}${form}\n`, file: "a.md" });
  expect(lab.judge().doubts.map(({ what }) => what.split(": ")[0])).toEqual([`a.md:${line}`]);
  expect(lab.explain("host", "ping -c 1 8.8.8.8").verdict).toBe("undecided");
});

test.each([
  fenced("text"),
  fenced("bash block.sh"),
  `<!--\n${fenced("bash")}\n\n-->`,
  `<!-- ${fenced("bash")} -->`,
  `To undo it, run \`${DROP}\`.\n\`iptables -F\` removes all rules.`,
  fenced("output", "", "bridge name\tbridge id\niptables v1.8.9 (nf_tables)\n$x = 5\ndoas iptables -L"),
  "iptables is a firewall, and the\nbridge is up.",
  "<pre>ping -c 1 8.8.8.8\niptables -L -n</pre>",
])("%j has no effect", (form) => {
  expect(read(`${START}${form}\n${fenced("sh", "", `# ${DROP}\nid`)}`)).toEqual({
    commands: ["ip netns add red", "id"],
    lost: [],
  });
});

test("a lab with a topology runs its comments, but no quoted block without the key `prompt`", () => {
  const body = `<!--\n${fenced("console", "", "a$ id")}\n-->\n${fenced("console", "> ", "a$ ls")}\n${DROP}\n`;
  expect(read(HEAD + body)).toEqual({ commands: ["id"], lost: [] });
  expect(read(HEAD.replace("\n", "\nprompt: a\n") + body)).toEqual({
    commands: ["id", "ls"],
    lost: ["a.md:14"],
  });
});

test.each(["> ", "\t", ">   "])("an update keeps the prefix %j of a block", (indent) => {
  const page = (output: string): string =>
    `- Step\n${fenced("bash", indent, `$ printf 'a\\n\\n b\\n'\n${output}\n\n$ id`)}\n`.replace(
      /[ \t]+$/gm,
      "",
    );
  const loaded = loadLabFile("a.md", page("old"));
  const run = new LabFileRun(loaded, { traces: false, recordRun: false });
  run.run();
  expect(withActualOutput(loaded.labFile.source, run.results)).toBe(page("a\n\n b"));
});

test("a no-break space in a command gets a note, unlike one after a prompt or in prose", () => {
  const text = `Do\u00a0this:\n${fenced("bash", "", "$\u00a0id\n$ ip\u00a0netns add red")}`;
  const run = new LabFileRun(loadLabFile("a.md", text), { traces: false, recordRun: false });
  expect(run.live.lab.notes.lines).toEqual([expect.stringContaining("line 4 of a.md has a no-break space")]);
});
