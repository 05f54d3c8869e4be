/** The first comment of a retransmission names the packet that was lost. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { readCapture } from "../../../src/pcap.ts";

const ONCE = "-m statistic --mode nth --every 1000 --packet";

/** Downloads through NAT after a command. Returns the summaries of the retransmissions, and the IDs of the drops. */
function download(machine: string, command: string): { repeats: string[]; dropped: number[] } {
  const lab = createLab({
    topology: {
      segments: { lan: { subnet: "10.1.0.0/24" }, wan: { subnet: "10.2.0.0/24" } },
      machines: {
        a: { lan: "10.1.0.2", gateway: "10.1.0.1" },
        gw: { lan: "10.1.0.1", wan: "10.2.0.1", forward: true },
        b: { wan: "10.2.0.2" },
      },
    },
  });
  lab.shell("gw", "iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE");
  lab.shell("b", "whoami --port 80 &");
  expect(lab.shell(machine, command).text).toBe("");
  const capture = lab.startCapture("c");
  expect(lab.shell("a", "curl -s -o /dev/null '10.2.0.2/data?size=20000'").status).toBe(0);
  const { frames } = readCapture(capture.pcapng());
  const having = (line: RegExp) => frames.filter(({ comment }) => line.test(comment));
  return {
    repeats: having(/^tcp retransmission$/m).map(({ comment }) => comment.split("\n")[0]),
    dropped: having(/^drop /m).map(({ packetId }) => Number(packetId)),
  };
}

test("a segment names its lost copy", () => {
  const { repeats, dropped } = download("gw", `iptables -A FORWARD -p tcp --sport 80 ${ONCE} 4 -j DROP`);
  expect(repeats).toEqual([
    `Retransmission of packet ${dropped[0]}, dropped at gw/host/eth1 by filter FORWARD #1 DROP (frame.packet_id == ${dropped[0]})`,
  ]);
});

test("a segment that arrived names its lost ACK, across NAT", () => {
  const twice = `iptables -A FORWARD -p tcp --sport 80 ${ONCE} 0 -j DROP`;
  const { repeats, dropped } = download("gw", `${twice}; ${twice}`);
  expect(repeats.join("\n")).toContain(`its ACK, packet ${dropped[1]}, was dropped at gw/host/eth1`);
});

test("a duplicate that TCP discards is not taken for the loss", () => {
  const drop = "iptables -A FORWARD -p tcp --sport 80 -m limit --limit 1/hour --limit-burst 4 -j DROP";
  const { repeats } = download("gw", drop);
  expect(repeats.filter((text) => text.includes("its ACK")).length).toBeGreaterThan(1);
  expect(repeats.join("\n")).not.toContain("TCP_INVALID");
});

test("a loss before the first interface has no packet ID", () => {
  expect(download("a", `iptables -A OUTPUT -p tcp ${ONCE} 0 -j DROP`).repeats).toEqual([
    "Retransmission of an uncaptured packet, dropped at a/host/eth0 by filter OUTPUT #1 DROP",
  ]);
});

test("a segment that exceeded an MTU is named", () => {
  const { repeats } = download("gw", "ip link set eth0 mtu 1400");
  expect(repeats[0]).toMatch(
    /^Retransmission of packet \d+, dropped at gw\S+ fragmentation needed.*MTU 1400/,
  );
});

test("a delay is not taken for a loss", () => {
  const { repeats } = download("gw", "tc qdisc add dev eth1 root netem delay 1200ms");
  expect(repeats[0]).toBe("Retransmission; no loss of this segment or its ACK was captured");
});
