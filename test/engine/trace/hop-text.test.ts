import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

test("a frame that a bridge drops for its VLAN was received, and not delivered", () => {
  const lab = createLab({
    topology: {
      segments: { lan: { subnet: "10.1.0.0/24" } },
      machines: { a: { lan: "10.1.0.1" }, b: { lan: "10.1.0.2" } },
    },
  });
  lab.shell("b", "ping -c1 a; ip link add br0 up type bridge vlan_filtering 1");
  lab.shell("b", "ip link set eth0 master br0; bridge vlan del dev eth0 vid 1");
  expect(lab.explain("a", "ping -c1 -W1 b").facts.join("\n")).toMatch(
    /b +received on eth0\n +dropped at b.*PVID/,
  );
});
