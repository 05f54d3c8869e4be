/** A lab with a WireGuard or IPsec key in every place that can hold one, and a search for those keys. */
import { createHash } from "node:crypto";
import { constants, gunzipSync, inflateRawSync, inflateSync } from "node:zlib";
import { clampKey, publicKeyOf } from "../../src/engine/drivers/wireguard/noise.ts";

const invented = (name: string, length = 32): Buffer =>
  createHash("sha256").update(name).digest().subarray(0, length);

/** The keys, by their way into the lab. */
export const KEYS = {
  configuration: invented("configuration"),
  keyFile: invented("key file"),
  embeddedFile: invented("embedded file"),
  parameter: invented("parameter"),
  commandLine: invented("command line"),
  encoded: invented("encoded"),
  mistyped: invented("mistyped"),
  hook: Buffer.from("password-of-a-hook-7"),
  spaced: invented("spaced"),
  espAsArgument: Buffer.from("Tr0ub4dor-and-3-more"),
  espAsDefault: Buffer.from("Hx45kkPw0rdLm2vv8sQe"),
  espInScript: invented("script", 20),
  espAsText: Buffer.from("Correct-Horse-Staple"),
};

const text = (key: Uint8Array): string => Buffer.from(key).toString("base64");
const publicText = (key: Buffer): string => text(publicKeyOf(clampKey(new Uint8Array(key))));

export const TUNNELS: Readonly<Record<string, string>> = {
  "wg0.conf": `[Interface]
Address = 10.9.0.1/24
PostUp = curl -s -u admin:${KEYS.hook} http://127.0.0.1/ || true
PrivateKey = ${text(KEYS.configuration)}
[Peer]
PublicKey = ${publicText(KEYS.keyFile)}
PresharedKey = ${text(KEYS.embeddedFile)}
AllowedIPs = 10.9.0.2/32
Endpoint = 10.5.0.5:51820
[Peer]
PublicKey = ${publicText(KEYS.commandLine)}
PresharedKey = ${text(KEYS.spaced).replace(/.{30}/, "$& ")}
`,
  "b.key": `${text(KEYS.keyFile)}\n`,
  "a.pub": `${publicText(KEYS.configuration)}\n`,
  "bad.conf": `[Interface]\nPrivateKey = ${text(KEYS.mistyped).slice(0, -2)}\n`,
  "esp.sh": `KEY=${KEYS.espInScript.toString("hex").toUpperCase()}
ip xfrm state add src 10.5.0.9 dst 10.5.0.5 proto esp spi 0x101 aead 'rfc4106(gcm(aes))' 0x$KEY 128
ip xfrm state add src 10.5.0.5 dst 10.5.0.9 proto esp spi 0x102 aead 'rfc4106(gcm(aes))' ${KEYS.espAsText} 128
sa() { ip xfrm state add src 10.5.0.1 dst 10.5.0.2 proto esp spi $1 aead 'rfc4106(gcm(aes))' $2 128; }
sa 0x103 \${IN:-${KEYS.espAsDefault}}
[ -z "$3" ] || sa 0x104 $3
ip xfrm policy add src $1 dst $2 proto icmp dir out tmpl src $1 dst $2 proto esp
`,
  "lab.md": `---
parameters: { count: 1, spare: "${text(KEYS.parameter)}" }
segments: { lan: { subnet: 10.5.0.0/24 } }
machines:
  a: { lan: 10.5.0.9 }
  b: { lan: 10.5.0.5 }
---
\`\`\`text psk
${text(KEYS.embeddedFile)}
\`\`\`
\`\`\`console
a$ wg-quick up ./wg0.conf
b$ ip link add wg0 up type wireguard; ip addr add 10.9.0.2/24 dev wg0
b$ wg set wg0 listen-port 51820 private-key b.key peer $(cat a.pub) preshared-key psk allowed-ips 10.9.0.1
b$ whoami --port 80 &
a$ wg show wg0 public-key
${publicText(KEYS.configuration)}
b$ wg pubkey < b.key | cat
${publicText(KEYS.keyFile)}
a$ echo ${text(KEYS.commandLine)} | wg pubkey
${publicText(KEYS.commandLine)}
a$ echo ${btoa(`[Interface]\nPrivateKey = ${text(KEYS.encoded)}\n`)} | base64 -d
a$ echo <spare> > spare; wg setconf wg0 bad.conf
[1]
a$ sh esp.sh 10.5.0.9 10.5.0.5 ${KEYS.espAsArgument}
b$ sh esp.sh 10.5.0.5 10.5.0.9
a$ ping -c <count> 10.9.0.2 >/dev/null && ping -c 1 10.5.0.5 | grep -o '1 received'
1 received
a$ wg showconf wg0; wg show wg0 dump; ip xfrm state
a$ grep -hv PostUp wg0.conf b.key esp.sh spare | nc -u -w 1 10.5.0.5 9
\`\`\`
`,
};

/** Returns the data, and all that its base64, hexadecimal and compressed parts decode to. */
function decodings(data: Buffer, depth: number): Buffer[] {
  if (depth === 0) return [data];
  const source = data.toString("latin1");
  const parts = [
    ...(source.match(/[\w+/-]{24,}/g) ?? []).flatMap((run) =>
      [0, 1, 2, 3].map((at) => Buffer.from(run.slice(at), "base64")),
    ),
    ...(source.match(/[\da-f]{24,}/gi) ?? []).flatMap((run) =>
      [0, 1].map((at) => Buffer.from(run.slice(at), "hex")),
    ),
  ];
  const inflated = [data, ...parts.filter(({ length }) => length > 100)].flatMap((part) =>
    [gunzipSync, inflateSync, inflateRawSync].flatMap((inflate) => {
      try {
        return [inflate(part, { finishFlush: constants.Z_SYNC_FLUSH })];
      } catch {
        return [];
      }
    }),
  );
  const inner = Buffer.concat([...parts, ...inflated].flatMap((part) => [part, Buffer.of(0)]));
  return [data, ...decodings(inner, depth - 1)];
}

/** Returns the names of the keys that the data holds in any form. Clamping changes only the ends of a key. */
export function keysIn(data: Buffer): string[] {
  const forms = decodings(data, 3);
  return Object.entries(KEYS).flatMap(([name, key]) =>
    forms.some((form) => form.includes(key.subarray(2, 18))) ? name : [],
  );
}
