/** A cached GSO packet borrows its payload from the sender's write queue, which reuses that memory after the ACK. */
import { expect, test } from "vitest";
import { networkView } from "../../../src/engine/api/network.ts";
import { MS, US } from "../../../src/engine/sim/sim.ts";
import { inSnapshot, settle } from "../../../src/inspect/snapshot/in-snapshot.ts";
import { Prng } from "../../../src/util/prng.ts";
import { startLab } from "../../support/labs.ts";

const WRITE = 20_000;
const prng = new Prng(1, "lent");
const DATA = Uint8Array.from({ length: 60 * WRITE }, () => prng.below(256));

function connect() {
  const { lab } = startLab(`segments: { lan: { subnet: 10.0.0.0/24 } }
machines: { a: { lan: 10.0.0.1, offloads: true }, b: { lan: 10.0.0.2, offloads: true } }`);
  for (const { flowCache } of lab.kernels.values()) flowCache.warmupPackets = 0;
  const net = networkView(lab);
  const listener = net.at("b").listenTcp(80);
  const client = net.at("a").connectTcp("10.0.0.2", 80);
  net.wait(10 * MS);
  const server = listener.accept()!;
  const arrived = new Uint8Array(DATA.length);
  let [sent, read, loans] = [0, 0, 0];
  const countLoans = () => {
    let count = 0;
    lab.pool.eachLive(({ lender }) => (count += Number(lender !== null)));
    loans += count;
    return count;
  };
  return {
    lab,
    client,
    countLoans,
    write(waitNs = 5 * MS) {
      sent += client.send(DATA.subarray(sent, sent + WRITE));
      net.wait(waitNs);
      countLoans();
    },
    read() {
      read += server.receiveInto(arrived.subarray(read));
    },
    finish() {
      for (let i = 0; i < 100 && read < sent; i++) {
        net.wait(50 * MS);
        this.read();
      }
      expect([read, loans > 0]).toEqual([sent, true]);
      expect(Buffer.compare(arrived.subarray(0, sent), DATA.subarray(0, sent))).toBe(0);
    },
  };
}

test("a reader that lags behind its ACKs gets the bytes, also after the sender has closed", () => {
  const stream = connect();
  for (let i = 1; i <= 53; i++) {
    stream.write();
    if (i % 5 === 0) stream.read();
  }
  stream.client.close();
  stream.finish();
});

test("a snapshot restores the loans of queued packets and of those on a link", () => {
  const stream = connect();
  for (let i = 1; i <= 50; i++) {
    stream.write(i % 3 === 0 ? 20 * US : 5 * MS);
    const before = stream.countLoans();
    inSnapshot(stream.lab, () => settle(stream.lab));
    expect(stream.countLoans()).toBe(before);
    if (i % 4 === 0) stream.read();
  }
  stream.finish();
});
