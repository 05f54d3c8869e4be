/** The kernel's messages about rejected rules, and the extensions that the recorded kernels lack. */
import { expect, test } from "vitest";
import { CLAMP, tcpmssMangle } from "../../../../src/engine/netfilter/xt/target/tcpmss-mangle.ts";
import { udp } from "../../../../src/engine/packet/build.ts";
import { routerCase } from "../../../oracle/families/router.ts";
import { MeshSide } from "../../../oracle/mesh-side.ts";
import { request } from "../../../oracle/recorded/scenario.ts";
import { ip6tables, iptables, makeBox, ok, packet } from "../lab.ts";

const XT = "x_tables: ip_tables:";

test.each([
  ...Object.entries({
    ah: 51,
    dccp: 33,
    esp: 50,
    "icmp --icmp-type 0": 1,
    "osf --genre a": 6,
    sctp: 132,
    tcp: 6,
    "tcpmss --mss 1": 6,
    udp: 17,
  }).map(([match, protocol]) => [
    `-A INPUT -m ${match}`,
    `${XT} ${match.split(" ")[0]} match: only valid for protocol ${protocol}`,
  ]),
  ...["SYNPROXY", "TCPOPTSTRIP", "TCPMSS --set-mss 1"].map((target) => [
    `-t mangle -A INPUT -j ${target}`,
    `${XT} ${target.split(" ")[0]} target: only valid for protocol 6`,
  ]),
  ["-A INPUT -j TRACE", `${XT} TRACE target: only valid in raw table, not filter`],
  [
    "-t nat -A INPUT -j REDIRECT",
    `${XT} REDIRECT target: used from hooks INPUT, but only usable from PREROUTING/OUTPUT`,
  ],
  [
    "-A FORWARD -m owner --uid-owner 0",
    `${XT} owner match: used from hooks FORWARD, but only valid from OUTPUT/POSTROUTING`,
  ],
  ["-A OUTPUT -m socket", "socket match: used from hooks OUTPUT"],
  ["-A OUTPUT -m mac --mac-source 02:00:00:00:00:01", "mac match: used from hooks OUTPUT"],
  ["-A FORWARD -m cgroup --cgroup 1", "cgroup match: used from hooks FORWARD"],
  ["-A INPUT -m rpfilter", "rpfilter match: used from hooks INPUT"],
  ["-t nat -A PREROUTING -m rpfilter", "only valid in 'raw' or 'mangle' table, not 'nat'"],
  ["-A INPUT -m addrtype --src-type LOCAL --limit-iface-out", "xt_addrtype: output interface limitation"],
  ["-A OUTPUT -m addrtype --src-type LOCAL --limit-iface-in", "xt_addrtype: input interface limitation"],
  ["-A INPUT -m policy --dir out", "output policy not valid"],
  ["-A OUTPUT -m policy --dir in", "input policy not valid"],
  ["-A OUTPUT -m physdev --physdev-out a", "with bridged traffic"],
  ["-A INPUT -m ecn --ecn-tcp-ece", "cannot match TCP bits"],
  ["-A INPUT -m recent --rcheck --hitcount 99999", "hitcount (99999) is larger"],
  ["-A INPUT -m nfacct --nfacct-name a", "accounting object `a' does not exist"],
  ["-t mangle -A INPUT -j ECN --ecn-tcp-remove", "non-tcp rule"],
  ["-A INPUT -j REJECT --reject-with tcp-reset", "TCP_RESET invalid for non-tcp"],
  ["-A INPUT -p tcp --syn -j TCPMSS --clamp-mss-to-pmtu", "path-MTU clamping only supported"],
  ["-A INPUT -p tcp ! --syn -j TCPMSS --set-mss 1", "Only works on TCP SYN packets"],
  ["-A INPUT -p tcp --dport 1 -j TCPMSS --set-mss 1", "Only works on TCP SYN packets"],
  ["-t mangle -A PREROUTING -j TPROXY --on-port 1", "only with -p tcp or -p udp"],
])("%s is rejected, and dmesg says why", (rule, message) => {
  const { ns, kernel } = makeBox();
  expect(iptables(ns, rule).status).toBe(1);
  expect([...kernel.log].at(-1)?.text).toContain(message);
});

const CLUSTERIP =
  "-d 10.0.0.9/32 -i lo -j CLUSTERIP --new --hashmode sourceip --clustermac 01:00:5E:00:00:20 --total-nodes 2 --local-node 1 --hash-init 7";

