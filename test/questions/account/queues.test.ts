/** The waits that the samples of a qdisc give. */
import { expect, test } from "vitest";
import { qdiscSet, qdiscsOf } from "../../../src/engine/ctl/qdisc.ts";
import { ROOT } from "../../../src/engine/sched/qdisc.ts";
import { QueueLog } from "../../../src/questions/account/queues.ts";
import { Lab } from "../../engine/transport/lab.ts";

test.each([0, 6])("3000 bytes at 1000 per second wait 3 s, also if %i idle seconds follow", (idle) => {
  const { serverDev } = new Lab(1);
  qdiscSet(serverDev, "replace", { parent: ROOT, handle: 0 }, { kind: "pfifo", limit: 10 });
  const [root] = qdiscsOf(serverDev);
  const log = new QueueLog(serverDev, undefined);
  const backlogs = [3000, 2000, 1000, ...Array(idle).fill(0)];
  for (const bytes of backlogs) {
    root.backlogBytes = bytes;
    root.bytes += Math.min(bytes, 1000);
    log.sample();
  }
  expect(log.use(backlogs.map(() => 1e9))!.waitsNs.slice(0, 3)).toEqual([3e9, 2e9, 1e9]);
});
