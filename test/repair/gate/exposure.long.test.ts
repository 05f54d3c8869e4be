/** What a repair opens and closes besides its purpose. */

import { describe, expect, test } from "vitest";
import { natGatewayOf } from "../../../src/engine/nat-gateway/gateway.ts";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import {
  iptables,
  type Remedy,
  restoration,
  type StepKind,
  setGateway,
  step,
  wait,
} from "../../../src/inspect/fix/remedy.ts";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { onProgress } from "../../../src/repair/gate/absent-access.ts";
import {
  comparing,
  exposureOf,
  isOpened,
  newlyAdmitted,
  senderLimit,
} from "../../../src/repair/gate/exposure.ts";
import { withoutLookAlikes } from "../../../src/repair/gate/look-alikes.ts";
import { strangerRefusal } from "../../../src/repair/gate/strangers.ts";
import { type Move, note, textsOf } from "../../../src/repair/trial/goal.ts";
import { openedLines } from "../../../src/repair/trial/opened-text.ts";
import { withUndumped } from "../../../src/repair/undumped.ts";
import { distinct } from "../../../src/util/group-by.ts";
import { addressed } from "../../support/headers.ts";
import { changed, dumpsOf, hostOf, ip, linesOf, ROUTED, startLab, stepsFrom } from "../../support/labs.ts";
import { faultNamed, moveOf } from "../moves.ts";
import { connectionHarm } from "./harms.ts";

