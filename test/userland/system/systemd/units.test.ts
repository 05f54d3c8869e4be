/** The loader, the jobs and the processes of units. */
import { expect, test } from "vitest";
import { ETC, log, logging, machine, ONCE, TUNNEL } from "./lab.ts";

test("blanks, continued lines, comments, quotes and specifiers follow systemd.syntax(7)", () => {
  const m = machine({
    "a@.service": `# first|[Service]|  Type = oneshot\r|ExecStart=/bin/sh -c \\|; comment| 'echo "$$0" %i%% $1 >>/log' "x y" ; ${log("%p")}`,
  });
  m.run("systemctl start a@one");
  expect(m.logged()).toBe("x y one% a");
});

test("a file in /etc replaces one in /lib, and drop-ins apply in the order of their names", () => {
  const m = machine({
    "/lib/systemd/system/a-b.service": logging("lib"),
    "a-b.service": logging("etc"),
    "a-b.service.d/2.conf": `[Service]|ExecStart=${log("2")}`,
    "a-.service.d/3.conf": `[Service]|ExecStart=${log("3")}`,
    "/lib/systemd/system/a-b.service.d/1.conf": `[Service]|ExecStart=|ExecStart=${log("1")}`,
    "a-b.service.d/4.bak": `[Service]|ExecStart=${log("4")}`,
  });
  m.run("systemctl start a-b");
  expect(m.logged()).toBe("1 2 3");
});

test.each([
  ["Type=oneshot|ExecStart=/bin/true", "has no ExecStart="],
  ["[Service]|ExecStart=true|ExecStart=true", "only Type=oneshot"],
  ["[Service] # own|ExecStart=true", "no section header"],
  [`${ONCE}|ExecStart=/bin/echo "a`, "unbalanced"],
  [`${ONCE}|ExecStart=./x.sh`, "nor an absolute path"],
  [`${ONCE}|ExecStart=/usr/bin/iptables -L`, "/usr/bin/iptables: No such file"],
  [`${ONCE}|ExecStart=/plain.sh`, "Exec format error"],
  [`${ONCE}|ExecStart=/bin/sh own.sh`, "own.sh"],
  [`${ONCE}|ExecStart=/sbin/iptables-restore < /plain.sh`, "Unknown arguments"],
  [`${ONCE}|ExecStart=/sbin/ip link set wg0 up`, 'Cannot find device "wg0"'],
  [`[Unit]|Requires=b.service|After=b.service|${ONCE}|ExecStart=true`, "it requires b.service"],
  ["[Service]|Type=forking|ExecStart=/bin/sleep 1d", "timeout"],
])("%s fails, and keeps its error", (text, error) => {
  const m = machine({ "a.service": text, "b.service": `${ONCE}|ExecStart=false`, "/plain.sh": "true" });
  expect(m.run("echo true >own.sh; systemctl start a; echo $?; systemctl is-active a")).toBe("1\nfailed\n");
  expect(m.host.unitErrors.get("a")).toContain(error);
});

test("a masked unit starts neither by itself nor for a unit that requires it", () => {
  const m = machine({ "a.service": logging("a", "Requires=nftables.service") });
  expect(m.run("systemctl mask nftables; systemctl is-enabled nftables; systemctl start a 2>&1")).toBe(
    "masked\nFailed to start a.service: Unit nftables.service is masked.\n",
  );
  m.run("systemctl unmask nftables; touch /etc/nftables.conf; systemctl start a");
  expect(m.logged()).toBe("a");
});

test("a unit's background job ends with the unit", () => {
  const job = "ExecStart=/bin/sh -c 'whoami --port 80 &'";
  const m = machine({ "a.service": `[Service]|Type=oneshot|${job}`, "b.service": `${ONCE}|${job}` });
  const listens = "sleep 1; ss -Hltn | wc -l";
  expect(
    m.run(`systemctl start a; ${listens}; systemctl start b; ${listens}; systemctl stop b; ${listens}`),
  ).toBe("0\n1\n0\n");
});

