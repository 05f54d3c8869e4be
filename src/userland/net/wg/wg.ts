/** `wg` (wireguard-tools 1.0.20210914): generates keys, and configures and shows WireGuard devices. */

import type { KeyRing } from "../../../engine/core/key-ring.ts";
import { type WgChange, wgGet, wgSet } from "../../../engine/ctl/wireguard.ts";
import { type WgDevice, wgOf } from "../../../engine/drivers/wireguard/device.ts";
import { clampKey, KEY_LEN, publicKeyOf } from "../../../engine/drivers/wireguard/noise.ts";
import { sockOf } from "../../../engine/socket/sock.ts";
import type { Coroutine } from "../../../host/process.ts";
import { strerror, UsageError } from "../../../util/errors.ts";
import type { Tool, ToolContext } from "../../command/tool.ts";
import { formatUsage } from "../usage.ts";
import { parseConfigFile, parseSetArgs, type Warn } from "./config.ts";
import { decodeKey, keyText } from "./keys.ts";
import { configText, deviceText, PROPERTY_NAMES, propertyLines } from "./show.ts";

const SHOW_USAGE = formatUsage("wg show [INTERFACE|all|interfaces] [PROPERTY]", {
  Properties: PROPERTY_NAMES,
}).trimEnd();
const SET_USAGE = formatUsage("wg set INTERFACE [OPTION]... [peer KEY [PEER-OPTION]...]...", {
  Options: ["listen-port PORT", "fwmark N", "private-key FILE"],
  "Peer options": [
    "endpoint ADDRESS:PORT",
    "allowed-ips PREFIX",
    "persistent-keepalive N",
    "preshared-key FILE",
    "remove",
  ],
}).trimEnd();

const usage = (text: string): UsageError => new UsageError(text, 1);

function devicesOf({ ns }: ToolContext): WgDevice[] {
  return ns
    .devices()
    .map(wgOf)
    .filter((wg) => wg !== null);
}

/** Looks up a WireGuard device by name. `verb` names the operation in the error message. */
function deviceNamed(name: string, { ns }: ToolContext, verb: string): WgDevice {
  const dev = ns.device(name);
  const code = dev === undefined ? "ENODEV" : wgOf(dev) === null ? "EOPNOTSUPP" : null;
  if (code !== null) throw usage(`Unable to ${verb} interface: ${strerror(code)}`);
  return wgGet(dev!);
}

function show(argv: readonly string[], context: ToolContext): string {
  const [name = "all", property, ...more] = argv;
  if (more.length > 0 || (name === "interfaces" && property !== undefined)) throw usage(SHOW_USAGE);
  const all = devicesOf(context);
  if (name === "interfaces") return all.length === 0 ? "" : `${all.map(({ dev }) => dev.name).join(" ")}\n`;
  const devices = name === "all" ? all : [deviceNamed(name, context, "access")];
  if (property === undefined) return devices.map(deviceText).join("\n");
  const texts = devices.map((wg) => {
    const lines = propertyLines(wg, property);
    if (lines === null) throw usage(`Invalid parameter: \`${property}'\n${SHOW_USAGE}`);
    return lines.map((line) => `${name === "all" ? `${wg.dev.name}\t` : ""}${line}\n`).join("");
  });
  return texts.join("");
}

function showconf([name, ...more]: readonly string[], context: ToolContext): string {
  if (name === undefined || more.length > 0) throw usage("Usage: wg showconf <interface>");
  return configText(deviceNamed(name, context, "access"));
}

/** A device shows its private key clamped, so that form needs a substitute too. */
function receivePrivateKey(ring: KeyRing, shown: Uint8Array): Uint8Array {
  const key = ring.receive(shown);
  if (ring.hasReceived(key)) ring.substitutes.cover(clampKey(key));
  return key;
}

/** The lab's text has substitutes, and a device needs the keys that they stand for. */
function withOriginalKeys(change: WgChange, { ns }: ToolContext): WgChange {
  const ring = ns.kernel.keys;
  return {
    ...change,
    hasGivenKeys: true,
    privateKey: change.privateKey && receivePrivateKey(ring, change.privateKey),
    peers: change.peers?.map((peer) => ({
      ...peer,
      publicKey: ring.substitutes.original(peer.publicKey),
      presharedKey: peer.presharedKey && ring.receive(peer.presharedKey),
    })),
  };
}

function* set([name, ...args]: readonly string[], context: ToolContext, warn: Warn): Coroutine<string> {
  if (name === undefined || args.length === 0) throw usage(SET_USAGE);
  const change = yield* parseSetArgs(args, context, warn);
  wgSet(deviceNamed(name, context, "modify").dev, withOriginalKeys(change, context));
  return "";
}

