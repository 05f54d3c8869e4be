/**
 * Transfers between two sites. The client `c` reaches the server `s` through the router `r`, whose `eth1` is on the
 * long link. Linux and meshwire run the same commands.
 */

export const SERVER = "10.82.0.20";

export interface Scenario {
  /** The long link. With 0 Mbit/s, it has no limit. Its loss is in percent, in each direction. */
  readonly link: readonly [mbits: number, roundTripMs: number, queueKb: number, loss?: number];
  /** The root qdiscs of that link's NICs. */
  readonly qdisc?: { readonly r?: string; readonly s?: string };
  readonly setup?: { readonly c?: string; readonly r?: string; readonly s?: string };
  /** The options of each of the iperf3 clients that run together, beside a ping. */
  readonly iperf?: readonly string[];
  /** Or the bytes of a download. */
  readonly download?: number;
}

const CUBIC = ["-C cubic"];
const BBR = ["-C bbr"];
const FQ = "tc qdisc replace dev eth0 root fq";
const ECN = "sysctl -qw net.ipv4.tcp_ecn=1";
const route = (metrics: string) => `ip route replace default via 10.82.0.1 ${metrics}`;
const shaped = (netem: string, mbits: number, queueKb: number) => ({
  link: [0, 0, 0] as const,
  setup: {
    r: `tc qdisc add dev eth1 root handle 1: netem ${netem}
tc qdisc add dev eth1 parent 1:1 tbf rate ${mbits}mbit burst 5k limit ${queueKb}k`,
  },
});

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "cubic, deep queue": { link: [6, 40, 150], iperf: CUBIC },
  "cubic, shallow queue": { link: [10, 60, 20], iperf: CUBIC },
  "cubic, four streams": { link: [8, 50, 80], iperf: ["-C cubic -P 4"] },
  "cubic, 1% loss, four streams": { link: [20, 60, 200, 1], iperf: ["-C cubic -P 4"] },
  "cubic, 4% loss, four streams": { link: [10, 30, 100, 4], iperf: ["-C cubic -P 4"] },
  "cubic, 0.5% loss": { link: [10, 30, 100, 0.5], iperf: CUBIC },
  "cubic, own link": { link: [8, 30, 500], iperf: ["-C cubic -R"] },
  "cubic without SACK, 1% loss": {
    link: [10, 30, 100, 1],
    setup: { c: "sysctl -qw net.ipv4.tcp_sack=0" },
    iperf: ["-C cubic -P 2"],
  },
  "cubic in both directions": { link: [5, 40, 60], iperf: ["-C cubic", "-C cubic -R"] },
  "reno, deep queue": { link: [6, 30, 60], iperf: ["-C reno"] },
  "reno, 2% loss": { link: [10, 20, 100, 2], iperf: ["-C reno"] },
  "reno, shallow queue": { link: [8, 70, 25], iperf: ["-C reno"] },
  "fq_codel, two streams": { link: [8, 30, 1000], qdisc: { r: "fq_codel" }, iperf: ["-C cubic -P 2"] },
  "fq_codel, long path": { link: [10, 120, 1000], qdisc: { r: "fq_codel" }, iperf: CUBIC },
  "fq_codel, ECN": { link: [6, 60, 1000], qdisc: { r: "fq_codel" }, setup: { c: ECN }, iperf: CUBIC },
  "fq_codel, one flow queue": {
    link: [6, 40, 1000],
    qdisc: { r: "fq_codel flows 1 target 20ms interval 200ms" },
    iperf: ["-C cubic -P 3"],
  },
  "fq_codel, own link": { link: [5, 50, 1000], qdisc: { s: "fq_codel" }, iperf: ["-C cubic -R"] },
  "fq_codel, small limit": {
    link: [8, 50, 1000],
    qdisc: { r: "fq_codel limit 12 noecn" },
    iperf: ["-C cubic -P 2"],
  },
  pfifo: { link: [6, 30, 1000], qdisc: { r: "pfifo limit 50" }, iperf: CUBIC },
  sfq: { link: [6, 40, 1000], qdisc: { r: "sfq" }, iperf: ["-C cubic -P 3"] },
  bfifo: { link: [4, 80, 1000], qdisc: { r: "bfifo limit 45000" }, iperf: CUBIC },
  "fq on the router": { link: [6, 40, 1000], qdisc: { r: "fq" }, iperf: ["-C cubic -P 2"] },
  "fq on the sender, shallow queue": { link: [10, 60, 15], setup: { c: FQ }, iperf: CUBIC },
  "fq with maxrate": { link: [10, 40, 200], setup: { c: `${FQ} maxrate 3mbit` }, iperf: ["-C cubic -P 2"] },
  "jitter of 25%": { ...shaped("delay 40ms 10ms", 10, 150), iperf: CUBIC },
  "jitter of 50%": { ...shaped("delay 30ms 15ms", 6, 60), iperf: CUBIC },
  "normal jitter": { ...shaped("delay 60ms 8ms distribution normal", 8, 100), iperf: CUBIC },
  "5% overtake": { ...shaped("delay 30ms reorder 5%", 8, 100), iperf: CUBIC },
  "jitter and loss": { ...shaped("delay 30ms 6ms loss 1%", 10, 100), iperf: ["-C cubic -P 2"] },
  "Pareto jitter, reno": { ...shaped("delay 50ms 10ms distribution pareto", 6, 80), iperf: ["-C reno"] },
  "jitter of ACKs": {
    link: [8, 20, 80],
    setup: { r: "tc qdisc add dev eth0 root netem delay 20ms 8ms" },
    iperf: CUBIC,
  },
  "BBR, jitter": { ...shaped("delay 40ms 10ms", 8, 150), iperf: BBR },
  duplicates: { ...shaped("delay 40ms duplicate 2%", 6, 60), iperf: CUBIC },
  "BBR, deep queue": { link: [10, 40, 500], iperf: BBR },
  "BBR, 1% loss": { link: [12, 80, 200, 1], iperf: BBR },
  "BBR, 5% loss": { link: [8, 50, 150, 5], iperf: BBR },
  "BBR, shallow queue": { link: [10, 60, 15], iperf: BBR },
  "BBR, four streams": { link: [8, 40, 400], iperf: ["-C bbr -P 4"] },
  "BBR, long path": { link: [6, 200, 400], iperf: BBR },
  "BBR, slow link": { link: [1, 60, 100], iperf: BBR },
  "BBR against cubic": { link: [8, 40, 100], iperf: [...BBR, ...CUBIC] },
  "BBR against cubic, fq_codel": { link: [8, 40, 1000], qdisc: { r: "fq_codel" }, iperf: [...BBR, ...CUBIC] },
  "BBR with fq": { link: [8, 30, 300], setup: { c: FQ }, iperf: BBR },
  "rto_min, 8% loss": {
    link: [10, 20, 100, 8],
    setup: { s: route("rto_min 30ms") },
    iperf: ["-C cubic -R -P 4"],
  },
  "congctl, 2% loss": { link: [6, 60, 100, 2], setup: { s: route("congctl bbr") }, iperf: ["-R"] },
  "download of 1 MB": { link: [20, 100, 500], download: 1_000_000 },
  "download with initcwnd": { link: [20, 100, 500], setup: { s: route("initcwnd 40") }, download: 50_000 },
  "download with a small initcwnd": {
    link: [10, 80, 500],
    setup: { s: route("initcwnd 3") },
    download: 200_000,
  },
  "download with BBR": { link: [20, 100, 500], setup: { s: route("congctl bbr") }, download: 1_000_000 },
  "download with fq": { link: [20, 80, 500], qdisc: { s: "fq" }, download: 300_000 },
  "download with initrwnd": {
    link: [10, 120, 500],
    setup: { c: "ip route replace default via 10.81.0.1 initrwnd 4" },
    download: 100_000,
  },
};

