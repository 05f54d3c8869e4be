/** A client that has closed resets the data that still arrives. That is no failure. */
import { expect, test } from "vitest";
import { TCP_ACK, TCP_FIN, TCP_RST, TCP_SYN } from "../../../src/engine/wire/tcp.ts";
import { stitch } from "../../../src/questions/stitch/stitch.ts";
import { sourcesOf } from "./captures.ts";

type Segment = readonly [
  from: "client" | "server",
  flags: number,
  seq: number,
  ack: number,
  dataBytes: number,
];

const HEADER_BYTES = 54;
const ENDS = {
  client: { mac: "020000000001", address: "0a000001", port: "9c40" },
  server: { mac: "020000000002", address: "0a000002", port: "1451" },
};

function frameOf([from, flags, seq, ack, dataBytes]: Segment, id: number): Buffer {
  const [src, dst] = from === "client" ? [ENDS.client, ENDS.server] : [ENDS.server, ENDS.client];
  const bytes = Buffer.alloc(HEADER_BYTES + dataBytes);
  const ip = `450000000000400040060000${src.address}${dst.address}`;
  bytes.write(`${dst.mac}${src.mac}0800${ip}${src.port}${dst.port}`, "hex");
  bytes.writeUInt16BE(bytes.length - 14, 16);
  bytes.writeUInt16BE(id, 18);
  bytes.writeUInt32BE(seq, 38);
  bytes.writeUInt32BE(ack, 42);
  bytes.set([0x50, flags, 0xff, 0xff], 46);
  return bytes;
}

/** Returns the outcome of a connection that both of its ends captured. */
function outcomeOf(segments: readonly Segment[]): string {
  const captures = Object.keys(ENDS).map((name) => ({
    name,
    linkType: 1,
    frames: segments.map((segment, i) => {
      const bytes = frameOf(segment, i + 1);
      const nsec = i * 1_000_000 + (segment[0] === name ? 0 : 100_000);
      return { sec: 1_700_000_000, nsec, bytes, origLen: bytes.length, interfaceId: 0, comment: "" };
    }),
  }));
  return stitch(sourcesOf(captures), { unfiltered: true }).connections[0].outcome;
}

const EXCHANGE: readonly Segment[] = [
  ["client", TCP_SYN, 0, 0, 0],
  ["server", TCP_SYN | TCP_ACK, 0, 1, 0],
  ["client", TCP_ACK, 1, 1, 10],
  ["server", TCP_ACK, 1, 11, 20],
  ["client", TCP_ACK, 11, 21, 0],
];
const CLOSE: Segment = ["client", TCP_FIN | TCP_ACK, 11, 21, 0];

test("a RST for data that follows the client's FIN is no failure", () => {
  const late: Segment[] = [CLOSE, ["server", TCP_ACK, 21, 12, 24], ["client", TCP_RST, 12, 0, 0]];
  expect(outcomeOf([...EXCHANGE, ...late])).toBe("answered");
});

test("the same RST without a FIN is a failure", () => {
  const late: Segment[] = [
    ["server", TCP_ACK, 21, 11, 24],
    ["client", TCP_RST, 11, 0, 0],
  ];
  expect(outcomeOf([...EXCHANGE, ...late])).toBe("reset");
});

test("a server that closes a new connection before any data has turned its client away", () => {
  const handshake: Segment[] = [...EXCHANGE.slice(0, 2), ["client", TCP_ACK, 1, 1, 0]];
  expect(outcomeOf([...handshake, ["server", TCP_RST, 1, 0, 0]])).toBe("reset");
  expect(outcomeOf([...handshake, ["server", TCP_FIN | TCP_ACK, 1, 1, 0]])).toBe("aborted");
  expect(outcomeOf([...handshake, ["client", TCP_FIN | TCP_ACK, 1, 1, 0]])).toBe("answered");
});

test("a server's RST for a request is a failure, even if the client has closed", () => {
  const request: Segment[] = [
    ["client", TCP_FIN | TCP_ACK, 11, 21, 10],
    ["server", TCP_RST, 21, 0, 0],
  ];
  expect(outcomeOf([...EXCHANGE, ...request])).toBe("reset");
});
