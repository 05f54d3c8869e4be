/** A model must not refuse what the real program accepts. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { goRegExp, RuleError } from "../../../src/userland/servers/traefik/rule.ts";
import { NotModelledError } from "../../../src/util/errors.ts";
import { startLab } from "../../support/labs.ts";
import { requires } from "../../support/requires.ts";

const VARIABLES =
  `ancient_browser modern_browser msie connections_active connections_reading connections_waiting
connections_writing date_gmt date_local invalid_referer request_body_file secure_link secure_link_expires slice_range
tcpinfo_rcv_space tcpinfo_rtt tcpinfo_rttvar tcpinfo_snd_cwnd uid_got uid_reset uid_set upstream_cache_etag
upstream_cache_last_modified proxy_internal_body_length sent_trailer_a upstream_trailer_a HOST 1_a`.split(
    /\s+/,
  );

const ACCEPTED = [
  `return 200 "${VARIABLES.map((name) => `$${name}`).join(" ")}";`,
  "server_name $DOMAIN;",
  "location ~ ^/a++ { }",
  "location ~ ^/(?>a|b)(?i)c { }",
];
const config = (text: string) =>
  `events {}\nhttp { access_log off; server { listen 127.0.0.1:8080; ${text} } }`;
const shell = (command: string) =>
  startLab("segments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { lan: 10.0.0.1 } }").shell(
    "a",
    command,
  );

test.each(ACCEPTED)("nginx does not reject %s", (text) => {
  const { stderr } = shell(`cat >c.conf <<'END'\n${config(text)}\nEND\nnginx -t -c c.conf`);
  expect(stderr).toMatch(/test is successful|not modelled/);
  expect(stderr).not.toContain("[emerg]");
});

test("the real nginx accepts those configurations", requires("nginx"), () => {
  const directory = mkdtempSync(join(tmpdir(), "meshwire-"));
  const file = join(directory, "c.conf");
  const errors = ACCEPTED.map((text) => {
    writeFileSync(file, `pid ${directory}/pid;\n${config(text)}`);
    return spawnSync("nginx", ["-t", "-e", "stderr", "-c", file], { encoding: "utf8" }).stderr;
  });
  rmSync(directory, { recursive: true });
  for (const text of errors) expect(text).toContain("syntax is ok");
});

test("HAProxy reads the .cfg files of a directory in order", () => {
  const files = String.raw`mkdir d; printf 'listen a\nbind :80\n' >d/1.cfg; echo 'timeout client 1x' >d/2.cfg; echo x >d/0.txt`;
  expect(shell(`${files}; haproxy -c -f d`).stderr).toContain("d/2.cfg:1");
  expect(shell(`${files}; rm d/2.cfg; haproxy -c -f d`).stdout).toBe("Configuration file is valid\n");
});

test.each([
  ["default_backend x", "unable to find required default_backend: 'x'"],
  ["use_backend x if { path_beg /x }", "unable to find required use_backend: 'x'"],
  ["use_backend %%[hdr(host)]", ""],
])("HAProxy with `%s` and no such backend prints %j", (line, message) => {
  const command = String.raw`printf 'frontend a\nmode http\nbind :80\n${line}\n' >h.cfg; haproxy -c -q -f h.cfg`;
  const { status, stdout, stderr } = shell(command);
  expect([status, stdout, stderr]).toEqual([Number(message !== ""), "", expect.stringContaining(message)]);
});

test.each(["/run/app.sock", "unix@/run/app.sock", "abns@app", "10.0.0.1:+80"])(
  "a server at %s is not modelled",
  (address) => {
    const command = String.raw`printf 'listen a\nbind :80\nserver s ${address}\n' >h.cfg; haproxy -c -f h.cfg`;
    expect(() => shell(command)).toThrow(NotModelledError);
  },
);

test("only Go's dialect decides that Traefik rejects a pattern", () => {
  expect(() => goRegExp("^/a(?U)b+")).toThrow(NotModelledError);
  expect(() => goRegExp("^/(a")).toThrow(RuleError);
});
