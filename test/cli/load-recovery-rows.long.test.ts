/** The rows, the JSON and the text of `load --for`. */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { dumpsOf, startLab } from "../support/labs.ts";
import { meshwire } from "./in-process.ts";
import { ENABLE, MASQUERADE, office, pair, SERVER, type Setting, unit } from "./load-recovery-labs.ts";
import { loadIn, notBack } from "./load-recovery-runs.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
const load = (lab: Setting, ...flags: string[]) =>
  loadIn(directory, lab, "--for", "10s", "--rate", "0.2", ...flags);
const WEB = "srv$ docker run -d --name web --restart always -p 80:80 whoami";

test.each([
  ["--for 30s --together", "--together"],
  ["--for 30s --duration 159s", "use at least 160s"],
  ["--for soon", "--for"],
  ["--for 0", "--for"],
])("%s is a usage error", async (flags, message) => {
  const { status, stdout, stderr } = await loadIn(directory, pair("", SERVER), ...flags.split(" "));
  expect([status, stdout]).toEqual([2, ""]);
  expect(stderr).toContain(message);
});

test("a container that no request needs is missed too, and a restart has its capture", async () => {
  const lab = pair("docker: true", WEB, "srv$ docker run -d --name jobs whoami");
  const { status, stdout, runs } = await load(lab, "--captures", "caps");
  expect([status, notBack(runs)]).toEqual([1, { "crash srv": "lost", "restart docker srv": "lost" }]);
  expect(runs[0].recovery).toEqual({
    state: "lost",
    endMs: 20_000,
    afterMs: null,
    remains: ["1 of 2 containers run (missing: jobs on srv)"],
    cause: null,
    retyped: [],
    lines: ["lab$ crash srv", "lab$ wait 10s", "lab$ boot srv", "lab$ wait 120s"],
  });
  expect(runs[2].recovery!.endMs).toBe(10_000);
  expect(stdout).toContain("meshwire shell lab.md\n");
  expect(readdirSync(join(directory, "caps"))).toContainEqual(expect.stringContaining("restart"));
});

test.each([
  ["a rule, but no query", [`gw$ ${MASQUERADE}`, "gw$ iptables -S >/dev/null"], [12]],
  ["a script", [`gw$ echo ${MASQUERADE} > nat.sh`, "gw$ sh nat.sh"], [13]],
  ["no saved rule", [`gw$ ${MASQUERADE}`, "gw$ netfilter-persistent save"], []],
  ["no unit", unit("gw", "nat", ENABLE, MASQUERADE), []],
])("a boot repeats %s", async (_, lines, retyped) => {
  const { status, runs } = await load(office("forward: true", lines));
  expect([status, runs[0].failure, runs[0].recovery!.retyped]).toEqual([0, "crash gw", retyped]);
});

test("a later file overrides a saved parameter, and no repeated line hides that", async () => {
  const save = (value: number, name: string) =>
    `gw$ echo net.ipv4.ip_forward=${value} >/etc/sysctl.d/${name}.conf`;
  const lines = [save(1, "10-own"), save(0, "50-cis"), "gw$ sysctl -p /etc/sysctl.d/10-own.conf"];
  const { status, runs } = await load(office("", [...unit("gw", "nat", ENABLE, MASQUERADE), ...lines]));
  expect([status, notBack(runs), runs[0].recovery!.retyped]).toEqual([1, { "crash gw": "lost" }, []]);
});

