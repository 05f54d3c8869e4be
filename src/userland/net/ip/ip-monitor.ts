/** `ip monitor`: prints rtnetlink events as they occur (iproute2 6.1 ip/ipmonitor.c, ip/ipnetconf.c). */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { RtnlTopic } from "../../../engine/core/rtnl-notify.ts";
import { monitorNamespace } from "../../../engine/ctl/monitor.ts";
import { inDevOf } from "../../../engine/ipv4/in-device.ts";
import { in6DevOf } from "../../../engine/ipv6/inet6-device.ts";
import { WaitQueue } from "../../../engine/sim/wait-queue.ts";
import { formatCtime, formatDateTime, wallTime } from "../../../engine/sim/wall-clock.ts";
import { type IpFamily, ipFamily } from "../../../engine/wire/ip-address.ts";
import { type Coroutine, waitFor } from "../../../host/process.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext, ToolOutput } from "../../command/tool.ts";
import { ArgReader, isCommand, parseDeviceArg } from "./args.ts";
import { addressLine } from "./ip-addr.ts";
import { neighText } from "./ip-neigh.ts";
import { withNetnsNames } from "./ip-netns.ts";
import type { IpOptions } from "./ip-options.ts";
import { ruleText } from "./ip-rule.ts";
import { linkEventText } from "./link-format.ts";
import { parseRouteFilter } from "./route-filter.ts";
import { routeText } from "./route-format.ts";
import { MONITOR_USAGE } from "./usage.ts";

/** Objects in the order in which abbreviations are matched. A null topic is accepted but never has events. */
const OBJECTS: readonly (readonly [string, RtnlTopic | null])[] = [
  ["link", "link"],
  ["address", "address"],
  ["route", "route"],
  ["mroute", null],
  ["prefix", null],
  ["neigh", "neigh"],
  ["netconf", "netconf"],
  ["rule", "rule"],
  ["nsid", "nsid"],
];

const LABELS: Readonly<Record<RtnlTopic, string>> = {
  link: "[LINK]",
  moved: "[LINK]",
  address: "[ADDR]",
  route: "[ROUTE]",
  neigh: "[NEIGH]",
  netconf: "[NETCONF]",
  rule: "[RULE]",
  nsid: "[NSID]",
};

interface MonitorFilter {
  /** Selected topics; an empty set selects all. */
  readonly topics: Set<RtnlTopic | null>;
  labels: boolean;
  dev: NetDevice | null;
}

function parseMonitor(argv: readonly string[], { ns }: ToolContext): MonitorFilter {
  const selection: MonitorFilter = { topics: new Set(), labels: false, dev: null };
  const reader = new ArgReader(argv);
  while (!reader.done) {
    const arg = reader.next();
    const object = OBJECTS.find(([name]) => isCommand(arg, name));
    if (isCommand(arg, "file") || arg === "all-nsid" || arg === "stats" || isCommand(arg, "nexthop"))
      throw new NotModelledError(`ip monitor ${arg}`);
    if (arg === "all" || isCommand(arg, "label")) selection.labels = true;
    else if (object !== undefined) selection.topics.add(object[1]);
    else if (isCommand(arg, "help")) throw new UsageError(MONITOR_USAGE, 255);
    else if (arg === "dev") selection.dev = parseDeviceArg(ns, reader.next());
    else throw new UsageError(`Argument "${arg}" is unknown, try "ip monitor help".`, 255);
  }
  return selection;
}

/** Prints events until a signal arrives. */
export function* ipMonitor(
  argv: readonly string[],
  options: IpOptions,
  context: ToolContext,
): Coroutine<ToolOutput> {
  const selection = parseMonitor(argv, context);
  if (options.json) throw new NotModelledError("ip -j monitor");
  // Without nsid events, iproute2 can name only the namespaces that had an ID when it started.
  const resolvesNames =
    selection.topics.size === 0 ||
    selection.topics.has("nsid") ||
    context.ns.peerNetns.some((ns) => ns !== null);
  const arrived = new WaitQueue();
  let pending = "";
  const emit = (topic: RtnlTopic, dev: NetDevice | null, deleted: boolean, text: string): void => {
    if (selection.topics.size > 0 && !selection.topics.has(topic === "moved" ? "link" : topic)) return;
    if (selection.dev !== null && dev !== null && dev !== selection.dev) return;
    const head = timeText(options, context) + (selection.labels ? LABELS[topic] : "");
    pending += head + (deleted ? "Deleted " : "") + (resolvesNames ? withNetnsNames(text, context) : text);
    arrived.wake();
  };
  const stop = listen(options, context, emit);
  try {
    for (;;) {
      if (pending !== "") context.print(pending);
      pending = "";
      yield* waitFor(arrived);
    }
  } finally {
    stop();
  }
}

