/** The vocabulary of unit files: each word has a class, and each modelled key changes a result. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { UNIT_SUPPORT } from "../../../../src/userland/system/systemd/unit-support.ts";
import { INSTALL, log, logging, machine, ONCE } from "./lab.ts";

const KEYS = readFileSync(join(import.meta.dirname, "keys.txt"), "utf8").match(/^\w+\.\w+/gm)!;

test("each key of systemd 252 has a class, and the table invents none", () => {
  expect(KEYS.filter((key) => UNIT_SUPPORT.find(key) === undefined)).toEqual([]);
  const listed = UNIT_SUPPORT.groups.flatMap(({ keys }) => keys.filter((key) => !key.includes("*")));
  expect(listed.filter((key) => !KEYS.includes(key))).toEqual([]);
});

const A = logging("a");
const SLOW = "/bin/sh -c 'sleep 5; echo late >>/log'";
const SERVER = "[Service]|Type=forking|ExecStart=/bin/sh -c 'sleep 99 & sleep 2 && echo late >>/log &'";
const service = (line: string): string => `${ONCE}|ExecStart=${log("a")}|${line}`;

/** The unit `a`, a script, and the log with and without the key. `b` is a plain unit. */
const EFFECTS: Record<string, readonly [unit: string, script: string, withKey: string, without: string]> = {
  "Unit.After": [logging("a", "After=b.service"), "systemctl start a b", "b a", "a b"],
  "Unit.Before": [logging("a", "Before=b.service"), "systemctl start b a", "a b", "b a"],
  "Unit.Wants": [logging("a", "Wants=b.service"), "systemctl start a; systemctl stop b", "a b -b", "a"],
  "Unit.Requires": [
    logging("a", "Requires=b.service"),
    "systemctl start a; systemctl stop b",
    "a b -a -b",
    "a",
  ],
  "Unit.BindsTo": [logging("a", "BindsTo=c.service"), "systemctl start a; sleep 2", "a -a", "a"],
  "Unit.BindTo": [logging("a", "BindTo=c.service"), "systemctl start a; sleep 2", "a -a", "a"],
  "Unit.PartOf": [
    logging("a", "PartOf=b.service"),
    "systemctl start a; systemctl restart b",
    "a -a b a",
    "a b",
  ],
  // Only a unit without the default dependencies can precede those of the early boot.
  "Unit.DefaultDependencies": [
    `[Unit]|DefaultDependencies=no|Before=systemd-sysctl.service|${ONCE}|ExecStart=${log("a")}|${INSTALL}`,
    "echo net.ipv4.ip_forward=1 >/etc/sysctl.conf; systemctl enable a\nreboot",
    "a",
    "a cycle",
  ],
  "Service.ExecStartPre": [service(`ExecStartPre=${log("x")}`), "systemctl start a", "x a", "a"],
  "Service.ExecStart": [service(`ExecStart=${log("x")}|ExecStop=true`), "systemctl start a", "a x", ""],
  "Service.ExecStartPost": [service(`ExecStartPost=${log("x")}`), "systemctl start a", "a x", "a"],
  "Service.ExecReload": [
    service(`ExecReload=${log("x")}`),
    "systemctl start a; systemctl reload a",
    "a x",
    "a",
  ],
  "Service.ExecStop": [A, "systemctl start a; systemctl stop a", "a -a", "a"],
  "Service.ExecStopPost": [
    service(`ExecStart=false|ExecStopPost=${log("x")}`),
    "systemctl start a",
    "a x",
    "a",
  ],
  "Service.Type": [`${ONCE}|ExecStart=${SLOW}`, "systemctl start a", "late", ""],
  "Service.RemainAfterExit": [A, "systemctl start a", "a", "a -a"],
  "Service.KillMode": [
    `${SERVER}|KillMode=process`,
    "systemctl start a; systemctl stop a; sleep 3",
    "late",
    "",
  ],
  "Service.WorkingDirectory": [
    `${ONCE}|WorkingDirectory=/etc|ExecStart=/bin/sh -c "pwd >/log"`,
    "systemctl start a",
    "/etc",
    "/",
  ],
  "Service.Environment": [
    `${ONCE}|Environment="A=x y" B=z|ExecStart=/bin/sh -c "echo $$# $$1 $$B >/log" sh $A`,
    "systemctl start a",
    "2 x z",
    "0",
  ],
  "Service.EnvironmentFile": [
    `${ONCE}|EnvironmentFile=/etc/a|ExecStart=/bin/sh -c "echo \${A}\${B}\${C}\${D}. >/log"`,
    `printf '%s\\n' '#D=no' 'export D=no' ' A = "x y"' "B='z'" 'C=1\\' '2 ' >/etc/a; systemctl start a`,
    "x yz12.",
    ".",
  ],
  "Service.RuntimeDirectory": [
    `${ONCE}|RuntimeDirectory=a|ExecStart=/bin/sh -c "ls -d /run/a >/log"`,
    "systemctl start a",
    "/run/a",
    "",
  ],
  "Service.RuntimeDirectoryPreserve": [
    `${ONCE}|RuntimeDirectory=a|RuntimeDirectoryPreserve=yes|ExecStart=true`,
    "systemctl start a; systemctl stop a; ls -d /run/a >/log",
    "/run/a",
    "",
  ],
  "Service.TimeoutSec": [`${ONCE}|ExecStart=${SLOW}|TimeoutSec=1`, "systemctl start a; sleep 9", "", "late"],
  "Service.TimeoutStartSec": [
    `${ONCE}|ExecStart=${SLOW}|TimeoutStartSec=1s`,
    "systemctl start a; sleep 9",
    "",
    "late",
  ],
  "Service.TimeoutStopSec": [
    service(`ExecStop=${SLOW}|TimeoutStopSec=500ms`),
    "systemctl start a; systemctl stop a; sleep 9",
    "a",
    "a late",
  ],
  "Install.WantedBy": [A, "systemctl enable a\nreboot", "a", ""],
  "Install.RequiredBy": [`${A}|RequiredBy=b.service`, "systemctl enable a; systemctl start b", "b a", "b"],
  "Install.Alias": [`${logging("a", "")}|Alias=d.service`, "systemctl enable a; systemctl start e", "a", ""],
  "Install.Also": [`${A}|Also=b.service`, "systemctl enable a\nreboot", "a b", "a"],
};

