/** A rule is traced to the here-document that has reached its command, even if another has the same text. */
import { expect, test } from "vitest";
import { writtenTextsOf } from "../../../src/engine/core/provenance.ts";
import { runScript } from "./scripts.ts";

const DOCUMENT = "<<E\n*filter\n-A INPUT -j DROP\nCOMMIT\nE";

test.each([
  ["cat >", "iptables-restore </a", 3],
  ["cat >", "iptables-restore /b", 8],
  ["tee ", "cp /a /c; cat /b; cat /c | iptables-restore", 3],
  ["cat >", 'R=$(cat /a); echo "$R" | iptables-restore /dev/stdin', 3],
  ["cat >", "iptables-restore <(cat /a)", 3],
])("after `%s`, `%s` cites line %i", (write, load, first) => {
  const { sim } = runScript(`${write}/a ${DOCUMENT}\n${write}/b ${DOCUMENT}\n${load}`).live.lab;
  expect(writtenTextsOf(sim).latest).toMatchObject({ file: "up.sh", first });
});
