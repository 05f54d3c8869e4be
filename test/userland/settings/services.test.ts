/** A setting of wg-quick or keepalived leaves only those answers undecided that it can change. */
import { expect, test } from "vitest";
import { startLab } from "../../support/labs.ts";

const TOPOLOGY = `segments: { lan: { subnet: 10.0.0.0/24 }, back: { subnet: 10.1.0.0/24 } }
machines: { a: { lan: 10.0.0.2, back: 10.1.0.2 }, b: { lan: 10.0.0.3 } }`;

/** Returns the settings that put a request of `a` in doubt, after a file and some commands. */
function doubted(file: string, commands: string, request: string = "curl -s -m 1 10.0.0.3"): string {
  const live = startLab(TOPOLOGY, "b$ whoami --port 80 &");
  live.shell("a", `echo '${file.replaceAll("; ", "\n")}' >/root/x.conf`);
  expect(live.shell("a", commands).status).toBe(0);
  const since = live.lab.notes.mark();
  live.shell("a", request);
  return live.lab
    .doubts("delivered", since)
    .map(({ what }) => /`(.*)`/.exec(what)?.[1] ?? what)
    .join();
}

const [UP, DOWN] = ["wg-quick up /root/x.conf", "wg-quick down /root/x.conf"];

test.each([
  ["DNS = 10.9.0.1", UP, "curl b", ""],
  ["DNS = 10.9.0.1", UP, "curl db.example", "DNS"],
  ["DNS = 10.9.0.1", UP, "dig db.example", "DNS"],
  ["DNS = 10.9.0.1", UP, "dig @10.0.0.3 db.example", ""],
  ["DNS = 10.9.0.1", `${UP}; ${DOWN}`, "curl db.example", ""],
  ["SaveConfig = true", `${UP}; ${DOWN}`, "curl b", ""],
  ["SaveConfig = true", `${UP}; ${DOWN}; ${UP}`, "curl b", "SaveConfig"],
  ["PostUp = logger up", UP, "curl b", "the command logger in a hook of wg-quick on a is not modelled"],
])("with %s, after `%s`, `%s` depends on %j", (line, commands, request, expected) => {
  expect(doubted(`[Interface]; Address = 10.9.0.2/24; ${line}`, commands, request)).toBe(expected);
});

test.each([
  ["false; touch /tmp/later", 1, /a PostUp hook of x on a has failed with status 1/],
  ["false | true", 1, /a PostUp hook of x on a has failed/],
  ["no-such-program; true", 127, /the missing program of a PostUp hook of x/],
  ["false || true; false && true; true", 0, /^$/],
])("the hook `%s` ends wg-quick with status %i", (hook, status, note) => {
  const live = startLab(TOPOLOGY);
  live.shell("a", `printf '[Interface]\\nPostUp = ${hook}\\n' >/root/x.conf`);
  expect(live.shell("a", UP).status).toBe(status);
  expect(live.shell("a", "test ! -e /tmp/later && wg show interfaces").stdout.trim()).toBe(status ? "" : "x");
  expect(live.lab.notes.lines.join()).toMatch(note);
});

const instance = (i: number, more: string = ""): string =>
  `vrrp_instance v${i} { interface eth${i}; virtual_router_id 7; virtual_ipaddress { 10.${i}.0.80 }; ${more} }; `;
const GROUP = `vrrp_sync_group g { group { v0; v1 } }; ${instance(0)}${instance(1)}`;
const tracking = (globals: string, script: string): string =>
  `global_defs { ${globals} }; vrrp_script s { script ${script} }; ${instance(0, "track_script { s }")}`;
const CUT = "ip link set eth1 down";

