/** Where the probes from `outside` enter unusual hosts, and what counts as their end. */

import { describe, expect, test } from "vitest";
import { DROP } from "../../../src/engine/core/drop-reason.ts";
import { type Hook, NF_INET_POST_ROUTING, NF_INET_PRE_ROUTING } from "../../../src/engine/core/hooks.ts";
import { ipv4Of } from "../../../src/engine/ipv4/ipv4-net.ts";
import { ipv6Of } from "../../../src/engine/ipv6/ipv6-net.ts";
import { ETH_P_IP, ETH_P_IPV6 } from "../../../src/engine/wire/ethernet.ts";
import type { IpNumber } from "../../../src/engine/wire/ip-number.ts";
import { formatIpNumber } from "../../../src/engine/wire/ip-number.ts";
import { IPPROTO_UDP } from "../../../src/engine/wire/ipv4.ts";
import { diffReach } from "../../../src/inspect/reach/diff.ts";
import { Sender } from "../../../src/inspect/reach/entry.ts";
import type { Drop } from "../../../src/inspect/reach/flight.ts";
import { Flight } from "../../../src/inspect/reach/flight.ts";
import { coverageDoubts, coverageOf } from "../../../src/inspect/reach/hosts/coverage.ts";
import { Dumps } from "../../../src/inspect/reach/hosts/dumps.ts";
import { DumpEntry } from "../../../src/inspect/reach/hosts/entries.ts";
import { arrivalsOf } from "../../../src/inspect/reach/hosts/host-scope.ts";
import { ipv6Rows } from "../../../src/inspect/reach/hosts/ipv6.ts";
import { assumptionsOf, routeCause, ruleHostOf } from "../../../src/inspect/reach/hosts/rule-host.ts";
import { Surface } from "../../../src/inspect/reach/hosts/surface.ts";
import { missedTargets } from "../../../src/inspect/reach/missed-targets.ts";
import { buildProbe } from "../../../src/inspect/reach/probe-packet.ts";
import { reach } from "../../../src/inspect/reach/reach.ts";
import { isAlone, scopeOf } from "../../../src/inspect/reach/scope.ts";
import type { ReachOptions } from "../../../src/inspect/reach/types.ts";
import type { RuleHost } from "../../../src/lab/import/rule-file/types.ts";
import type { Lab } from "../../../src/lab/lab.ts";
import { device, inet } from "../../lab/import/dump-text.ts";
import { hostOf, withFields } from "../../support/labs.ts";
import { ruleLabs } from "./large-hosts.ts";
import { addresses, box, boxText, doubtText, outcome, outcomesText, tcpRow } from "./rows.ts";
import {
  ADDRESS,
  dualStack,
  dump,
  ETH0,
  kind,
  localRoute,
  sockets,
  start,
  table,
  via,
} from "./small-dumps.ts";

const from = "outside";
const labOf = (...parts: Parameters<typeof dump>): Lab => start(dump(...parts)).lab;
const scoped = (lab: Lab, options: Partial<ReachOptions> = {}) =>
  [scopeOf({ from, ...options }, [lab]), { from, ...options }] as const;
const rowsOf = (lab: Lab, options: Partial<ReachOptions> = {}): string[] =>
  reach(lab, {
    from,
    to: "203.0.113.10",
    source: "16.0.0.1",
    protocol: "tcp",
    ports: "80",
    ...options,
  }).rows.map(({ outcomes, approximate }) => [outcomesText(outcomes), ...approximate].join("; "));
const VXLAN = kind("vxlan", { id: 1, port: 4789, remote: "203.0.113.9" });

