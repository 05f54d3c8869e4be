/** `brctl` (bridge-utils 1.7.1): manages bridges and their ports, and lists learned MAC addresses. */

import { bridgeOf, bridgePortOf } from "../../engine/bridge/br-private.ts";
import { IFF_UP, type NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { fdbDump } from "../../engine/ctl/fdb.ts";
import { linkAdd, linkDel, linkGet, linkSetMaster } from "../../engine/ctl/link.ts";
import { linkSetBridge, linkSetBrport } from "../../engine/ctl/link-bridge.ts";
import { devLoad } from "../../engine/ctl/module.ts";
import { leadingNumber } from "../../engine/libxtables/names.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { formatMac } from "../../engine/wire/address.ts";
import { NotModelledError, strerror, UsageError, withSysError } from "../../util/errors.ts";
import type { Tool, ToolContext } from "../command/tool.ts";
import { packedBridgeId } from "./ip/link-bridge.ts";
import { formatUsage } from "./usage.ts";

/** A subcommand with its usage line and argument count limits. `run` is null if it is not modelled. */
interface Command {
  readonly usage: string;
  readonly min: number;
  readonly max: number;
  readonly run: ((operands: readonly string[], context: ToolContext) => string) | null;
}

const COMMANDS: Readonly<Record<string, Command>> = {
  addbr: { usage: "BRIDGE", min: 1, max: 1, run: addBridge },
  delbr: { usage: "BRIDGE", min: 1, max: 1, run: deleteBridge },
  addif: { usage: "BRIDGE DEV...", min: 2, max: 1024, run: addPorts },
  delif: { usage: "BRIDGE DEV...", min: 2, max: 1024, run: deletePorts },
  hairpin: { usage: "BRIDGE DEV on|off", min: 3, max: 3, run: setHairpin },
  setageing: setter("BRIDGE SECONDS", "ageing_time", "ageing time"),
  setbridgeprio: setter("BRIDGE PRIORITY", "priority", "bridge priority", "priority"),
  setfd: setter("BRIDGE SECONDS", "forward_delay", "forward delay"),
  sethello: setter("BRIDGE SECONDS", "hello_time", "hello timer"),
  setmaxage: setter("BRIDGE SECONDS", "max_age", "max age"),
  setpathcost: setter("BRIDGE DEV COST", "cost", "path cost"),
  setportprio: setter("BRIDGE DEV PRIORITY", "priority", "port priority", "path priority value"),
  show: { usage: "[BRIDGE]...", min: 0, max: 1024, run: show },
  showmacs: { usage: "BRIDGE", min: 1, max: 1, run: showMacs },
  showstp: { usage: "BRIDGE", min: 1, max: 1, run: null },
  stp: { usage: "BRIDGE off", min: 2, max: 2, run: setStp },
};

const USAGE = formatUsage("brctl COMMAND", {
  Commands: Object.entries(COMMANDS)
    .filter(([, { run }]) => run !== null)
    .map(([name, { usage }]) => `${name} ${usage}`),
});

interface Args {
  readonly name: string;
  readonly operands: readonly string[];
}

function parse(argv: readonly string[]): Args {
  const [name, ...operands] = argv;
  if (name === undefined) throw new UsageError(USAGE, 1);
  if (/^(?:-[hV]|--help|--version)$/.test(name)) throw new NotModelledError(`brctl ${name}`);
  const command = COMMANDS[name];
  if (command === undefined) throw new UsageError(`never heard of command [${name}]\n${USAGE}`, 1);
  if (operands.length < command.min)
    throw new UsageError(
      `Incorrect number of arguments for command\nUsage: brctl ${name} ${command.usage}\n`,
      1,
    );
  // bridge-utils ignores further arguments.
  return { name, operands: operands.slice(0, command.max) };
}

function fail(text: string): never {
  throw new UsageError(text, 1);
}

const byName = (a: NetDevice, b: NetDevice): number => (a.name < b.name ? -1 : 1);

const bridgesOf = (ns: NetNs): NetDevice[] =>
  ns
    .devices()
    .filter((dev) => bridgeOf(dev) !== null)
    .sort(byName);

const portsOf = (bridge: NetDevice): NetDevice[] =>
  bridge.ns
    .devices()
    .filter((dev) => bridgePortOf(dev)?.br.dev === bridge)
    .sort(byName);

function requireBridge(name: string, ns: NetNs, errorText: string): NetDevice {
  const dev = ns.device(name);
  return dev !== undefined && bridgeOf(dev) !== null ? dev : fail(errorText);
}

function show(operands: readonly string[], { ns }: ToolContext): string {
  const chosen =
    operands.length === 0
      ? bridgesOf(ns)
      : operands.map((name) => requireBridge(name, ns, `bridge ${name} does not exist!`));
  const lines = chosen.map((bridge) => {
    const id = packedBridgeId(bridgeOf(bridge)!);
    const ports = portsOf(bridge).map(({ name }) => name);
    return `${bridge.name}\t\t${id}\tno\t\t${ports.join("\n\t\t\t\t\t\t\t")}\n`;
  });
  return `bridge name\tbridge id\t\tSTP enabled\tinterfaces\n${lines.join("")}`;
}

/** Lists forwarding entries sorted by MAC address. The bridge's own entries have no port and are omitted. */
function showMacs([name]: readonly string[], { ns }: ToolContext): string {
  const bridge = requireBridge(name, ns, `read of forward table failed: ${strerror("ENOENT")}`);
  const { now } = ns.kernel.sim;
  const entries = fdbDump(ns, { br: bridge })
    .filter(({ master, dev }) => master === bridge && bridgePortOf(dev) !== null)
    .map((entry) => ({ ...entry, mac: formatMac(entry.macHi, entry.macLo) }))
    .sort((a, b) => (a.mac < b.mac ? -1 : a.mac > b.mac ? 1 : 0));
  const lines = entries.map(({ dev, mac, state, updatedNs }) => {
    const local = state === "permanent";
    const age = state === "" ? (now - updatedNs) / SEC : 0;
    const timer = `${String(Math.floor(age)).padStart(4)}.${String(Math.floor((age % 1) * 100)).padStart(2, "0")}`;
    return `${String(bridgePortOf(dev)!.portNo).padStart(3)}\t${mac}\t${local ? "yes" : "no"}\t\t${timer}\n`;
  });
  return `port no\tmac addr\t\tis local?\tageing timer\n${lines.join("")}`;
}

function addBridge([name]: readonly string[], { ns }: ToolContext): string {
  if (ns.device(name) !== undefined)
    fail(`device ${name} already exists; can't create bridge with the same name`);
  linkAdd(ns, { kind: "bridge", name });
  return "";
}

function deleteBridge([name]: readonly string[], { ns }: ToolContext): string {
  const bridge = requireBridge(name, ns, `bridge ${name} doesn't exist; can't delete it`);
  if ((bridge.flags & IFF_UP) !== 0) fail(`bridge ${name} is still up; can't delete it`);
  linkDel(bridge);
  return "";
}

function addPorts([name, ...ports]: readonly string[], { ns }: ToolContext): string {
  for (const port of ports) {
    const dev = devLoad(ns, port) ?? fail(`interface ${port} does not exist!`);
    const bridge = requireBridge(name, ns, `bridge ${name} does not exist!`);
    if (bridgePortOf(dev) !== null)
      fail(`device ${port} is already a member of a bridge; can't enslave it to bridge ${name}.`);
    const errorOf = (reason: string) => new UsageError(`can't add ${port} to bridge ${name}: ${reason}`);
    withSysError(() => linkSetMaster(dev, bridge), errorOf);
  }
  return "";
}

function deletePorts([name, ...ports]: readonly string[], { ns }: ToolContext): string {
  for (const port of ports) {
    const dev = devLoad(ns, port) ?? fail(`interface ${port} does not exist!`);
    const bridge = requireBridge(name, ns, `bridge ${name} does not exist!`);
    if (bridgePortOf(dev)?.br.dev !== bridge) fail(`device ${port} is not a port of ${name}`);
    linkSetMaster(dev, null);
  }
  return "";
}

function parseOnOff(arg: string): boolean {
  if (["on", "yes", "1"].includes(arg)) return true;
  return ["off", "no", "0"].includes(arg) ? false : fail("expect on/off for argument");
}

function setHairpin([name, port, arg]: readonly string[], { ns }: ToolContext): string {
  const hairpin = parseOnOff(arg);
  requireBridge(name, ns, `bridge ${name} does not exist!`);
  linkSetBrport(devLoad(ns, port) ?? fail(`interface ${port} does not exist!`), { hairpin });
  return "";
}

/** Returns a command that sets one option of a bridge or a port. Error messages call it `what`, and its value `valueName`. */
function setter(usage: string, option: string, what: string, valueName = `${what} value`): Command {
  const count = usage.split(" ").length;
  const run = (operands: readonly string[], { ns }: ToolContext): string => {
    const [name, text] = operands.slice(-2);
    const value = usage.endsWith("SECONDS")
      ? Math.round(Number.parseFloat(text) * 100)
      : (leadingNumber(text)?.value ?? -1);
    if (!(value >= 0 && value < 2 ** 32)) fail(`bad ${valueName}`);
    const values = { [option]: option === "priority" ? value & 0xffff : value };
    const errorOf = (reason: string) => new UsageError(`set ${what} failed: ${reason}`);
    withSysError(() => (count === 2 ? linkSetBridge : linkSetBrport)(linkGet(ns, name), values), errorOf);
    return "";
  };
  return { usage, min: count, max: count, run };
}

function setStp([name, arg]: readonly string[], { ns }: ToolContext): string {
  const stp_state = Number(parseOnOff(arg));
  linkSetBridge(requireBridge(name, ns, `set stp status failed: ${strerror("ENODEV")}`), { stp_state });
  return "";
}

export const brctl: Tool<Args, string> = {
  name: "brctl",
  parse,
  run({ name, operands }, context): string {
    const { run } = COMMANDS[name];
    if (run === null) throw new NotModelledError(`brctl ${name}`);
    return run(operands, context);
  },
};