test.each([
  [GROUP, "true", ""],
  [GROUP, CUT, ""],
  [instance(0, "track_interface { eth1 }; garp_master_delay 1; notify_stop x; version 2"), "true", ""],
  [instance(0, "track_interface { eth1 }"), CUT, ""],
  [instance(0, "track_interface { eth0 weight 50 }"), "true", ""],
  [`global_defs { shutdown_script /x }; ${instance(0)}`, "pkill keepalived; sleep 1", "shutdown_script"],
  [instance(0, "notify_stop x"), "pkill keepalived; sleep 1", "x"],
  [instance(0, "notify_master /opt/up.sh"), "true", "/opt/up.sh"],
  [
    instance(0, 'notify_master "/bin/sh -c \\"conntrackd -c && true\\""'),
    "true",
    expect.stringContaining("conntrackd"),
  ],
  [instance(0, "notify_master /bin/true nobody"), "true", expect.stringMatching(/^nobody/)],
  [instance(0, "notify_master /bin/false"), "true", ""],
  [tracking("script_user nobody", "/bin/true"), "true", expect.stringMatching(/^nobody/)],
  [`include /etc/none.conf; ${instance(0)}`, "true", expect.stringContaining("/etc/none.conf")],
  [`include /etc/none/*.conf; no_such_word; ${instance(0, "state SLAVE; priority 999")}`, "true", ""],
  [
    "vrrp_instance six { interface eth0; virtual_router_id 6; version 3; virtual_ipaddress { fd00::1 } }",
    "true",
    "",
  ],
  [`vrrp_track_process p { process nc }; ${instance(0, "track_process { p }")}`, "true", "track_process"],
  [instance(0, "virtual_routes { 10.5.0.0/16 via 10.0.0.3 }"), "true", "virtual_routes"],
  [tracking("enable_script_security", "/bin/true"), "true", ""],
  [tracking("enable_script_security", "/bin/false"), "true", "enable_script_security"],
  [tracking("enable_script_security; script_user root", "/bin/false"), "true", ""],
  [tracking("", "/opt/check.sh"), "true", "/opt/check.sh"],
  [instance(0, "unicast_src_ip 10.0.0.2/24; unicast_peer { 10.0.0.3/24 }"), "true", ""],
  [instance(0, "advert_int 0.5"), "true", expect.stringContaining("advert_int 0.5")],
])("keepalived with %s, after `%s`, leaves a doubt about %j", (file, commands, expected) => {
  expect(doubted(file, `keepalived -f /root/x.conf && sleep 5 && ${commands}`)).toEqual(expected);
});

const virtual = (port: number, more: string): string =>
  `virtual_server 10.0.0.80 ${port} { protocol TCP; real_server 10.0.0.3 80 { }; ${more} }; `;

test.each([
  [virtual(81, "hysteresis 1"), "10.0.0.80:81", "hysteresis"],
  [virtual(81, "hysteresis 1"), "10.0.0.80:80", ""],
  [virtual(81, "lb_algo mh"), "10.0.0.80:81", expect.stringContaining("lb_algo mh")],
  [virtual(81, "lb_algo mh"), "10.0.0.80:80", ""],
  [instance(1, "use_vmac"), "10.1.0.80", "use_vmac"],
  [instance(1, "use_vmac"), "10.0.0.80", ""],
])("keepalived's %s leaves a request for %s with a doubt about %j", (block, to, expected) => {
  const file = instance(0) + virtual(80, "") + block;
  expect(doubted(file, "keepalived -f /root/x.conf && sleep 5", `curl -s -m 1 ${to}`)).toEqual(expected);
});

test.each([
  [`$A=x; $B=\${A}y; $B`, ["xy"]],
  ["$TWO= \\; one \\; two; $TWO", ["one", "two"]],
  ["~SEQ(N, 2, 3, 8) w$N", ["w2", "w5", "w8"]],
  ["@a mine; @b theirs; @^b others", ["mine", "others"]],
  ["word=secret # comment", ["word"]],
])("keepalived reads %j as %j", (file, words) => {
  const live = startLab(TOPOLOGY);
  const { stderr } = live.shell(
    "a",
    `printf '%s\\n' '${file.replaceAll("; ", "' '")}' >x; keepalived -t -f x`,
  );
  expect([...stderr.matchAll(/Unknown keyword '(.*)'/g)].map(([, word]) => word)).toEqual(words);
});

test.each(["include x", "$A=$A $A\\n$A"])("keepalived rejects %j, which refers to itself", (file) => {
  const { stderr } = startLab(TOPOLOGY).shell("a", `printf '${file}' >x; keepalived -f x`);
  expect(stderr).toContain("does not end");
});