describe("for a request to port 80 of a server that also has 81 and 82", () => {
  const [before, after] = [0, 1].map(
    () =>
      startLab(
        "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { app: { lan: 10.1.0.10 }, db: { lan: 10.1.0.20 } }",
        ...[80, 81, 82].map((port) => `db$ whoami --port ${port} &`),
        "db$ nc -lu 7 &",
        "db$ iptables -A INPUT -p tcp --dport 80:81 -j DROP",
        "lab$ wait 1s",
      ).lab,
  );
  const ends = addressed({ src: "10.1.0.10", dst: "10.1.0.20" });
  const trail = {
    connection: { protocol: "tcp", address: ip(ends.dst), dport: 80 },
    request: {
      hops: [{ machine: "app", netns: "host", before: ends, after: ends }],
      fate: { kind: "dropped" },
    },
  };
  const cause = (keys: object = {}): Fault => ({
    ...faultNamed("a"),
    trails: [{ ...trail, ...keys } as never],
  });

  function measured(
    rule: string,
    remedy: Partial<Remedy> = {},
    keys: Partial<Move> = {},
    client: string | null = "app",
  ) {
    const steps = stepsFrom("iptables", `db$ iptables ${rule}`);
    return changed(after, linesOf(steps), () => {
      // One move decides, whatever the others are.
      const moves = [
        moveOf(steps, { fault: cause(), ...keys }, remedy),
        moveOf([], {}, { effect: "corrects" }),
      ];
      const found = exposureOf(before, after, moves, client);
      return {
        ...found,
        harm: connectionHarm({ before, after, moves }, client),
        ports: found.opens.flatMap(({ ports }) => ports),
      };
    });
  }

  const ADMIT = "-I INPUT -p tcp --dport 80 -j ACCEPT";
  const CLOSE = "-A INPUT -p tcp --dport 82 -j DROP";
  const EXPOSES = "it also exposes another service, 81/tcp of 10.1.0.20 from 10.1.0.10";
  const CLOSES = "it closes 82/tcp of 10.1.0.20 from 10.1.0.10";

  test.each<[string, Partial<Remedy>, string[], string | undefined]>([
    [ADMIT, {}, [], undefined],
    [ADMIT, { effect: "removes" }, [], undefined],
    ["-F", {}, ["81"], EXPOSES],
    ["-F", { effect: "completes" }, ["81"], undefined],
    ["-F", { effect: "corrects" }, ["81"], undefined],
    ["-F", { effect: "reconnects" }, ["81"], undefined],
    ["-F", restoration(iptables("db", "filter", "-F")), ["81"], undefined],
    ["-F", { steps: setGateway("db", "open", "80") }, ["81"], EXPOSES],
    ["-F", { steps: setGateway("db", "hairpin", "on") }, ["81"], undefined],
    ["-F", { steps: wait(1), effect: "removes" }, ["81"], EXPOSES],
    [CLOSE, {}, [], CLOSES],
    [CLOSE, { disruption: "restarts" }, [], CLOSES],
    ["-A INPUT -p tcp --dport 22 -j DROP", {}, [], "it stops connections from app to db, such as a login"],
    ["-F; iptables -A OUTPUT -p tcp --sport 81 -j DROP", { effect: "completes" }, [], undefined],
  ])("`%s` with %j opens %j: %s", (rule, remedy, ports, harm) => {
    expect(measured(rule, remedy)).toMatchObject({ ports, harm });
  });

  test("all services may come back with a design, a tunnel or a cluster", () => {
    expect(measured("-F", {}, { basis: "design" }).harm).toBeUndefined();
    expect(measured("-F", {}, { fault: cause({ isCarrier: true }) }).harm).toBeUndefined();
    expect(measured("-F", {}, {}, null)).toMatchObject({
      harm: undefined,
      ports: ["80", "81"],
      notes: [
        note(
          "gain",
          "Beyond the lab's machines, it opens 80/tcp of db and 81/tcp of db to other hosts of 10.1.0.0/24.",
        ),
      ],
    });
  });

  test("the removal of a block is judged, whatever its effect", () => {
    expect(measured("-F", { effect: "reconnects" }, { fault: { ...cause(), isBlock: true } }).harm).toBe(
      EXPOSES,
    );
  });

  test("a port that leads to another server is opened", () => {
    const found = measured("-t nat -A PREROUTING -p tcp --dport 83 -j REDIRECT --to-ports 82");
    expect(found).toMatchObject({ ports: ["83"], harm: EXPOSES.replace("81", "83") });
    const [change] = found.opens;
    const from = (port: number) =>
      isOpened({ ...change, change: "changed", before: [{ ...change.after[0], port }] });
    expect([81, 82].map(from)).toEqual([true, false]);
  });

  test("a design may close only the ports of a cluster", () => {
    expect(measured(CLOSE, {}, { basis: "design" }).harm).toBe(CLOSES);
  });

  test.each([
    ["firewall", "old", "it blocks 83/tcp of 10.1.0.20 from 10.1.0.10"],
    ["firewall", null, undefined],
    ["no-route", "old", undefined],
  ] as const)(
    "only a guess that rewrites a rule must keep a port without a server: %s, %s",
    (code, present, harm) => {
      const fault = {
        ...cause(),
        code,
        doubt: "it may be right",
        correction: { reason: "", present, working: "new" },
      };
      expect(measured(CLOSE.replace("82", "83"), { effect: "corrects" }, { fault }).harm).toBe(harm);
    },
  );

  test.each([
    ["firewall", "it stops the pings from app to 10.1.0.20"],
    ["nat-no-mapping", undefined],
  ] as const)("only a new port forward may stop the pings to its address: %s", (code, harm) => {
    const rule = "-A INPUT -p icmp --icmp-type echo-request -j DROP";
    expect(measured(rule, { effect: "corrects" }, { fault: { ...cause(), code } }).harm).toBe(harm);
  });

  test.each([
    ["7/udp:db", undefined],
    ["8/udp:db", "it closes 7/udp of 10.1.0.20 from 10.1.0.10"],
  ])("a gateway's LAN may lose only the UDP port that it opens for itself: %s", (port, harm) => {
    const steps = [...wait(1), ...setGateway("db", "open", port)];
    expect(measured("-A INPUT -p udp --dport 7 -j DROP", { steps, effect: "corrects" }).harm).toBe(harm);
  });

  test("a design may stop pings", () => {
    expect(
      measured(
        "-A INPUT -p icmp --icmp-type echo-request -j DROP",
        { effect: "corrects" },
        { basis: "design" },
      ).harm,
    ).toBeUndefined();
  });

  test("a doubtful correction is judged like a removal", () => {
    expect(
      measured("-F", { effect: "corrects" }, { fault: { ...cause(), doubt: "it may be right" } }).harm,
    ).toBe(EXPOSES);
  });

  test("a correction may not close a connection either", () => {
    expect(measured(CLOSE, { effect: "corrects" }).harm).toBe(CLOSES);
  });

  test.each([
    [82, undefined],
    [80, CLOSES],
  ])("a port that the faulty machine had diverted never worked: %i", (dport, harm) => {
    const hops = [{ ...trail.request.hops[0], after: addressed({ dst: "127.0.0.1" }) }];
    expect(
      measured(
        CLOSE,
        {},
        { fault: cause({ connection: { ...trail.connection, dport }, request: { ...trail.request, hops } }) },
      ).harm,
    ).toBe(harm);
  });

  test("a client that has exited gets a note", () => {
    const found = measured(
      ADMIT,
      {},
      {
        fault: cause({ request: { ...trail.request, hops: [{ ...trail.request.hops[0], netns: "gone" }] } }),
      },
    );
    const notes = textsOf(found.notes, "limit");
    expect(notes).toEqual([
      "The effects of the fix were not examined from the client's container, which has exited.",
    ]);
  });

  test("an opened port is described, and is new unless an earlier measurement has it", () => {
    const found = measured("-F");
    const [change] = found.opens;
    expect(openedLines(found.opens)).toEqual([
      expect.stringMatching(/^81\/tcp of 10.1.0.20 from 10.1.0.10, to .*db/),
    ]);
    for (const keys of [{ protocol: "udp" }, { ports: ["80"] }, { sources: ["10.1.0.11"] }] as const)
      expect(newlyAdmitted({ opens: [{ ...change, ...keys }] }, found)).toBe(
        "it opens 81/tcp of 10.1.0.20 from 10.1.0.10",
      );
    expect(newlyAdmitted(found, found)).toBeUndefined();
    expect(
      newlyAdmitted({ opens: [] }, { opens: [{ ...change, before: [...change.before, ...change.after] }] }),
    ).toBeUndefined();
  });

  test("both labs have the new conntrack limit, but only during a comparison", () => {
    const limit = () => hostOf(before, "db").sysctl.get("net.netfilter.nf_conntrack_max");
    const old = limit();
    expect(
      changed(after, "db$ sysctl -w net.netfilter.nf_conntrack_max=777", () =>
        comparing(before, after, limit),
      ),
    ).toBe("777");
    expect(limit()).toBe(old);
  });
});

