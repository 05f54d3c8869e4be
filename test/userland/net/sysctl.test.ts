/** Tests sysctl(8) from procps 4.0.2 with typical host tuning files. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const SOURCE = `---
seed: 1
segments: { lan: { subnet: 10.0.0.0/24 } }
machines: { a: { lan: 10.0.0.1 } }
---

\`\`\`text host.conf
# a container host
vm.max_map_count = 262144
fs.inotify.max_user_watches=524288
net.core.somaxconn = 65535
kernel.pid_max = 4194303
net/ipv4/ip_forward = 1   # routing
net.ipv4.tcp_rmem = 4096 87380 6291456
-net.ipv4.nope = 1
net.ipv4.conf.*.rp_filter = 2
net.ipv4.conf.lo.rp_filter = 0
this is no setting
net.ipv4.tcp_syncookies = often
\`\`\`
`;

test("-p applies settings and patterns, and reports invalid lines", () => {
  const lab = createLab({ source: SOURCE });
  const { stdout, stderr, status } = lab.shell("a", "sysctl -p host.conf");
  expect(stdout.split("\n")).toEqual([
    "vm.max_map_count = 262144",
    "fs.inotify.max_user_watches = 524288",
    "net.core.somaxconn = 65535",
    "kernel.pid_max = 4194303",
    "net.ipv4.ip_forward = 1   # routing",
    "net.ipv4.tcp_rmem = 4096 87380 6291456",
    "net.ipv4.conf.all.rp_filter = 2",
    "net.ipv4.conf.default.rp_filter = 2",
    "net.ipv4.conf.eth0.rp_filter = 2",
    "net.ipv4.conf.lo.rp_filter = 0",
    "",
  ]);
  expect(stderr.split("\n")).toEqual([
    "sysctl: host.conf(11): invalid syntax, continuing...",
    "sysctl: cannot stat /proc/sys/net/ipv4/nope: No such file or directory",
    'sysctl: setting key "net.ipv4.tcp_syncookies": Invalid argument',
    "",
  ]);
  expect(status).toBe(1);
  expect(
    lab.shell("a", "sysctl -n vm.max_map_count net.ipv4.ip_forward; cat /proc/sys/vm/max_map_count").stdout,
  ).toBe("262144\n1\n262144\n");
});

test("--system applies files in name order, and the first directory wins for each name", () => {
  const lab = createLab({ source: SOURCE });
  lab.shell("a", "mkdir -p /etc/sysctl.d /usr/lib/sysctl.d");
  lab.shell(
    "a",
    "echo vm.swappiness=10 > /etc/sysctl.d/60-b.conf; echo vm.swappiness=1 > /usr/lib/sysctl.d/60-b.conf",
  );
  lab.shell(
    "a",
    "echo vm.swappiness=5 > /usr/lib/sysctl.d/10-a.conf; echo net.core.rmem_max=16777216 > /etc/sysctl.conf",
  );
  expect(lab.shell("a", "sysctl --system").stdout).toBe(
    "* Applying /usr/lib/sysctl.d/10-a.conf ...\n* Applying /etc/sysctl.d/60-b.conf ...\n* Applying /etc/sysctl.conf ...\n" +
      "vm.swappiness = 5\nvm.swappiness = 10\nnet.core.rmem_max = 16777216\n",
  );
});

test("a pattern may contain a set of characters", () => {
  const lab = createLab({ source: SOURCE });
  lab.shell("a", "echo 'net.ipv4.conf.eth[0-3].rp_filter = 1' > nics.conf");
  expect(lab.shell("a", "sysctl -p nics.conf").stdout).toBe("net.ipv4.conf.eth0.rp_filter = 1\n");
});
