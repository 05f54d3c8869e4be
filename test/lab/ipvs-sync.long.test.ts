/** IPVS synchronisation in a lab. `oracle/recorded/` compares its messages with Linux. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab, type LabHandle } from "../../src/index.ts";
import { requires } from "../support/requires.ts";
import { withTshark } from "../support/tshark.ts";

const FAILOVER = readFileSync("captures/problems/ipvs-failover.md", "utf8");

const labWith = (lines: string): LabHandle =>
  createLab({ source: `${FAILOVER.split("lb1$ sh")[0].replace("seed: 1", "ipv6: true")}${lines}\n\`\`\`\n` });

/** The results are those of keepalived 2.2.7: in the states BACKUP, MASTER and FAULT, and after its end. */
test.each([
  ["eth0 edge", ["backup 7", "master 7", "backup 7", ""]],
  ["eth0 edge 9", ["backup 9", "master 9", "backup 9", ""]],
  ["eth0 other", ["", "", "", ""]],
  ["eth0", [...Array(3).fill("master 0 backup 0"), ""]],
])("lvs_sync_daemon %s", (words, expected) => {
  const lab = labWith(`lb1$ sh keepalived.sh 150 'lvs_sync_daemon ${words}'`);
  const daemons = ["true", "sleep 4", "ip link set eth0 down", "systemctl stop keepalived"].map((command) =>
    lab
      .shell("lb1", `${command}; sleep 1; ipvsadm -L --daemon`)
      .text.replace(/sync d.*syncid=(\d+).*\n/g, "$1 ")
      .trim(),
  );
  expect(daemons).toEqual(expected);
});

test.each([
  [
    "eth0 inst edge id 3 ttl 2 port 9000 maxlen 100 group 239.1.1.1",
    "syncid=3, maxlen=1024, group=239.1.1.1, port=9000, ttl=2",
  ],
  ["eth9 edge", "error: No such device(19)"],
  ["eth0 id 256", "id must be a whole number from 0 to 255"],
  ["", "needs an interface"],
])("lvs_sync_daemon %s gives %s", (words, text) => {
  const script = `sh keepalived.sh 1 'lvs_sync_daemon ${words}'; keepalived -t; sleep 1; ipvsadm -L --daemon; journalctl -u keepalived`;
  expect(labWith("lb1$ true").shell("lb1", script).text).toContain(text);
});

/** A message about one connection of each family is waiting on lb1. */
const PENDING = `lab$ capture start sync
lb1$ ip addr add fd00::1/64 dev eth0 nodad; ipvsadm --start-daemon master --syncid 4; sysctl -qw net.ipv4.vs.sync_threshold=1
lb1$ ipvsadm -A -u 192.168.1.11:7; ipvsadm -a -u 192.168.1.11:7 -r 192.168.1.21:8 -m
lb1$ ipvsadm -A -u [fd00::1]:7; ipvsadm -a -u [fd00::1]:7 -r [fd00::3]:8 -m
lb2$ ipvsadm --start-daemon backup
client$ ip addr add fd00::2/64 dev eth0 nodad; for to in 192.168.1.11 [fd00::1]; do echo | socat -u - UDP:$to:7,sp=99; sleep 0.1; done`;

test("reach neither loses a waiting message nor adds its probes to it", () => {
  const lab = labWith(PENDING);
  lab.reach({ from: "client", to: "192.168.1.11" });
  expect(lab.shell("lb2", "sleep 4; ipvsadm -Lnc | awk 'NR > 2 { print $4, $5, $6 }'").text).toBe(
    "192.168.1.50:99 192.168.1.11:7 192.168.1.21:8\n[fd00::2]:99 [fd00::1]:7 [fd00::3]:8\n",
  );
});

test("the kernel logs a message that the master's firewall drops", () => {
  const { text } = labWith(PENDING).shell("lb1", "iptables -A OUTPUT -j DROP; sleep 4; dmesg");
  expect(text).toContain("IPVS: ip_vs_send_async error -1\n");
});

test("Wireshark decodes both families", requires("tshark"), () => {
  withTshark({ "all.pcapng": labWith(`${PENDING}; sleep 4`).capture("sync").pcapng() }, (tshark) => {
    const fields = ["syncid", "cport", "daddr", "daddr6", "timeout"].flatMap((name) => [
      "-e",
      `ipvs.${name}`,
    ]);
    expect(tshark("-Y", "ipvs", "-T", "fields", ...fields).split("\n")[0]).toBe(
      "4\t99,99\t192.168.1.21\tfd00::3\t300,300",
    );
  });
});
