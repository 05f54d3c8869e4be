/** Turns the recording of a Docker scenario into the fixtures that test/truth reads. */
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { readCapture } from "../../../src/engine/pcap/read-capture.ts";
import { writePcap } from "../../../src/engine/pcap/write-capture.ts";
import { ETH_HLEN, ETH_P_IP, ETH_P_IPV6, ethType } from "../../../src/engine/wire/ethernet.ts";
import { ipFragOff, ipHeaderLen, ipProtocol } from "../../../src/engine/wire/inet.ts";
import { IP_OFFSET, IPPROTO_TCP, IPPROTO_UDP } from "../../../src/engine/wire/ipv4.ts";
import { blocks, DUMP_COMMANDS } from "../../truth/dumps.ts";
import { CONTROL_PORTS } from "../../truth/normalise.ts";

const COMPARED_COMMANDS = new Set([...DUMP_COMMANDS, "ip6tables-save -c", "ip xfrm policy"]);
const NAMESPACE_DUMP = /^dump\/swarm-\w+\.(?!docker\.|nsmap\.).+\.(\d\d-.+)\.txt$/;

function isControlTraffic(frame: Uint8Array): boolean {
  const view = new DataView(frame.buffer, frame.byteOffset, frame.byteLength);
  if (![ETH_P_IP, ETH_P_IPV6].includes(ethType(view, 0))) return false;
  if (![IPPROTO_TCP, IPPROTO_UDP].includes(ipProtocol(view, ETH_HLEN))) return false;
  if ((ipFragOff(view, ETH_HLEN) & IP_OFFSET) !== 0) return false;
  const ports = ETH_HLEN + ipHeaderLen(view, ETH_HLEN);
  return CONTROL_PORTS.has(view.getUint16(ports)) || CONTROL_PORTS.has(view.getUint16(ports + 2));
}

/** Gossip and Raft make up most of a capture, and the tests ignore them. */
function captures(recording: string): [path: string, bytes: Uint8Array][] {
  return globSync("*/*.pcap", { cwd: join(recording, "pcap") }).map((path) => {
    const { frames } = readCapture(readFileSync(join(recording, "pcap", path)), path);
    return [path, writePcap({ frames: frames.filter(({ bytes }) => !isControlTraffic(bytes)) })];
  });
}

function lastDumps(recording: string): [path: string, text: string][] {
  const tagOf = (path: string) => NAMESPACE_DUMP.exec(path)?.[1];
  const paths = globSync("dump/*", { cwd: recording }).filter(tagOf);
  const last = paths.map(tagOf).sort().at(-1);
  return paths
    .filter((path) => tagOf(path) === last)
    .map((path) => {
      const all = [...blocks(readFileSync(join(recording, path), "utf8"))];
      const compared = all.filter(([command]) => COMPARED_COMMANDS.has(command));
      return [path, compared.map(([command, output]) => `=== ${command}\n${output}`).join("")];
    });
}

function fail(message: string): never {
  console.error(message);
  process.exit(2);
}

const [recording, target] = process.argv.slice(2);
if (target === undefined) fail("usage: pack.ts RECORDING_DIRECTORY NEW_DIRECTORY");
// Some file names are random, so the files of two recordings would mix.
if (existsSync(target)) fail(`${target} exists; move or delete it`);
const files = [...captures(recording), ...lastDumps(recording)];
if (files.length === 0) fail(`${recording} has no files in pcap/ or dump/`);
for (const [path, contents] of files) {
  mkdirSync(dirname(join(target, path)), { recursive: true });
  writeFileSync(join(target, path), contents);
}
console.log(`wrote ${files.length} files to ${target}`);
