/** ESP in UDP in the answers of a lab. `oracle/recorded/` compares its packets with Linux. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { requires } from "../support/requires.ts";
import { withTshark } from "../support/tshark.ts";

const [TUNNEL] = readFileSync("captures/problems/ipsec-behind-nat.md", "utf8").split("branch$ ping");
const sourceWith = (line: string): string => `${TUNNEL}${line}\n\`\`\`\n`;
const PING = "ping -c 1 -W 1 10.2.0.1";
const ID = "src 203.0.113.1 dst 203.0.113.2 proto esp spi 0x101";
const REPLACE = `hub$ ip xfrm state del ${ID}; ip xfrm state add ${ID} mode tunnel aead 'rfc4106(gcm(aes))' 0x${"22".repeat(20)} 128`;

test.each([
  [`hub$ ip xfrm state del ${ID}`, "hub has no IPsec state from 203.0.113.1", true],
  [REPLACE, "lacks `encap espinudp`, unlike that of branch", true],
  [`${REPLACE} encap espinudp 4500 4500 0.0.0.0`, "has another key", true],
  ["hub$ ip xfrm policy del src 10.1.0.1 dst 10.2.0.1 dir in", "hub has no IPsec `in` policy", true],
  [
    "router$ iptables -t nat -R POSTROUTING 1 -p udp -j MASQUERADE --to-ports 6000",
    "come from 203.0.113.1:6000",
    true,
  ],
  ["branch$ killall socat", "branch has no socket with UDP_ENCAP on 4500/udp", false],
])("explains %s", (line, message, isFixed) => {
  const { causes, fix } = createLab({ source: sourceWith(line), run: false }).explain("branch", PING);
  expect([causes[0].message, fix?.verified === true]).toEqual([expect.stringContaining(message), isFixed]);
});

test("reach crosses the tunnel while its sockets exist, and leaves the states as they were", () => {
  const lab = createLab({ source: sourceWith("hub$ socat TCP-LISTEN:80 PIPE &\nlab$ wait 1s") });
  const verdict = (): string => lab.reach({ from: "branch", to: "10.2.0.1:80" }).verdict;
  const before = lab.shell("hub", "ip -s xfrm state").text;
  expect([verdict(), lab.shell("hub", "ip -s xfrm state").text]).toEqual(["true", before]);
  lab.shell("branch", "killall socat");
  expect(verdict()).toBe("false");
});

test("Wireshark decrypts packets whose addresses no state has", requires("tshark"), () => {
  const capture = createLab({
    source: sourceWith(`hub$ ip xfrm state flush\nlab$ capture start ping\nbranch$ ${PING} || true`),
  }).capture("ping");
  withTshark({ "all.pcapng": capture.pcapng(), esp_sa: capture.espKeys() }, (tshark) => {
    const text = tshark(
      "-o",
      "esp.enable_encryption_decode:TRUE",
      "-Y",
      "udpencap",
      "-T",
      "fields",
      "-e",
      "ip.src",
    );
    expect(new Set(text.trim().split("\n"))).toEqual(
      new Set(["192.168.1.2,10.1.0.1", "203.0.113.1,10.1.0.1"]),
    );
  });
});