describe("for strangers", () => {
  const strangerHarm = (old: typeof before, now: typeof before, moves: Move[]) =>
    strangerRefusal(exposureOf(old, now, moves, null))?.harm;
  const start = (key: string, ...lines: string[]) =>
    startLab(
      `
segments: { wan: { subnet: 203.0.113.0/24 } }
machines: { n1: { wan: 203.0.113.11, kubernetes: ${key} }, host: { wan: 203.0.113.12 }, far: { wan: 203.0.113.13 } }
tunnels:
  wg0: { type: wireguard, peers: { n1: 10.99.0.1/24, far: 10.99.0.2/24 }, endpoints: { n1: "203.0.113.11:51820" } }`,
      "host$ ip link add vx up type vxlan id 1 dstport 4789",
      ...lines,
    ).lab;
  const [before, after] = [0, 1].map(() =>
    start("true", "n1$ iptables -I INPUT -j DROP", "host$ iptables -I INPUT -j REJECT"),
  );
  const CORRECTED = { fault: { ...faultNamed("a"), correction: {} as never } };

  test.each<[string, StepKind, Partial<Move>, string | undefined]>([
    ["n1$ iptables -D INPUT 1", "iptables", CORRECTED, "8472/udp of n1"],
    ["n1$ iptables -D INPUT 1", "condition", {}, undefined],
    ["n1$ iptables -I INPUT -s 203.0.113.0/24 -j ACCEPT", "iptables", {}, undefined],
    ["host$ iptables -F", "iptables", {}, "4789/udp of host"],
    ["host$ iptables -F", "iptables", CORRECTED, undefined],
  ])("`%s` as a step of the kind %s", (line, kind, keys, port) => {
    const move = moveOf([...stepsFrom(kind, line), ...wait(1)], keys);
    expect(changed(after, line, () => strangerHarm(before, after, [move]))).toBe(
      port && `it opens ${port} to everybody`,
    );
  });

  test.each([
    ["nat: home", "lab$ set gw open=4789/udp:host", "4789/udp of host"],
    ["forward: true", "gw$ iptables -t nat -A PREROUTING -p udp -j DNAT --to 10.1.0.2", "4789/udp of host"],
    ["nat: home", "lab$ set gw open=4789/udp:host@203.0.113.13", undefined],
    [
      "nat: { like: home, open: { 4790/udp: host } }",
      "host$ ip link add late up type vxlan id 2 dstport 4790",
      undefined,
    ],
  ])("behind a router with `%s`, `%s` opens %s", (keys, line, port) => {
    const [closed, opened] = [[], [line]].map(
      (lines) =>
        startLab(
          `
segments: { lan: { subnet: 10.1.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines: { gw: { lan: 10.1.0.1, wan: 203.0.113.2, ${keys} }, host: { lan: 10.1.0.2 }, far: { wan: 203.0.113.13 } }`,
          "host$ ip link add vx up type vxlan id 1 dstport 4789",
          ...lines,
        ).lab,
    );
    expect(strangerHarm(closed, opened, [moveOf(stepsFrom("gateway", line))])).toBe(
      port && `it opens ${port} to everybody`,
    );
  });

  test("a cluster that moves into a tunnel must close VXLAN outside it", () => {
    const [plain, tunnelled] = [start("true"), start("{ interface: wg0 }")];
    const moves = [moveOf(step("daemon", "n1", "", "true"))];
    expect(strangerHarm(plain, tunnelled, moves)).toBe("it leaves 8472/udp of n1 open outside the tunnel");
    expect(strangerHarm(tunnelled, start("{ interface: wg0 }"), moves)).toBeUndefined();
  });
});

