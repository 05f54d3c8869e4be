/** Whether the probe of a flow has arrived. */
import { expect, test } from "vitest";
import { devicesOf, probeFlows, visits } from "../../../src/repair/design/flows.ts";
import { A, B, C, flowOf, start } from "./two-sites.ts";

test("ESP in one direction does not open a firewall for the other", () => {
  const { lab } = start({ commands: ["b$ iptables -A INPUT -m conntrack --ctstate NEW -j DROP"] });
  const probes = probeFlows(lab, [flowOf(`b c ${C} 0/esp`), flowOf(`c b ${B} 0/esp`)]);
  expect(probes.map(({ loss }) => loss?.cause)).toEqual([undefined, "NETFILTER_DROP"]);
});

test("a frame that no NIC takes has not reached another machine", () => {
  const { lab } = start({ commands: [`b$ ip neigh replace ${C} dev eth0 lladdr 02:00:00:00:00:99`] });
  const [{ loss }] = probeFlows(lab, [flowOf(`b c ${C} 4789/udp`)]);
  expect(loss!.cause).not.toBe("OTHER_MACHINE");
});

test("a probe that was not sent has visited nothing", () => {
  const probed = { flow: flowOf(`b a ${A} 4789/udp`), path: undefined, loss: null };
  expect([visits(probed, "b"), devicesOf(start({}).lab, probed)]).toEqual([false, []]);
});
