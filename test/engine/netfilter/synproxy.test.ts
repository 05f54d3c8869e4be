/** SYNPROXY between a scripted client and server. Its cookies are random, so no recording can cover it. */
import { expect, test } from "vitest";
import { tcp } from "../../../src/engine/packet/build.ts";
import type { TcpFields } from "../../../src/engine/packet/packet.ts";
import { l4ChecksumOk } from "../../../src/engine/wire/ipv4.ts";
import { parseTcpOptions, TcpOptions } from "../../../src/engine/wire/tcp-options.ts";
import { WORLD } from "../../oracle/case.ts";
import { hex, routerCase } from "../../oracle/families/router.ts";
import { MeshSide } from "../../oracle/mesh-side.ts";
import { reply, request } from "../../oracle/recorded/scenario.ts";
import { router } from "./router.ts";

const ALL = "--sack-perm --timestamp --wscale 7 --mss 1400 --ecn";
const word = (value: number): string => (value >>> 0).toString(16).padStart(8, "0");
const stamps = (value: number, echo: number): string => `0101080a${word(value)}${word(echo)}`;
const [MSS, SACK, SCALE] = ["020405b4", "01010402", "01030302"];

function segmentOf(dev: string, bytes: Uint8Array) {
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  expect(l4ChecksumOk(view, 14, 34, bytes.length - 34)).toBe(true);
  const options = new TcpOptions();
  parseTcpOptions(view, 34, options);
  const flags = [..."FSRPAUEC"].filter((_, bit) => bytes[47] & (1 << bit)).join("");
  const to = dev === "w1" ? "client" : "server";
  return {
    ...options,
    to,
    flags,
    seq: view.getUint32(38),
    ack: view.getUint32(42),
    window: view.getUint16(48),
  };
}

function proxy(offer: string) {
  const side = new MeshSide(routerCase(4), 1);
  side.query("r", [
    "sysctl -w net.netfilter.nf_conntrack_tcp_loose=0",
    "iptables -t raw -A PREROUTING -p tcp --syn -j NOTRACK",
    `iptables -A FORWARD -p tcp -m state --state INVALID,UNTRACKED -j SYNPROXY ${offer}`,
  ]);
  let last: Uint8Array = new Uint8Array(0);
  const sender =
    (make: typeof request) =>
    (fields: Partial<TcpFields>, options = "") => {
      const { link, bytes } = make(
        4,
        tcp({ sport: 80, dport: 80, window: 1000, options: hex(options), ...fields }),
      );
      side.inject(`w${link}`, bytes);
      const frames = side.collect().filter(({ ns, outgoing }) => ns === WORLD && !outgoing);
      last = frames.at(-1)?.bytes ?? last;
      return frames.map((one) => segmentOf(one.dev, one.bytes));
    };
  return { client: sender(request), server: sender(reply), last: () => last };
}

const PLAIN = { timestamps: false, sackPermitted: false, wscale: -1 };
const STAMPED = { ...PLAIN, timestamps: true };
const FULL = { timestamps: true, sackPermitted: true };

test.each([
  [
    ALL,
    "SEC",
    MSS + SACK + SCALE + stamps(5, 0),
    { ...FULL, flags: "SAE", mss: 1400, wscale: 7 },
    { ...FULL, flags: "SEC", mss: 1460, wscale: 2 },
  ],
  [ALL, "SEC", MSS + SACK + SCALE, { ...PLAIN, flags: "SA" }, { ...PLAIN, flags: "S" }],
  [ALL, "SE", stamps(5, 0), { ...STAMPED, flags: "SA", mss: 0 }, { ...STAMPED, flags: "S", mss: 536 }],
  [ALL, "SC", `01030300${stamps(5, 0)}`, { flags: "SA", wscale: 7 }, { wscale: 0 }],
  [
    "--timestamp",
    "SEC",
    SACK + SCALE + stamps(5, 0),
    { ...STAMPED, flags: "SA" },
    { ...STAMPED, flags: "S" },
  ],
  ["--mss 1400", "S", stamps(5, 0), PLAIN, PLAIN],
  ["--ecn", "SEC", MSS, { flags: "SA", mss: 0 }, { flags: "S", mss: 1460 }],
])(
  "with %s, the cookie for %s and the options %s keeps what both sides support",
  (offer, flags, options, toClient, toServer) => {
    const { client } = proxy(offer);
    const [synAck] = client({ flags, seq: 100 }, options);
    expect(synAck).toMatchObject({ ...toClient, to: "client", ack: 101, window: 0 });
    const echo = synAck.timestamps ? stamps(6, synAck.tsVal) : "";
    expect(client({ flags: "A", seq: 101, ack: (synAck.seq ^ 0x800000) >>> 0 }, echo)).toEqual([]);
    expect(client({ flags: "A", seq: 101, ack: synAck.seq + 1 }, echo)).toMatchObject([
      { ...toServer, to: "server", seq: 100 },
    ]);
  },
);

