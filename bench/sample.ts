/** One process of `npm run bench`: measures some paths, or one other benchmark, and prints the rows as JSON. */
import { useNativeCrypto } from "../src/cli/native-crypto.ts";
import { isPath, type OtherName } from "./catalogue.ts";
import { floorRow } from "./floor.ts";
import { IngressLab } from "./ingress-lab.ts";
import { joinRows } from "./joins.ts";
import { labRows } from "./labs.ts";
import { libraryRows } from "./library.ts";
import { expectNoLeak, type Row } from "./measure.ts";
import { pathRows } from "./paths.ts";
import { pcapFileRows } from "./pcap-files.ts";
import { conntrackRows, flowRows, ruleIndexRows, ruleRows } from "./scale.ts";
import { legRows, stageRows } from "./stages.ts";
import { echo, newFlows, oneWay, tcpData } from "./streams.ts";

function inMesh(measure: (mesh: IngressLab) => Row[]): Row[] {
  const mesh = new IngressLab();
  const rows = measure(mesh);
  expectNoLeak(mesh.lab);
  return rows;
}

const MEASURES: Record<OtherName, () => Row[]> = {
  udp: () => inMesh((mesh) => [...oneWay(mesh, 60), ...oneWay(mesh, 1400)]),
  echo: () => inMesh(echo),
  tcp: () => inMesh(tcpData),
  floor: () => [floorRow()],
  "new-flows": newFlows,
  stages: () => inMesh(stageRows),
  legs: () => inMesh(legRows),
  rules: () => inMesh(ruleRows),
  "rule-index": () => inMesh(ruleIndexRows),
  flows: flowRows,
  conntrack: conntrackRows,
  labs: labRows,
  joins: joinRows,
  "lib-setup": () => libraryRows("lib-setup"),
  "lib-send": () => libraryRows("lib-send"),
  "lib-capture": () => libraryRows("lib-capture"),
  "lib-labs": () => libraryRows("lib-labs"),
};

async function rowsOf(names: readonly string[]): Promise<Row[]> {
  if (!names.every(isPath)) return MEASURES[names[0] as OtherName]();
  return [...pathRows(names), ...(names.includes("pcap") ? await pcapFileRows() : [])];
}

useNativeCrypto();
void rowsOf(process.argv.slice(2)).then((rows) => process.stdout.write(JSON.stringify(rows)));
