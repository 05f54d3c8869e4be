/**
 * Builds client - a - wan - b - server in real namespaces, runs the requests of a plan at once while tcpdump records,
 * and prints the exit status of each client as JSON. The arguments are the plan and the directory for the captures.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import { enterNetns, newNetns } from "../../oracle/libc.ts";
import { LATE_MS, MACHINES, type Machine, type Plan } from "./random-plan.ts";

const plan: Plan = JSON.parse(process.argv[2]);
process.chdir(process.argv[3]);
const namespaces = MACHINES.map(() => newNetns());
const children: ChildProcess[] = [];
process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
});

const enter = (machine: Machine): void => enterNetns(namespaces[MACHINES.indexOf(machine)]);

function run(machine: Machine, commands: readonly string[]): void {
  enter(machine);
  execFileSync("sh", ["-ec", commands.join("\n")], { stdio: ["ignore", "ignore", "pipe"] });
}

function start(machine: Machine, command: string): ChildProcess {
  enter(machine);
  const child = spawn("sh", ["-c", `exec ${command}`], { stdio: ["ignore", "ignore", "pipe"] });
  children.push(child);
  return child;
}

/** The path is `/BEHAVIOUR/BYTES`. */
function respond({ url, socket }: IncomingMessage, response: ServerResponse): void {
  const [, behaviour, size] = url!.split("/");
  const body = Buffer.alloc(Number(size), "x");
  if (behaviour === "hang") return;
  if (behaviour === "close") return void socket.destroy();
  if (behaviour === "stall" || behaviour === "cut") {
    response.setHeader("Content-Length", 2 * body.length);
    return void response.write(body, () => behaviour === "cut" && socket.end());
  }
  if (behaviour === "chunks") return void response.write(body, () => response.end(body));
  if (behaviour === "half")
    return void response.write(body, () => response.write("x", () => setTimeout(() => socket.end(), 50)));
  if (behaviour === "error") response.statusCode = 503;
  const delayMs = { late: LATE_MS, slow: 700 }[behaviour] ?? 0;
  setTimeout(() => response.end(body), delayMs);
}

/** The first label of the name is the behaviour. */
function serveDns(address: string): Promise<unknown> {
  const socket = createSocket("udp4").bind(53, address);
  socket.on("message", (query, client) => {
    const behaviour = query.toString("latin1", 13, 13 + query[12]);
    if (behaviour === "hang" || behaviour === "close") return;
    query.writeUInt16BE(behaviour === "error" ? 0x8182 : 0x8180, 2);
    const delayMs = { late: LATE_MS, slow: 700 }[behaviour] ?? 0;
    setTimeout(() => socket.send(query, client.port, client.address), delayMs);
  });
  return once(socket, "listening");
}

for (let i = 1; i < MACHINES.length; i++) {
  run(MACHINES[i - 1], [
    `ip link add name right type veth peer name left netns /proc/${process.pid}/fd/${namespaces[i]}`,
    `ip addr add 10.${i}.0.1/24 dev right`,
    "ip link set dev right up",
  ]);
  run(MACHINES[i], [`ip addr add 10.${i}.0.2/24 dev left`, "ip link set dev left up"]);
}
for (const machine of MACHINES)
  run(machine, ["ip link set dev lo up", "echo 1 >/proc/sys/net/ipv4/ip_forward", ...plan.scripts[machine]]);

run("server", [
  "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout key -out cert",
]);
const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
  (name) => `${name}_temp_path tmp;`,
);
writeFileSync(
  "nginx.conf",
  `daemon off; master_process off; pid pid; events {} http { access_log off; ${temporary.join(" ")}
  server { listen 8443 ssl http2; ssl_protocols TLSv1.2 TLSv1.3; ssl_certificate cert; ssl_certificate_key key;
  location / { proxy_pass http://127.0.0.1; } } }`,
);
start("server", "nginx -e stderr -p . -c nginx.conf");
start("server", "redis-server --protected-mode no --save ''");
const tls = { key: readFileSync("key"), cert: readFileSync("cert") };
await Promise.all([
  once(createServer(respond).listen(80), "listening"),
  once(createTlsServer(tls, respond).listen(443), "listening"),
  ...plan.requests.map(({ address }) => serveDns(address)),
]);
const ready = "until redis-cli ping && curl -ks https://127.0.0.1:8443/ok/1; do sleep 0.1; done";
await once(start("server", `timeout 60 sh -c '${ready}'`), "exit");

const captures = plan.captures.map(({ machine, options }) =>
  start(machine, `tcpdump -Z root --immediate-mode -B 16384 ${options} -w ${machine}.pcap not ip6`),
);
for (const { stderr } of captures)
  await new Promise((resolve) =>
    stderr!.on("data", (text) => `${text}`.includes("listening") && resolve(null)),
  );
start("client", "ping -i 0.2 10.4.0.2");
await sleep(400);
const statuses = await Promise.all(
  plan.requests.map(async ({ command }, i) => {
    await sleep(100 * i);
    const [status] = await once(start("client", command), "exit");
    return status;
  }),
);
// Late responses and retransmissions are a part of the test.
await sleep(1600);
await Promise.all(captures.map((capture) => capture.kill("SIGINT") && once(capture, "exit")));
console.log(JSON.stringify(statuses));
process.exit(0);
