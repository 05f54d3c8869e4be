/** Two WireGuard peers that start a handshake at the same time must end with one session. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";

const end = (
  name: string,
  own: number,
  peer: string,
  other: number,
): string => `${name}$ ip link add wg0 type wireguard
${name}$ wg set wg0 private-key key listen-port 51820 peer <${peer}> allowed-ips 10.9.0.${other} endpoint 10.0.0.${other}:51820
${name}$ ip addr add 10.9.0.${own}/24 dev wg0 && ip link set wg0 up`;

test("the renewal of keys after crossed handshakes loses no packet", () => {
  const lab = createLab({
    source: `---
segments: { net: { subnet: 10.0.0.0/24, latency: 500ms } }
machines: { a: { net: 10.0.0.2 }, b: { net: 10.0.0.3 } }
---
~~~console
a$ wg genkey | tee key | wg pubkey
<a>
b$ wg genkey | tee key | wg pubkey
<b>
${end("a", 2, "b", 3)}
${end("b", 3, "a", 2)}
a$ ping -c 1 10.0.0.3
a$ ping -c 1 10.9.0.3 >/dev/null &
b$ ping -c 1 10.9.0.2
lab$ wait 115s
~~~
`,
  });
  expect(lab.shell("a", "ping -q -c 50 -i 0.2 10.9.0.3").stdout).toContain(" 50 received");
});
