/**
 * Plants a value in each kind of input, and searches every kind of output for it. An option that names a file fails
 * the first test until `RUNS` uses it, or `INPUTS` lists it.
 */
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { buildProgram } from "../../src/cli/commands/index.ts";
import { readLabFile } from "../../src/cli/io/files.ts";
import { resultDocument } from "../../src/cli/run/result-document.ts";
import { ownLab } from "../../src/cli/web/own-lab.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { ReportBuilder } from "../../src/report/report.ts";
import { loadSource } from "../../src/web/worker/lab-source.ts";
import { runLabFrom } from "../generate/new-lab.ts";
import { requires } from "../support/requires.ts";
import { labFile } from "../web/labs.ts";
import { meshwire as inProcess } from "./in-process.ts";
import { leaksIn, MANIFESTS, planted, STACK } from "./planted.ts";
import { KEYS, keysIn, TUNNELS } from "./planted-keys.ts";
import { meshwire, tempDirectory } from "./program.ts";

const root = tempDirectory();

function saved(files: Record<string, string>): string {
  const directory = mkdtempSync(join(root, "app"));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
  return directory;
}

const [FROM, SERVER] = [["--from", "a"], "10.9.0.2:80"];
const CAPTURE = "out/run/run/all.pcapng";
const words = (line: string): string[] => line.split(" ");

/** The same lab with a swarm whose manager drops gossip. */
const CLUSTER = `${TUNNELS["lab.md"].replace(/^( {2}[ab]: \{)/gm, "$1 docker: true,")}
~~~console
a$ docker swarm init --advertise-addr 10.9.0.1 >/dev/null; docker swarm join-token -q worker
<token>
b$ docker swarm join --token <token> --advertise-addr 10.9.0.2 10.9.0.1:2377
a$ iptables -I INPUT -p udp --dport 7946 -j DROP
~~~
`;

/** The same lab with a link that `bench` fills with few packets. */
const SLOW_LINK = TUNNELS["lab.md"].replace("10.5.0.0/24", "$&, bandwidth: 500kbit, queue: 20000");

/** The arguments of each run, and its standard input. Every run writes below `out`. */
const RUNS: readonly { readonly args: readonly string[]; readonly input?: string }[] = [
  { args: words("run lab.md --captures out/run --report out/run.html --json out/run.json") },
  { args: [...words(`check lab.md --to ${SERVER} --json out/check.json --captures out/check`), ...FROM] },
  {
    args: [
      ...words("trace lab.md -v --json out/trace.json --captures out/trace --report out/trace.html"),
      ...FROM,
      "wg showconf wg0; ping -c 1 10.9.0.2",
    ],
  },
  { args: words("check cluster.md -v --report out/plan.html --json out/plan.json --script out/plan.sh") },
  {
    args: [
      ...words("explain lab.md --json out/explain.json --captures out/explain"),
      ...FROM,
      "ping -c 1 10.5.0.7",
    ],
  },
  { args: [...words("reach lab.md --ports 80 --json out/reach.json"), ...FROM] },
  { args: [...words(`load lab.md http://${SERVER} --duration 1s --report out/load.svg`), ...FROM] },
  { args: [...words("diff lab.md lab.md --ports 80 --json out/diff.json"), ...FROM] },
  {
    args: [
      ...words(
        `load lab.md http://${SERVER} --duration 1s --captures out/load --report out/load.html --json out/load.json --csv out/load.csv`,
      ),
      ...FROM,
    ],
  },
  {
    args: [
      ...words(
        `bench slow.md --to ${SERVER} --set seed=1,2 --jobs 1 --report out/bench.html --json out/bench.json --captures out/bench --csv out/bench.csv`,
      ),
      ...FROM,
    ],
  },
  { args: words("sweep lab.md --set count=1,2 --jobs 1 --out out/sweep --junit out/junit.xml") },
  { args: words("sweep lab.md --set count=1,2 --jobs 1 --bisect count --json out/bisect.json") },
  {
    args: words(
      `stitch ${CAPTURE} --pcapng out/stitch.pcapng --report out/stitch.html --json out/stitch.json`,
    ),
  },
  { args: words(`pcap ${CAPTURE}`) },
  { args: words("run lab.md --quiet --stream out/run.pcapng") },
  {
    args: words("shell lab.md --stream out/shell.pcapng --captures out/shell"),
    input:
      "@lab capture start one\n@a grep Key wg0.conf; wg show all dump; ip xfrm state; ping -c 1 10.5.0.5\n@lab capture stop\n",
  },
  {
    args: [
      ...words("live lab.md --stream out/live.pcapng --forward 0:10.9.0.2:80"),
      ...FROM,
      "--",
      process.execPath,
      "-v",
    ],
  },
  { args: words("web lab.md --export out/site") },
  { args: words("new out/new.md --from k8s") },
];
/** These use standard input, signals or the thread that records packets. */
const NEED_PROCESS = ["run", "shell", "live"];
/** The options whose files are only read. */
const INPUTS = [
  "new --from",
  "stitch --dumps",
  "bench --baseline",
  "load --baseline",
  "sweep --expect",
  "web --whole",
  "extcap --lab",
];
/** These pass a stream or a result of the runs above to another program. `collect` reads no file of the user. */
const RELAYS = ["wireshark", "worker", "extcap", "extcap --fifo", "collect"];

