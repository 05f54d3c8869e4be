/** Explains the reported labs. `npm run hit-rate -- --update` records changed results. */
import { expect, test } from "vitest";
import { oneOfEach } from "../../support/sample.ts";
import { judgeReported, RECORDED, REPORTED } from "./hit-rate.ts";

/** `explain` suspects a second object in the first three labs, and only the symptom in the others. */
const MISSES = [
  "WireGuard listens on another port",
  "a VXLAN device listens on the kernel's default port",
  "the router masquerades on the wrong interface",
  "a router has cached a real server's MAC address for the virtual one",
  "two stacks share a service name on one network",
];

/** The kind of a lab is its result without the machines, such as `firewall (confirmed), fixed`. */
const kindOf = (name: string): string => RECORDED[name].replace(/ on \S+/g, "");

test.each(oneOfEach(Object.keys(REPORTED), kindOf))("explains a reported lab: %s", (name) => {
  const fix = RECORDED[name].endsWith("no fix") ? "none" : "works";
  expect(judgeReported(name)).toMatchObject({ isRight: !MISSES.includes(name), fix, result: RECORDED[name] });
});
