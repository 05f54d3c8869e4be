/** When a lab leaves the control traffic of a swarm clear, and what stays the same. */

import { describe, expect, test } from "vitest";
import { skippingCiphers } from "../../../src/cli/skip-ciphers.ts";
import { skippableCipher } from "../../../src/engine/xfrm/skippable-cipher.ts";
import { memoryReader } from "../../../src/host/fs/machine-files.ts";
import { trialLength } from "../../../src/lab/file/given-keys.ts";
import { type LoadedLabFile, loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { withStandInCipher } from "../../../src/lab/file/unread-traffic.ts";

const HEAD = `---
segments: { lan: { subnet: 10.0.0.0/24 } }
machines:
  n1: { lan: 10.0.0.1, docker: true }
  n2: { lan: 10.0.0.2, docker: true }
---
`;
const JOIN = `n1$ docker swarm init --advertise-addr 10.0.0.1 >/dev/null
n1$ docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> 10.0.0.1:2377
This node joined a swarm as a worker.
lab$ wait 2s`;
const BESIDE = new Map([
  ["outer.sh", "sh inner"],
  ["inner", "tcpdump -c 1"],
  ["quiet.sh", "ip address"],
  ["rules.v4", "*filter\nCOMMIT\n"],
]);

const load = (commands: string): LoadedLabFile =>
  loadLabFile("lab.md", `${HEAD}\`\`\`console\n${commands}\n\`\`\`\n`, null, memoryReader(BESIDE));

function finished(loaded: LoadedLabFile): LabFileRun {
  const run = new LabFileRun(loaded, { traces: false, recordRun: false });
  run.run();
  expect(run.failures).toBe(0);
  return run;
}

describe("the decision", () => {
  test.each([
    ["ping -c 1 10.0.0.2", true],
    ["sh quiet.sh", true],
    ["tcpdump -c 1 -X", false],
    ["sh outer.sh", false],
    ["nc -lu 7946", false],
    ["iptables -A INPUT -m string --algo bm --string n2 -j DROP", false],
    ["nft add rule ip t c @th,64,8 1 drop", false],
    ["tc qdisc add dev eth0 root netem corrupt 1%", false],
    ["iptables-restore < rules.v4", false],
  ])("`%s` leaves traffic clear: %s", (command, isClear) => {
    expect(withStandInCipher(load(`n1$ ${command}`)).skipsCiphers === true).toBe(isClear);
  });

  test("includes the caller's own commands", () => {
    expect(withStandInCipher(load("n1$ true"), "tcpdump -c 1").skipsCiphers).toBeUndefined();
  });
});

test("a clear swarm sends frames of the same sizes at the same times", () => {
  const loaded = load(`lab$ capture start all\n${JOIN}`);
  const [sealed, clear] = [loaded, withStandInCipher(loaded)].map((one) => {
    const { recorder } = finished(one).live.captures[0];
    const frames = Array.from({ length: recorder.frameCount }, (_, i) => Buffer.from(recorder.frameBytes(i)));
    return {
      shapes: frames.map(({ length }, i) => [recorder.frameTimeNs(i), length]),
      showsGossip: frames.some((frame) => frame.includes("SeqNo")),
    };
  });
  expect(clear.shapes).toEqual(sealed.shapes);
  expect([sealed.showsGossip, clear.showsGossip]).toEqual([false, true]);
});

test("a tcpdump with a computed name sees ciphertext, and no output appears twice", () => {
  const loaded = load(`${JOIN}\nn1$ a=tcp; \${a}dump -i eth0 -c 2 -nX udp port 7946`);
  expect(withStandInCipher(loaded).skipsCiphers).toBe(true);
  const printed: string[] = [];
  skippingCiphers({ err: (text: string) => void printed.push(text) }, (skip, { err }) =>
    new LabFileRun(skip(loaded), { traces: false, recordRun: false }).run(({ result }) => err(result.text)),
  );
  expect(printed.at(-1)).toContain("0x0020");
  expect(printed).toEqual(finished(loaded).results.map(({ result }) => result.text));
});

test("a reader counts even if a handler keeps its error", () => {
  const printed: string[] = [];
  skippingCiphers({ err: (text: string) => void printed.push(text) }, (skip, { err }) => {
    const { live } = finished(skip(load("n1$ true")));
    try {
      err(live.shell("n1", "timeout 1 tcpdump -ni lo").text);
    } catch {
      err("kept");
    }
  });
  expect(printed).toEqual([expect.stringContaining("listening on lo")]);
});

test("the stand-in rejects another key or nonce", () => {
  const [own, other] = [1, 2].map((byte) =>
    skippableCipher(new Uint8Array(32).fill(byte), { skipsCiphers: true }),
  );
  const [nonce, aad, text, tag] = [12, 0, 5, 16].map((length) => new Uint8Array(length));
  own.seal(nonce, aad, text, tag);
  expect(other.open(nonce, aad, text, tag)).toBe(false);
  expect(own.open(nonce.with(11, 1), aad, text, tag)).toBe(false);
  expect(own.open(nonce, aad, text, tag)).toBe(true);
});

test.each([
  ["ip xfrm state | grep -c ^src", 0],
  ["n=$(sudo ip -s xfrm state 2>/dev/null)", 0],
  ["ip xfrm state list dst $1; ip xfrm policy", 0],
  ["ip xfrm state; ip xfrm state add $SA", 1],
  ["ip xfrm state \\\n add $SA", 1],
  ['ip xfrm state "$@"', 1],
  ['X="ip xfrm state"; $X add $SA', 1],
  ["cat sas | xargs ip xfrm state", 1],
])("the script `%s` needs a trial of %i commands to find its keys", (script, length) => {
  const source = `${HEAD}\`\`\`console\nn1$ sh x.sh\n\`\`\`\n`;
  expect(trialLength(loadLabFile("lab.md", source, null, memoryReader(new Map([["x.sh", script]]))))).toBe(
    length,
  );
});
