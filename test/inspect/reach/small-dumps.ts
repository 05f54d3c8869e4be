/** Builds the dumps of small hosts, and starts them with the client `outside`. */
import { formatCidr, parseIp4, prefixToMask } from "../../../src/engine/wire/address.ts";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { ip4Addresses, type LinkJson } from "../../../src/lab/import/link-json.ts";
import { device, dumpText, inet } from "../../lab/import/dump-text.ts";

export const ADDRESS = inet("203.0.113.10", 24);
export const ETH0 = device(2, "eth0", ADDRESS);
const RULES = JSON.stringify(
  ["local", "main"].map((table, i) => ({ priority: 32766 * i, src: "all", table })),
);
export const kind = (info_kind: string, info_data = {}) => ({ linkinfo: { info_kind, info_data } });
export const sockets = (...bound: string[]) => bound.map((one) => `tcp LISTEN 0 1 ${one} *:*`).join("\n");
export const via = (dev: string, gateway?: string): object[] => [
  { dst: "default", gateway, dev, flags: gateway === undefined ? [] : ["onlink"] },
];
export const localRoute = (dst: string, dev = "lo") => ({
  type: "local",
  dst,
  dev,
  table: "local",
  scope: "host",
  flags: [],
});
const kernelRoutes = (link: LinkJson) =>
  ip4Addresses(link).flatMap(({ local, prefixlen }) => {
    const dst = formatCidr(parseIp4(local)! & prefixToMask(prefixlen), prefixlen);
    return [
      localRoute(local, link.ifname),
      ...(prefixlen < 32 ? [{ dst, dev: link.ifname, scope: "link", flags: [] }] : []),
    ];
  });
export const table = (name: string, ...rules: string[]) =>
  `*${name}\n${rules.map((rule) => `-A ${rule}\n`).join("")}COMMIT\n`;
export const only = (match: string) => table("filter", `INPUT ${match} -j ACCEPT`, "INPUT -j DROP");
export const dump = (
  devices: object[],
  { route = via("eth0", "203.0.113.1"), ...sections }: { route?: object[]; [name: string]: unknown } = {},
) =>
  dumpText(devices, {
    route: JSON.stringify([
      localRoute("127.0.0.0/8"),
      ...(devices as LinkJson[]).flatMap(kernelRoutes),
      ...route,
    ]),
    rule: RULES,
    neigh: "",
    fdb: "",
    sysctl: "",
    iptables: "",
    sockets: sockets("0.0.0.0:80"),
    ...sections,
  });

export function start(...texts: string[]) {
  const files = texts.map((text, i) => ({ name: `${i}.dump`, text }));
  const { live } = new LabFileRun(loadDumps(files, null, true), { traces: false, recordRun: false });
  live.lab.wait(1e8);
  return live;
}

export const ROUTE6 = [
  { dst: "2001:db8::/64", dev: "eth0" },
  { dst: "default", gateway: "fe80::1", dev: "eth0", pref: "medium", expires: 9 },
];
export const dualStack = (sections = {}) =>
  dump(
    [
      device(2, "eth0", {
        addr_info: [
          { family: "inet", local: "203.0.113.10", prefixlen: 24 },
          { family: "inet6", local: "2001:db8::10", prefixlen: 64, scope: "global" },
          { family: "inet6", local: "fe80::10", prefixlen: 64, scope: "link" },
        ],
      }),
    ],
    {
      route6: JSON.stringify(ROUTE6),
      iptables: only("-p icmp"),
      ip6tables: "",
      sockets: sockets("*:80", "[::1]:25", "0.0.0.0:26"),
      ...sections,
    },
  );