test("the fix for a unit without WantedBy= adds that key first", async () => {
  const typo = "gw$ sed -i s/WantedBy/Wantedby/ /etc/systemd/system/nat.service";
  const { runs } = await load(office("forward: true", [...unit("gw", "nat", "start", MASQUERADE), typo]));
  expect(runs[0].recovery!.remains[0]).toMatch(/add `WantedBy=.*\[Install\].*`systemctl enable nat`/);
});

test("the cause has the error of the unit that loads the saved rules", async () => {
  const lines = [
    "gw$ ipset create own hash:ip; ipset add own 10.1.0.99",
    `gw$ ${MASQUERADE} -m set --match-set own src`,
  ];
  const { status, runs } = await load(office("forward: true", [...lines, "gw$ netfilter-persistent save"]));
  expect([status, runs[0].recovery!.remains[0]]).toEqual([
    1,
    expect.stringMatching(/netfilter-persistent.*Set own/),
  ]);
});

test("a proxy's unit has a row, and its unread file counts only where it starts again", async () => {
  const config = "printf 'listen a\\nbind :80\\nserver s 127.0.0.1:81\\n' >/etc/haproxy/haproxy.cfg";
  const options = "echo CONFIG=/etc/other.cfg >/etc/default/haproxy";
  const { runs } = await load(
    pair("", "srv$ whoami --port 81 &", `srv$ ${config}; ${options}; systemctl ${ENABLE} haproxy`),
  );
  expect([runs.length, notBack(runs)]).toEqual([
    3,
    { "crash srv": "undecided", "stop haproxy srv": "undecided" },
  ]);
});

test("a repeated line still finds its file in /tmp", async () => {
  const { status } = await load(
    office("forward: true", [`gw$ echo ${MASQUERADE} >/tmp/nat.sh`, "gw$ sh /tmp/nat.sh"]),
  );
  expect(status).toBe(0);
});

test("too few requests after a failure leave its row undecided", async () => {
  const slow = pair("", ...unit("srv", "web", ENABLE, "sleep 8", "whoami --port 80 &"));
  const { status, stderr, runs } = await loadIn(
    directory,
    slow,
    "--for",
    "100s",
    "--rate",
    "0.0087",
    "--duration",
    "230s",
  );
  expect([status, notBack(runs)["crash srv"]]).toEqual([2, "undecided"]);
  expect(stderr).toContain("too few requests");
});

test("a doubt that leaves the status 0 is not called undecided", async () => {
  const lab = pair("", SERVER, "srv$ sysctl -qw net.core.netdev_max_backlog=100");
  const { status, stdout, stderr } = await loadIn(directory, lab, "--duration", "2s");
  expect([status, /undecided/i.test(stdout + stderr), stderr]).toEqual([
    0,
    false,
    expect.stringContaining("Caveat"),
  ]);
});

test("each row of a dump is undecided", async () => {
  const live = startLab(
    "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { srv: { lan: 10.1.0.10 } }",
    SERVER,
    "lab$ wait 1s",
  );
  writeFileSync(join(directory, "srv.txt"), dumpsOf(live, "srv")[0].text);
  const { status, stdout } = await meshwire(
    directory,
    "load srv.txt http://10.1.0.10/ --for 10s --rate 0.2 --jobs 1".split(" "),
  );
  expect(stdout).toMatch(/crash srv .* undecided.*\ncut .* undecided/);
  expect(status).toBe(2);
});

test.each([
  ["rules.v4", ["gw$ netfilter-persistent save", `gw$ ${MASQUERADE}`]],
  [
    "sysctl.conf",
    [
      `gw$ ${MASQUERADE}`,
      "gw$ echo net.ipv4.ip_forward=0 >/etc/sysctl.conf; sysctl -w net.ipv4.ip_forward=1",
    ],
  ],
])("a typed line does not hide an outdated %s", async (file, lines) => {
  const { status, stderr, runs } = await load(office("forward: true", lines));
  expect([status, notBack(runs)]).toEqual([2, { "crash gw": "undecided" }]);
  expect(stderr).toContain(file);
});

test("a typed rule does not hide a unit that loads only other rules", async () => {
  const lines = [...unit("gw", "nat", ENABLE, "iptables -A INPUT -j ACCEPT"), `gw$ ${MASQUERADE}`];
  const { status, stderr, runs } = await load(office("forward: true", lines));
  expect([status, notBack(runs)]).toEqual([2, { "crash gw": "undecided" }]);
  expect(stderr).toContain("nat.service");
});

test("the advice to enable a unit first removes its copy", async () => {
  const wants = "/etc/systemd/system/multi-user.target.wants";
  const copy = `gw$ mkdir ${wants}; cp /etc/systemd/system/nat.service ${wants}/`;
  const { runs } = await load(office("forward: true", [...unit("gw", "nat", "start", MASQUERADE), copy]));
  expect(runs[0].recovery!.remains[0]).toContain(`rm ${wants}/nat.service && systemctl enable nat`);
});

test.each([
  ["10.1.0.50", 1],
  ["10.1.0.10", 0],
])(
  "with vrrp_strict, requests for %s end with status %i, and a tracked script may fail",
  async (host, code) => {
    const config = String.raw`global_defs {\nvrrp_strict\n}\nvrrp_script s {\nscript "killall -0 haproxy"\nweight 2\n}
vrrp_instance a {\ninterface eth0\nvirtual_router_id 7\ntrack_script {\ns\n}\nvirtual_ipaddress {\n10.1.0.50\n}\n}`;
    const lab = pair(
      "",
      SERVER,
      "srv$ printf 'listen a\\nbind :81\\nserver s 127.0.0.1:80\\n' >/etc/haproxy/haproxy.cfg",
      `srv$ printf '${config.replace("\n", "\\n")}' >/etc/keepalived/keepalived.conf`,
      `srv$ systemctl ${ENABLE} haproxy keepalived`,
    );
    const { status, stderr } = await load({ ...lab, request: `http://${host}/` });
    expect([status, stderr.includes("has failed")]).toEqual([code, false]);
  },
);

test.each([
  ["without end", "undecided", "while sleep 24"],
  ["twice", "back", "for i in 1 2"],
])("a row whose outages repeat %s after a boot is %s", async (_, state, loop) => {
  const outage =
    "sleep 8; iptables -A INPUT -p tcp -j REJECT --reject-with tcp-reset; sleep 2; iptables -F INPUT";
  const watchdog = unit("srv", "watchdog", "enable", `${loop}; do ${outage}; done`).map((line) =>
    line.replace("oneshot", "simple"),
  );
  const { runs } = await loadIn(directory, pair("", SERVER, ...watchdog), "--for", "10s", "--rate", "1");
  const [{ recovery, outages, doubts }] = runs;
  expect([recovery!.state, outages.length > 2]).toEqual([state, true]);
  expect(doubts.map(({ what }) => what)).toEqual(
    state === "back" ? [] : [expect.stringMatching(/failed again 3 times.*firewall of srv/)],
  );
});

const behind = (nat: string, request: string, ...lines: string[]): Setting => ({
  request,
  source: `---
segments: { home: { subnet: 192.168.1.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines:
  gw: { home: 192.168.1.1, wan: 203.0.113.3, nat: ${nat} }
  client: { home: 192.168.1.9 }
  srv: { wan: 203.0.113.254 }
---
~~~console
${lines.join("\n")}
~~~
`,
});
const WEB_SERVER = "srv$ whoami --port 80 &";
const ALLOW_LIST = "srv$ iptables -A INPUT -p tcp ! -s 203.0.113.3 -j DROP";

test.each([
  ["home", "http://srv/", [WEB_SERVER], "back"],
  ["cgnat", "http://srv/", [WEB_SERVER, ALLOW_LIST], "lost"],
  ["linux", "http://srv/", [WEB_SERVER, ALLOW_LIST], undefined],
  ["home", "http://203.0.113.3/", ["gw$ whoami --port 80 &"], undefined],
])("behind %s, the row of a new address for %s after %j is %s", async (nat, url, lines, state) => {
  const { runs } = await load(behind(nat, url, ...lines));
  expect(runs.length).toBeGreaterThan(1);
  expect(runs.find(({ failure }) => failure === "new address gw")?.recovery?.state).toBe(state);
});
