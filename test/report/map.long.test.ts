/** Tests the map without a browser: its geometry on random topologies, and its data in real labs. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { MapDevice, MapMachine, NetworkMap } from "../../src/report/model.ts";
import { cardOf, machineOf } from "../../src/report/page/map/card.ts";
import { type Box, type Point, piecesOf } from "../../src/report/page/map/geometry.ts";
import { layOut, type MapLayout } from "../../src/report/page/map/layout.ts";
import { stopsOf } from "../../src/report/page/map/path.ts";
import { visitsOf } from "../../src/report/page/map/visits.ts";
import { initialSelection } from "../../src/report/page/selection.ts";
import { CaptureView } from "../../src/report/page/view.ts";
import { Prng } from "../../src/util/prng.ts";
import { officesLab, reportOf, THREE_SITES } from "./labs.ts";

/** The size of the map's panel in a report at 1280 by 800. */
const REPORT_ROOM = { w: 874, h: 710 };

/** Returns a network with gateways, cycles, several NICs on one segment, unconnected parts and tunnels. */
function randomMap(prng: Prng): NetworkMap {
  const segments = Array.from({ length: 1 + prng.below(6) }, (_, i) => ({
    name: `net${i}`,
    subnet: `10.${i}.0.0/24`,
    properties: "200 us, MTU 1500",
  }));
  const devices: MapDevice[] = [];
  const addDevice = (namespace: number, kind: string, segment: number) => {
    const addresses = [`10.${segment + 1}.0.${namespace}/24`];
    const rest = { mac: "", mtu: 1500, isUp: true, isRemoved: false };
    return devices.push({ namespace, name: kind, kind, addresses, segment, ...rest }) - 1;
  };
  const machines = Array.from({ length: 1 + prng.below(30) }, (_, i): MapMachine => {
    const nics = Array.from({ length: [0, 1, 1, 1, 1, 1, 2, 2, 3][prng.below(9)] }, () =>
      prng.below(segments.length),
    );
    for (const segment of nics) addDevice(i, "nic", segment);
    const router = nics.length > 1 && prng.below(3) > 0;
    const gateway = { preset: "home", translates: true, outside: nics[0], oneToOne: [] };
    return {
      name: "m".repeat(1 + prng.below(12)),
      orchestrator: router || prng.below(3) === 0 ? "" : "Docker",
      router,
      gateway: router && prng.below(2) === 0 ? gateway : null,
      isOn: true,
      published: [],
    };
  });
  const ends = [...machines.keys()]
    .filter(() => prng.below(5) === 0)
    .map((i) => addDevice(i, "wireguard", -1));
  const tunnels = ends
    .slice(1)
    .map((end, i) => ({ type: "wireguard", ends: [ends[prng.below(i + 1)], end] as const }));
  const namespaces = machines.map(
    (_, machine) => ({ machine, name: "host", role: "host", note: "", listings: [] }) as const,
  );
  return { segments, machines, namespaces, devices, tunnels, services: [] };
}

/** Returns the length that two boxes share on each axis; negative if they are apart. */
const shared = (a: Box, b: Box): Point => [
  Math.min(a.x + a.w, b.x + b.w) - Math.max(a.x, b.x),
  Math.min(a.y + a.h, b.y + b.h) - Math.max(a.y, b.y),
];
const overlaps = (a: Box, b: Box): boolean => Math.min(...shared(a, b)) > 0;
const contains = (outer: Box, inner: Box): boolean =>
  shared(outer, inner).join() === [inner.w, inner.h].join();
const touches = (box: Box, [x, y]: Point): boolean => contains(box, { x, y, w: 0, h: 0 });

/** Returns the pieces of a line as boxes that are 2 px thick. */
const strokesOf = (points: readonly Point[]): Box[] =>
  piecesOf(points).map(([[x1, y1], [x2, y2]]) =>
    x1 === x2
      ? { x: x1 - 1, y: Math.min(y1, y2), w: 2, h: Math.abs(y2 - y1) }
      : { x: Math.min(x1, x2), y: y1 - 1, w: Math.abs(x2 - x1), h: Math.abs(y2 - y1) + 2 },
  );

function faultsOf(map: NetworkMap, layout: MapLayout): string[] {
  const faults = new Set<string>();
  const check = (isTrue: boolean, fault: string) => isTrue || faults.add(fault);
  const segments = [...layout.bars, ...layout.rails];
  const boxes = [...layout.cards, ...segments];
  const lines = [...layout.links, ...layout.tunnels].map(({ points }) => strokesOf(points));
  check(layout.cards.length === map.machines.length, "a machine is missing");
  check(layout.bars.length === map.segments.length, "a segment is missing");
  check(
    layout.links.length === map.devices.filter(({ segment }) => segment >= 0).length,
    "a link is missing",
  );
  for (const box of [...boxes, ...lines.flat()])
    check(contains({ ...layout, x: 0, y: 0 }, box), "off the map");
  for (const card of layout.cards)
    check(!boxes.some((box) => box !== card && overlaps(box, card)), "covered card");
  for (const part of segments)
    check(
      !segments.some((other) => other.segment !== part.segment && overlaps(other, part)),
      "covered segment",
    );
  for (const { device, points } of layout.links) {
    const own = segments.filter(({ segment }) => segment === map.devices[device].segment);
    check(touches(layout.cards[machineOf(map, device)], points[0]), "a link misses its machine");
    check(
      own.some((part) => touches(part, points.at(-1)!)),
      "a link misses its segment",
    );
  }
  for (const [i, line] of lines.entries())
    for (const stroke of line) {
      check(Math.min(stroke.w, stroke.h) <= 2, "a line is not right-angled");
      check(!boxes.some((box) => overlaps(box, stroke)), "a line crosses a machine or a segment");
      const isAlong = (other: Box) => overlaps(other, stroke) && Math.max(...shared(other, stroke)) > 2;
      check(!lines.slice(i + 1).some((other) => other.some(isAlong)), "two lines overlap");
    }
  return [...faults];
}

