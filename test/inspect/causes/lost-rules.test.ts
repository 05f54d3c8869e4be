/** `r` lacks rules that a program has written on `c`. They are a cause only if they repair the request. */

import { lostRuleDetector, type Reference } from "../../../src/inspect/causes/lost-rules.ts";
import { disruptive, remedy, step } from "../../../src/inspect/fix/remedy.ts";
import { hostOf } from "../../check/labs.ts";
import { asNodes, curl, edge, MASQUERADE, ping, serve, testCauses } from "../cause-table.ts";

const TO_B = curl("203.0.113.20");
const CLOSED = "r$ iptables -P FORWARD DROP";
const accept = (match: string, chain = "FORWARD"): string => `c$ iptables -A ${chain} ${match} -j ACCEPT`;
const NEEDED = accept("-p tcp");
const MANY = [1, 2, 3, 4].map(
  (n) => `${accept("-p udp")} --dport ${n}; iptables -N C${n}; iptables -A C${n} -j DROP`,
);
const RESTART = step("daemon", "r", "agent", "systemctl restart agent");

const comparing = (fields: Partial<Reference> = {}) =>
  asNodes(
    {},
    {},
    lostRuleDetector(({ lab }, machine) =>
      machine === "r" ? [{ program: "agent", ns: hostOf(lab, "c"), restart: [], ...fields }] : [],
    ),
  );
const SET_UP = [serve("b"), MASQUERADE, CLOSED];

testCauses(
  edge(),
  SET_UP,
  [
    ["one rule repairs a ping", "firewall on r", accept(""), ping("203.0.113.20")],
    ["the rule admits no reply", "none", accept("-i eth0"), TO_B],
    ["the request works without the rule", "none", NEEDED, "r$ iptables -P FORWARD ACCEPT", TO_B],
    [
      "the rule needs a set that is gone",
      "none",
      "c$ ipset create s hash:ip",
      accept("-m set ! --match-set s src"),
      TO_B,
    ],
  ],
  comparing(),
);
testCauses(
  edge(),
  SET_UP,
  [["a restart precedes many commands", "firewall on r", accept("-i eth0"), NEEDED, ...MANY, TO_B]],
  comparing({ restart: [remedy(RESTART)] }),
);
testCauses(
  edge(),
  SET_UP,
  [["of assumed rules, only the needed one is restored", "firewall on r", accept("-p udp"), NEEDED, TO_B]],
  comparing({ assumption: "It may be off", restart: [disruptive("stops all", RESTART)] }),
);
