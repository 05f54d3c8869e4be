/**
 * Sends random packets through random paths, and checks what every journey must satisfy. It needs a lab, because only
 * the shell creates IPIP, GRE, WireGuard and ESP tunnels.
 */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createLab, formatJourney, icmp, ip, type Journey, MS, SEC, tcp, udp } from "../../../src/index.ts";

const RUNS = Number(process.env["JOURNEY_RUNS"] ?? 20);
const UNDERLAY = { a: "10.1.0.2", b: "10.2.0.2" };
const OVERLAY = { a: "10.9.0.1", b: "10.9.0.2" };
const AEAD = `aead 'rfc4106(gcm(aes))' 0x${"ab".repeat(20)} 128`;

type End = "a" | "b";
type Setup = (own: End, peer: End, peerKey: string) => string[];

const device = (own: End, type: string): string[] => [
  `ip link add tun0 type ${type}`,
  `ip addr add ${OVERLAY[own]}/24 dev tun0`,
  "ip link set tun0 up",
];

function ipsec(mode: string, addresses: typeof OVERLAY): Setup {
  const both = (from: End, to: End, direction: string) => {
    const template = `src ${UNDERLAY[from]} dst ${UNDERLAY[to]} proto esp`;
    return [
      `ip xfrm state add ${template} spi 0x10${from} mode ${mode} ${AEAD}`,
      `ip xfrm policy add src ${addresses[from]} dst ${addresses[to]} dir ${direction} tmpl ${template} mode ${mode}`,
    ];
  };
  return (own, peer) => [
    ...both(own, peer, "out"),
    ...both(peer, own, "in"),
    `ip addr add ${OVERLAY[own]}/32 dev lo`,
    `ip route add ${OVERLAY[peer]} via ${UNDERLAY[own].replace(/2$/, "1")} src ${OVERLAY[own]}`,
  ];
}

/** The commands that set up one end of each kind of path. */
const PATHS = {
  plain: () => [],
  vxlan: (own, peer) => device(own, `vxlan id 42 dstport 4789 remote ${UNDERLAY[peer]}`),
  ipip: (own, peer) => device(own, `ipip remote ${UNDERLAY[peer]}`),
  gre: (own, peer) => device(own, `gre remote ${UNDERLAY[peer]}`),
  wireguard: (own, peer, key) => [
    ...device(own, "wireguard"),
    `wg set tun0 private-key key listen-port 51820 peer ${key} allowed-ips 10.9.0.0/24 endpoint ${UNDERLAY[peer]}:51820`,
  ],
  "esp tunnel": ipsec("tunnel", OVERLAY),
  "esp transport": ipsec("transport", UNDERLAY),
} satisfies Record<string, Setup>;
type Path = keyof typeof PATHS;

const aLink = fc.record({
  latencyNs: fc.constantFrom(0, MS / 5, 2 * MS, 20 * MS, 300 * MS),
  loss: fc.constantFrom(0, 0, 0, 0.3),
});
const aProbe = fc.record({
  protocol: fc.constantFrom("udp", "tcp", "icmp"),
  target: fc.constantFrom("peer", "peer", "peer", "10.1.0.77", "10.2.0.77", "10.9.0.77", "192.0.2.1"),
  dport: fc.constantFrom(9, 9, 10),
  bytes: fc.constantFrom(0, 100, 1440, 4000),
  df: fc.boolean(),
  ttl: fc.constantFrom(64, 64, 1),
  timeoutNs: fc.constantFrom(20 * SEC, 20 * SEC, MS),
});

/** Builds hosts `a` and `b` with the router `r` between them, and returns the address at which `a` reaches `b`. */
function build(path: Path, seed: number) {
  const lab = createLab({
    seed,
    topology: {
      segments: { left: { subnet: "10.1.0.0/24" }, right: { subnet: "10.2.0.0/24" } },
      machines: {
        a: { left: UNDERLAY.a, gateway: "10.1.0.1" },
        r: { left: "10.1.0.1", right: "10.2.0.1", forward: true },
        b: { right: UNDERLAY.b, gateway: "10.2.0.1" },
      },
    },
  });
  const keyOf = (end: End) =>
    path === "wireguard" ? lab.shell(end, "wg genkey | tee key | wg pubkey").stdout.trim() : "";
  const keys = { a: keyOf("a"), b: keyOf("b") };
  for (const [own, peer] of [
    ["a", "b"],
    ["b", "a"],
  ] as const)
    for (const command of PATHS[path](own, peer, keys[peer])) expect(lab.shell(own, command).text).toBe("");
  lab.at("b").listenTcp(9);
  return {
    lab,
    counter: lab.at("b").countUdp(9),
    peer: /plain|transport/.test(path) ? UNDERLAY.b : OVERLAY.b,
  };
}