test("on random topologies, no line crosses a box or overlaps another line", () => {
  for (let seed = 1; seed <= 60; seed++) {
    const prng = new Prng(seed, "map");
    const map = randomMap(prng);
    const room = { w: 360 + prng.below(1200), h: 300 + prng.below(600) };
    const chosen = new Map([[prng.below(map.machines.length), true]]);
    expect(faultsOf(map, layOut(map, { room, visits: [], chosen })), `seed ${seed}`).toEqual([]);
  }
});

describe("three sites with a WireGuard hub", () => {
  const report = reportOf(THREE_SITES);
  const views = report.captures.map((capture) => new CaptureView(capture));
  const { capture, packet } = initialSelection(report, views);
  const { map, packets } = report.captures[capture];
  const visits = visitsOf(map, packets[packet]);
  const layout = layOut(map, { room: REPORT_ROOM, visits, chosen: new Map() });
  const nameOf = (machine: number) => map.machines[machine].name;

  test("each site is a group behind its gateway, and all fit the report without scaling", () => {
    const members = (site: Box) =>
      layout.cards.filter((card) => contains(site, card)).map(({ machine }) => nameOf(machine));
    expect(layout.sites.map(members)).toEqual([
      ["igw", "m1"],
      ["router", "w1"],
      ["fw", "desk"],
    ]);
    expect(faultsOf(map, layout)).toEqual([]);
    expect([layout.w <= REPORT_ROOM.w, layout.h <= REPORT_ROOM.h]).toEqual([true, true]);
  });

  test("a gateway shows its preset and public addresses", () => {
    const { tag, cells } = layout.cards[0];
    expect(tag).toBe("NAT: aws-nat");
    expect(cells.map(({ text }) => text)).toContain("203.0.113.11 = m1");
  });

  test("the tunnels go to the hub, and those of the packet are marked", () => {
    const lines = layout.tunnels.map(
      ({ ends, isUsed }) => `${ends.map((end) => nameOf(machineOf(map, end)))} ${isUsed}`,
    );
    expect(lines.sort()).toEqual(["desk,hub false", "m1,hub true", "w1,hub true"]);
  });

  test("the path joins every hop, and marks each translation", () => {
    const stops = stopsOf(map, layout, visits);
    expect(stops.slice(1).map(({ line }) => [line[0], line.at(-1)])).toEqual(
      piecesOf(stops.map(({ at }) => at)),
    );
    const translations = visits.flatMap(({ machine, marks }) =>
      marks.filter(({ kind }) => kind === "translation").map(({ name }) => `${nameOf(machine)} ${name}`),
    );
    expect(translations.join(", ")).toBe(
      "igw 1:1 NAT, m1 DNAT, m1 IPVS, m1 SNAT, igw 1:1 NAT, router undo SNAT",
    );
  });

  test("a namespace lists its routes and rules", () => {
    const linesOf = (netns: string) =>
      map.namespaces
        .find(({ name, machine }) => name === netns && machine === 1)!
        .listings.flatMap(({ lines }) => lines);
    expect(linesOf("host")).toContain("default via 172.31.0.1 dev eth0");
    expect(linesOf("host")).toContain(
      "-A DOCKER-INGRESS -p tcp -m tcp --dport 80 -j DNAT --to-destination 172.18.0.2:80",
    );
    expect(linesOf("ingress_sbox")).toContain("-A -f 256 -s rr");
  });
});

test("a tunnel that commands create is on the map once both ends exist", () => {
  const tunnel = (machine: string, remote: string) =>
    `${machine}$ ip tunnel add t0 mode gre remote ${remote}`;
  const typesAfter = (...commands: string[]) =>
    reportOf(officesLab(commands)).captures[0].map.tunnels.map(({ type }) => type);
  expect(typesAfter(tunnel("r1", "10.9.0.2"))).toEqual([]);
  expect(typesAfter(tunnel("r1", "10.9.0.2"), tunnel("r2", "10.9.0.1"))).toEqual(["gre"]);
});

test("the report of the ingress lab opens on a request that crosses VXLAN", () => {
  const report = reportOf(readFileSync(new URL("../../captures/ingress.md", import.meta.url), "utf8"));
  const views = report.captures.map((capture) => new CaptureView(capture));
  const { capture, packet } = initialSelection(report, views);
  const { map, packets } = report.captures[capture];
  expect(visitsOf(map, packets[packet]).flatMap(({ marks }) => marks.map(({ text }) => text))).toContain(
    "VXLAN 4096",
  );
});

test.each([false, true])("a gateway's card has each outside address once (expanded: %s)", (isExpanded) => {
  const { map } = reportOf(`---
segments: { lan: { subnet: 10.1.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines:
  gw: { lan: 10.1.0.1, wan: 203.0.113.1, nat: { like: linux, public: { a: 203.0.113.3 } } }
  a: { lan: 10.1.0.10 }
---
\`\`\`console
gw$ ip addr add 203.0.113.2/24 dev eth1
a$ ping -c1 10.1.0.1
\`\`\``).captures[0];
  const texts = cardOf(map, 0, [], isExpanded).cells.map(({ text, detail }) => `${text} ${detail}`);
  expect(texts.join().match(/203\.0\.113\.\d/g)).toEqual(["203.0.113.1", "203.0.113.2", "203.0.113.3"]);
});