const island = labOf([device(2, "eth0", inet("10.1.0.10", 24))], { route: [] });
const dual = start(dualStack({ sysctl: "net.ipv6.conf.all.forwarding = 1" })).lab;
const crowded = labOf([
  ETH0,
  device(3, "br0", { ...inet("10.3.0.1", 24), ...kind("bridge") }),
  device(4, "vx0", { ...VXLAN, master: "br0" }),
  device(5, "spare"),
  device(6, "down", { flags: ["BROADCAST"] }),
  device(7, "odd", { ...inet("10.7.0.1", 24), ...kind("batadv") }),
]);
const mixed = start(
  dualStack().replace(
    /\]\n@section route\n/,
    `,${JSON.stringify(device(3, "eth1", inet("192.0.2.2", 24)))}$&`,
  ),
).lab;
const partial = labOf([
  ETH0,
  device(3, "br0", { ...inet("10.8.0.0", 31), ...kind("bridge") }),
  device(4, "veth0", { ...kind("veth"), master: "br0", link_index: 9, link_netnsid: 0 }),
]);
const anyLocal = labOf([ETH0], {
  route: [...via("eth0", "203.0.113.1"), { ...localRoute("default"), table: "100" }],
});
const [rules] = ruleLabs(table("filter", "INPUT -i lan -d 10.1.0.1 -j ACCEPT", "INPUT -j DROP"));

test.each<[string, Lab, Partial<ReachOptions>, string[]]>([
  ["a host without an uplink has only neighbours", island, {}, ["eth0: 10.1.0.254 > 10.1.0.10"]],
  ["a named source enters it anyway", island, { source: "16.0.0.1" }, ["eth0: 16.0.0.1 > 10.1.0.10"]],
  [
    "its only address may have a public one",
    island,
    { to: "192.0.2.8", publicAddress: "192.0.2.8" },
    ["eth0: 198.51.100.200 > 10.1.0.10"],
  ],
  [
    "1:1 NAT is for IPv4",
    dual,
    {
      to: "192.0.2.8,2001:db8::10",
      source: "16.0.0.1,2a00::1",
      entrance: "eth0",
      publicAddress: "192.0.2.8=203.0.113.10",
    },
    ["eth0: 2a00::1 > 2001:db8::10", "eth0: 16.0.0.1 > 203.0.113.10"],
  ],
  [
    "only the NICs with a family serve it",
    mixed,
    { source: "2a00::1", entrance: "eth1" },
    ["eth0: 2a00::1 > 2001:db8::10"],
  ],
  [
    "a /31 behind a partly collected bridge has two hosts",
    partial,
    { source: "16.0.0.1" },
    ["eth0: 16.0.0.1 > 10.8.0.0,203.0.113.10", "eth0: 16.0.0.1 > 10.8.0.1"],
  ],
  [
    "a local default route adds no destination",
    anyLocal,
    { source: "16.0.0.1" },
    ["eth0: 16.0.0.1 > 203.0.113.10"],
  ],
])("%s", (_, lab, options, expected) => {
  const arrivals = arrivalsOf(scoped(lab, options)[0].hosts!, lab);
  expect(
    arrivals.map(
      ({ entrances, box }) =>
        `${entrances.map(({ dev }) => dev.name)}: ${boxText(box).replaceAll(" 1-65535", "")}`,
    ),
  ).toEqual(expected);
});

test.each([
  ["clients on br0, spare, odd (--entrance)", crowded],
  ["forwarding to other machines (--to)", dual],
])("the coverage omits %s", (text, lab) => {
  expect(coverageOf(...scoped(lab)).coverage!.omitted).toContain(text);
});

test.each<[Lab, Partial<ReachOptions>, string[]]>([
  [crowded, {}, ["no probe entered n through odd => add --entrance odd"]],
  [island, { open: "80", source: "16.0.0.1" }, []],
  [
    island,
    { to: "10.1.0.99", publicAddress: "192.0.2.8" },
    [
      "no host has the address 10.1.0.99 => correct --to, or give the address of a 1:1 NAT with --public-address",
    ],
  ],
])("the doubts about the coverage: %#", (lab, options, doubts) => {
  const [{ hosts }, query] = scoped(lab, options);
  expect(coverageDoubts(hosts!, query).map(doubtText)).toEqual(doubts.map((text) => `skipped: ${text}`));
});

test("a scope without packets proves nothing", () => {
  expect(coverageDoubts({ ...scoped(island)[0].hosts!, boxes: [] }, { from }).map(doubtText)).toEqual([
    "skipped: no probe was sent => name the addresses with --to and --source",
  ]);
});

