/** The rules that can set or copy a mark. */

import { expect, test } from "vitest";
import { copiesMark, isLoose } from "../../../src/search/corrections/marks.ts";
import { fieldsOf } from "../../../src/search/settings/setting.ts";
import { inScene, mark, nft } from "./scenes.ts";

const native = (rule: string) => nft("filter hook prerouting", rule);

test.each([
  [mark("", "1"), false, []],
  [`${mark("", "1/1")}; ${mark("", "2/2")}`, true, []],
  ["-t mangle -A PREROUTING -j CONNMARK --save-mark", false, ["save"]],
  ["-t mangle -A PREROUTING -j HMARK --hmark-tuple src --hmark-mod 4 --hmark-rnd 1", true, []],
  ["ipset create s hash:ip skbinfo; -t mangle -A PREROUTING -j SET --map-set s src --map-mark", true, []],
  ["-t mangle -A PREROUTING -p tcp -j TPROXY --on-port 9000 --tproxy-mark 3", true, []],
  [native("counter meta mark set numgen inc mod 4"), true, []],
  [native("meta mark set jhash ip saddr mod 4"), true, []],
  [native("ct mark set 1"), false, []],
  [native("counter meta mark set ct mark"), false, ["restore"]],
  [native("ct mark set meta mark"), false, ["save"]],
])("`%s` may set the mark 3: %s; it copies marks with %j", (commands, maySet, modes) => {
  inScene(`${commands}; ip rule add fwmark 3 lookup 7`, null, ({ config }) => {
    const [tested] = fieldsOf(config.settings.at(-1)!, "mark");
    expect(isLoose(config, tested, "new-mark")).toBe(!maySet);
    expect(
      (["save", "restore"] as const).filter((mode) => config.settings.some((one) => copiesMark(one, mode))),
    ).toEqual(modes);
  });
});
