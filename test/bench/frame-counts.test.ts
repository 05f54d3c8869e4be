import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { capturedBytes, expectCaptured } from "../../bench/kernel/frame-counts.ts";
import { createNetwork, ip, udp } from "../../src/engine/index.ts";
import { tempDirectory } from "../cli/program.ts";

const directory = tempDirectory();

test("a captured row fails if a file lacks frames, and ARP does not count", () => {
  const net = createNetwork();
  const lan = net.addSegment("lan");
  for (const [i, name] of ["a", "b", "c"].entries()) net.addHost(name).connect(lan, `10.1.0.${i + 1}/24`);
  net.at("b").countUdp(9);
  const capture = net.startCapture();
  net.at("a").send(ip({ dst: "10.1.0.2" }, udp({ dport: 9 }, new Uint8Array(18))));
  for (const name of "abc") writeFileSync(join(directory, `${name}.pcap`), capture.pcap(`${name}/host/eth0`));
  expectCaptured("kernel", directory, 2, 1);
  writeFileSync(join(directory, "tcpdump.log"), "listening");
  expect(capturedBytes(directory)).toBe(
    [..."abc"].reduce((sum, name) => sum + capture.pcap(`${name}/host/eth0`).length, 0),
  );
  expect(() => expectCaptured("kernel", directory, 3, 1)).toThrow("in each of 3 files");
  expect(() => expectCaptured("kernel", directory, 2, 2)).toThrow("a.pcap: 1");
});