test("a gap in the invented routes of the sender protects nothing", () => {
  const doubts = [from, "n"].map((at) =>
    missedTargets(island, { from }, [
      tcpRow(box("10.1.0.10"), outcome("dropped", { at, reason: "IP_NOROUTE" })),
    ]),
  );
  expect(doubts).toMatchObject([[{ what: "no probe from outside arrived at another machine" }], []]);
});

test.each<[string, Parameters<typeof dump>, string]>([
  [
    "a VLAN",
    [
      [
        device(2, "eth0"),
        device(3, "v7", { ...ADDRESS, ...kind("vlan", { id: 7, protocol: "802.1Q" }), link: "eth0" }),
      ],
      { route: via("v7", "203.0.113.1") },
    ],
    "open n:80",
  ],
  [
    "a reply that meets an unknown target",
    [[ETH0], { iptables: table("filter", "OUTPUT -p tcp -j TARPIT") }],
    "unknown n:80; -j TARPIT",
  ],
  [
    "a reply that keeps its translated port",
    [
      [ETH0],
      {
        sockets: sockets("*:81"),
        iptables:
          table("nat", "PREROUTING -p tcp -j REDIRECT --to-ports 81") + table("raw", "OUTPUT -j NOTRACK"),
      },
    ],
    "unanswered n:81",
  ],
  [
    "a tunnel to a node without a dump",
    [
      [ETH0, device(3, "vx0", { ...VXLAN, ...inet("10.3.0.1", 24), flags: ["UP", "LOWER_UP", "NOARP"] })],
      {
        sysctl: "net.ipv4.ip_forward = 1",
        iptables: table("nat", "PREROUTING -p tcp -j DNAT --to 10.3.0.2"),
      },
    ],
    "leaves n; missing node",
  ],
])("the outcome with %s", (_, parts, expected) => {
  expect(rowsOf(labOf(...parts))).toEqual([expected]);
});

test("a link-local client gets its reply on its own link", () => {
  expect(rowsOf(dual, { to: "fe80::10", source: "fe80::99" })).toEqual(["open n:80"]);
});

test("a frame that never arrives at its entrance is an obstacle", () => {
  const [sender, dev] = [new Sender(crowded, hostOf(crowded, from)), hostOf(crowded, "n").device("br0")!];
  const surface = new Surface(crowded, [], null, [4]);
  const entry = new DumpEntry(sender, surface, dev, { port: dev.ns.device("spare")!, vlans: [] });
  const flight = new Flight(sender.ns);
  const obstacles = [DROP.BRIDGE_NO_PORT, DROP.NETFILTER_DROP].map((reason) => {
    flight.drops.push({ reason } as Drop);
    return entry.obstacle(flight);
  });
  expect(obstacles).toEqual([
    {
      name: "not delivered",
      kind: "skipped",
      what: "a frame from spare does not arrive at br0",
      remedy: "scan the real host",
    },
    null,
  ]);
});

