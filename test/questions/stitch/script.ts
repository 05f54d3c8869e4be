/**
 * Builds the captures `c` and `s` of a client and a server from a script. A ping precedes it, and another follows 2 s later.
 *
 * - `>NAME` and `<NAME` send a message of {@link MESSAGES} to the server and to the client.
 * - After a name, `=` repeats the sender's last data, `!` loses the packet, `^` hides it from the receiver's capture,
 *   `~` from the sender's, and `#` damages its checksum on the link.
 * - `+N` waits N seconds, and `|` starts a connection from a new port.
 */
import { type FrameToWrite, LINKTYPE_RAW, writePcapng } from "../../../src/pcap.ts";
import type { Source } from "../../../src/questions/stitch/frames.ts";
import { bytesSource } from "./captures.ts";

const [ICMP, TCP, UDP] = [1, 6, 17];
const [FIN, SYN, RST, ACK] = [1, 2, 4, 16];
const DELAY_MS = 1;

const u16 = (...values: number[]): string =>
  values.map((value) => String.fromCharCode(value >> 8, value & 255)).join("");
const tcp = (data: string, flags = ACK) => ({ proto: TCP, port: 80, data, flags });
const udp = (port: number, data: string) => ({ proto: UDP, port, data, flags: 0 });
const icmp = (type: number, code = 0) => ({
  proto: ICMP,
  port: 0,
  data: u16((type << 8) | code, 0, 1, 1),
  flags: 0,
});
const record = (type: number, bytes: number): string =>
  `${String.fromCharCode(type)}${u16(0x303, bytes - 5)}\x01`.padEnd(bytes, "x");
const response = (header: string, body: string, status = 200) =>
  tcp(`HTTP/1.1 ${status} X\r\n${header}\r\n\r\n${body}`);
const CHUNKED = "Transfer-Encoding: chunked";

const MESSAGES = {
  syn: tcp("", SYN),
  synack: tcp("", SYN | ACK),
  ack: tcp(""),
  fin: tcp("", FIN | ACK),
  rst: tcp("", RST),
  data: tcp("some text"),
  large: tcp("x".repeat(1400)),
  redis: tcp("*1\r\n$4\r\nPING\r\n"),
  get: tcp("GET / HTTP/1.1\r\n\r\n"),
  head: tcp("HEAD / HTTP/1.1\r\n\r\n"),
  ok: response("Content-Length: 2", "ok"),
  half: response("Content-Length: 99", "ok"),
  unsized: response("Server: x", "ok"),
  continue: response("Server: x", "", 100),
  unchanged: response("Content-Length: 99", "", 304),
  missing: response("Content-Length: 0", "", 404),
  error: response("Content-Length: 0", "", 500),
  header: tcp("HTTP/1.1 200 OK\r\nServer: x"),
  chunked: response(CHUNKED, "2\r\nok\r\n"),
  chunk: tcp("A\r\n0123456789\r\n"),
  halfchunk: tcp("f9\r\nx\r\n\r\n"),
  lastchunk: tcp("0\r\n\r\n"),
  trailer: tcp("0\r\nA: b\r\n\r\n"),
  hello: tcp(record(22, 200)),
  finished: tcp(record(20, 80)),
  secret: tcp(record(23, 300)),
  short: tcp(record(23, 60)),
  huge: tcp(record(23, 700)),
  tickets: tcp(record(23, 250).repeat(2)),
  hugepair: tcp(record(23, 601).repeat(2)),
  finishedrequest: tcp(record(20, 300)),
  tcpquery: { ...tcp("some text"), port: 53 },
  tcpdnsack: { ...tcp(""), port: 53 },
  endless: response("Content-Length: 4294967296", "ok"),
  halfrecord: tcp(record(23, 300).slice(0, 200)),
  settings: tcp(record(23, 31)),
  bye: tcp(record(23, 24)),
  fatal: tcp(`\x15${u16(0x303, 2, 0x2fe)}`),
  udp: udp(514, "some text"),
  wireguard: udp(514, u16(0x400, 0, 0, 1).padEnd(32, "\0")),
  query: udp(53, u16(7, 0x100)),
  answer: udp(53, u16(7, 0x8180)),
  nxdomain: udp(53, u16(7, 0x8183)),
  ping: icmp(8),
  pong: icmp(0),
  noport: icmp(3, 3),
  noroute: icmp(3),
  noproto: icmp(3, 2),
  expired: icmp(11),
  ospf: { ...udp(1, ""), proto: 89 },
};

const newEnd = (host: number) => ({
  address: u16(0xa00, host),
  next: 0,
  lastData: 0,
  delivered: 0,
  lastPacket: "",
  frames: [] as FrameToWrite[],
});

export function scripted(script: string): Source[] {
  const ends = [newEnd(1), newEnd(2)];
  let [nowMs, clientPort] = [0, 40_000];
  for (const [id, word] of `>ping <pong ${script} +2 >ping <pong`.split(" ").entries()) {
    if (word[0] === "+") nowMs += 1000 * Number(word);
    if (word === "|") {
      clientPort++;
      for (const end of ends) end.next = end.delivered = 0;
    }
    const [, arrow, name, marks] = /^([<>])(\w+)(.*)/.exec(word) ?? [];
    if (arrow === undefined) continue;
    const [from, to] = arrow === ">" ? ends : ends.toReversed();
    const { proto, port, data, flags } = MESSAGES[name as keyof typeof MESSAGES];
    const seq = marks.includes("=") ? from.lastData : from.next;
    const length = proto === TCP ? data.length + Number((flags & (SYN | FIN)) !== 0) : 0;
    if (length > 0) [from.lastData, from.next] = [seq, seq + length];
    if (seq === from.delivered && !/[!#]/.test(marks)) from.delivered += length;

    const ports = arrow === ">" ? u16(clientPort, port) : u16(port, clientPort);
    const header =
      proto === TCP ? u16(1, seq, 1, to.delivered, 0x5000 | flags, 9999, 0, 0) : u16(8 + data.length, 0);
    const payload = proto === ICMP ? data + to.lastPacket.slice(0, 28) : ports + header + data;
    from.lastPacket =
      u16(0x4500, 20 + payload.length, id + 1, 0, 0x4000 | proto, 0) + from.address + to.address + payload;
    for (const end of [from, to]) {
      const bytes = Buffer.from(from.lastPacket, "latin1");
      if (end === to && marks.includes("#")) bytes.writeUInt16BE(1, 10);
      if (!(end === from ? /~/ : /[!^]/).test(marks))
        end.frames.push({
          bytes,
          sec: Math.floor(nowMs / 1000),
          nsec: (nowMs % 1000) * 1e6,
          outgoing: end === from,
        });
      nowMs += DELAY_MS;
    }
  }
  return ends.map(({ frames }, i) =>
    bytesSource("cs"[i], writePcapng({ interfaces: [{ linkType: LINKTYPE_RAW }], frames })),
  );
}
