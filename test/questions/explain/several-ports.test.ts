import { expect, test } from "vitest";
import { explain } from "./port-forward.ts";

test.each(["-m multiport --dports 80,51820", "--dport 70:90"])(
  "a rule with %s keeps its protocol, and gets a copy for the called port",
  (ports) => {
    const { fix } = explain(`iptables -t nat -A PREROUTING -i client -p udp ${ports} -j DNAT --to 10.1.0.10`);
    expect(fix?.verified).toBe(true);
    expect(fix?.commands.map(({ command }) => command)).toEqual([
      expect.stringMatching(/ -I PREROUTING .* -p tcp -m \w+ --dports? 80 -j DNAT /),
    ]);
  },
);