describe("a rule file", () => {
  const host = ruleHostOf(rules)!;
  const [[own], [other]] = [host.addresses, addresses("10.7.0.1")];
  const COLLECT = "use the output of `meshwire collect | sudo sh`";

  test.each<[IpNumber, IpNumber, boolean, Partial<RuleHost>, string | null]>([
    [own, own, false, {}, null],
    [own, own, true, { addresses: [own, addresses("fd00::1")[0]] }, null],
    [own, own, true, {}, `the NAT target ${formatIpNumber(own)} is => ${COLLECT}`],
    [other, other, false, {}, `that address is => leave out --to, or ${COLLECT}`],
    [own, other, true, { guests: new Map([[other, "eth1"]]) }, null],
  ])("may lack the route of a request: %#", (dialled, destination, isTranslated, fields, text) => {
    const cause = routeCause({ ...host, ...fields }, dialled, destination, isTranslated);
    expect(cause && doubtText(cause)).toBe(text && `guessed: the rules do not say where ${text}`);
  });

  test("owns the destinations of its input rules, and no others", () => {
    expect(assumptionsOf(host)[2]).toBe(
      `${formatIpNumber(own)} stands for the host's address, and the destinations that its input rules name are its own too`,
    );
    expect(rowsOf(rules, { to: "16.0.0.9", source: undefined })).toEqual([
      expect.stringMatching(/^leaves \S+; unknown route$/),
    ]);
  });

  test("has shadowed rules, and only a note on a listed port of a named source", () => {
    const [lab] = ruleLabs(
      table("filter", "INPUT -s 10.0.0.0/24 -p tcp --dport 22 -j ACCEPT", "INPUT -j DROP", "INPUT -j ACCEPT"),
    );
    expect(reach(lab, { from, protocol: "tcp", onlyOpen: "22", shadowed: true })).toMatchObject({
      doubts: [],
      notes: ["22/tcp is open to 10.0.0.0-10.0.0.255."],
      shadowed: [{ rule: 3 }],
    });
  });

  test("may differ in an uncertain rule for a named source", () => {
    const [before, after] = ruleLabs(
      ...["Mon", "Tue"].map((day) =>
        table("filter", `INPUT -s 16.0.0.1 -m time --weekdays ${day} -j ACCEPT`, "INPUT -j DROP"),
      ),
    );
    expect(diffReach(before, after, { from, protocol: "tcp", ports: "22" })).toMatchObject({
      changes: [],
      doubts: [{ what: expect.stringContaining("(time)") }],
    });
  });

  test("has only its own families", () => {
    expect(() => scoped(rules, { family: "ipv6" })).toThrow(
      "IPv6 cannot be examined: a rule file has no rules for it",
    );
  });
});

describe("a dump without sockets and IPv6 routes", () => {
  const inet6 = (scope: string, ...all: string[]) => ({
    addr_info: all.map((local) => ({ family: "inet6", local, prefixlen: 64, scope })),
  });
  const text = dump([
    ETH0,
    device(3, "eth1", inet6("site", "fec0::1")),
    device(4, "d", { ...kind("dummy"), ...inet6("global", "fd00::1", "2a00::1") }),
  ]);
  const [lab, edited] = ["a", "b"].map(
    (name) => start(text.replace(/@section sockets\n.*\n/, "").replace('"d"', `"${name}"`)).lab,
  );

  test("may serve any IPv6 port, except at the private addresses of inner devices", () => {
    expect(ipv6Rows(lab, ...scoped(lab))).toMatchObject(
      ["tcp", "udp"].map((protocol) => ({
        protocol,
        ports: ["1-65535"],
        destinations: ["fec0::1", "2a00::1"],
      })),
    );
  });

  test("equals only itself", () => {
    const query = { from, to: "203.0.113.10", source: "16.0.0.1", protocol: "tcp", ports: "80" } as const;
    expect([lab, edited].map((after) => diffReach(lab, after, query).verdict)).toEqual(["true", "undecided"]);
  });
});

test.each([
  ["leaves", "n", ["missing namespace"]],
  ["leaves", from, []],
  ["closed", "n", []],
] as const)(
  "beside a partly collected bridge, a request that ends as %s at %s depends on %j",
  (verdict, end, expected) => {
    expect(
      new Dumps(partial).approximations([hostOf(partial, "n")], hostOf(partial, end), outcome(verdict), 4),
    ).toEqual(expected);
  },
);

test("a local default route makes no source a martian", () => {
  expect(coverageOf(...scoped(anyLocal)).coverage!.martians).toContain("203.0.113.10");
});

test.each([
  ["2a00::1", ["eth0"]],
  ["fe80::9", ["eth0", "eth1"]],
])("the source %s can enter at %j", (source, names) => {
  expect(new Surface(mixed, [], addresses(source), [6]).entrances().map(({ dev }) => dev.name)).toEqual(
    names,
  );
});

test("a host without an entrance is in doubt beside one that has it", () => {
  const [{ hosts }, query] = scoped(
    start(dump([ETH0]), dump([], { route: [] }).replace("@machine n", "@machine m")).lab,
  );
  expect(coverageDoubts(hosts!, query)).toMatchObject([{ what: "no NIC of m leads to an IPv4 address" }]);
});