test("a repair is measured from one host of each segment first, and from routers last", () => {
  const hosts = [1, 2, 3].map((i) => `  pc${i}: { west: 10.1.0.${100 + i} }\n`).join("");
  // Beside a cluster, there are only four senders.
  const topology = `${ROUTED.replace("  r1:", `${hosts}  r1:`)}\n  node: { east: 10.2.0.20, kubernetes: true }`;
  const [before, after] = [0, 1].map(() => startLab(topology, "lab$ wait 30s").lab);
  expect(exposureOf(before, after, [moveOf([])], null).notes).toEqual([
    note("limit", "The effects of the fix were not examined from pc3, r1, r2."),
  ]);
});

test("a repair of a dumped host is also measured from the machines without a dump", () => {
  const loaded = loadDumps(
    dumpsOf(
      startLab(ROUTED, "db$ whoami --port 80 &", "db$ iptables -A INPUT -p tcp --dport 80 -j DROP; sleep 1"),
      "db",
    ),
    null,
  );
  const opened = (client: string | null) =>
    withUndumped(
      { gate: { failing: { loaded } }, goal: { client } } as never,
      { opens: [], completed: [moveOf(iptables("db", "filter", "-F"))] } as never,
    ).opens;
  expect(distinct(opened(null).map(({ destinations, ports }) => `${destinations}:${ports}`))).toEqual([
    "10.2.0.10:80",
  ]);
  expect(opened("outside")).toEqual([]);
});

