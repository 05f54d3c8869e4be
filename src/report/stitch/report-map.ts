/** Draws the network that the captures show: a machine for each file, and a segment between each two neighbours. */

import type { Packet } from "../../questions/stitch/connections.ts";
import type { Frames } from "../../questions/stitch/frames.ts";
import type { Stitched } from "../../questions/stitch/stitch.ts";
import type { LinkResult } from "../../questions/stitch/types.ts";
import { interfaceText } from "../../questions/stitch/wording.ts";
import { durationText } from "../../util/duration-text.ts";
import { groupBy } from "../../util/group-by.ts";
import type { MapDevice, MapSegment, NetworkMap } from "../model.ts";

/** The report's frames all get an Ethernet header, which the page expects of a device with an address. */
const UNKNOWN_MAC = "unknown";

function segmentOf(links: readonly LinkResult[]): MapSegment {
  const [{ from, to, delayNs }] = links;
  const sum = (key: "lost" | "packets"): number => links.reduce((total, link) => total + link[key], 0);
  const delay = delayNs === null ? "" : durationText(delayNs.p50);
  return {
    name: `${from} - ${to}`,
    // The map omits the properties of a narrow segment, but always shows its subnet.
    subnet: `${sum("lost")} of ${sum("packets")} lost`,
    properties: delay,
  };
}

export class CaptureMap {
  readonly map: NetworkMap;
  private readonly frames: Frames;
  private readonly devices: MapDevice[] = [];
  private readonly indexes = new Map<string, number>();

  constructor({ frames, files, links }: Stitched) {
    this.frames = frames;
    const names = files.map(({ name }) => name);
    const pairs = groupBy(links, ({ from, to }) => JSON.stringify([from, to].sort()));
    for (const [segment, [{ from, to }]] of pairs.entries()) {
      this.device(names.indexOf(from), `link to ${to}`, segment);
      this.device(names.indexOf(to), `link to ${from}`, segment);
    }
    this.map = {
      segments: pairs.map(segmentOf),
      machines: names.map((name) => ({
        name,
        orchestrator: "",
        router: false,
        gateway: null,
        isOn: true,
        published: [],
      })),
      namespaces: names.map((_, machine) => ({
        machine,
        name: "host",
        role: "host",
        note: "",
        listings: [],
      })),
      devices: this.devices,
      tunnels: [],
      services: [],
    };
  }

  /** Returns the devices of a packet's frame `i`. The only frame in a file between two others has two. */
  devicesAt({ path, missingAt }: Packet, i: number): number[] {
    const frames = this.frames;
    const file = frames.fileOf(path[i]);
    const neighbours = [
      i > 0 ? frames.fileOf(path[i - 1]) : -1,
      i + 1 < path.length ? frames.fileOf(path[i + 1]) : missingAt,
    ];
    const names = neighbours
      .filter((other) => other >= 0 && other !== file)
      .map((other) => `link to ${frames.fileName(other)}`);
    if (names.length === 0) names.push(interfaceText(frames.placeOf(path[i])) || "interface");
    return names.map((name) => this.device(file, name));
  }

  private device(namespace: number, name: string, segment = -1): number {
    const nic = { kind: "nic", addresses: [], mac: UNKNOWN_MAC, mtu: 0, isUp: true, isRemoved: false };
    const add = (): number => this.devices.push({ namespace, name, ...nic, segment }) - 1;
    return this.indexes.getOrInsertComputed(`${namespace} ${name}`, add);
  }
}
