/**
 * Tasks of the library's public API. Each runs at a tenth of its size, and then at its size. The first row shows what a
 * short program waits for, and the second is slower for each unit only if the work grows faster than its input.
 */
import { cpuNs } from "../src/cli/bench/cpu-time.ts";
import { MS } from "../src/engine/sim/sim.ts";
import { createLab, createNetwork, decode, encode, ethernet, ip, tcp, udp } from "../src/index.ts";
import { readCapture } from "../src/pcap.ts";
import type { Row } from "./measure.ts";

/** Prepares a task of `count` units, and returns the part to time. That part reports whether the work arrived. */
type Prepare = (count: number) => () => boolean;
type Task = readonly [size: number, prepare: Prepare];

const SERVER = "203.0.113.9";
const FLOWS = 64;

const address = (i: number, first: number): string =>
  `${first}.${(i >> 16) & 255}.${(i >> 8) & 255}.${i & 255}`;
const mac = (i: number): string =>
  `02:42:00:${[16, 8, 0].map((shift) => ((i >> shift) & 255).toString(16).padStart(2, "0")).join(":")}`;
const rule = (i: number): string => `-s ${address(i + 1, 11)}/32 -p tcp --dport ${1 + (i % 60_000)} -j DROP`;
const times = <T>(count: number, one: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => one(i));
const ruleFile = (count: number): string =>
  `*filter\n${times(count, (i) => `-A FORWARD ${rule(i)}\n`).join("")}COMMIT\n`;
const hasArrived = ({ fate }: { readonly fate: { readonly kind: string } }): boolean =>
  fate.kind === "arrived";

/** A client behind a masquerading router, and a server. */
class NatNetwork {
  readonly net = createNetwork({ seed: 1 });
  readonly client = this.net.addHost("client");
  readonly router = this.net.addHost("router");
  readonly server = this.net.addHost("server");
  private readonly lan = this.net.addSegment("lan");
  private readonly wan = this.net.addSegment("wan");
  readonly nic = this.client.connect(this.lan, "10.1.0.2/24");
  readonly gateway = this.router.connect(this.lan, "10.1.0.1/24");
  readonly serverNic = this.server.connect(this.wan, `${SERVER}/24`);
  readonly sink = this.server.countUdp(9000);

  constructor() {
    this.client.addRoute("default", { via: "10.1.0.1" });
    this.router.connect(this.wan, "203.0.113.1/24");
    this.router.sysctl("net.ipv4.ip_forward", 1);
    this.router.iptables.append("POSTROUTING", "-t nat -o eth1 -j MASQUERADE");
    this.server.listenTcp(80);
  }

  frame(flow: number): Uint8Array {
    const packet = ip({ src: "10.1.0.2", dst: SERVER }, udp({ sport: 10_000 + flow, dport: 9000 }, "hello"));
    return encode(ethernet({ src: this.nic.mac, dst: this.gateway.mac }, packet));
  }

  transmit(count: number, flows = FLOWS): boolean {
    this.nic.transmit(
      times(flows, (i) => this.frame(i)),
      { count },
    );
    return this.sink.packets === count;
  }

  sendSyn(i: number): boolean {
    return hasArrived(this.client.send(ip({ dst: SERVER }, tcp({ sport: 1024 + i, dport: 80, flags: "S" }))));
  }

  addContainers(count: number): void {
    const { router } = this;
    router.addBridge("br0", { address: "172.16.0.1/12" });
    times(count, (i) => {
      const netns = router.addNamespace(`c${i}`);
      const peer = { netns, name: "eth0", address: `${address(0x100002 + i, 172)}/12` };
      router.addVeth(`v${i}`, { master: "br0", peer });
      netns.addRoute("default", { via: "172.16.0.1" });
    });
  }
}

/** Times a change, and the first packet after it, which pays for the indexes. */
const setUp =
  (change: (nat: NatNetwork, count: number) => unknown): Prepare =>
  (count) => {
    const nat = new NatNetwork();
    return () => {
      change(nat, count);
      return nat.sendSyn(0);
    };
  };