test("both labs have the new quota of a gateway, but only during a comparison", () => {
  const [before, after] = [64, 128].map(
    (quota) => startLab(ROUTED.replace("forward: true", `nat: { like: cgnat, quota: ${quota} }`)).lab,
  );
  const quota = () => natGatewayOf(hostOf(before, "r1"))!.table!.settings.quota;
  expect([comparing(before, after, quota), quota()]).toEqual([128, 64]);
});

test("a larger lab has fewer senders, which bounds the pairs", () => {
  const { lab } = startLab(ROUTED);
  expect([0, 64, 200, 2000].map((count) => senderLimit(lab, count))).toEqual([32, 32, 10, 4]);
});

test("in a crowd of namespaces, one of each kind is a sender", () => {
  const crowd = `r1$ ip link add br0 up type bridge; ip addr add 10.3.0.254/24 dev br0; for i in $(seq 40); do ip netns add h$i; ip link add v$i up master br0 type veth peer name eth0 netns h$i; ip -n h$i addr add 10.3.0.$i/24 dev eth0; ip -n h$i link set eth0 up; done`;
  const { lab } = startLab(
    ROUTED,
    crowd,
    "r1$ iptables -A FORWARD -s 10.3.0.33 -j DROP; iptables -A FORWARD -m physdev --physdev-in v34 -j DROP",
    "r1$ ipset create bad hash:ip; ipset add bad 10.3.0.35; iptables -A FORWARD -m set --match-set bad src -j DROP",
    "r1$ ip route add blackhole 10.3.0.36; ip rule add from 10.3.0.37 prohibit",
    "r1$ ip -n h38 route add default via 10.3.0.254; ip netns exec h39 iptables -P OUTPUT DROP",
  );
  const places = Array.from({ length: 40 }, (_, i) => `r1/h${i + 1}`);
  expect(withoutLookAlikes(places, [lab])).toEqual([1, 33, 34, 35, 36, 37, 38, 39].map((i) => `r1/h${i}`));
});

test("a search stops at 2000 classes of packets", () => {
  expect([1999, 2000].map(onProgress)).toEqual([true, false]);
});

describe("the only machine of a lab is measured at its own addresses", () => {
  const [before, after] = [0, 1].map(
    () =>
      startLab(
        "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.10 } }",
        "a$ iptables -A INPUT -p tcp --dport 80 -j DROP; whoami --port 80 & sleep 1",
      ).lab,
  );

  test.each([
    ["-F", ["80"]],
    ["-N C", []],
  ])("`iptables %s` opens %j", (rule, ports) => {
    const steps = stepsFrom("iptables", `a$ iptables ${rule}`);
    const { opens } = changed(after, linesOf(steps), () => exposureOf(before, after, [moveOf(steps)], "a"));
    expect(distinct(opens.flatMap((one) => one.ports))).toEqual(ports);
  });
});

test("one namespace of each subnet precedes the other hosts, and neither the client nor one without an address counts", () => {
  const lines = Object.entries({
    client: "10.5.0.1",
    a1: "10.6.0.1",
    a2: "10.6.0.2",
    b: "10.7.0.1",
    c: "10.8.0.1",
  }).map(
    ([name, address]) =>
      `app$ ip netns add ${name}; ip -n ${name} link add d0 type dummy; ip -n ${name} addr add ${address}/24 dev d0`,
  );
  const topology =
    "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { app: { lan: 10.1.0.10 }, pc: { lan: 10.1.0.11 }, node: { lan: 10.1.0.12, kubernetes: true } }";
  const [before, after] = [0, 1].map(() => startLab(topology, "app$ ip netns add bare", ...lines).lab);
  const trails = [{ request: { hops: [{ machine: "app", netns: "client" }] } } as never];
  expect(
    exposureOf(before, after, [moveOf([], { fault: { ...faultNamed("a"), trails } })], "app").notes,
  ).toEqual([note("limit", "The effects of the fix were not examined from pc, app/a2.")]);
});