test("a forward that changes for a named source is a doubt, also in a cluster", () => {
  const forwarding = labOf([ETH0], {
    sysctl: "net.ipv4.ip_forward = 1",
    iptables: table("nat", "PREROUTING -s 16.0.0.1 -j DNAT --to 16.0.0.2"),
  });
  const isDoubted = [false, true].map((isNode) =>
    withFields(forwarding.spec.machines[0].imported!, { isNode }, () =>
      diffReach(anyLocal, forwarding, { from, to: "n", protocol: "tcp", ports: "81" }).doubts.some(
        ({ remedy }) => remedy === "add --source any",
      ),
    ),
  );
  expect(isDoubted).toEqual([true, true]);
});

test("a client outside is never alone", () => {
  expect(isAlone({ from }, [island])).toBe(false);
});

const tunnelled = labOf(
  [
    ETH0,
    device(3, "gre1", { ...inet("16.1.0.1", 24), ...kind("gre", { remote: "203.0.113.9" }) }),
    device(4, "gre2", { ...inet("10.2.0.1", 24), ...kind("gre", { remote: "203.0.113.8" }) }),
    device(5, "vx0", { ...inet("16.3.0.1", 24), ...VXLAN }),
    device(6, "wg0", { ...inet("16.4.0.1", 24), ...kind("wireguard") }),
    device(7, "sit1", { ...inet("16.5.0.1", 24), ...kind("sit") }),
    device(8, "odd", { ...inet("16.6.0.1", 24), ...kind("batadv") }),
    device(9, "d", { ...inet("16.7.0.1", 24), ...kind("dummy") }),
  ],
  { route: [...via("eth0", "203.0.113.1"), { dst: "default", dev: "gre2", metric: 9, flags: [] }] },
);

test.each([
  ["17.0.0.1", []],
  ["10.2.0.9", ["gre2"]],
  ["16.3.0.9", ["vx0"]],
  ["16.4.0.9", ["wg0"]],
  ["16.6.0.9", ["odd"]],
  ["16.7.0.9", []],
  ["16.3.0.9,16.4.0.9", []],
])("besides plain tunnels with public addresses, %s enters at %j", (source, names) => {
  const entrances = new Surface(tunnelled, [], addresses(source), [4]).entrances();
  expect(entrances.map(({ dev }) => dev.name).sort()).toEqual(["eth0", "gre1", "sit1", ...names].sort());
});

describe("a packet of a dumped host", () => {
  const [outside, host] = [from, "n"].map((name) => hostOf(dual, name));
  const dev = host.device("eth0")!;
  const surface = new Surface(dual, [], null, [4, 6]);
  const entry = new DumpEntry(new Sender(dual, outside), surface, dev, { port: dev, vlans: [] });

  test.each<[string, string, Hook, boolean]>([
    ["16.0.0.1", "ipv4", NF_INET_PRE_ROUTING, true],
    ["16.0.0.1", "ipv4", NF_INET_POST_ROUTING, false],
    ["203.0.113.10", "ipv4", NF_INET_PRE_ROUTING, false],
    ["203.0.113.10", "ipv6", NF_INET_PRE_ROUTING, true],
    ["2001:db8::10", "ipv4", NF_INET_PRE_ROUTING, true],
    ["2001:db8::10", "ipv6", NF_INET_PRE_ROUTING, false],
  ])("for %s ends at an invented router of %s, in hook %i: %s", (to, routed, hook, expected) => {
    const [address] = addresses(to);
    const skb = dual.pool.alloc(0);
    buildProbe(skb, IPPROTO_UDP, [address, address, 1, 2], "request", 64);
    skb.protocol = to.includes(":") ? ETH_P_IPV6 : ETH_P_IP;
    const forwarding = (family: string) => ({ forwarding: Number(family === routed) });
    const ends = withFields(ipv4Of(outside).confAll, forwarding("ipv4"), () =>
      withFields(ipv6Of(outside).confAll, forwarding("ipv6"), () =>
        entry.endsAt(outside, hook, skb, new Flight(host)),
      ),
    );
    skb.consume();
    expect(ends).toBe(expected);
  });
});
