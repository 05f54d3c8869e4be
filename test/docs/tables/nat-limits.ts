/** The limits that a path check finds behind each NAT preset. */
import { PRESET_NAMES } from "../../../src/engine/nat-gateway/presets.ts";
import { createLab, type LimitOrigin } from "../../../src/index.ts";
import { code, table } from "../markdown.ts";

const labOf = (preset: string): string => `---
segments:
  lan: { subnet: 10.1.0.0/24 }
  wan: { subnet: 203.0.113.0/24 }
machines:
  gw: { lan: 10.1.0.1, wan: 203.0.113.1, nat: ${preset} }
  app: { lan: 10.1.0.50 }
  server: { wan: 203.0.113.9 }
---
\`\`\`console
server$ nc -lk -p 80 &
server$ nc -u -l -p 53 &
\`\`\`
`;

function cell(value: number | undefined, origin: LimitOrigin | null | undefined): string {
  if (value === undefined || origin?.machine === "app") return "none";
  return `${value.toLocaleString("en-US")}${origin?.assumed.length ? "†" : ""}`;
}

function row(preset: string): string[] {
  const lab = createLab({ source: labOf(preset) });
  const results = ["80", "53/udp"].map((port) => lab.check({ from: "app", to: `203.0.113.9:${port}` }));
  const [tcp, udp] = results.map(({ path }) => path!);
  // The timeout `tcp` may be documented, and its use for half-closed connections only assumed.
  const assumed = results[0].assumed.filter(({ key }) => key === "half-closed");
  const halfClosed = tcp.halfClosed && {
    ...tcp.halfClosed,
    assumed: [...tcp.halfClosed.assumed, ...assumed],
  };
  const times = [tcp.idle.clientFirst, halfClosed, udp.idle.serverFirst, udp.idle.stream];
  const cells = [
    ...times.map((limit) => cell(limit?.seconds, limit)),
    cell(udp.largeTransfer.datagramBytes!.request, udp.largeTransfer.lostAt),
    cell(tcp.connections?.count, tcp.connections),
    cell(tcp.rate?.perSecond, tcp.rate),
  ];
  // Its values have Linux for a source, but that a home router runs Linux is assumed.
  return [code(preset), ...cells.map((text) => (preset === "home" ? text.replace(/†?$/, "†") : text))];
}

export function generate(): string {
  const times = ["TCP idle", "Half-closed", "UDP idle", "UDP stream"].map((name) => `${name} (s)`);
  return table(
    ["Preset", ...times, "Datagram (bytes)", "Connections", "New per second"],
    PRESET_NAMES.map(row),
  );
}