export const serverScript = ({ iperf = [] }: Scenario): string =>
  iperf.map((_, i) => `iperf3 -s -1 -D -i 0 -p ${5201 + i}\n`).join("");

/** Returns the client's commands, which write files into the current directory. */
export function clientScript({ iperf = [], download }: Scenario): string {
  const curl = `curl -s -o /dev/null -w 'download %{time_total}\\n' 'http://${SERVER}/data?size=${download}'\n`;
  const transfers = iperf.map(
    (options, i) => `iperf3 -c ${SERVER} -p ${5201 + i} -O 5 -t 20 -i 0 -f k ${options} >iperf${i} &\n`,
  );
  const loaded = `${transfers.join("")}sleep 6; ping -q -c 90 -i 0.2 ${SERVER}; wait; cat iperf*\n`;
  return `ping -c 1 -w 3 ${SERVER} >/dev/null\n${download === undefined ? loaded : curl.repeat(3)}`;
}

/** The figures of a run: `downloadMs`, or `pingMs` and each client's `kbits1` and `retransmits1`. */
export type Figures = Record<string, number>;

export function parseFigures(output: string): Figures {
  const numbers = (text: string, pattern: RegExp) =>
    [...text.matchAll(pattern)].map(([, value]) => Number(value));
  const downloads = numbers(output, /^download (\S+)/gm);
  if (downloads.length > 0) return { downloadMs: Math.round(1000 * downloads.sort((a, b) => a - b)[1]) };
  const figures: Figures = { pingMs: numbers(output, /^rtt .* = [\d.]+\/([\d.]+)/gm)[0] };
  output
    .split("Connecting to host")
    .slice(1)
    .forEach((report, i) => {
      figures[`kbits${i + 1}`] = numbers(report, /(\S+) Kbits\/sec +receiver/g).at(-1)!;
      figures[`retransmits${i + 1}`] = numbers(report, /(\d+) +sender/g).at(-1)!;
    });
  if (!("kbits1" in figures) || !Object.values(figures).every(Number.isFinite))
    throw new Error(`no figures in: ${output}`);
  return figures;
}
