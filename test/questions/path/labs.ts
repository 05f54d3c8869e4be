/** The labs of the path tests. */
import { readFileSync } from "node:fs";

const block = (commands: readonly string[]): string => `\n\`\`\`console\n${commands.join("\n")}\n\`\`\`\n`;

export const SERVER = "10.3.0.80";
export const MASQUERADE = "iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE";
export const timeout = (name: string, seconds: number): string =>
  `sysctl -qw net.netfilter.nf_conntrack_${name}=${seconds}`;

/** `app`, two routers, and the servers `srv` and `srv2`. `r2` holds the further keys of the second router. */
export const chain = (commands: readonly string[], r2 = "forward: true"): string => `---
segments:
  a: { subnet: 10.1.0.0/24 }
  b: { subnet: 10.2.0.0/24 }
  c: { subnet: 10.3.0.0/24, latency: 10ms }
machines:
  app: { a: 10.1.0.10 }
  r1: { a: 10.1.0.1, b: 10.2.0.2, forward: true }
  r2: { b: 10.2.0.1, c: 10.3.0.1, ${r2} }
  srv: { c: ${SERVER} }
  srv2: { c: 10.3.0.81 }
---${block([
  "r1$ ip route replace default via 10.2.0.1",
  "r2$ ip route replace 10.1.0.0/24 via 10.2.0.2",
  "srv$ nc -lk -p 80 &",
  "srv$ nc -u -l -p 53 &",
  "srv2$ nc -lk -p 80 &",
  ...commands,
])}`;

/** A lab of `captures/problems` before its fix. */
export function problem(name: string, commands: readonly string[] = []): string {
  const source = readFileSync(new URL(`../../../captures/problems/${name}.md`, import.meta.url), "utf8");
  return source.split(/^## Fix/m)[0] + (commands.length === 0 ? "" : block(commands));
}
