/** Tests how many records fit into a response. The header and the question take 32 bytes, and each record 16. */
import { expect, test } from "vitest";
import { DNS_CLASS_IN } from "../../src/engine/wire/dns.ts";
import { type LookUp, nameServer } from "../../src/host/name-server.ts";
import { sleep } from "../../src/host/process.ts";
import { startLab } from "../check/labs.ts";

const lookUp: LookUp = function* (_process, name, type) {
  yield* sleep(1);
  const record = (addr: number) => ({
    name,
    type,
    class: DNS_CLASS_IN,
    ttl: 1,
    data: { kind: "a", addr } as const,
  });
  return { flags: 0, answers: Array.from({ length: 40 }, (_, i) => record(i)), authorities: [] };
};

const live = startLab("segments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { m: { lan: 10.0.0.1 } }");
const machine = live.lab.machine("m");
machine.spawn("named", machine.hostNs, nameServer(lookUp));

test.each([
  ["+noedns +ignore", "qr tc rd", 30],
  ["+ignore", "qr rd", 40],
  ["+noedns +tcp", "qr rd", 40],
])("dig %s gets the flags `%s` and %i records", (options, flags, count) => {
  expect(live.shell("m", `dig @10.0.0.1 db.example.com ${options}`).text).toContain(
    `flags: ${flags}; QUERY: 1, ANSWER: ${count},`,
  );
});
