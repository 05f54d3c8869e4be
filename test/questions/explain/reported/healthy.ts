/** Labs with requests that work, and so have no cause. */
import { ACROSS, BIG, curl, IPSEC, type ReportedFault, SITES, UDP_SERVER, web } from "./sites.ts";

export const HEALTHY: Readonly<Record<string, ReportedFault>> = {
  "a working request through ufw and a lossy WAN": {
    topology: SITES.replace("latency: 10ms", "latency: 10ms, loss: 2%"),
    lines: [UDP_SERVER, "server$ ufw allow 80/tcp; ufw --force enable"],
    request: `client$ curl -s -m 2 10.2.0.80:81; curl -sS -o /dev/null 10.2.0.80${BIG}`,
    causes: /^$/,
  },
  "a working UDP request beside a sender that fails": {
    topology: SITES,
    lines: [UDP_SERVER, "client$ while true; do echo x | nc -u -w 1 10.2.0.77 514; done &"],
    request: "client$ echo hi | nc -u -w 5 10.2.0.80 514",
    causes: /^$/,
  },
  "a working download through the routing mesh across IPsec": {
    topology: SITES,
    lines: [...IPSEC, ...ACROSS, ...web("n2"), "ra$ iptables -A INPUT -f -j DROP"],
    request: `client$ ${curl(`10.1.0.10:8080${BIG}`)}`,
    causes: /^$/,
  },
  "a working download whose large packets need path MTU discovery": {
    topology: SITES.replace("latency: 10ms", "latency: 10ms, mtu: 1300"),
    lines: [UDP_SERVER],
    request: `client$ curl -s 10.2.0.80${BIG} | wc -c`,
    causes: /^$/,
  },
};