test("each modelled key has a test of its effect", () => {
  const modelled = KEYS.filter((key) => UNIT_SUPPORT.find(key)!.support === "modelled");
  expect(Object.keys(EFFECTS).sort()).toEqual(modelled.sort());
});

test.each(Object.entries(EFFECTS))("%s changes a result", (key, [unit, script, withKey, without]) => {
  const result = (text: string): string => {
    const m = machine({
      "a.service": text,
      "b.service": logging("b"),
      "c.service": "[Service]|ExecStart=/bin/sleep 1",
      "e.service": `[Unit]|Wants=d.service|${ONCE}|ExecStart=true`,
    });
    m.run(script);
    return m.logged() + (m.doubts().includes("ordering cycle") ? " cycle" : "");
  };
  const removed = unit.replace(new RegExp(`(?<=\\|)${key.split(".")[1]}=[^|]*`, "g"), "");
  expect([result(unit), result(removed)]).toEqual([withKey, without]);
  expect(withKey).not.toBe(without);
});

test("an unknown key gets a note, and the unit goes on", () => {
  const m = machine({ "a.service": `${logging("a", "Colour=red|X-Own=1")}|Restart=always` });
  m.run("systemctl start a");
  expect([m.logged(), m.doubts()]).toEqual(["a", ""]);
  expect(m.notes().match(/`\w+=`/g)).toEqual(["`Colour=`", "`Restart=`"]);
});

test.each([
  ["User=nobody", true],
  ["User=root", false],
  ["Environment=A=1", false],
  ["EnvironmentFile=-/etc/default/absent", false],
  ["EnvironmentFile=/etc/default/absent", true],
  ["PrivateNetwork=yes", true],
  ["LimitNOFILE=9999|StandardOutput=journal|Restart=on-failure", false],
  ["Restart=on-failure|ExecStart=false", true],
  ["ExecStart=/bin/echo %m", true],
  ["[Unit]|ConditionPathExists=/x", true],
  ["[Unit]|Conflicts=shutdown.target", false],
  ["[Unit]|Requires=postgresql.service", true],
  ["[Unit]|Wants=postgresql.service|Requires=sys-subsystem-net-devices-eth0.device", false],
  ["[Unit]|BindsTo=sys-subsystem-net-devices-wg0.device", true],
])("%s is a doubt: %s", (lines, isDoubt) => {
  const m = machine({ "a.service": service(lines) });
  m.run("systemctl start a");
  expect([m.logged(), m.doubts() !== ""]).toEqual(["a", isDoubt]);
  expect(m.doubts()).not.toMatch(/remove|delete/);
});