/** Checks what holds for requests and replies alike. No machine translates addresses. */
function checkJourney(journey: Journey): void {
  const { hops, fate, replies } = journey;
  const text = formatJourney(journey);
  expect(JSON.parse(JSON.stringify(journey))).toStrictEqual(journey);
  expect(hops.at(-1), text).toMatchObject({ machine: fate.machine, netns: fate.netns });
  expect(fate.reason !== undefined, text).toBe(fate.kind === "dropped");
  expect(fate.reason, text).not.toBe("OTHERHOST");
  const { src, dst } = hops[0].before;
  for (const [i, hop] of hops.entries()) {
    expect([hop.before, hop.after], text).toMatchObject([
      { src, dst },
      { src, dst },
    ]);
    expect(hop.timeNs, text).toBeGreaterThanOrEqual(hops[i - 1]?.timeNs ?? 0);
  }
  replies.forEach(checkJourney);
}

/** Checks the tunnel's part in the journey of a packet that reached `b`. */
function checkTunnel(journey: Journey, path: Path): void {
  const type = path.split(" ")[0];
  const outer = { src: UNDERLAY.a, dst: UNDERLAY.b };
  expect(journey.hops.map(({ tunnel }) => tunnel)).toMatchObject(
    Array(3).fill({ before: outer, after: outer }),
  );
  expect(
    journey.hops.flatMap(({ decisions }) => decisions.filter(({ kind }) => kind === "tunnel")),
  ).toMatchObject([
    { type, action: "encap", remote: UNDERLAY.b, ...(type === "vxlan" ? { vni: 42 } : {}) },
    { type, action: "decap", remote: UNDERLAY.a },
  ]);
}

const PAYLOADS = { udp, tcp, icmp: (_: object, data: Uint8Array) => icmp({}, data) };

test.each(Object.keys(PATHS) as Path[])(
  "every packet on a %s path has a consistent journey",
  async (path) => {
    const fates = new Set<string>();
    const property = fc.property(
      fc.nat(),
      aLink,
      aLink,
      fc.array(aProbe, { minLength: 2, maxLength: 4 }),
      (seed, left, right, probes) => {
        const { lab, counter, peer } = build(path, seed);
        lab.segment("left").set(left);
        lab.segment("right").set(right);
        for (const [i, { protocol, target, dport, bytes, df, ttl, timeoutNs }] of probes.entries()) {
          const dst = target === "peer" ? peer : target;
          const payload = PAYLOADS[protocol]({ sport: 4000 + i, dport }, new Uint8Array(bytes));
          const received = counter.packets;
          const journey = lab.at("a").send(ip({ dst, df, ttl, id: i + 1 }, payload), { timeoutNs });
          const { packet, hops, fate, replies } = journey;
          const text = formatJourney(journey);
          fates.add(fate.kind);
          checkJourney(journey);
          expect([packet.protocol, hops[0].machine, hops[0].before.dst], text).toEqual([protocol, "a", dst]);
          for (const reply of replies) expect(reply.hops[0].before.dst, text).toBe(hops[0].before.src);
          if (protocol === "udp")
            expect(counter.packets - received, text).toBe(Number(fate.kind === "arrived"));
          if (fate.kind === "arrived") expect([fate.machine, dst], text).toEqual(["b", peer]);
          if (fate.kind === "arrived" && path !== "plain") checkTunnel(journey, path);
          const isSafe = left.loss + right.loss === 0 && timeoutNs > SEC;
          if (isSafe && bytes <= 100) expect(fate.kind, text).not.toBe("pending");
          if (isSafe && dst === peer && dport === 9 && ttl > 1 && bytes <= 100)
            expect([fate.kind, replies.length > 0], text).toEqual(["arrived", protocol !== "udp"]);
          // What is still under way must not reach the counter during the next probe.
          lab.wait(200 * SEC);
        }
      },
    );
    await fc.assert(property, { seed: 1, numRuns: RUNS });
    expect([...fates].sort()).toEqual(["arrived", "dropped", "pending"]);
  },
);