const addEach = (add: (nat: NatNetwork, i: number) => unknown): Prepare =>
  setUp((nat, count) => times(count, (i) => add(nat, i)));

function addHosts({ net }: NatNetwork, count: number): void {
  const segment = net.addSegment("many");
  times(count, (i) => net.addHost(`h${i}`).connect(segment, `${address(i + 1, 11)}/8`));
}

function addChain({ router: { iptables } }: NatNetwork, i: number): void {
  iptables.run(`-t nat -N S${i}`);
  iptables.append(`S${i}`, `-t nat -p tcp -j DNAT --to-destination ${address(i + 1, 11)}:80`);
  iptables.append("PREROUTING", `-t nat -d ${address(i + 1, 12)} -j S${i}`);
}

function addPeers({ router }: NatNetwork, count: number): void {
  const vxlan = router.addVxlan("vx0", { vni: 7, address: "11.0.0.1/8" });
  times(count, (i) => {
    vxlan.addFdb(mac(i), SERVER);
    vxlan.addNeighbour(address(i + 2, 11), mac(i));
  });
}

function addService({ router }: NatNetwork, i: number): void {
  const service = router.ipvs.addService({ fwmark: 256 + i, scheduler: "rr" });
  times(3, (k) => service.addDestination(address(4 * i + k + 1, 11)));
}

/** Times one call for each unit, on an object that `prepare` makes. */
const callEach =
  <T>(prepare: (count: number) => T, call: (prepared: T, i: number) => boolean): Prepare =>
  (count) => {
    const prepared = prepare(count);
    return () => times(count, (i) => call(prepared, i)).every(Boolean);
  };

/** Times `send` in a network that `grow` has made as large as the number of calls. */
const sendBeside = (grow: (nat: NatNetwork, count: number) => unknown): Prepare =>
  callEach(
    (count) => {
      const nat = new NatNetwork();
      grow(nat, count);
      nat.sendSyn(count);
      return nat;
    },
    (nat, i) => nat.sendSyn(i),
  );

function respondingServer(): NatNetwork {
  const nat = new NatNetwork();
  nat.server.listenTcp(81).onConnection((socket) =>
    socket.onData((data) => {
      if (data.length === 0) return;
      socket.send("ok");
      socket.close();
    }),
  );
  return nat;
}

function request({ net, client }: NatNetwork): boolean {
  const socket = client.connectTcp(SERVER, 81);
  net.wait(5 * MS);
  socket.send("hi");
  net.wait(5 * MS);
  const isAnswered = socket.receive()?.length === 2;
  socket.close();
  return isAnswered;
}

function listConntrack(count: number): () => boolean {
  const nat = new NatNetwork();
  nat.transmit(count, count);
  return () => nat.router.conntrack().length === count;
}

type Capture = ReturnType<NatNetwork["net"]["startCapture"]>;

function capture(count: number): Capture {
  const nat = new NatNetwork();
  const started = nat.net.startCapture();
  nat.transmit(count);
  return started;
}

/** Times `use`, which returns at least one item for each captured packet. */
const fromCapture =
  (use: (captured: Capture) => ArrayLike<unknown>): Prepare =>
  (count) => {
    const captured = capture(count);
    return () => use(captured).length >= count;
  };

function read(count: number): () => boolean {
  const bytes = capture(count).pcapng();
  return () => readCapture(bytes).frames.length >= count;
}

function replay(count: number): () => boolean {
  const bytes = capture(count).pcap("router/host/eth0");
  const { gateway } = new NatNetwork();
  return () => gateway.replay(bytes).length >= count;
}

type Lab = ReturnType<typeof createLab>;

function swarm(): Lab {
  const lab = createLab({
    topology: {
      segments: { lan: { subnet: "10.9.0.0/24" } },
      machines: { client: { lan: "10.9.0.1" }, n1: { lan: "10.9.0.10", docker: true } },
    },
  });
  lab.shell("n1", "docker swarm init");
  lab.shell("n1", "docker service create --name web -p 8080:80 whoami");
  return lab;
}

