/** The rows of `npm run bench:kernel`. */

export interface Row {
  /** What a time is for. */
  readonly unit: "Packet" | "MiB" | "Connection";
  /** The size of meshwire's warm-up in units. */
  readonly warmUp: number;
  readonly traffic: string;
}

const packets = (warmUp: number, traffic: string): Row => ({ unit: "Packet", warmUp, traffic });

export const ROWS = {
  "udp-64": packets(3_000_000, "64 known flows, 64 bytes on the wire"),
  "udp-10k": packets(3_000_000, "10,000 known flows in turn"),
  "udp-100k": packets(3_000_000, "100,000 known flows in turn"),
  "new-flows": packets(100_000, "The first packets of 50,000 flows"),
  tcp: packets(1_000_000, "64 connections; packets at the client's NIC, including ACKs"),
  "rules-10k": packets(3_000_000, "As `udp-64`, past 10,000 rules in `DOCKER-USER` that do not match"),
  "udp-64-captured": packets(
    1_280_000,
    "As `udp-64`; meshwire captures all interfaces in memory, the kernel none",
  ),
  "udp-64-uncached": packets(300_000, "As `udp-64`, with the flow cache off"),
  "tcp-bulk-offloads": {
    unit: "MiB",
    warmUp: 10_000,
    traffic: "One stream of 128 KiB writes, with offloads",
  },
  "short-connections": {
    unit: "Connection",
    // V8 optimises a function after 50,000 calls, and many run once for each connection.
    warmUp: 100_000,
    traffic: "A handshake, 200 bytes in each direction, and a close by the server",
  },
  "captured-plain": packets(640_000, "As `udp-64`; both sides write plain pcap files"),
  "captured-files": packets(128_000, "As `captured-plain`; only meshwire also writes pcapng with comments"),
} as const satisfies Record<string, Row>;

export type RowName = keyof typeof ROWS;

/** The CPU time per unit of each side in one round, in ns. */
export interface Round {
  readonly kernelNs: number;
  readonly meshwireNs: number;
}

/** What one side of a row with files has written. */
export interface Writing {
  /** The size of its files for each packet. */
  readonly bytes: number;
  /** The fraction of its CPU time that is system time. */
  readonly systemFraction: number;
}

export interface Measurement {
  /** meshwire's CPU time per unit at the start of its warm-up, in ns. */
  readonly coldNs: number;
  readonly rounds: readonly Round[];
  /** How the kernel's side differs from the lab. */
  readonly notes: readonly string[];
  /** Only the rows that write files have it. */
  readonly files?: { readonly kernel: Writing; readonly meshwire: Writing };
}
