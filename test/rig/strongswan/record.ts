/** Runs each VPN with Debian's strongSwan in `lab qemu`, and writes to results.json whether a reaches b. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SELECTS, type Select, VPNS, type Vpn } from "./vpns.ts";

/** The packages are only unpacked, so that no daemon starts on the host. */
const UNPACK = `apt-get download libstrongswan libstrongswan-standard-plugins strongswan-libcharon strongswan-charon strongswan-swanctl
for package in *.deb; do dpkg-deb -x "$package" root; done
tar -C root -cf strongswan.tar usr/lib/ipsec usr/sbin/swanctl`;

const PRELUDE = `tar -C / -xf strongswan.tar
cd /tmp
modprobe -a xfrm_user xfrm_interface esp4 gcm seqiv
export STRONGSWAN_CONF=/tmp/strongswan.conf
cat >$STRONGSWAN_CONF <<END
charon {
  load = random nonce openssl kdf kernel-netlink socket-default vici
  install_routes = no
}
swanctl {
  load = random
}
END`;

const NETWORK = `ns a gw r ge b
link a:eth0:10.1.0.10/24 gw:eth0:10.1.0.1/24
link gw:eth1:203.0.113.1/24 r:eth0:203.0.113.2/24
link r:eth1:198.51.100.1/24 ge:eth1:198.51.100.2/24
link ge:eth0:10.2.0.1/24 b:eth0:10.2.0.10/24
for hop in a:10.1.0.1 gw:203.0.113.2 ge:198.51.100.1 b:10.2.0.1; do on \${hop%:*} ip route add default via \${hop#*:}; done
for name in gw r ge; do on $name sysctl -qw net.ipv4.ip_forward=1; done
serve b`;

const GW = { name: "gw", address: "203.0.113.1", subnet: "10.1.0.0/24" };
const GE = { name: "ge", address: "198.51.100.2", subnet: "10.2.0.0/24" };

/** Has the settings of the manual's section on tunnels. */
function daemon({ kind }: Vpn, select: Select, own: typeof GW, peer: typeof GW): string {
  const calls = kind !== "one-calls" || own === GE;
  const ifId = select === "route" ? 7 : 0;
  const device = `ip link add vpn up mtu 1420 type xfrm dev lo if_id ${ifId}; ip route add ${peer.subnet} dev vpn`;
  return `cat >${own.name}.conf <<END
connections {
  vpn {
    remote_addrs = ${calls ? peer.address : "%any"}
    encap = ${kind === "plain" ? "no" : "yes"}
    mobike = no
    dpd_delay = 25s
    keyingtries = 0
    proposals = aes128-sha256-x25519
    local {
      auth = psk
      id = ${own.name}
    }
    remote {
      auth = psk
    }
    children {
      sites {
        local_ts = ${own.subnet}
        remote_ts = ${peer.subnet}
        esp_proposals = aes128gcm16
        if_id_in = ${ifId}
        if_id_out = ${ifId}
        start_action = ${calls ? "start" : "none"}
        dpd_action = ${calls ? "restart" : "clear"}
      }
    }
  }
}
secrets {
  ike {
    secret = example
  }
}
END
${select === "route" ? `on ${own.name} sh -ec '${device}'` : ""}
on ${own.name} unshare -m sh -c 'mount -t tmpfs run /run; /usr/lib/ipsec/charon &
  until [ -S /run/charon.vici ]; do sleep 1; done; swanctl --load-all --file /tmp/${own.name}.conf' >log 2>&1 || { cat log; exit 1; }`;
}

const typed = (line: string): string => line.replace("lab$ wait", "sleep").replace(/^(\w+)\$/, "on $1");

const run = (name: string, vpn: Vpn, select: Select): string =>
  [
    NETWORK,
    ...vpn.rules.map(typed),
    daemon(vpn, select, GW, GE),
    daemon(vpn, select, GE, GW),
    "sleep 40",
    ...(vpn.events ?? []).map(typed),
    "on a curl -s -m 8 -o /dev/null 10.2.0.10 && works=true || works=false",
    `echo '"${name}, by ${select}":' $works | tee -a results`,
    "for name in a gw r ge b; do for pid in $(ip netns pids $name); do kill -9 $pid; done; ip netns del $name; done",
  ].join("\n");

const directory = mkdtempSync(join(tmpdir(), "strongswan-"));
try {
  execFileSync("sh", ["-ec", UNPACK], { cwd: directory });
  const runs = Object.entries(VPNS).flatMap(([name, vpn]) => SELECTS.map((select) => run(name, vpn, select)));
  execFileSync(
    join(import.meta.dirname, "../lab"),
    ["qemu", "--out", directory, "--timeout", "1800", "--memory", "512", "-"],
    {
      input: ["set -e", PRELUDE, ...runs, 'cp results "$OUT"'].join("\n"),
      stdio: ["pipe", "inherit", "inherit"],
    },
  );
  const rows = readFileSync(join(directory, "results"), "utf8").trim().split("\n");
  writeFileSync(join(import.meta.dirname, "results.json"), `{\n  ${rows.join(",\n  ")}\n}\n`);
} finally {
  rmSync(directory, { recursive: true });
}