test.each([
  ['-j LED --led-trigger-id "a"', 'led-trigger-id:"a" led-delay:0ms'],
  ['-j LED --led-trigger-id "a" --led-delay 5', "led-delay:5ms"],
  ['-j LED --led-trigger-id "a" --led-delay inf --led-always-blink', "led-delay:inf led-always-blink"],
  ["-j SECMARK --selctx a", "SECMARK selctx a"],
  ["-j IDLETIMER --timeout 1 --label a --alarm", "timeout:1 label:a alarm"],
  ["-j OPAQUE --opaque-name a --opaque-text b", "not modelled: b"],
  ["-m ipvs ! --ipvs", "! ipvs"],
  ["-m ipvs --vaddr 10.0.0.0/8 --vmethod IPIP", "vaddr 10.0.0.0/8 vmethod IPIP"],
  [
    CLUSTERIP,
    "CLUSTERIP hashmode=sourceip clustermac=01:00:5E:00:00:20 total_nodes=2 local_node=1 hash_init=7",
  ],
])("%s is saved as it was given, and listed", (rule, listed) => {
  const { ns } = makeBox();
  ok(ns, `-t mangle -A INPUT ${rule.replaceAll('"', "")}`);
  expect(ok(ns, "-t mangle -S INPUT")).toContain(`-A INPUT ${rule}\n`);
  expect(ok(ns, "-t mangle -L INPUT")).toContain(` ${listed}\n`);
});

test.each([
  ["/32", "/24", 1],
  ["10.0.0.9", "0.0.0.0", 1],
  ["9/32 -i lo", "8", 1],
  ["9/32 -i lo", "8 -i absent", 1],
  [" -i lo", "", 0],
  ["node 1", "node 0", 1],
  [":20", ":21", 1],
  ["01:", "03:", 1],
  ["01:", "02:", 2],
  ["--total-nodes 2", "", 2],
  ["sourceip", "sourceip-sourceport-destport", 0],
])("a second CLUSTERIP rule that replaces %j with %j has the status %i", (from, to, status) => {
  const { ns } = makeBox();
  ok(ns, `-A INPUT ${CLUSTERIP}`);
  expect(iptables(ns, `-A INPUT ${CLUSTERIP.replace(from, to)}`).status).toBe(status);
});

test.each([
  ["-m ipvs", "At least one option"],
  ["-m ipvs ! --ipvs --vport 1", "cannot be together"],
  ["-j LOG --log-prefix a\nb", "Newlines not allowed"],
  ["-j NFLOG --nflog-prefix a\nb", "Newlines not allowed"],
  ["-m nfacct --nfacct-name a\nb", "Newlines not allowed"],
  ["-j SECMARK --selctx a", "Invalid argument"],
])("%j fails with %j", (rule, message) => {
  expect(iptables(makeBox().ns, `-A INPUT ${rule}`).stderr).toContain(message);
});

test.each([
  ...[
    "-m hbh",
    "-m ah",
    "-j SNPT",
    "-j TEE",
    "-m rt --rt-0-res",
    "-m rt --rt-0-not-strict",
    "-m policy --next",
  ].map((words) => [words, ""]),
  ...["segsleft", "len", "0-addrs"].map((name) => [`-m rt --rt-${name}`, "=1"]),
  ...["tunnel-src", "tunnel-dst"].map((name) => [`-m policy --${name}`, "=1"]),
])("ip6tables %s is reported as not modelled", (words, value) => {
  expect(() => ip6tables(makeBox().ns, `-A INPUT ${words}${value}`.split(" "))).toThrow(words);
});

test.each([
  ["10.0.1.1", 2],
  ["10.9.9.9", 1],
])("TEE to %s, which is local or has no route, ends after %i packets", (gateway, packets) => {
  const side = new MeshSide(routerCase(4), 1);
  side.query("r", [`iptables -t mangle -A PREROUTING -p udp -j TEE --gateway ${gateway}`]);
  side.inject("w1", request(4, udp({ dport: 9 })).bytes);
  expect(side.query("r", ["iptables -t mangle -vS PREROUTING"])[0]).toContain(`-p udp -c ${packets} `);
  side.close();
});

test.each([
  ["-A INPUT -j LOG", true],
  ["-t raw -A OUTPUT -j TRACE", true],
  ["-A INPUT -j NFLOG", false],
])("%s loads the syslog logger: %s", (rule, loads) => {
  const { ns, kernel } = makeBox();
  ok(ns, rule);
  expect(kernel.nfLogSyslog).toBe(loads);
});

test.each([
  ["a later fragment", { frag: 1, l4: new Uint8Array(8) }, 900, true],
  ["a short header", { l4: new Uint8Array(19).with(12, 0x50) }, 900, false],
  ["a whole header", { l4: new Uint8Array(20).with(12, 0x50) }, 900, true],
  ["a packet without a route", { l4: new Uint8Array(20).with(12, 0x50) }, CLAMP, false],
])("TCPMSS decides on %s", (_, fields, mss, passes) => {
  const { ns, pool } = makeBox();
  expect(tcpmssMangle(ns, packet(pool, fields), mss)).toBe(passes);
});
