/** Chooses a path, its captures, and requests with and without a fault, for `real-clients.ts`. */
import { Prng } from "../../../src/util/prng.ts";

export const MACHINES = ["client", "a", "wan", "b", "server"] as const;
export type Machine = (typeof MACHINES)[number];
/** Every client gives up within 2.5 s. */
export const LATE_MS = 3300;
const REQUESTS = 20;

export interface Request {
  /** Each request has a server address of its own, which selects its fault and its connections. */
  readonly address: string;
  readonly command: string;
  readonly fault: string;
}

export interface Plan {
  readonly scripts: Record<Machine, string[]>;
  readonly captures: readonly { readonly machine: Machine; readonly options: string }[];
  readonly requests: readonly Request[];
}

const tunnel = (local: string, remote: string, own: number): string[] => [
  `ip link add name vx type vxlan id 42 dstport 4789 local ${local} remote ${remote}`,
  `ip addr add 10.8.0.${own}/24 dev vx`,
  "ip link set dev vx mtu 1450 up",
];

export function randomPlan(seed: number): Plan {
  const prng = new Prng(seed, "stitch");
  const pick = <T>(items: readonly T[]): T => items[prng.below(items.length)];
  const scripts: Plan["scripts"] = {
    client: ["ip route add default via 10.1.0.2"],
    a: ["ip route add default via 10.2.0.2"],
    wan: ["ip route add default via 10.3.0.2", "ip route add 10.1.0.0/24 via 10.2.0.1"],
    b: ["ip route add default via 10.3.0.1", "ip route add 10.9.0.0/24 via 10.4.0.2"],
    server: ["ip route add default via 10.4.0.1"],
  };
  const nft = (machine: Machine, command: string): number => scripts[machine].push(`nft '${command}'`);
  for (const router of ["a", "wan", "b"] as const) {
    nft(router, "add table ip t { chain faults { type filter hook forward priority 0; }; }");
    nft(router, "add chain ip t nat { type nat hook postrouting priority 100; }");
  }
  const hasTunnel = pick([false, true]);
  if (hasTunnel) {
    const routes = ["10.4.0.0/24", "10.9.0.0/24"].map((subnet) => `ip route add ${subnet} via 10.8.0.2`);
    scripts.a.push(...tunnel("10.2.0.1", "10.3.0.2", 1), ...routes);
    scripts.b.push(...tunnel("10.3.0.2", "10.2.0.1", 2), "ip route add 10.1.0.0/24 via 10.8.0.1");
  }
  for (const router of ["a", "b"] as const)
    if (pick([false, true]))
      nft(router, `add rule ip t nat ip daddr 10.9.0.0/24 masquerade ${pick(["", "fully-random"])}`);

  const requests = Array.from({ length: REQUESTS }, (_, i): Request => {
    const address = `10.9.0.${i + 1}`;
    scripts.server.push(`ip addr add ${address}/32 dev lo`);
    const kind = pick(["none", "none", "network", "network", "server"]);
    const behaviour = kind === "server" ? pick(["hang", "late", "close", "slow", "error"]) : "ok";
    const url = `${behaviour}/${pick([10, 900, 5000, 60_000])}`;
    const curl = `curl -s -o /dev/null -m 2.5 --noproxy '*' ${pick(["", "-H 'Connection: close'"])}`;
    const tls = `${curl} -k --cacert cert ${pick(["", "", "--tls-max 1.2"])}`;
    const redis = { hang: "blpop none 0", late: `blpop none ${LATE_MS / 1000}`, slow: "blpop none 0.7" };
    const command = pick([
      // Inside TLS, a response that stops halfway looks like a complete one.
      `${curl} http://${address}/${kind === "server" ? url.replace(behaviour, pick(["stall", "cut", "half"])) : url}`,
      `${curl} http://${address}/${url.replace("ok", "chunks")}`,
      // The second request reuses the connection.
      `${tls} --fail-early https://${address}/ok/900 -o /dev/null https://${address}/${url}`,
      `${curl} http://${address}/${url}`,
      `${tls} https://${address}/${url}`,
      `${tls} ${pick(["--http1.1", "--http2"])} https://${address}:8443/${url}`,
      `timeout 2.5 redis-cli -h ${address} ${Reflect.get(redis, behaviour) ?? pick(["ping", "info", "set k v"])}`,
      `dig @${address} ${pick(["+time=2 +tries=1", "+time=1 +tries=2"])} ${behaviour}.test`,
    ]);
    if (kind !== "network") return { address, command, fault: behaviour };
    const router = pick(hasTunnel ? (["a", "b"] as const) : (["a", "wan", "b"] as const));
    const packets = pick(["", "", "ip length > 70", "ip length > 1000", "tcp flags & syn == 0"]);
    const [first, count] = [prng.below(6), 1 + prng.below(5)];
    const when = pick([
      "",
      `numgen inc mod 9999 < ${count}`,
      `numgen inc mod 9999 ${first}-${first + count}`,
      `numgen inc mod 9999 > ${first}`,
    ]);
    const action = pick(["drop", "drop", "drop", "reject", "meta l4proto tcp reject with tcp reset"]);
    const rule = `ip ${pick(["daddr", "saddr"])} ${address} ${packets} ${when} ${action}`;
    nft(router, `add rule ip t faults ${rule}`);
    return { address, command, fault: `${router}: ${rule}` };
  });
  // Each side has a capture at its end, at its router, or at both.
  const machines: Machine[] = [
    ...pick<Machine[]>([["client"], ["client", "a"], ["a"]]),
    ...pick<Machine[]>([[], ["wan"]]),
    ...pick<Machine[]>([["server"], ["b", "server"], ["b"]]),
  ];
  const captures = machines.map((machine) => {
    const device =
      { client: pick(["any", "right"]), server: pick(["any", "left"]) }[machine as string] ?? "any";
    return { machine, options: `-i ${device} -s ${pick([256, 256, 2000])}` };
  });
  return { scripts, captures, requests };
}