const sendToSwarm = (lab: Lab, i: number): boolean =>
  hasArrived(
    lab.at("client").send(ip({ dst: "10.9.0.10" }, tcp({ sport: 1024 + i, dport: 8080, flags: "S" }))),
  );

export const LIBRARY_TASKS = {
  "lib-setup": {
    createNetwork: [200, (count) => () => times(count, () => new NatNetwork().sendSyn(0)).every(Boolean)],
    addHost: [1000, setUp(addHosts)],
    addNamespace: [1000, setUp((nat, count) => nat.addContainers(count))],
    addAddress: [3000, addEach(({ serverNic }, i) => serverNic.addAddress(`${address(i + 1, 11)}/32`))],
    addRoute: [
      10_000,
      addEach(({ router }, i) => router.addRoute(`${address(4 * i, 11)}/30`, { via: SERVER })),
    ],
    addFdb: [10_000, setUp(addPeers)],
    "ipvs.addService": [3000, addEach(addService)],
    "iptables.append": [10_000, addEach(({ router }, i) => router.iptables.append("FORWARD", rule(i)))],
    "iptables.insert": [10_000, addEach(({ router }, i) => router.iptables.insert("FORWARD", rule(i)))],
    "iptables.restore": [10_000, setUp(({ router }, count) => router.iptables.restore(ruleFile(count)))],
    "a new chain": [3000, addEach(addChain)],
  },
  "lib-send": {
    encode: [
      30_000,
      callEach(
        () => new NatNetwork(),
        (nat, i) => nat.frame(i).length > 0,
      ),
    ],
    decode: [
      30_000,
      callEach(
        () => new NatNetwork().frame(0),
        (frame) => decode(frame) !== null,
      ),
    ],
    send: [3000, sendBeside(() => {})],
    "send, as many namespaces": [500, sendBeside((nat, count) => nat.addContainers(count))],
    "send, as many rules": [
      1000,
      sendBeside(({ router }, count) => router.iptables.restore(ruleFile(count))),
    ],
    transmit: [1_000_000, (count) => () => new NatNetwork().transmit(count)],
    connectTcp: [3000, callEach(respondingServer, request)],
    conntrack: [10_000, listConntrack],
  },
  "lib-capture": {
    startCapture: [20_000, (count) => () => capture(count).frameCount >= count],
    pcap: [20_000, fromCapture((captured) => captured.pcap("router/host/eth1"))],
    pcapng: [20_000, fromCapture((captured) => captured.pcapng())],
    pathPcapng: [20_000, fromCapture((captured) => captured.pathPcapng())],
    journeys: [10_000, fromCapture((captured) => captured.journeys())],
    readCapture: [20_000, read],
    replay: [3000, replay],
  },
  "lib-labs": {
    createLab: [20, (count) => () => times(count, () => sendToSwarm(swarm(), 0)).every(Boolean)],
    send: [1000, callEach(swarm, sendToSwarm)],
    "shell, curl": [
      500,
      callEach(swarm, (lab) => lab.shell("client", "curl -s 10.9.0.10:8080").status === 0),
    ],
    "shell, iptables": [
      2000,
      callEach(swarm, (lab, i) => lab.shell("n1", `iptables -A DOCKER-USER ${rule(i)}`).status === 0),
    ],
  },
} as const satisfies Record<string, Record<string, Task>>;

/** `scale` multiplies all sizes. Throws if a task does not do its work. */
export function libraryRows(group: keyof typeof LIBRARY_TASKS, scale = 1): Row[] {
  return Object.entries<Task>(LIBRARY_TASKS[group]).flatMap(([name, [size, prepare]]) =>
    [size / 10, size].map((units) => {
      const count = Math.ceil(scale * units);
      const work = prepare(count);
      const start = cpuNs();
      if (!work()) throw new Error(`${name}: the work did not arrive`);
      return { group, name, ns: (cpuNs() - start) / count, note: count.toLocaleString("en-US") };
    }),
  );
}
