/** Types a printed correction into the host's kernel, in a private namespace whose chain has a further rule. */
import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { createLab } from "../../../src/library/create-lab.ts";
import { commandText } from "../../../src/questions/cause-text.ts";
import { requires } from "../../support/requires.ts";
import { NETWORK } from "./routed-script.ts";

test.for([
  {
    wrong: "iptables -t nat -A PREROUTING -p tcp --dport 80 -j DNAT --to 10.1.0.11",
    foreign: "iptables -t nat -I PREROUTING -s 192.0.2.7 -j RETURN",
    list: "iptables -t nat -S",
  },
  {
    wrong:
      "nft 'table ip t { chain c { type nat hook prerouting priority -100; tcp dport 80 dnat to 10.1.0.11; }; }'",
    foreign: "nft insert rule ip t c ip saddr 192.0.2.7 return",
    list: "nft list ruleset",
  },
])(
  "the fix replaces only its rule in $list, and fails without it",
  requires("netns", "iptables-legacy", "nft"),
  ({ wrong, foreign, list }) => {
    const { fix } = createLab({ file: "up.sh", source: `${NETWORK}${wrong}\n` }).explain({
      from: "client",
      to: "203.0.113.1:80",
    });
    const printed = commandText(fix!.commands[0], "").replace("host$ ", "");
    const script = [wrong, foreign, printed, `if ${printed}; then exit 9; fi`, list].join("\n");
    const { status, stdout } = spawnSync("unshare", ["-n", "sh", "-ec", script], { encoding: "utf8" });
    expect([status, stdout.match(/\d+\.\d+\.\d+\.\d+/g)]).toEqual([0, ["192.0.2.7", "10.1.0.10"]]);
  },
);