/** The SYN has no MSS: the lower sequence number of a probe selects the next MSS in the cookie, which must exist. */
function halfOpen() {
  const ends = proxy(ALL);
  const [{ seq: cookie, tsVal }] = ends.client({ seq: 100 }, SACK + SCALE + stamps(5, 0));
  ends.client({ flags: "A", seq: 101, ack: cookie + 1 }, stamps(6, tsVal));
  return { ...ends, cookie, tsVal };
}

test("sequence numbers, SACK blocks and timestamps are translated both ways", () => {
  const { client, server, cookie, tsVal } = halfOpen();
  expect(server({ flags: "SA", seq: 7000, ack: 101 }, SACK + SCALE + stamps(900, 6))).toMatchObject([
    { to: "server", flags: "A", seq: 101, ack: 7001 },
    { to: "client", flags: "A", seq: cookie + 1, ack: 101, window: 250, tsVal, tsEcr: 6 },
  ]);
  const [ack] = client(
    { flags: "A", seq: 101, ack: cookie + 1 },
    `${stamps(7, tsVal)}0101050a${word(cookie)}${word(cookie + 1)}`,
  );
  expect([ack.ack, ack.tsVal, ack.tsEcr, ack.sackLeft[0], ack.sackRight[0]]).toEqual([
    7001, 7, 900, 7000, 7001,
  ]);
  expect(server({ flags: "A", seq: 7001, ack: 101 }, stamps(903, 7))).toMatchObject([
    { seq: cookie + 1, tsVal: tsVal + 3 },
  ]);
});

test("the reset of a closed port fits the client's window", () => {
  const { server, cookie } = halfOpen();
  expect(server({ flags: "RA", ack: 101 })).toMatchObject([{ to: "client", flags: "RA", seq: cookie + 1 }]);
});

test("the client's window probe repeats a lost SYN", () => {
  const { client, cookie, tsVal } = halfOpen();
  expect(client({ flags: "A", seq: 100, ack: cookie + 1 }, stamps(7, tsVal))).toMatchObject([
    { to: "server", flags: "S", seq: 100 },
  ]);
});

test("a probe with a wrong cookie is dropped", () => {
  const { client, cookie, tsVal } = halfOpen();
  expect(client({ flags: "A", seq: 100, ack: (cookie ^ 0x800000) >>> 0 }, stamps(7, tsVal))).toEqual([]);
});

test.each([
  ["after the end of the list", "00000000", 0],
  ["after a length of 0", "09000000", 0],
  ["after a length beyond the header", "09ff0000", 0],
  ["after another option", "09040000", 1],
])("timestamps and SACK blocks %s are translated %i times", (_, before, times) => {
  const { client, server, cookie, tsVal, last } = halfOpen();
  server({ flags: "SA", seq: 7000, ack: 101 }, SACK + stamps(900, 6));
  const options = (echo: number, edge: number): string =>
    `${before}${stamps(7, echo)}0101050a${word(edge)}${word(edge)}`;
  client({ flags: "A", seq: 101, ack: cookie + 1 }, options(tsVal, cookie));
  expect(last().slice(54)).toEqual(hex(times === 0 ? options(tsVal, cookie) : options(900, 7000)));
});

test("the reset of a closed port is translated whatever its sequence number", () => {
  const { server, cookie } = halfOpen();
  expect(server({ flags: "RA", seq: 5, ack: 101 })).toMatchObject([{ seq: cookie + 1 }]);
});

test("other connections and protocols pass unchanged", () => {
  const { send, shell } = router(`iptables -A FORWARD -p tcp --dport 80 -j SYNPROXY ${ALL}`);
  expect(send(request(4, tcp({ sport: 1, dport: 81 })))).toBe("w2 1.2:1>2.2:81");
  expect(send(request(4, tcp({ sport: 1, dport: 80, flags: "R" })))).toBe("w2 1.2:1>2.2:80");
  shell("ip route add unreachable <1.2>");
  expect(send(request(4, tcp({ sport: 1, dport: 80 })))).toBe("IP_NOROUTE");
});