test("a simple service runs until its process ends, and a missing program is reported", () => {
  const m = machine({
    "a.service": "[Service]|ExecStart=whoami --port 80",
    "b.service": "[Service]|ExecStart=/opt/app",
  });
  expect(
    m.run(
      "systemctl start a b; sleep 1; systemctl is-active a b; pkill whoami; sleep 1; systemctl is-active a",
    ),
  ).toBe("active\nfailed\ninactive\n");
  expect(m.live.lab.doubts("delivered")).toMatchObject([{ what: expect.stringContaining("/opt/app") }]);
});

test("a start waits for a stop", () => {
  const m = machine({
    "a.service": `${ONCE}|ExecStart=${log("a")}|ExecStop=/bin/sleep 5|ExecStop=${log("-a")}`,
  });
  expect(
    m.run(
      "systemctl start a; systemctl --no-block stop a; sleep 1; systemctl is-active a; systemctl start a",
    ),
  ).toBe("deactivating\n");
  expect(m.logged()).toBe("a -a a");
});

test("the state of a tunnel's unit is not that of its device", () => {
  const m = machine();
  m.run(TUNNEL);
  const state = "systemctl is-active wg-quick@wg0; wg show interfaces";
  expect(m.run(`wg-quick down wg0; systemctl start wg-quick@wg0; ${state}`)).toBe("active\n");
  expect(m.run(`systemctl restart wg-quick@wg0; systemctl reload wg-quick@wg0 && ${state}`)).toBe(
    "active\nwg0\n",
  );
  expect(m.run(`systemctl stop wg-quick.target; wg-quick up wg0; ${state}`)).toBe("inactive\nwg0\n");
});

const PROXIES = {
  haproxy: ["/etc/haproxy/haproxy.cfg", "listen a|bind :80|server s 127.0.0.1:9", "haproxy -D -f"],
  nginx: ["/etc/nginx/nginx.conf", "events {}|http { server { listen 80; } }", "nginx -c"],
};

test.each(Object.entries(PROXIES))(
  "%s reloads, and stops only its own processes",
  (name, [path, text, start]) => {
    const m = machine({ [path]: text, "/other.conf": text.replace("80", "90") });
    const ports = (script: string): string =>
      m.run(`${script}; sleep 1; ss -Hltn | grep -o ':[89][0-9]' | sort`).replaceAll("\n", "");
    expect(ports(`systemctl start ${name}`)).toBe(":80");
    expect(ports(`sed -i s/80/81/ ${path}; systemctl reload ${name}`)).toBe(":81");
    expect(ports(`sed -i s/81/82/ ${path}; systemctl reload-or-restart ${name}`)).toBe(":82");
    expect(ports(`${start} /other.conf; systemctl stop ${name}`)).toBe(":90");
    expect(m.doubts()).toBe("");
  },
);

test("Docker follows the units that its drop-in names, and runs its added commands", () => {
  const dropIn = `[Unit]|Requires=a.service|After=a.service|[Service]|ExecStartPost=${log("post")}`;
  const m = machine({ "a.service": logging("a"), "docker.service.d/a.conf": dropIn }, "docker: true");
  expect(m.run("reboot\nsystemctl restart a; systemctl stop a; systemctl is-active docker")).toBe(
    "inactive\n",
  );
  expect(m.logged()).toBe("a post -a a post -a");
  expect(
    m.run(`echo ExecStart=false | sed '1i [Service]' >>${ETC}/a.service\nreboot\nsystemctl is-active docker`),
  ).toBe("inactive\n");
});

test.each(["--user start a", "enable --runtime a", "edit a", "enable a.timer", "start ssh"])(
  "systemctl %s is not modelled",
  (words) => {
    const m = machine({ "a.service": logging("a"), "a.timer": "[Timer]|OnBootSec=1" });
    expect(() => m.run(`systemctl ${words}`)).toThrow("not modelled");
  },
);
