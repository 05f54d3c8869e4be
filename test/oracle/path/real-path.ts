/**
 * Builds a chain of real namespaces, measures its limits with real sockets, and prints them as JSON. The argument has
 * the commands of each machine, from the client to the server. It knows nothing of the timeouts that they set.
 */
import { execFileSync } from "node:child_process";
import { createSocket, type RemoteInfo } from "node:dgram";
import { type EventEmitter, once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { enterNetns, newNetns } from "../libc.ts";

/** A limit is reported as the middle between the last silence that passes and the first that fails. */
const SILENCES_SEC = [1, 5, 9];
const PATIENCE_MS = 1500;
const MAX_CONNECTIONS = 60;

const scripts: string[][] = JSON.parse(process.argv[2]);
const namespaces = scripts.map(() => newNetns());
const last = namespaces.length - 1;
const host = `10.${last}.0.2`;

function run(machine: number, commands: readonly string[]): void {
  enterNetns(namespaces[machine]);
  execFileSync("sh", ["-ec", commands.join("\n")]);
}

for (let i = 1; i <= last; i++) {
  const name = i === 1 ? "eth0" : "eth1";
  run(i - 1, [
    `ip link add ${name} type veth peer name eth0 netns /proc/${process.pid}/fd/${namespaces[i]}`,
    `ip addr add 10.${i}.0.1/24 dev ${name}`,
    `ip link set ${name} up`,
  ]);
  run(i, [`ip addr add 10.${i}.0.2/24 dev eth0`, "ip link set eth0 up"]);
}
for (const [i, script] of scripts.entries()) run(i, ['iptables() { iptables-legacy -w "$@"; }', ...script]);

enterNetns(namespaces[last]);
const listeners = new Map(
  [80, 81].map((port) => [port, createServer({ allowHalfOpen: true }).listen(port, host)]),
);
const udpServer = createSocket("udp4").bind(53, host);
await Promise.all([...listeners.values(), udpServer].map((one) => once(one, "listening")));
enterNetns(namespaces[0]);

const next = (emitter: EventEmitter, event: string): Promise<unknown[] | null> =>
  once(emitter, event, { signal: AbortSignal.timeout(PATIENCE_MS) }).catch(() => null);

async function says(from: Socket, to: Socket): Promise<boolean> {
  from.write("x");
  return (await next(to, "data")) !== null;
}

async function open(port: number): Promise<[client: Socket, server: Socket] | null> {
  const client = connect({ host, port, allowHalfOpen: true }).on("error", () => {});
  const server = (await next(listeners.get(port)!, "connection"))?.[0] as Socket | undefined;
  if (server === undefined) return null;
  server.on("error", () => {});
  return (await says(client, server)) && (await says(server, client)) ? [client, server] : null;
}

/** Each opens a connection, and returns the test to run after the silence. */
const TRIALS: Record<string, () => Promise<() => Promise<boolean>>> = {
  async clientFirst() {
    const [client, server] = (await open(80))!;
    return async () => (await says(client, server)) && says(server, client);
  },
  async serverFirst() {
    const [client, server] = (await open(80))!;
    return async () => (await says(server, client)) && says(client, server);
  },
  async halfClosed() {
    const [client, server] = (await open(80))!;
    client.end();
    return () => says(server, client);
  },
  async udp() {
    const client = createSocket("udp4");
    client.send("x", 53, host);
    const { port, address } = (await next(udpServer, "message"))![1] as RemoteInfo;
    const reply = async (): Promise<boolean> => {
      udpServer.send("x", port, address);
      return (await next(client, "message")) !== null;
    };
    await reply();
    return reply;
  },
};

const seen = (await open(80))![1].remoteAddress;
const limits: Promise<[string, number | null]>[] = [];
for (const [name, start] of Object.entries(TRIALS)) {
  const results: Promise<boolean>[] = [];
  for (const seconds of SILENCES_SEC) {
    const speak = await start();
    results.push(sleep(seconds * 1000).then(speak));
  }
  const limitOf = (failed: number): number | null =>
    failed < 0 ? null : ((SILENCES_SEC[failed - 1] ?? 0) + SILENCES_SEC[failed]) / 2;
  limits.push(Promise.all(results).then((passed) => [name, limitOf(passed.indexOf(false))]));
}
const times = Object.fromEntries(await Promise.all(limits));
let connections = 0;
while (connections < MAX_CONNECTIONS && (await open(81)) !== null) connections++;
process.stdout.write(JSON.stringify({ seen, ...times, connections }), () => process.exit(0));
