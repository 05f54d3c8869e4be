/** `bridge link`: shows and configures bridge ports (iproute2 6.1 bridge/link.c). */

import type { BrOption } from "../../../engine/bridge/br-option.ts";
import { type BridgePort, bridgePortOf, PORT_STATES } from "../../../engine/bridge/br-private.ts";
import { PORT_OPTIONS } from "../../../engine/bridge/port-options.ts";
import type { NetDevice } from "../../../engine/core/net-device.ts";
import { linkSetBrport } from "../../../engine/ctl/link-bridge.ts";
import { SysError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { ArgReader, isCommand } from "../ip/args.ts";
import { parseSwitch } from "../ip/link-args.ts";
import { bridgeSlaveFields, parseOptionValue } from "../ip/link-bridge.ts";
import { type Field, fieldsJson, fieldsText } from "../ip/link-detail.ts";
import { linkFlags, linkJson, linkName, toJson } from "../ip/link-format.ts";
import { formatUsage } from "../usage.ts";
import { atoi, type BridgeArgs, FAILED, requireDevice } from "./bridge-args.ts";

export function runLink(args: BridgeArgs, context: ToolContext): string {
  const [command = "show", ...rest] = args.operands;
  if (isCommand(command, "set", "change")) {
    setPort(rest, context);
    return "";
  }
  if (!isCommand(command, "show", "list", "lst"))
    throw new UsageError(`Command "${command}" is unknown, try "bridge link help".`, FAILED);
  const only = rest[0] === "dev" ? requireDevice(rest[1], context) : null;
  const shown = context.ns.devices().filter((dev) => only === null || dev === only);
  if (args.json) return `${toJson(shown.flatMap((dev) => portJson(dev, args.details)))}\n`;
  return shown.map((dev) => portText(dev, args.details)).join("");
}

const OPTIONS = PORT_OPTIONS.rows.filter(({ isIpOnly }) => !isIpOnly);
const NAMES = OPTIONS.map(({ name }) => name);
/** The options that this listing has earlier or later than that of `ip`, with the one that they follow. */
const FOLLOWS: Readonly<Record<string, string>> = { mcast_router: "bcast_flood", backup_port: "vlan_tunnel" };

/** Returns the second line of `bridge -d link`. */
function detailsOf(fields: readonly Field[]): Field[] {
  const place = ({ text }: Field): number =>
    text! in FOLLOWS ? NAMES.indexOf(FOLLOWS[text!]) + 0.5 : NAMES.indexOf(text!);
  return fields
    .slice(3)
    .filter((field) => place(field) >= 0)
    .sort((a, b) => place(a) - place(b));
}

const NO_DETAILS = { details: false, stats: false, moreStats: false };

function portJson(dev: NetDevice, details: boolean): Record<string, unknown>[] {
  const port = bridgePortOf(dev);
  if (port === null) return [];
  const fields = bridgeSlaveFields(port);
  const { ifindex, link, link_index, ifname, flags, mtu, master } = linkJson(dev, NO_DETAILS, true);
  const lower = link !== undefined ? { link } : link_index !== undefined ? { link_index } : {};
  const more = details ? detailsOf(fields) : [];
  const settings = fieldsJson([...fields.slice(0, 3), ...more]);
  return [{ ifindex, ...lower, ifname, flags, mtu, master, ...settings }];
}

function portText(dev: NetDevice, details: boolean): string {
  const port = bridgePortOf(dev);
  if (port === null) return "";
  const fields = bridgeSlaveFields(port);
  // iproute2 resolves the peer's ifindex in this namespace, even if the peer is in another
  // (ll_index_to_name).
  const name = linkName(dev).replace(/@if(\d+)$/, (other, index) => {
    const own = dev.ns.deviceByIndex(Number(index));
    return own === undefined ? other : `@${own.name}`;
  });
  const line = `${dev.ifindex}: ${name}: <${linkFlags(dev).join(",")}> mtu ${dev.mtu} master ${port.br.dev.name} `;
  const text = `${line}${fieldsText(fields.slice(0, 3))}\n`;
  if (!details) return text;
  const more = detailsOf(fields);
  return `${text}    ${fieldsText(more)}\n`;
}

/** The exit status for a word other than `on` and `off`: -EINVAL. */
const BAD_SWITCH = 234;

function parseValue(row: BrOption<BridgePort>, text: string, { ns }: ToolContext): number {
  if (row.type === "switch") return Number(parseSwitch(row.name, text, BAD_SWITCH));
  if (row.type === "device") return parseOptionValue(row, text, ns);
  if (row.type !== "state" || /^\d+$/.test(text)) return atoi(text);
  const state = PORT_STATES.indexOf(text.toLowerCase());
  if (state < 0) throw new UsageError("Error: invalid STP port state", FAILED);
  return state;
}

function setPort(args: readonly string[], context: ToolContext): void {
  const values: Record<string, number> = {};
  const targets = new Set<string>();
  let name: string | null = null;
  for (const reader = new ArgReader(args); !reader.done;) {
    const arg = reader.next();
    const row = OPTIONS.find((one) => one.name === arg);
    if (row !== undefined) values[arg] = parseValue(row, reader.next(), context);
    else if (arg === "dev") name = reader.next();
    else if (arg === "nobackup_port") values.backup_port = 0;
    else if (arg === "self" || arg === "master") targets.add(arg);
    // These two, like `self`, are for the drivers of hardware switches.
    else if (arg === "learning_sync") parseSwitch(arg, reader.next(), BAD_SWITCH);
    else if (arg === "hwmode" && ["veb", "vepa"].includes(reader.next()))
      targets.add("self").delete("master");
    else
      throw new UsageError(
        formatUsage("bridge link set dev DEV [OPTION VALUE]...", { Options: NAMES }),
        FAILED,
      );
  }
  if (name === null) throw new UsageError("Device is a required argument.", FAILED);
  const dev = requireDevice(name, context, "bridge device");
  // `bridge` does not send this value.
  if (values.cost === 0) delete values.cost;
  if (targets.has("master") || targets.size === 0) linkSetBrport(dev, values);
  if (targets.has("self") && dev.ops.kind !== "bridge") throw new SysError("EOPNOTSUPP");
}