type EventListener = (topic: RtnlTopic, dev: NetDevice | null, deleted: boolean, text: string) => void;

function listen(options: IpOptions, context: ToolContext, emit: EventListener): () => void {
  const { ns } = context;
  const allRoutes = { ...parseRouteFilter([], ns, options.tables), table: 0 };
  const emitIn = (family: IpFamily, ...event: Parameters<EventListener>): void => {
    if (options.family === 0 || options.family === family) emit(...event);
  };
  return monitorNamespace(ns, {
    link: (dev, deleted) => emit("link", dev, deleted, linkEventText(dev, options)),
    moved({ dev, to, ifindex }, deleted) {
      const destination = ` new-netnsid ${ns.netnsId(to)} new-ifindex ${ifindex}\n`;
      emit("moved", dev, deleted, linkEventText(dev, options).replace(/\n$/, destination));
    },
    address: ({ dev, ifa }, deleted) =>
      emitIn(ipFamily(ifa.local), "address", dev, deleted, addressLine(dev, ifa, options)),
    route: (alias, deleted) =>
      emitIn(alias.family, "route", alias.dev, deleted, routeText(alias, allRoutes, options)),
    neigh: (n, deleted) => emitIn(ipFamily(n.ip), "neigh", n.dev, deleted, neighText(n, true, options)),
    rule: (rule, deleted) => emitIn(rule.family ?? 4, "rule", null, deleted, ruleText(ns, rule, options)),
    netconf(dev, deleted) {
      emitIn(4, "netconf", dev, deleted, `inet ${dev.name} ${deleted ? "" : settingsText(dev)}\n`);
      emitIn(6, "netconf", dev, deleted, `inet6 ${dev.name} ${deleted ? "" : settings6Text(dev)}\n`);
    },
    nsid: (id, deleted) => emit("nsid", null, deleted, nsidText(id, context)),
  });
}

const onOff = (value: number): string => (value === 0 ? "off" : "on");

function settingsText(dev: NetDevice): string {
  const { forwarding = 0, rpFilter = 0, proxyArp = 0 } = inDevOf(dev)?.conf ?? {};
  const filter = ["off", "strict", "loose"][rpFilter];
  return `forwarding ${onOff(forwarding)} rp_filter ${filter} mc_forwarding off proxy_neigh ${onOff(proxyArp)} ignore_routes_with_linkdown off `;
}

function settings6Text(dev: NetDevice): string {
  const { forwarding = 0, proxyNdp = 0, ignoreRoutesWithLinkdown = 0 } = in6DevOf(dev)?.conf ?? {};
  return `forwarding ${onOff(forwarding)} proxy_neigh ${onOff(proxyNdp)} ignore_routes_with_linkdown ${onOff(ignoreRoutesWithLinkdown)} `;
}

/** Formats an nsid event, with the namespace's `ip netns` name if it has one. */
function nsidText(id: number, context: ToolContext): string {
  const name = / link-netns (.*)/.exec(withNetnsNames(` link-netnsid ${id}`, context))?.[1];
  return `nsid ${id} ${name === undefined ? "" : `(iproute2 netns name: ${name}) `}\n`;
}

function timeText({ timestamp }: IpOptions, { machine }: ToolContext): string {
  if (timestamp === "none") return "";
  const time = wallTime(machine.kernel.sim);
  const micros = Math.floor(time.nanosecond / 1000);
  if (timestamp === "long") return `Timestamp: ${formatCtime(time)} ${micros} usec\n`;
  return `[${formatDateTime(time, "T")}.${String(micros).padStart(6, "0")}] `;
}