/**
 * `setconf` replaces the configuration, `addconf` adds to it, and `syncconf` replaces it but keeps the
 * keypairs of remaining peers.
 */
const fromFile = (verb: "setconf" | "addconf" | "syncconf") =>
  function* ([name, file, ...more]: readonly string[], context: ToolContext, warn: Warn): Coroutine<string> {
    if (file === undefined || more.length > 0)
      throw usage(`Usage: wg ${verb} <interface> <configuration filename>`);
    const text = file === "/dev/stdin" ? context.stdin : context.files.get(file);
    if (text === undefined) throw usage("fopen: No such file or directory");
    let change: WgChange;
    try {
      change = withOriginalKeys(yield* parseConfigFile(text, verb !== "addconf", context, warn), context);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      throw usage(`${error.message}\nConfiguration parsing error`);
    }
    const { dev, peers } = deviceNamed(name, context, "modify");
    if (verb === "syncconf") {
      const kept = new Set(change.peers!.map(({ publicKey }) => keyText(publicKey)));
      const gone = peers.map(({ keys }) => keys.publicKey).filter((key) => !kept.has(keyText(key)));
      const removed = gone.map((publicKey) => ({ publicKey, isRemoved: true }));
      change = { ...change, replacesPeers: false, peers: [...removed, ...change.peers!] };
    }
    wgSet(dev, change);
    return "";
  };

/** Generates a key from a PRNG stream that is specific to the process and the current time. */
function randomKey({ ns, process }: ToolContext): Uint8Array {
  const prng = sockOf(ns).prng.stream(`wg/${ns.kernel.sim.now}/${process.pid}`);
  return Uint8Array.from({ length: KEY_LEN }, () => prng.below(256));
}

function pubkey(argv: readonly string[], { stdin, ns }: ToolContext): string {
  if (argv.length > 0) throw usage("Usage: wg pubkey");
  const key = decodeKey(stdin.slice(0, 44));
  if (key === null) throw usage("wg: Key is not the correct length or format");
  if (stdin.slice(44).trim() !== "") throw usage(`wg: Trailing characters found after key`);
  const ring = ns.kernel.keys;
  const privateKey = clampKey(receivePrivateKey(ring, key));
  const publicKey = publicKeyOf(privateKey);
  if (ring.isGenerated(privateKey)) ring.addGenerated(publicKey);
  return `${keyText(ring.substitutes.shown(publicKey))}\n`;
}

function generated(name: string, argv: readonly string[], key: Uint8Array, { ns }: ToolContext): string {
  if (argv.length > 0) throw usage(`Usage: wg ${name}`);
  const ring = ns.kernel.keys;
  ring.addGenerated(key);
  ring.addGenerated(clampKey(key));
  return `${keyText(ring.substitutes.shown(key))}\n`;
}

type Command = (argv: readonly string[], context: ToolContext, warn: Warn) => string | Coroutine<string>;

const COMMANDS: Readonly<Record<string, Command>> = {
  show,
  showconf,
  set,
  setconf: fromFile("setconf"),
  addconf: fromFile("addconf"),
  syncconf: fromFile("syncconf"),
  genkey: (argv, context) => generated("genkey", argv, clampKey(randomKey(context)), context),
  genpsk: (argv, context) => generated("genpsk", argv, randomKey(context), context),
  pubkey,
};

const USAGE = formatUsage("wg [COMMAND] [ARGUMENT]...", {
  Commands: Object.keys(COMMANDS),
});
const HELP_ARGS: readonly string[] = ["-h", "--help", "help"];

export const wg: Tool<readonly string[]> = {
  name: "wg",
  parse: (argv) => argv,
  *run(argv, context) {
    const [name = "show", ...rest] = argv;
    if (HELP_ARGS.includes(name)) return USAGE;
    if (name === "--version" || name === "-v")
      return "wireguard-tools v1.0.20210914 - https://git.zx2c4.com/wireguard-tools/\n";
    if (!Object.hasOwn(COMMANDS, name)) throw usage(`Invalid subcommand: \`${name}'\n${USAGE}`.trimEnd());
    let warnings = "";
    const result = COMMANDS[name](rest, context, (text) => {
      warnings += text;
    });
    const stdout = typeof result === "string" ? result : yield* result;
    return { stdout, stderr: warnings, status: 0 };
  },
  failure: ({ code }) => ({
    stdout: "",
    stderr: `Unable to modify interface: ${strerror(code)}\n`,
    status: 1,
  }),
};