test("every command, and every option that names an output, is in a run", () => {
  const used = RUNS.flatMap(({ args }) => [args[0], ...args.map((word) => `${args[0]} ${word}`)]);
  const offered = buildProgram().commands.flatMap((command) => [
    command.name(),
    ...command.options
      .filter(({ flags }) => /[<[](?:file|dir|path)/.test(flags))
      .map(({ long }) => `${command.name()} ${long}`),
  ]);
  // A patch must have the user's own lines as its context. `patched-lines.long.test.ts` tests that it is private.
  expect(offered.filter((one) => ![...used, ...INPUTS, ...RELAYS].includes(one))).toEqual([
    "explain --patch",
  ]);
});

describe("a lab with the user's keys", () => {
  const app = Object.entries(MANIFESTS).map(([name, text]) => [`k8s/${name}`, text]);
  let directory = "";
  const printed: string[] = [];
  beforeAll(async () => {
    directory = saved({
      ...TUNNELS,
      "cluster.md": CLUSTER,
      "slow.md": SLOW_LINK,
      ...Object.fromEntries(app),
      "out/plan.sh": "old",
    });
    for (const { args, input } of RUNS) {
      const { status, stdout, stderr } = NEED_PROCESS.includes(args[0])
        ? meshwire(directory, args, input)
        : await inProcess(directory, args);
      expect(status, `${args.join(" ")}\n${stdout}${stderr}`).toBeLessThan(args[0] === "run" ? 1 : 3);
      printed.push(stdout + stderr);
    }
  }, 120_000);

  test("no output holds a planted value", () => {
    expect(keysIn(Buffer.from(Object.values(TUNNELS).join("\n")))).toEqual(Object.keys(KEYS));
    const named = RUNS.flatMap(({ args }) => args.filter((word) => word.startsWith("out/")));
    expect(readFileSync(join(directory, "out/plan.sh"), "utf8")).toMatch(/^#!/);
    expect(named.filter((path) => !existsSync(join(directory, path)))).toEqual([]);
    const files = readdirSync(join(directory, "out"), { recursive: true, encoding: "utf8" })
      .map((name) => join(directory, "out", name))
      .filter((path) => statSync(path).isFile());
    const outputs = [
      ...files.map((path) => [path, readFileSync(path)] as const),
      ...printed.map((text, i) => [RUNS[i].args[0], Buffer.from(text)] as const),
    ];
    const leaks = outputs.flatMap(([name, bytes]) =>
      [...keysIn(bytes), ...leaksIn(bytes.toString("latin1"))].map((one) => `${name}: ${one}`),
    );
    expect(leaks).toEqual([]);
  });

  test("its site passes, and its share link holds no key", () => {
    const { work } = ownLab(join(directory, "lab.md"), () => {});
    expect(keysIn(Buffer.from(JSON.stringify(work)))).toEqual([]);
    const run = new LabFileRun(loadSource(work), { traces: false, recordRun: false });
    run.run();
    expect(run.results.filter(({ ok }) => ok === false).map(({ diff }) => diff)).toEqual([]);
  });

  test("Wireshark decrypts its capture", requires("tshark"), () => {
    const decrypted = (filter: string): string =>
      meshwire(directory, ["wireshark", "--tshark", CAPTURE, "--", "-Y", filter]).stdout;
    expect(decrypted("wg && icmp")).toContain("Echo (ping) reply");
    expect(decrypted("esp && icmp")).toContain("Echo (ping) reply");
  });

  test("--update keeps the keys of the lab file", async () => {
    const changed = saved({
      ...TUNNELS,
      "lab.md": TUNNELS["lab.md"].replace("\n1 received", "\n7 received"),
    });
    await inProcess(changed, ["run", "lab.md", "--update"]);
    expect(readFileSync(join(changed, "lab.md"), "utf8")).toBe(TUNNELS["lab.md"]);
  });
});

test("a key stays if the expected output depends on its characters", () => {
  const key = KEYS.commandLine.toString("base64");
  const digest = createHash("md5").update(`${key}\n`).digest("hex");
  for (const check of [`cut -c 1-8 wg.key\n${key.slice(0, 8)}`, `md5sum < wg.key\n${digest}  -`]) {
    const lab = join(saved({ "wg.key": `${key}\n`, "lab.md": labFile("", `a$ ${check}`) }), "lab.md");
    const run = new LabFileRun(readLabFile(lab, null), { traces: false, recordRun: false });
    expect(run.runNext().ok).toBe(true);
    const warnings: string[] = [];
    expect(keysIn(Buffer.from(JSON.stringify(ownLab(lab, (text) => warnings.push(text)))))).toEqual([]);
    expect(warnings).toEqual([expect.stringMatching(/^lab\.md:\d+: this command gives another result/)]);
  }
});

test.each([
  ["$(echo Correct-Horse-Staple | tr a-z b-za)", expect.stringMatching(/^lab\.md:\d+: .* assembles/)],
  ["$(wg genpsk | cut -c 1-20)", null],
])("no listing prints the key %s, and a site is refused unless it is random", (key, exposure) => {
  const add = `ip xfrm state add src 10.5.0.1 dst 10.5.0.2 proto esp spi 1 aead 'rfc4106(gcm(aes))' ${key} 128`;
  const lab = join(saved({ "lab.md": labFile("", `a$ ${add}; ip xfrm state`) }), "lab.md");
  const run = new LabFileRun(readLabFile(lab, null), { traces: false, recordRun: false });
  expect(run.runNext().result.stdout).toContain(`0x${Buffer.from("meshwire").toString("hex")}`);
  expect(ownLab(lab, expect.fail).exposure).toEqual(exposure);
});

test.each([
  ['!= "Bearer zq9xtoken"', "true"],
  ['!~ "^Bearer zq9x"', "true"],
  ['!= "Bearer zq9xother"', "false"],
])("a backend that refuses a token %s sees the original", (condition, verdict) => {
  const service = (name: string): string =>
    `image: nginx, configs: [{ source: ${name}, target: /etc/nginx/conf.d/default.conf }]`;
  const directory = saved({
    "stack.yml": `services:\n  lb: { ports: ["80:80"], ${service("lb")} }\n  api: { ${service("api")} }
configs: { lb: { file: lb.conf }, api: { file: api.conf } }`,
    "lb.conf":
      'server { location / { proxy_set_header Authorization "Bearer zq9xtoken"; proxy_pass http://api; } }',
    "api.conf": `server { location / { if ($http_authorization ${condition}) { return 401; } return 200 ok; } }`,
  });
  const { lab, text } = runLabFrom(join(directory, "lab.md"), join(directory, "stack.yml"));
  expect(text).not.toContain("zq9x");
  const run = new LabFileRun(readLabFile(lab, null), { traces: false, recordRun: false });
  run.run();
  expect(run.judgement.verdict).toBe(verdict);
});

test.each([
  "services:\n  a: { image: a, environment: [A=§$ b] }",
  "services:\n  a: { image: a, environment: { A: *§ } }",
  "kind: Service\nspec: { ports: [{ port: 1, protocol: § }] }\napiVersion: v1\nmetadata: { name: a }",
  "kind: Secret\ndata: { a: §! }\napiVersion: v1\nmetadata: { name: a }",
])("the error about %j gives the line, and not the value", (text) => {
  const directory = saved(planted({ "a.yml": text }));
  const create = () => runLabFrom(join(directory, "lab.md"), join(directory, "a.yml"));
  expect(create).toThrow(/^(?!.*zq9x).*a\.yml:2: /s);
});

function reportAndJson(lab: string): string {
  const run = new LabFileRun(readLabFile(lab, null), { traces: true, recordRun: false });
  const report = new ReportBuilder(run);
  run.run();
  return JSON.stringify([report.finish(), resultDocument(lab, run)]);
}

test.each([
  ["stack.yml", "in place", STACK, 3],
  [".", "in place", MANIFESTS, 1],
  [".", "copied", MANIFESTS, 0],
])("no secret leaves from %s, %s", (input, place, files, answers) => {
  const directory = saved(files);
  const { lab, text, output, failed } = runLabFrom(
    join(place === "copied" ? saved({}) : directory, "lab.md"),
    join(directory, input),
  );
  if (place === "copied") expect(failed.at(-1)).toContain("lacks the configuration of nginx");
  else expect(failed.filter((one) => !/router b|the Dockerfile of team\/api/.test(one))).toEqual([]);
  expect(output.match(/^RemoteAddr/gm)?.length ?? 0).toBeGreaterThanOrEqual(answers);
  expect(leaksIn(text)).toEqual([]);
  const report = reportAndJson(lab);
  if (place === "in place") expect(report).toMatch(/"bytes":"[^"]{1000}/);
  expect(leaksIn(report)).toEqual([]);
  expect(leaksIn(JSON.stringify(ownLab(lab, () => {})))).toEqual([]);
});

test("the password in a redirect, and the query and User-Agent of a proxy, get substitutes", () => {
  const commands =
    "a$ whoami --port 81 & nginx -c /root/site.conf; sleep 1; curl -si 127.0.0.1/old 127.0.0.1";
  const files = planted({
    "site.conf": `events {} http { server { listen 80;
      location /old { return 302 https://me:§@shop.test/; }
      location / { proxy_set_header User-Agent §; proxy_pass http://127.0.0.1:81/?s=§&size=1§&wait=§; } } }`,
    "lab.md": labFile("", commands),
  });
  const report = reportAndJson(join(saved(files), "lab.md"));
  expect(report).toMatch(/https:\/\/\*+\w@shop\.test/);
  expect(report).toContain("User-Agent: *");
  expect(leaksIn(report)).toEqual([]);
});

test.each([
  ["nc", "echo AUTH § | nc -w 1 10.9.0.1 7 | grep ^AUTH"],
  ["nc -u", "echo AUTH § | nc -u -w 1 172.18.0.1 7 | grep ^AUTH"],
  ["socat", "echo AUTH § | socat -T 1 - TCP:10.9.0.1:7 | grep ^AUTH"],
  ["socat, with files", "echo AUTH § > /tmp/a; socat -u OPEN:/tmp/a TCP:10.9.0.1:81"],
  ["/dev/tcp", "exec 3<>/dev/tcp/10.9.0.1/7; echo AUTH § >&3; head -n 1 <&3 | grep ^AUTH"],
  [
    "nc, as HTTP",
    "printf 'GET /?a=§ HTTP/1.0\\\\r\\\\nX-A: §\\\\r\\\\n\\\\r\\\\n' | nc -w 1 10.9.0.1 81 | grep -q 200",
  ],
])("what a health check sends through %s gets substitutes, and the check passes", async (_, check) => {
  const directory = saved(
    planted({
      "stack.yml": `version: "3.8"
services:
  app:
    image: nicolaka/netshoot
    command: sleep 1d
    healthcheck: { test: [CMD, bash, -c, "${check}"], interval: 3s }`,
      "lab.md": `---
segments: { lan: { subnet: 10.9.0.0/24 } }
machines: { a: { lan: 10.9.0.1, docker: true } }
---
~~~console
a$ socat TCP-LISTEN:7,fork PIPE & socat UDP-RECVFROM:7,fork PIPE & whoami --port 81 &
a$ docker swarm init >/dev/null; docker stack deploy -c stack.yml s
lab$ wait 30s
a$ docker ps --format '{{.Status}}' | grep -c '(healthy)'
1
~~~`,
    }),
  );
  const { status, stdout, stderr } = await inProcess(directory, words("run lab.md --captures out"));
  expect(status, stdout + stderr).toBe(0);
  const packets = readFileSync(join(directory, "out/run/all.pcapng"), "latin1");
  expect(leaksIn(packets)).toEqual([]);
  expect(packets).toMatch(/(\*{3}0 |X-A: )\*+\w/);
});

test("a site restores no value on which a result depends, and names --whole", () => {
  const commands = "a$ . ./.env; echo $B\nneeded\na$ word=$(cat word.txt)";
  const files = planted({ ".env": "A=§\nB=needed\nC=§\n", "word.txt": "§", "lab.md": labFile("", commands) });
  const lab = join(saved(files), "lab.md");
  const warnings: string[] = [];
  const { work } = ownLab(lab, (text) => warnings.push(text));
  expect(work.files[".env"]).not.toContain("needed");
  expect(leaksIn(JSON.stringify(work))).toEqual([]);
  expect(warnings).toEqual([expect.stringMatching(/^lab\.md:\d+: .* in \.env.* --whole$/)]);
  expect(ownLab(lab, expect.fail, ["./.env"]).work.files[".env"]).toBe(files[".env"]);
  expect(() => ownLab(lab, expect.fail, ["other"])).toThrow("uses no file other");
});
