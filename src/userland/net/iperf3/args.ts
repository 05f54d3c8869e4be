/** Parses the options of `iperf3` (iperf_api.c iperf_parse_arguments). */

import { type CongestionControl, tcpCaFind } from "../../../engine/tcp/tcp-cong-names.ts";
import type { FamilyHint } from "../../../host/dns/resolver.ts";
import { NotModelledError, UsageError, withSysError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";

export interface IperfArgs {
  readonly family: FamilyHint;
  /** Server to connect to, or "" in server mode. */
  readonly host: string;
  readonly port: number;
  readonly version: boolean;
  readonly once: boolean;
  readonly daemon: boolean;
  /** Test duration, or 0 if the test ends after `bytes` or `blocks`. */
  readonly seconds: number;
  /** Total bytes over all streams, or 0 for a timed test. */
  readonly bytes: number;
  /** Total blocks or datagrams, as an alternative to `bytes`. */
  readonly blocks: number;
  /** Seconds of warm-up to omit from the results. */
  readonly omit: number;
  /** Socket buffer size in bytes, or 0 for the system default. */
  readonly window: number;
  /** Unit of rates, such as `m`, or "" for adaptive. */
  readonly format: string;
  readonly streams: number;
  /** Seconds between reports. */
  readonly interval: number;
  readonly udp: boolean;
  /** Whether the server sends. */
  readonly reverse: boolean;
  readonly json: boolean;
  /** Whether the streams disable Nagle's algorithm. */
  readonly noDelay: boolean;
  /** Target bits per second for each stream, or 0 for unlimited. */
  readonly rate: number;
  /** Block or datagram size in bytes, or 0 for the default. */
  readonly length: number;
  /** Congestion control algorithm of both sides, or null for each side's default. */
  readonly congestion: CongestionControl | null;
  readonly title: string | undefined;
  /** The strftime format that starts each line of text. */
  readonly timestamps: string;
  /** These two change only the use of the CPU, but the client reports them to the server. */
  readonly zerocopy: boolean;
  readonly serverCpu: number | undefined;
}

const MODELLED = [..."6scpvD1tP4iuRJblnkOwfCNZAT", "timestamps", "forceflush"];
export const UNMODELLED_LONGS =
  `authorized-users-path bidir bind bind-dev connect-timeout cport debug dont-fragment dscp extra-data file
  flowlabel fq-rate get-server-output help idle-timeout logfile nstreams pacing-timer pidfile
  rcv-timeout repeating-payload rsa-private-key-path rsa-public-key-path sctp server-bitrate-limit set-mss snd-timeout
  time-skew-threshold tos udp-counters-64bit username verbose xbind`.split(/\s+/);
const CLIENT_OPTIONS = ["u", "R", "b", "t", "P", "l", "n", "k", "O", "w", "C", "N", "Z", "T"];
const MAX_WINDOW = 512 * 1024 * 1024;
const MAX_OMIT = 60;
const UDP_RATE = 1024 * 1024;
const MAX_BLOCK = 1024 * 1024;
const MAX_DATAGRAM = 65507;

export const NO_CONGESTION =
  "unable to set TCP_CONGESTION: Supplied congestion control algorithm not supported on this host";

const reject = (reason: string): never => {
  throw new UsageError(`iperf3: parameter error - ${reason}\n`, 1);
};

/** Parses an amount such as `100M` or `1.5g`. `step` is 1000 for rates and 1024 for sizes (units.c). */
function amount(text: string, step: number): number {
  const found = /^(\d+(?:\.\d+)?)([kmgt]?)$/i.exec(text);
  if (found === null) throw new NotModelledError(`iperf3 with the amount ${text}`);
  return Math.floor(Number(found[1]) * step ** " kmgt".indexOf(found[2].toLowerCase() || " "));
}

/** Returns the option values by letter. Throws NotModelledError for unsupported options. */
function optionsOf(argv: readonly string[]): ReadonlyMap<string, string> {
  const { options } = readOptions("iperf3", argv, {
    letters: "sc:p:vD1i:B:t:uP:46b:n:k:l:JRM:w:f:ZO:C:NVS:A:T:",
    longs: {
      server: "s",
      version4: "4",
      version6: "6",
      client: "c:",
      port: "p:",
      version: "v",
      daemon: "D",
      "one-off": "1",
      time: "t:",
      parallel: "P:",
      interval: "i:",
      udp: "u",
      bitrate: "b:",
      bandwidth: "b:",
      length: "l:",
      bytes: "n:",
      blockcount: "k:",
      omit: "O:",
      window: "w:",
      format: "f:",
      json: "J",
      reverse: "R",
      "no-delay": "N",
      congestion: "C:",
      zerocopy: "Z",
      affinity: "A:",
      title: "T:",
      timestamps: "timestamps::",
      forceflush: "forceflush",
      ...Object.fromEntries(UNMODELLED_LONGS.map((name) => [name, `${name}::`])),
    },
  });
  const found = new Map<string, string>();
  for (const { option: letter, value } of options) {
    if (!MODELLED.includes(letter))
      throw new NotModelledError(`iperf3 ${letter.length > 1 ? "--" : "-"}${letter}`);
    found.set(letter, value);
  }
  return found;
}

function congestionOf(name: string): CongestionControl {
  const unknown = () => new UsageError(`iperf3: error - ${NO_CONGESTION}`, 1);
  return withSysError(() => tcpCaFind(name), unknown);
}

/** Parses the command line. Throws UsageError with iperf3's message. */
export function parseIperf(argv: readonly string[]): IperfArgs {
  const found = optionsOf(argv);
  const isServer = found.has("s");
  if (!isServer && !found.has("c") && !found.has("v")) reject("must either be a client (-c) or server (-s)");
  if (isServer && CLIENT_OPTIONS.some((letter) => found.has(letter)))
    reject("some option you are trying to set is client only");
  const udp = found.has("u");
  const length = amount(found.get("l") ?? "0", 1024);
  if (length > MAX_BLOCK) reject(`block size too large (maximum = ${MAX_BLOCK} bytes)`);
  if (udp && length > 0 && (length < 16 || length > MAX_DATAGRAM))
    reject(`block size invalid (minimum = 16 bytes, maximum = ${MAX_DATAGRAM} bytes)`);
  const interval = Number(found.get("i") ?? 1);
  if (interval !== 0 && !(interval >= 0.1 && interval <= 60))
    reject("invalid report interval (min = 0.1, max = 60 seconds)");
  const ends = ["t", "n", "k"].filter((letter) => found.has(letter));
  if (ends.length > 1) reject("only one test end condition (-t, -n, -k) may be specified");
  const omit = Number(found.get("O") ?? 0);
  if (!(omit >= 0 && omit <= MAX_OMIT)) reject("bogus value for --omit");
  const window = amount(found.get("w") ?? "0", 1024);
  if (window > MAX_WINDOW) reject(`socket buffer size too large (maximum = ${MAX_WINDOW} bytes)`);
  const format = found.get("f") ?? "";
  if (found.has("f") && !/^[kmgtKMGT]$/.test(format))
    reject("bad format specifier (valid formats are in the set [kmgtKMGT])");
  const serverCpu = found.get("A")?.split(",")[1];
  return {
    title: found.get("T"),
    timestamps: found.has("timestamps") ? found.get("timestamps") || "%c " : "",
    zerocopy: found.has("Z"),
    serverCpu: serverCpu === undefined ? undefined : Number.parseInt(serverCpu, 10) || 0,
    bytes: amount(found.get("n") ?? "0", 1024),
    blocks: amount(found.get("k") ?? "0", 1024),
    omit,
    window,
    format,
    family: found.has("6") ? 6 : found.has("4") ? 4 : 0,
    host: found.get("c") ?? "",
    port: Number(found.get("p") ?? 5201),
    version: found.has("v"),
    once: found.has("1"),
    daemon: found.has("D"),
    seconds: found.has("n") || found.has("k") ? 0 : Number(found.get("t") ?? 10),
    streams: Number(found.get("P") ?? 1),
    interval: interval || Number.POSITIVE_INFINITY,
    udp,
    reverse: found.has("R"),
    noDelay: found.has("N"),
    json: found.has("J"),
    rate: found.has("b") ? amount(found.get("b")!, 1000) : udp ? UDP_RATE : 0,
    length,
    congestion: found.has("C") ? congestionOf(found.get("C")!) : null,
  };
}
